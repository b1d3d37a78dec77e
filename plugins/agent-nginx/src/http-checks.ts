// Checks over HTTP whether nginx works: the page of the parameter `check`, and the page of nginx's module stub_status.
import type { IncomingMessage } from "node:http";
import { createRequire } from "node:module";
import { isIP } from "node:net";
import type { Clock, Logger } from "@systole/sdk";
import type { Listen } from "./listen.js";
import type { NginxParameters } from "./parameters.js";
import type { OpenSocket } from "./listening-processes.js";

type CheckParameters = Pick<
  NginxParameters,
  "check" | "checkTimeoutMs" | "expectBody" | "expectStatus" | "stubStatus"
>;
type ListeningAddress = Pick<Extract<OpenSocket, { kind: "tcp" }>, "address" | "port">;

/** HTTP and TLS are loaded at the first check that needs them, so that the daemon starts sooner and stays smaller. */
const load = createRequire(import.meta.url);

/** Number of URLs whose last figures are kept. With more, all are forgotten. */
const MAX_REMEMBERED = 64;
const LOOPBACK: Readonly<Record<string, string>> = { "0.0.0.0": "127.0.0.1", "::": "::1" };

/** Runs the checks of a resource. Keeps the figures of stub_status, so that the next check can report dropped connections. */
export class Checks {
  readonly #log: Logger;
  readonly #clock: Clock;
  /** The last figures of stub_status for each URL. */
  readonly #previous = new Map<string, StubStatus>();

  constructor(log: Logger, clock: Clock) {
    this.#log = log;
    this.#clock = clock;
  }

