// Opens connections to etcd with the configured certificates, user and password. The size of answers is limited.
import { createSecureContext } from "node:tls";
import { readSecret, SystoleError, type SecretPlaces, errorText } from "@systole/sdk";
import { HttpClient, type HttpClientOptions } from "@systole/sdk/functions/node";
import { LOCAL_SECRETS } from "@systole/sdk/node";
import { EtcdGateway } from "@systole/witness/etcd-gateway";
import { type EtcdConfig, MAX_ANSWER_BYTES, MAX_CONNECTIONS, MIN_SECRET_CHARACTERS } from "./etcd-config.js";
import type { EtcdConnection } from "./etcd-quorum.js";

/** Throws `SECRET_UNREADABLE`. The message names the file or variable, and never has its contents. */
export async function connectToEtcd(
  { endpoints, user, password, tls, onlyVoter }: EtcdConfig,
  from = LOCAL_SECRETS,
): Promise<EtcdConnection> {
  const secret = onlyVoter && (await recordSecret(onlyVoter.secret.file));
  const client = new HttpClient({ maxSockets: MAX_CONNECTIONS, ...(await certificates(tls)) });
  const gateway = new EtcdGateway({
    endpoints,
    ...(user !== undefined &&
      password !== undefined && { user: { name: user, password: await readSecret(password, from) } }),
    fetch: (url, init) => client.fetch(url, init, MAX_ANSWER_BYTES),
  });
  return {
    ask: (path, body, signal) => gateway.ask(path, body, signal),
    secret,
    close: () => client.close(),
  };
}

async function recordSecret(file: string): Promise<Uint8Array> {
  const secret = await readSecret({ file }, LOCAL_SECRETS);
  if (secret.length >= MIN_SECRET_CHARACTERS) return new TextEncoder().encode(secret);
  throw new SystoleError(
    "SECRET_UNREADABLE",
    `${file} has fewer than ${MIN_SECRET_CHARACTERS} characters; make a secret with \`openssl rand -hex 32\`, and copy it to every node`,
  );
}

async function certificates(tls: EtcdConfig["tls"] = {}): Promise<HttpClientOptions> {
  const { ca, cert, key } = tls;
  const read = async (path: string): Promise<string> => (await readFileOf(path)).text;
  const context = {
    ...(ca !== undefined && { ca: await read(ca) }),
    ...(cert !== undefined && { cert: await read(cert) }),
    ...(key !== undefined && { key: await readSecret({ file: key }, LOCAL_SECRETS) }),
  };
  try {
    createSecureContext(context);
    return context;
  } catch (cause) {
    const files = [ca, cert, key].filter((path) => path !== undefined).join(", ");
    throw unusable(`${files} cannot be used as certificate and key`, cause);
  }
}

function readFileOf(path: string): ReturnType<SecretPlaces["read"]> {
  return LOCAL_SECRETS.read(path).catch((cause: unknown) => {
    throw unusable(`${path} cannot be read`, cause);
  });
}

function unusable(what: string, cause: unknown): SystoleError {
  return new SystoleError("SECRET_UNREADABLE", `${what}: ${errorText(cause)}`, { cause });
}
