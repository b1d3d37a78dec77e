// Recognises certificates and keys: finds pairs that are half written, and decides what `systole diff` may show of a file.
import { isUtf8 } from "node:buffer";
import { createPrivateKey, X509Certificate } from "node:crypto";
import { regularText } from "@systole/core/files";
import {
  byPath,
  type Entry,
  type FileList,
  type Machine,
  orUndefined,
  trustedPath,
} from "@systole/daemon/internal/host";

export const MAX_SHOWN_BYTES = 131_072;
const MAX_CHAIN = 10;
const BEGIN = "-----BEGIN CERTIFICATE-----";
export const PEM_NAME = /\.(?:pem|crt|cer|key|crl)$/;
const SECRET_NAME = /\.key$|privkey|passw|secret|credential|\/\.env/i;
/** Keys in the formats of OpenSSL, OpenVPN, PuTTY, WireGuard, age and JSON, and PEM in base64. */
const SECRET_TEXT = /PRIVATE KEY|Static key|Private-Lines|Private-?Key|SECRET-KEY|"kty"|LS0tLS1CRUdJTi/i;

/** Returns why the certificates and keys among the `changed` files cannot be used, or undefined. Pairs are found by their names. */
export async function certificateProblem(
  machine: Machine,
  files: FileList,
  changed: FileList,
): Promise<string | undefined> {
  const [all, fresh] = [byPath(files), byPath(changed)];
  for (const { path } of files.filter((entry) => PEM_NAME.test(entry.path))) {
    const keyPath = [
      path.replace(/\/(?:cert|fullchain)\.pem$/, "/privkey.pem"),
      path.replace(/\bcert\.pem$/, "key.pem"),
      path.replace(PEM_NAME, ".key"),
    ].find((one) => one !== path && all.has(one));
    if (!fresh.has(path) && !fresh.has(keyPath ?? path)) continue;
    const text = await textOf(machine, path);
    if (text === undefined) continue;
    if (text.split("-----BEGIN ").length > text.split("-----END ").length) return `${path} is incomplete`;
    const key = keyPath === undefined ? undefined : await textOf(machine, keyPath);
    if (key !== undefined && !isPair(text, key))
      return `the certificate ${path} does not match the key ${keyPath}`;
  }
  return undefined;
}

export async function isWholePem(machine: Machine, path: string): Promise<boolean> {
  return PEM_NAME.test(path) && /-----END [A-Z\d ]+-----\s*$/.test((await textOf(machine, path)) ?? "");
}

async function textOf(machine: Machine, path: string): Promise<string | undefined> {
  return trustedPath(machine, path).then(
    (real) => regularText(machine.files, real, MAX_SHOWN_BYTES),
    () => undefined,
  );
}

function isPair(certificate: string, key: string): boolean {
  if (certificate === "" || key === "") return certificate === key;
  try {
    const [chain, secret] = [certificatesIn(certificate), createPrivateKey({ key, passphrase: "" })];
    return chain.length === 0 || chain.some((one) => one.checkPrivateKey(secret));
  } catch {
    // The key is encrypted or has another format, so only the service can tell.
    return true;
  }
}

function certificatesIn(text: string): readonly X509Certificate[] {
  const parts = text.split(BEGIN, MAX_CHAIN + 1).slice(1);
  return orUndefined(() => parts.map((rest) => new X509Certificate(BEGIN + rest))) ?? [];
}

/** The text to compare, or why the content must not leave its node. Certificates are described instead. */
export function shownOf(
  { path, mode }: Pick<Entry, "path" | "mode">,
  content: Buffer,
): { text: string } | { withheld: string } {
  const text = content.toString();
  const described = certificatesIn(text).map(
    ({ subject, subjectAltName, validTo, fingerprint256 }) =>
      `certificate for ${subjectAltName ?? subject}\n  valid until ${validTo}\n  SHA-256 ${fingerprint256.replaceAll(":", "")}\n`,
  );
  if (described.length > 0) return { text: described.join("") };
  if (SECRET_NAME.test(path) || SECRET_TEXT.test(text))
    return { withheld: "it may contain a key or password" };
  if ((mode & 0o004) === 0) return { withheld: "not all users may read it" };
  return isUtf8(content) && !content.includes(0) ? { text } : { withheld: "it is not text" };
}