  /**
   * Returns why nginx does not work, or undefined. `sockets` are the sockets that it has open. Both checks run at the same time. An abort also
   * returns a problem.
   */
  async problem(
    parameters: CheckParameters,
    sockets: readonly OpenSocket[],
    signal: AbortSignal,
  ): Promise<string | undefined> {
    const addresses = sockets.filter((socket) => socket.kind === "tcp");
    const { check, stubStatus } = parameters;
    const request = async (url: URL): Promise<HttpAnswer> => {
      const address = addressFor(url, addresses);
      if (address === undefined)
        return { ok: false, aborted: false, problem: "failed: nginx does not listen there" };
      return askHttp({ url, address, timeoutMs: parameters.checkTimeoutMs }, this.#clock, signal);
    };
    const [answer, figures] = await Promise.all([check && request(check), stubStatus && request(stubStatus)]);
    return (
      (check && answer && checkProblem(check, answer, parameters)) ??
      (stubStatus && figures && this.#statusProblem(stubStatus, figures))
    );
  }

  #statusProblem(url: URL, answer: HttpAnswer): string | undefined {
    if (!answer.ok) return `${url.href} ${answer.problem}`;
    const figures = answer.status === 200 ? parseStubStatus(answer.body) : undefined;
    if (figures === undefined) {
      return `${url.href} answered ${answer.status}, but not with the page of stub_status: add "stub_status;" to its location`;
    }
    const dropped = droppedSince(this.#previous.get(url.href), figures);
    if (dropped > 0) {
      const advice = "raise worker_connections";
      this.#log.warn("nginx.connections-dropped", { dropped, active: figures.active, advice });
    }
    if (this.#previous.size >= MAX_REMEMBERED) this.#previous.clear();
    this.#previous.set(url.href, figures);
    return undefined;
  }
}

function checkProblem(url: URL, answer: HttpAnswer, expected: CheckParameters): string | undefined {
  if (!answer.ok) return `${url.href} ${answer.problem}`;
  if (!expected.expectStatus.test(String(answer.status))) return `${url.href} answered ${answer.status}`;
  const { expectBody } = expected;
  if (expectBody === undefined || answer.body.includes(expectBody)) return undefined;
  return `${url.href} answered ${answer.status} without ${JSON.stringify(expectBody)}`;
}

/** Returns a sentence for each URL on whose address and port the configuration does not listen. */
export function unservedChecks(parameters: CheckParameters, listens: readonly Listen[]): readonly string[] {
  const tcp = listens.filter((listen) => listen.kind === "tcp");
  const addresses = tcp.map(({ host, port }) => ({ address: host, port }));
  return (["check", "stubStatus"] as const).flatMap((name) => {
    const url = parameters[name];
    if (url === undefined || addressFor(url, addresses) !== undefined) return [];
    const ports = [...new Set(addresses.map(({ address, port }) => `${address} port ${port}`))].join(", ");
    const parameter = name === "check" ? "check" : "stub-status";
    return [`${parameter}=${url.href}: nginx does not listen there; it listens on ${ports || "nothing"}`];
  });
}

/**
 * Returns the address to connect to for `url`, or undefined if nginx does not listen there. For a URL with an IP address it is that address, for a
 * host name any address with the right port, preferably a loopback address. `::` may or may not accept IPv4, which only the connection shows.
 */
export function addressFor(url: URL, listening: readonly ListeningAddress[]): string | undefined {
  const port = Number(url.port || (url.protocol === "https:" ? 443 : 80));
  const host = url.hostname.replaceAll(/[[\]]/g, "");
  const onPort = listening.filter((one) => one.port === port).map(({ address }) => address);
  if (isIP(host) !== 0) {
    const wildcards = isIP(host) === 4 ? ["0.0.0.0", "::"] : ["::"];
    // If nginx listens on a host name, only nginx knows the address.
    const isServed = onPort.some(
      (address) => address === host || wildcards.includes(address) || isIP(address) === 0,
    );
    return isServed ? (LOOPBACK[host] ?? host) : undefined;
  }
  const candidates = onPort.map((address) => LOOPBACK[address] ?? address);
  return candidates.find((address) => address === "127.0.0.1" || address === "::1") ?? candidates[0];
}

/** Only this much of an answer's body is read. */
export const MAX_BODY_BYTES = 65_536;

type HttpAnswer =
  | { readonly ok: true; readonly status: number; readonly body: string }
  /** `aborted`: the caller has aborted the request, so the state of nginx is unknown. */
  | { readonly ok: false; readonly aborted: boolean; readonly problem: string };

interface CheckRequest {
  readonly url: URL;
  /** The IP address to connect to. The host of the URL is not resolved. */
  readonly address: string;
  readonly timeoutMs: number;
}

/**
 * Sends one GET request. The answer is limited in time and size. Redirects are not followed. The certificate is not checked, because the request
 * never leaves this node.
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
    const reason = cause instanceof Error ? cause.message : String(cause);
    const problem = deadline.signal.aborted ? `did not answer within ${timeoutMs} ms` : `failed: ${reason}`;
    return { ok: false, aborted: signal.aborted, problem };
  } finally {
    cancel();
  }
}

function get(url: URL, address: string, signal: AbortSignal): Promise<HttpAnswer> {
  const host = url.hostname.replaceAll(/[[\]]/g, "");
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

/** The figures of stub_status: the currently active connections, and three counters that begin when nginx starts. */
interface StubStatus {
  readonly active: number;
  readonly accepts: number;
  readonly handled: number;
  readonly requests: number;
}

/** Returns undefined if the text is not a page of stub_status. */
export function parseStubStatus(text: string): StubStatus | undefined {
  const pattern =
    /^Active connections: (\d+) *\r?\nserver accepts handled requests *\r?\n *(\d+) (\d+) (\d+) *\r?\nReading: \d+ Writing: \d+ Waiting: \d+/;
  const numbers = pattern.exec(text)?.slice(1).map(Number);
  if (numbers === undefined) return undefined;
  const [active = 0, accepts = 0, handled = 0, requests = 0] = numbers;
  return { active, accepts, handled, requests };
}

/** Returns the number of connections that nginx has dropped since `before`, because worker_connections were used up. */
export function droppedSince(before: StubStatus | undefined, now: StubStatus): number {
  const dropped = now.accepts - now.handled;
  // The counter is lower than before: nginx was restarted.
  return before === undefined || now.accepts < before.accepts
    ? 0
    : dropped - (before.accepts - before.handled);
}
