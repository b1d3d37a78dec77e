// The web UI's certificate: one that `openssl` makes and signs with its own key, or the operator's.
import { createPrivateKey, X509Certificate } from "node:crypto";
import { isIP } from "node:net";
import { join } from "node:path";
import { errorText } from "@systole/core/ports";
import { type Machine, orUndefined, scratchDirectory } from "@systole/daemon/internal/host";
import { readNamedFile } from "./ui-unit.js";

/** Every certificate that is made has this name, so that Prometheus can also verify a node that has joined later. */
export const COMMON_NAME = "systole-web";
export const HOST_NAME = /^[\w][\w.-]*$/;
const DAYS = 3650;
const OPENSSL_MS = 30_000;

/** In PEM. */
export interface KeyPair {
  readonly cert: string;
  readonly key: string;
}

/** `names`: host names and addresses. It is no authority, so whoever trusts it trusts nothing else that its key signs. */
export async function makeCertificate(
  machine: Machine,
  names: readonly string[],
  haDirectory: string,
): Promise<KeyPair> {
  const entries = [...new Set([COMMON_NAME, ...names])].flatMap((name, at) =>
    isIP(name) !== 0 ? `IP.${at} = ${name}` : HOST_NAME.test(name) ? `DNS.${at} = ${name}` : [],
  );
  const request = `[req]
prompt = no
distinguished_name = subject
x509_extensions = extensions
[subject]
CN = ${COMMON_NAME}
[extensions]
basicConstraints = critical, CA:FALSE
extendedKeyUsage = serverAuth
subjectAltName = @names
[names]
${entries.join("\n")}
`;
  const folder = scratchDirectory(machine, join(haDirectory, "web-"));
  const [config, cert, key] = [join(folder, "request"), join(folder, "cert"), join(folder, "key")];
  try {
    await machine.files.write(config, request);
    const fixed = `req -x509 -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes -days ${DAYS}`.split(
      " ",
    );
    const args = [...fixed, "-config", config, "-out", cert, "-keyout", key];
    const run = { command: "openssl", args, timeoutMs: OPENSSL_MS, maxOutputBytes: 4096 };
    const { exitCode, stderr } = await machine.processes.run(run, new AbortController().signal);
    if (exitCode !== 0) throw new Error(stderr.trim());
    return { cert: await machine.files.text(cert), key: await machine.files.text(key) };
  } catch (cause) {
    const advice = "install openssl on this node, or give your own with --cert and --key";
    throw new Error(`no certificate could be made; ${advice}: ${errorText(cause)}`, { cause });
  } finally {
    await machine.files.remove(folder, "tree");
  }
}

/** Throws if a server cannot use them. */
export async function readKeyPair(machine: Machine, certPath: string, keyPath: string): Promise<KeyPair> {
  const [cert, key] = [
    await readNamedFile(machine.files, certPath),
    await readNamedFile(machine.files, keyPath),
  ];
  const certificate = cert.includes("-----BEGIN") ? orUndefined(() => new X509Certificate(cert)) : undefined;
  const privateKey = orUndefined(() => createPrivateKey(key));
  if (certificate === undefined) throw new Error(`${certPath} has no certificate in PEM format`);
  if (privateKey === undefined)
    throw new Error(`${keyPath} has no private key in PEM format without a passphrase`);
  if (!certificate.checkPrivateKey(privateKey)) throw new Error(`${keyPath} is not the key of ${certPath}`);
  if (Date.parse(certificate.validTo) < machine.clock.wallMs())
    throw new Error(`${certPath} expired on ${certificate.validTo}; renew it`);
  return { cert, key };
}

export function covers(certificate: X509Certificate, name: string): boolean {
  return (isIP(name) === 0 ? certificate.checkHost(name) : certificate.checkIP(name)) !== undefined;
}

/** Without those with a wildcard. */
export function hostNamesOf({ subjectAltName = "" }: X509Certificate): readonly string[] {
  return subjectAltName.split(", ").flatMap((entry) => /^DNS:([\w.-]+)$/.exec(entry)?.[1] ?? []);
}
