// The one secret of an arbiter's function, and the node that it describes. This file is bundled into the function.
import type { Plugin } from "@systole/core/ports";
import type { WorkersNodeConfig } from "@systole/core/workers";

export const SECRET_NAME = "SYSTOLE_ARBITER";

/** It is JSON in base64, which no shell or template changes. Keys are in base64 too. */
export interface ArbiterSecret {
  readonly name: string;
  /** The name of `callKey` in the calls. */
  readonly calls: string;
  readonly callKey: string;
  readonly secretKey: string;
  readonly publicKey: string;
  /** By node: its public keys. These and `deadMs` count until the arbiter has heard the cluster. */
  readonly keys: Readonly<Record<string, readonly string[]>>;
  readonly deadMs: number;
}

export function secretText(secret: ArbiterSecret): string {
  return btoa(JSON.stringify(secret));
}

export function secretIn(text: string | undefined): ArbiterSecret {
  try {
    return JSON.parse(atob(text?.trim() ?? "")) as ArbiterSecret;
  } catch {
    throw new Error(
      `${SECRET_NAME} is missing or damaged; take it from the folder of \`systole arbiter init\``,
    );
  }
}

/** A function with another key is another member, and must not go on from the state of the former one. */
export function stateName({ name, publicKey }: ArbiterSecret): string {
  return `${name}/${publicKey}`;
}

export function nodeOf(
  { name, calls, callKey, secretKey, keys, deadMs }: ArbiterSecret,
  sealer: Plugin,
): WorkersNodeConfig {
  return {
    node: name,
    nodes: [...Object.keys(keys), name],
    arbiterOf: keys,
    cluster: calls,
    key: callKey,
    plugins: [{ plugin: sealer, with: { self: name, secretKey } }],
    keepaliveMs: deadMs / 2,
    deadMs,
  };
}
