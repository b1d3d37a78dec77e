// Checks over HTTP whether nginx works: the page of the parameter `check`, and the page of nginx's module stub_status.
import { isIP } from "node:net";
import type { Clock, Logger } from "@systole/sdk";
import { answerProblem, askHttp, type HttpAnswer } from "@systole/sdk/node";
import type { Listen } from "./listen.js";
import type { NginxParameters } from "./parameters.js";
import type { OpenSocket } from "./listening-processes.js";
import { reportTo } from "./events.js";

type CheckParameters = Pick<
  NginxParameters,
  "check" | "checkTimeoutMs" | "expectBody" | "expectStatus" | "stubStatus"
>;
type ListeningAddress = Pick<Extract<OpenSocket, { kind: "tcp" }>, "address" | "port">;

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
      (check && answer && answerProblem(check, answer, parameters)) ??
      (stubStatus && figures && this.#statusProblem(stubStatus, figures))
    );
  }

  #statusProblem(url: URL, answer: HttpAnswer): string | undefined {
    if (!answer.ok) return `${url.href} ${answer.problem}`;
    const figures = answer.status === 200 ? parseStubStatus(answer.body) : undefined;
    if (figures === undefined) {
      return `${url.href} answered ${answer.status}, but not with the page of stub_status; add "stub_status;" to its location`;
    }
    const dropped = droppedSince(this.#previous.get(url.href), figures);
    if (dropped > 0) {
      const advice = "raise worker_connections";
      reportTo(this.#log)("nginx.connections-dropped", { dropped, active: figures.active, advice });
    }
    if (this.#previous.size >= MAX_REMEMBERED) this.#previous.clear();
    this.#previous.set(url.href, figures);
    return undefined;
  }
}

/** Returns a sentence for each URL on whose address and port the configuration does not listen. */
export function unservedChecks(parameters: CheckParameters, listens: readonly Listen[]): readonly string[] {
  const tcp = listens.flatMap((listen) => (listen.kind === "tcp" ? listen : []));
  const addresses = tcp.map(({ host, port }) => ({ address: host, port }));
  return (["check", "stubStatus"] as const).flatMap((name) => {
    const url = parameters[name];
    if (url === undefined || addressFor(url, addresses) !== undefined) return [];
    const ports = [...new Set(addresses.map(({ address, port }) => `${address} port ${port}`))].join(", ");
    const parameter = name === "check" ? "check" : "stub-status";
    return [`${parameter}=${url.href}: nginx does not listen there, but on ${ports || "nothing"}`];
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
