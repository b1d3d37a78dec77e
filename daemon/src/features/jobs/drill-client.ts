// The client of a drill: asks the service at a fixed rate, each time on a new connection, and works out the gap that users saw.
import { lookup } from "node:dns/promises";
import { get as getHttp } from "node:http";
import { get as getHttps } from "node:https";
import { connect } from "node:net";
import { networkInterfaces } from "node:os";
import { errnoOf, errorText } from "@systole/core/errors";
import { timeLimit } from "@systole/sdk";
import { refusal } from "../../kit/exit-codes.js";
import { type Gap, type Measured } from "./job.js";

const REQUEST_EVERY_MS = 20;
/** TCP repeats a lost first packet after this time, so a later answer would hide a loss. */
const ANSWER_MS = 1000;

export interface Attempt {
  readonly sentMs: number;
  readonly doneMs: number;
  readonly ok: boolean;
  /** The client's own machine had the address. */
  readonly isLocal: boolean;
}

/** From this time on, this node served the group. Undefined: none did. */
export interface Serving {
  readonly sinceMs: number;
  readonly node: string | undefined;
}

export interface DrillClient {
  readonly target: string;
  readonly attempts: readonly Attempt[];
  stop(): Promise<void>;
}

/** Begins to ask the first of the URLs that answers. Throws when none does. */
export async function startClient(urls: readonly string[]): Promise<DrillClient> {
  const problems: string[] = [];
  for (const url of urls.map((text) => new URL(text))) {
    // Without a password or a query.
    const target = `${url.protocol}//${url.host}${url.pathname}`;
    try {
      const { address } = await lookup(url.hostname.replaceAll(/[[\]]/g, ""));
      await request(url, address);
      const attempts: Attempt[] = [];
      const requests: Promise<unknown>[] = [];
      const ask = async (): Promise<unknown> => attempts.push(await attempt(url, address));
      const timer = setInterval(() => requests.push(ask()), REQUEST_EVERY_MS);
      const stop = async (): Promise<void> => {
        clearInterval(timer);
        await Promise.all(requests);
      };
      return { target, attempts, stop };
    } catch (error) {
      problems.push(
        `${target}: ${errnoOf(error) === "ABORT_ERR" ? "no answer within 1 s" : errorText(error)}`,
      );
    }
  }
  throw refusal(
    `the service does not answer the drill's client (${problems.join("; ")}); say with --url how users reach it`,
  );
}

async function attempt(url: URL, address: string): Promise<Attempt> {
  const hasAddress = (): boolean =>
    Object.values(networkInterfaces()).some((all) => all?.some((one) => one.address === address));
  const [wasLocal, sentMs] = [hasAddress(), performance.now()];
  const ok = await request(url, address).then(
    () => performance.now() - sentMs < ANSWER_MS,
    () => false,
  );
  return { sentMs, doneMs: performance.now(), ok, isLocal: wasLocal || hasAddress() };
}

/** Rejects when the service does not answer in time, or with a server error. */
function request(url: URL, address: string): Promise<void> {
  const signal = timeLimit(ANSWER_MS);
  return new Promise((resolve, reject) => {
    if (url.protocol === "tcp:") {
      const socket = connect({ host: address, port: Number(url.port), signal }, () =>
        resolve(void socket.destroy()),
      );
      socket.on("error", reject);
      return;
    }
    // Certificates seldom name the address, and the answer is not used.
    const options = {
      hostname: address,
      headers: { host: url.host, "user-agent": "systole-drill" },
      agent: false,
      rejectUnauthorized: false,
      signal,
    };
    (url.protocol === "https:" ? getHttps : getHttp)(url, options, (response) => {
      const { statusCode = 0 } = response.destroy();
      if (statusCode < 500) resolve();
      else reject(new Error(`status ${statusCode}`));
    }).on("error", reject);
  });
}

/** The gap is the longest time from a request that failed to the next one that was answered. */
function gapOf(attempts: readonly Attempt[]): Gap {
  let [gapMs, slowestMs] = [0, 0];
  let failingSinceMs: number | undefined;
  for (const { sentMs, doneMs, ok } of attempts) {
    if (!ok) failingSinceMs ??= sentMs;
    if (failingSinceMs !== undefined) gapMs = Math.max(gapMs, (ok ? doneMs : sentMs) - failingSinceMs);
    if (ok) [failingSinceMs, slowestMs] = [undefined, Math.max(slowestMs, doneMs - sentMs)];
  }
  const failed = attempts.filter(({ ok }) => !ok).length;
  return { gapMs: Math.round(gapMs), requests: attempts.length, failed, slowestMs: Math.round(slowestMs) };
}

/** How long a node must serve before and after an answer, so that the answer is surely its own. */
const SURE_MS = 300;

/** Divides the requests at the first answer of a node that has taken over. */
export function measure(
  attempts: readonly Attempt[],
  history: readonly Serving[],
  { owner, observer }: { readonly owner: string; readonly observer: string },
): Pick<Measured, "fault" | "back" | "takenOverBy"> {
  const nodeAt = (ms: number): string | undefined => history.findLast(({ sinceMs }) => sinceMs <= ms)?.node;
  // In a planned move the observer has the address before and after it serves. Only its own client reaches it then, and no user does.
  const counted = attempts
    .filter(
      ({ ok, isLocal, sentMs }) =>
        ok || !isLocal || [sentMs, sentMs + SURE_MS].every((ms) => (nodeAt(ms) ?? observer) === observer),
    )
    .toSorted((one, other) => one.sentMs - other.sentMs);
  const first = counted.find(
    ({ ok, sentMs, doneMs }) =>
      ok && [sentMs - SURE_MS, sentMs, doneMs + SURE_MS].every((ms) => (nodeAt(ms) ?? owner) !== owner),
  );
  if (first === undefined) return { fault: gapOf(counted) };
  const end = counted.indexOf(first) + 1;
  return {
    takenOverBy: nodeAt(first.sentMs),
    fault: gapOf(counted.slice(0, end)),
    back: gapOf(counted.slice(end)),
  };
}
