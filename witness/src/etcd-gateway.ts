/** Calls etcd through its HTTP gateway: chooses one of several members, and signs in if etcd requires it. @packageDocumentation */
import { httpFetch } from "@systole/sdk/http";

export interface EtcdGatewayInit {
  /** Addresses of the members, such as `http://127.0.0.1:2379`. After a failed call, the next member is used. */
  readonly endpoints: readonly string[];
  /** Additional headers, such as `authorization`. */
  readonly headers?: Readonly<Record<string, string>>;
  /** Absent: etcd requires no authentication. */
  readonly user?: { readonly name: string; readonly password: string };
  /** Sends the requests, for example with the CA of the members. Default: `httpFetch`. */
  readonly fetch?: (url: string, init: RequestInit) => Promise<Response>;
}

const MAX_REASON_CHARACTERS = 200;
const encoder = new TextEncoder();

export class EtcdGateway {
  readonly #init: EtcdGatewayInit;
  #next = 0;
  #token: string | undefined;

  constructor(init: EtcdGatewayInit) {
    if (init.endpoints.length === 0) throw new RangeError("etcd needs an endpoint");
    this.#init = init;
  }

  /** `path`: such as `kv/range`. Rejects when the member does not answer or refuses. The next call then uses the next member. */
  async ask<Answer>(path: string, body: unknown, signal: AbortSignal): Promise<Answer> {
    const { endpoints, user } = this.#init;
    const current = this.#next;
    const endpoint = (endpoints[current % endpoints.length] ?? "").replace(/\/$/, "");
    try {
      if (user !== undefined) this.#token ??= await this.#signIn(endpoint, user, signal);
      let response = await this.#post(endpoint, path, body, signal);
      if (user !== undefined && !response.ok && (await isTokenInvalid(response))) {
        this.#token = await this.#signIn(endpoint, user, signal);
        response = await this.#post(endpoint, path, body, signal);
      }
      return await answerOf<Answer>(response);
    } catch (cause) {
      // Several calls may fail at the same member. Only the first one changes the member.
      if (this.#next === current) this.#next += 1;
      throw cause;
    }
  }

  async #signIn(
    endpoint: string,
    user: { readonly name: string; readonly password: string },
    signal: AbortSignal,
  ): Promise<string> {
    this.#token = undefined;
    const response = await this.#post(endpoint, "auth/authenticate", user, signal);
    const { token } = await answerOf<{ readonly token?: string }>(response);
    if (typeof token !== "string") throw new Error("etcd returned no token");
    return token;
  }

  #post(endpoint: string, path: string, body: unknown, signal: AbortSignal): Promise<Response> {
    const { headers, fetch: ask = httpFetch } = this.#init;
    const signed = this.#token === undefined ? headers : { ...headers, authorization: this.#token };
    const init = { method: "POST", body: JSON.stringify(body), signal };
    return ask(`${endpoint}/v3/${path}`, { ...init, ...(signed && { headers: signed }) });
  }
}

/** A token becomes invalid after some time, when etcd restarts, and when etcd's users change. */
async function isTokenInvalid(response: Response): Promise<boolean> {
  if (response.status === 401) return true;
  return (
    response.status === 400 && /auth store is old|user name is empty/.test(await response.clone().text())
  );
}

async function answerOf<Answer>(response: Response): Promise<Answer> {
  if (response.ok) return (await response.json()) as Answer;
  const text = await response.text();
  throw new Error(
    text.includes("CommonName")
      ? "etcd has users, and then refuses over HTTP each client certificate that has a common name; make one without, as by `openssl req -subj /O=systole`"
      : `etcd answers ${response.status}: ${text.slice(0, MAX_REASON_CHARACTERS)}`,
  );
}

export function toBase64(text: string): string {
  return encoder.encode(text).toBase64();
}

export function fromBase64(text: string): string {
  return new TextDecoder().decode(Uint8Array.fromBase64(text));
}
