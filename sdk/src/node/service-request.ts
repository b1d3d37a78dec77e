// Checks a service by an HTTP request or a TCP connection, and reads the settings of such checks.
import { once } from "node:events";
import type { IncomingMessage } from "node:http";
import { createRequire } from "node:module";
import { connect, isIP } from "node:net";
import { type Clock, type ServiceRequest, timeLimit, errorText, isShortage } from "@systole/core/ports";

/** HTTP and TLS are loaded at the first check that needs them, so that the daemon starts sooner and stays smaller. */
const load = createRequire(import.meta.url);

/** The codes that count as success unless others are named. */
export const USUAL_STATUS: RegExp = /^[23]\d\d$/;

/** Returns why the service does not answer as it should, or undefined. An abort is a problem too. Rejects if this machine is too short of descriptors to ask. */
export async function requestProblem(
  request: ServiceRequest,
  timeoutMs: number,
  clock: Clock,
  signal: AbortSignal,
): Promise<string | undefined> {
  if ("tcp" in request) return connectionProblem(request.tcp, timeLimit(timeoutMs, signal));
  const url = new URL(request.http);
  const answer = await askHttp({ url, address: hostOf(url), timeoutMs }, clock, signal);
  const expectStatus = statusPattern(request.expectStatus ?? "") ?? USUAL_STATUS;
  return answerProblem(url, answer, { expectStatus, expectBody: request.expectBody });
}

/** Returns why the answer is not the expected one, or undefined. */
export function answerProblem(
  url: URL,
  answer: HttpAnswer,
  { expectStatus, expectBody }: { readonly expectStatus: RegExp; readonly expectBody: string | undefined },
): string | undefined {
  if (!answer.ok) return `${url.href} ${answer.problem}`;
  if (!expectStatus.test(String(answer.status))) return `${url.href} answered ${answer.status}`;
  if (expectBody === undefined || answer.body.includes(expectBody)) return undefined;
  return `${url.href} answered ${answer.status} without ${JSON.stringify(expectBody)}`;
}

/** Returns undefined unless the text is an http or https URL without a user or password. */
export function httpUrl(text: string): URL | undefined {
  const url = URL.canParse(text) ? new URL(text) : undefined;
  const plain = url?.username === "" && url.password === "" && /^https?:\/\//.test(text);
  return plain ? url : undefined;
}

/** Reads `HOST:PORT`, or `[ADDRESS]:PORT` for IPv6. Returns undefined for any other text. */
export function hostAndPort(text: string): { readonly host: string; readonly port: number } | undefined {
  const [, name, address = "", digits] = /^(?:([\w.-]+)|\[([\da-f:.]+)\]):(\d{1,5})$/i.exec(text) ?? [];
  const port = Number(digits);
  const isHost = name !== undefined || isIP(address) === 6;
  return isHost && port > 0 && port <= 65_535 ? { host: name ?? address, port } : undefined;
}

/** Returns a pattern for the status codes in a list such as `204,3xx`, or undefined if it is no such list. */
export function statusPattern(text: string): RegExp | undefined {
  const values = text.split(",");
  if (!values.every((code) => /^[1-5](\d\d|xx)$/.test(code))) return undefined;
  return new RegExp(`^(?:${values.map((code) => code.replace("xx", "\\d\\d")).join("|")})$`);
}

async function connectionProblem(text: string, signal: AbortSignal): Promise<string | undefined> {
  const target = hostAndPort(text);
  if (target === undefined) return `${text} is not HOST:PORT`;
  const socket = connect(target).on("error", () => undefined);
  try {
    await once(socket, "connect", { signal });
    return undefined;
  } catch (cause) {
    if (isShortage(cause)) throw cause;
    return `the connection to ${text} ${signal.aborted ? "was not accepted in time" : `failed: ${reasonOf(cause)}`}`;
  } finally {
    socket.destroy();
  }
}

/** Only this much of an answer's body is read. */
export const MAX_BODY_BYTES = 65_536;

export type HttpAnswer =
  | { readonly ok: true; readonly status: number; readonly body: string }
  /** `aborted`: the caller has aborted the request, so the state of the service is unknown. */
  | { readonly ok: false; readonly aborted: boolean; readonly problem: string };

export interface CheckRequest {
  readonly url: URL;
  /** Where to connect to, whatever the host of the URL is. */
  readonly address: string;
  readonly timeoutMs: number;
}

/**
 * Sends one GET request. The answer is limited in time and size. Redirects are not followed. The certificate is not checked, because the request
 * only asks whether a service answers.
 */
export async function askHttp(
  { url, address, timeoutMs }: CheckRequest,
  clock: Clock,
  signal: AbortSignal,
): Promise<HttpAnswer> {
  const deadline = new AbortController();
  const cancel = clock.wakeAt(clock.nowMs() + timeoutMs, () => deadline.abort());
  try {
    return await get(url, address, AbortSignal.any([signal, deadline.signal]));
  } catch (cause) {
    if (isShortage(cause)) throw cause;
    const problem = deadline.signal.aborted
      ? `did not answer within ${timeoutMs} ms`
      : `failed: ${reasonOf(cause)}`;
    return { ok: false, aborted: signal.aborted, problem };
  } finally {
    cancel();
  }
}

function get(url: URL, address: string, signal: AbortSignal): Promise<HttpAnswer> {
  const host = hostOf(url);
  const secure = url.protocol === "https:";
  const options = {
    host: address,
    port: url.port || (secure ? 443 : 80),
    path: `${url.pathname}${url.search}`,
    headers: { host: url.host, connection: "close", "user-agent": "systole" },
    agent: false,
    signal,
  };
  const tls = { rejectUnauthorized: false, ...(isIP(host) === 0 && { servername: host }) };
  return new Promise((resolve, reject) => {
    const onResponse = (response: IncomingMessage): void => {
      bodyOf(response).then((body) => resolve({ ok: true, status: response.statusCode ?? 0, body }), reject);
    };
    const request = secure
      ? (load("node:https") as typeof import("node:https")).request({ ...options, ...tls }, onResponse)
      : (load("node:http") as typeof import("node:http")).request(options, onResponse);
    request.on("error", reject);
    request.end();
  });
}

/** Closes the connection after `MAX_BODY_BYTES`. */
async function bodyOf(response: IncomingMessage): Promise<string> {
  const chunks: Buffer[] = [];
  let bytes = 0;
  for await (const chunk of response as AsyncIterable<Buffer>) {
    chunks.push(chunk);
    bytes += chunk.length;
    if (bytes >= MAX_BODY_BYTES) break;
  }
  return Buffer.concat(chunks).toString("utf8", 0, MAX_BODY_BYTES);
}

function hostOf(url: URL): string {
  return url.hostname.replaceAll(/[[\]]/g, "");
}

/** A name with several addresses fails with an error for each. */
function reasonOf(cause: unknown): string {
  if (cause instanceof AggregateError) return cause.errors.map(reasonOf).join(", ");
  return errorText(cause);
}
