// What the commands that set a cluster up need to know of the copies of a replicated resource.
import type { Machine } from "../../kit/machine.js";
import { pause } from "../../kit/time.js";
import { askDaemon } from "../../node/control/control-client.js";
import { controlSocketPath } from "../../node/control/run-directory.js";
import { replicationOf } from "../../node/status/replication.js";
import type { Copy } from "../../node/status/replication-schema.js";

const ANSWER_MS = 10_000;
const LOOK_EVERY_MS = 200;
/** In these states a copy makes progress, for however long. */
const AT_WORK = ["copying", "rewinding", "recovering", "promoting", "stopping"];
const SHOWN_PERCENT = 5;

/** By node. One that is unreachable is missing. */
export type Copies = ReadonlyMap<string, Copy>;

/** Asks the daemon of this machine. Empty if it does not answer. */
export async function copiesOf(machine: Machine, runDir: string, resource: string): Promise<Copies> {
  const asked = askDaemon(
    machine,
    controlSocketPath(runDir),
    { command: "status" },
    { timeoutMs: ANSWER_MS },
  );
  const answer = await asked.catch(() => undefined);
  const { copies = [] } = replicationOf(resource, (answer?.ok === true && answer.status) || {}) ?? {};
  return new Map(copies.flatMap((copy) => (copy.state === "unknown" ? [] : [[copy.node, copy] as const])));
}

export function primaryAmong(copies: Copies): string | undefined {
  return [...copies].find(([, { state }]) => state === "primary")?.[0];
}

/** Whether the cluster may lose writes when this node's copy goes. */
export function isIndispensable(node: string, copies: Copies): boolean {
  const primary = primaryAmong(copies);
  if (primary === node) return ![...copies].some(([other, { mayLead }]) => other !== node && mayLead);
  return primary === undefined && copies.get(node)?.isCurrent === true;
}

export interface CopyWait {
  readonly runDir: string;
  readonly resource: string;
  readonly node: string;
  readonly isReached: (copies: Copies) => boolean;
  /** For how long in all the copy may be `failed` or `blocked`, and for how long it may do nothing. */
  readonly patienceMs: { readonly failed: number; readonly idle: number };
  /** Gets a line when the state or the progress has changed. */
  readonly show?: (line: string) => void;
  readonly signal: AbortSignal;
}

/** Resolves to why the copy of the node does not get there, or to undefined when it has, or the signal aborts. */
export async function awaitCopy(machine: Machine, wait: CopyWait): Promise<string | undefined> {
  const { runDir, resource, node, isReached, patienceMs, show, signal } = wait;
  const spentMs = { failed: 0, idle: 0 };
  for (let shown = ""; !signal.aborted; await pause(machine.clock, LOOK_EVERY_MS, signal)) {
    const copies = await copiesOf(machine, runDir, resource);
    if (isReached(copies)) break;
    const { state = "unknown", why, progress } = copies.get(node) ?? {};
    const percent = progress && Math.floor((progress * 100) / SHOWN_PERCENT) * SHOWN_PERCENT;
    const line = `${resource}: ${state}${percent ? `, ${percent}%` : ""}${why === undefined || AT_WORK.includes(state) ? "" : ` (${why})`}`;
    if (line !== shown && state !== "unknown" && state !== "stopped") show?.((shown = line));
    if (AT_WORK.includes(state)) continue;
    const kind = state === "failed" || state === "blocked" ? "failed" : "idle";
    spentMs[kind] += LOOK_EVERY_MS;
    if (spentMs[kind] > patienceMs[kind]) return why ?? `it is ${state}`;
  }
  return undefined;
}

/** Resolves to why no copy becomes the first primary, or to undefined when one has. */
export function awaitPrimary(
  machine: Machine,
  place: Pick<CopyWait, "runDir" | "resource" | "node">,
  signal: AbortSignal,
): Promise<string | undefined> {
  const isReached = (copies: Copies): boolean => primaryAmong(copies) !== undefined;
  return awaitCopy(machine, { ...place, isReached, patienceMs: { failed: 0, idle: 60_000 }, signal });
}
