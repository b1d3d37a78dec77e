// Keeps secrets out of text that comes from programs and plugins.

const HIDDEN = "***";

/** Whether a parameter of this name is taken for a secret. */
export function isSecretName(name: string): boolean {
  return /pass|pwd|secret|token|key|community|cred/i.test(name);
}

/** Replaces every secret in `text` by `***`. */
export function withoutSecrets(text: string, secrets: readonly string[]): string {
  const longestFirst = secrets.filter((secret) => secret !== "").toSorted((a, b) => b.length - a.length);
  return longestFirst.reduce((rest, secret) => rest.replaceAll(secret, HIDDEN), text);
}
