// The client of a drill: asks the service at a fixed rate, each time on a new connection, and works out the gap that users saw.
import { once } from "node:events";
import { errnoOf, errorText } from "@systole/core/errors";
import {
  every,
  type Gap,
  type Machine,
  type Measured,
  refusal,
  timeLimit,
} from "@systole/daemon/internal/host";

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
export async function startClient(machine: Machine, urls: readonly string[]): Promise<DrillClient> {
  const problems: string[] = [];
  for (const url of urls.map((text) => new URL(text))) {
    // Without a password or a query.
    const target = `${url.protocol}//${url.host}${url.pathname}`;
    try {
      const address = await (await machine.sockets.http()).addressOf(url.hostname.replaceAll(/[[\]]/g, ""));
      await request(machine, url, address);
      const attempts: Attempt[] = [];
      const requests: Promise<unknown>[] = [];
      const ask = async (): Promise<unknown> => attempts.push(await attempt(machine, url, address));
      const endAsking = every(machine.clock, REQUEST_EVERY_MS, () => requests.push(ask()));
      const stop = async (): Promise<void> => {
        endAsking();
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

async function attempt(machine: Machine, url: URL, address: string): Promise<Attempt> {
  const hasAddress = (): boolean =>
    Object.values(machine.system.interfaces()).some((all) => all?.some((one) => one.address === address));
  const [wasLocal, sentMs] = [hasAddress(), machine.clock.nowMs()];
  const ok = await request(machine, url, address).then(
    () => machine.clock.nowMs() - sentMs < ANSWER_MS,
    () => false,
  );
  return { sentMs, doneMs: machine.clock.nowMs(), ok, isLocal: wasLocal || hasAddress() };
}

/** Rejects when the service does not answer in time, or with a server error. */
async function request(machine: Machine, url: URL, address: string): Promise<void> {
  const signal = timeLimit(machine.clock, ANSWER_MS);
  if (url.protocol === "tcp:") {
    const socket = machine.sockets
      .connect({ host: address, port: Number(url.port) })
      .on("error", () => undefined);
    await once(socket, "connect", { signal }).finally(() => socket.destroy());
    return;
  }
  const status = await (await machine.sockets.http()).statusAt(url, address, "systole-drill", signal);
  if (status >= 500) throw new Error(`status ${status}`);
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
  // In a switchover the observer has the address before and after it serves. Only its own client reaches it then, and no user does.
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
