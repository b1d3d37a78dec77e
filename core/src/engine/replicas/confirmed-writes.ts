// Writes of attributes, and other changes that agents make. They succeed when no node can act without knowing of them; `Attributes.write` states the
// promise. An operator's write then also waits until the groups have moved, like the other requests in settings/operator-settings.ts.
import type { OperatorRequest, PolicyOutput, RecordStamp } from "../../ports/index.js";
import { PLACEMENT_LIMITS } from "../limits.js";
import type { Answer } from "../operator-requests.js";
import { isAloneForLong, isGone, type Peer, type World } from "../ownership/world.js";
import { everyNodeBut } from "../reason.js";
import { membersIn } from "../record/change-record.js";
import type { RecordKeeper } from "../record/record-keeper.js";
import type { RecordRequests } from "../settings/record-requests.js";
import type { Calls } from "./calls.js";
import type { NodeAttributes } from "./node-attributes.js";

type RecordRequest = Extract<OperatorRequest, { readonly kind: "record" }>;

type Write = {
  readonly id: number;
  readonly request: RecordRequest;
  readonly untilMs: number;
  changed?: boolean;
} & (
  | { readonly call: string; readonly node: string }
  /** `stamp`: the version of the record that contains the change. */
  | { readonly ticket: number; stamp?: RecordStamp }
);

export interface ConfirmedWritesInit {
  readonly keeper: RecordKeeper;
  readonly attributes: NodeAttributes;
  readonly calls: Calls;
  readonly requests: RecordRequests;
  readonly timeoutMs: number;
  readonly emit: (output: PolicyOutput) => void;
}

export function isWrite({ recordOnly = false, change }: RecordRequest): boolean {
  return recordOnly || change.kind === "attribute" || change.kind === "cluster-attribute";
}

export class ConfirmedWrites {
  private open: readonly Write[] = [];

  constructor(private readonly init: ConfirmedWritesInit) {}

  ask(id: number, request: RecordRequest, nowMs: number): void {
    const { change } = request;
    const { keeper, attributes, timeoutMs } = this.init;
    const untilMs = nowMs + timeoutMs;
    if (this.open.length >= PLACEMENT_LIMITS.recordChanges)
      return this.answer(id, {
        ok: false,
        reason: "too many writes are waiting; try again when they are done",
      });
    if (change.kind !== "attribute" || change.untilReboot !== true)
      return void (this.open = [
        ...this.open,
        { id, request, untilMs, ticket: keeper.change(change, nowMs) },
      ]);
    const changed = attributes.of(change.node)[change.name] !== change.value;
    const call = attributes.write(change, nowMs);
    if (typeof call === "string")
      this.open = [...this.open, { id, request, untilMs, changed, call, node: change.node }];
    else this.answer(id, call, changed);
  }

  advance(world: World): void {
    const { attributes, calls, requests } = this.init;
    this.open = this.open.filter((write) => {
      const outcome =
        "call" in write ? attributes.outcome(write.call, write.node, world) : this.recorded(write, world);
      const answer = outcome ?? (world.nowMs < write.untilMs ? undefined : LATE);
      if (answer === undefined) return true;
      if ("call" in write) calls.end(write.call);
      const { id, request, untilMs, changed = true } = write;
      const stamp = "ticket" in write && answer.ok && request.recordOnly !== true ? write.stamp : undefined;
      if (stamp === undefined) this.answer(id, answer, changed);
      else requests.follow(id, { change: request.change, stamp, changed }, untilMs);
      return false;
    });
  }

  deadline(): number {
    return Math.min(Infinity, ...this.open.map(({ untilMs }) => untilMs));
  }

  private recorded(write: Extract<Write, { readonly ticket: number }>, world: World): Answer | undefined {
    const { keeper } = this.init;
    const { standing, peers } = world;
    const { change } = write.request;
    // It must not wait for the partition to heal, and then replace what the other side has written meanwhile.
    const isOutvoted =
      standing.take === "no" &&
      peers.some(({ state }) => state === "dead") &&
      membersIn(change) === undefined;
    const noQuorum = `this node has no quorum (${standing.why})`;
    if (isOutvoted) keeper.giveUp(write.ticket, noQuorum);
    const outcome = write.stamp === undefined ? keeper.outcome(write.ticket) : undefined;
    if (outcome?.ok === false) return outcome;
    if (outcome?.stamp !== undefined)
      [write.stamp, write.changed] = [outcome.stamp, outcome.changed === true];
    const { stamp } = write;
    if (stamp === undefined) return undefined;
    // Their guarantee rests on the voters alone.
    if (change.kind === "value" || change.kind === "barrier" || membersIn(change) !== undefined)
      return { ok: true, reason: "it is recorded" };
    if (isOutvoted) return { ok: false, reason: `it is recorded, but ${noQuorum}`, mayStillHappen: true };
    const isSafe = (peer: Peer): boolean =>
      keeper.isAt(peer.name, stamp) || isGone(peer, world) || isAloneForLong(peer, world);
    if (!peers.every(isSafe)) return undefined;
    const absent = peers.filter(({ name }) => !keeper.isAt(name, stamp)).map(({ name }) => name);
    return { ok: true, reason: `it is recorded on ${everyNodeBut(absent)}` };
  }

  private answer(id: number, answer: Answer, changed = false): void {
    this.init.emit({ kind: "operator.answered", id, ...answer, ...(answer.ok && { changed }) });
  }
}

const LATE: Answer = {
  ok: false,
  reason:
    "not every node has confirmed it in time; `systole status` shows which node is unreachable or waits to be fenced",
  mayStillHappen: true,
};
