// Applies the cluster state to the groups of this node: sets maintenance, and forgets deleted nodes. Placement by rules also keeps
// its failure counts there.
import type { ClusterRecord } from "../../ports/index.js";
import { promotedBy } from "../ownership/copy-claims.js";
import type { GroupClaim } from "../ownership/group-claim.js";
import { reportOn, type World } from "../ownership/world.js";
import { because, type Reason } from "../reason.js";
import { removalsOf } from "../record/change-record.js";
import { isMaintained, isMaintainedOnlyOn } from "../record/maintained.js";
import type { RecordKeeper } from "../record/record-keeper.js";

export const LACKS_RECORD: Reason = because(
  "configuration",
  [],
  "this node fetches the cluster state from a peer",
);

/** See `Director.newOwnerWaits`. */
export function newOwnerWaits({ claim, spec }: GroupClaim, self: string, record: ClusterRecord): boolean {
  const isTaken = claim.owner !== undefined && claim.owner !== self;
  return isTaken && isMaintainedOnlyOn(self, promotedBy(spec.key) ?? spec.copyOf ?? spec.key, record);
}

/**
 * A node in maintenance promotes nothing. So it gives up a promotion when its copy runs in the other role, as after a loss of the quorum. That does not
 * hold for a group in maintenance. For a copy that is stopped, see `hasLostPrimary`.
 */
export function isNeverPromoted(
  promotion: GroupClaim,
  groups: readonly GroupClaim[],
  world: World,
  record: ClusterRecord,
): boolean {
  const [name = "", node = ""] = [promotedBy(promotion.spec.key), promotion.claim.owner];
  if (!isMaintainedOnlyOn(node, name, record)) return false;
  const stateOf = (group: GroupClaim): string => reportOn(group, node, world)?.state ?? "";
  const copy = groups.find(({ spec }) => spec.copyOf === name && spec.home === node);
  const isRunning = copy !== undefined && stateOf(copy) === "started";
  return isRunning && ["starting", "stopped"].includes(stateOf(promotion));
}

/**
 * This node is in maintenance, and its daemon has begun anew and found the primary stopped, as after a reset of the machine. So it gives up the
 * promotion. A daemon that was only replaced does not: an operator has stopped the copy, and may be working on its data.
 */
export function hasLostPrimary(
  { spec, claim, isAdopted }: GroupClaim,
  groups: readonly GroupClaim[],
  self: string,
  record: ClusterRecord,
): boolean {
  const name = promotedBy(spec.key);
  if (name === undefined || isAdopted || claim.owner !== self || !isMaintainedOnlyOn(self, name, record))
    return false;
  return groups.every((one) => one.spec.copyOf !== name || one.runner.state() === "stopped");
}

type OwnRunners = readonly Pick<GroupClaim, "runner">[];

export class RecordApplier {
  /** This node has become active: from now on its own failure counts replace those in the record. */
  private hasJoined = false;
  private isLeaving = false;
  private restored: ClusterRecord | undefined;
  /** Identifies the last change of failure counts that this node requested. */
  private ticket: number | undefined;
  /** Nodes that have just left the configuration. */
  private deleted: readonly string[] | undefined;

  constructor(
    private readonly self: string,
    private readonly keeper: RecordKeeper,
  ) {}

  /** This node is leaving, so groups in maintenance must be stopped as well. */
  leave(): void {
    this.isLeaving = true;
  }

  /** Removes all about nodes that have left the configuration without a change of the members. */
  forget(nodes: readonly string[]): void {
    if (nodes.length > 0) this.deleted = nodes;
  }

  /** Called once in each step. */
  step(record: ClusterRecord, groups: readonly GroupClaim[], nowMs: number): void {
    for (const { spec, runner } of groups) {
      const ofGroup = isMaintained(spec.copyOf ?? spec.key, record);
      const isOn = !this.isLeaving && (ofGroup || record.modes[this.self] === "maintenance");
      runner.setMaintenance(isOn && promotedBy(spec.key) === undefined, nowMs, !ofGroup);
    }
    for (const node of this.deleted ?? [])
      for (const change of removalsOf(node, record)) this.keeper.change(change, nowMs);
    this.deleted = undefined;
  }

  /** Restores the counts from before a restart until this node is `active`, and writes its own from then on. */
  keepFailures(own: OwnRunners, active: boolean, nowMs: number): void {
    const record = this.keeper.record();
    if (this.hasJoined) this.writeFailures(record, own, nowMs);
    else if (record !== this.restored) {
      this.restored = record;
      const counts = record.failures[this.self] ?? {};
      for (const { runner } of own) runner.recovery.restoreFailures(counts, nowMs);
    }
    this.hasJoined ||= active;
  }

  private writeFailures({ failures }: ClusterRecord, own: OwnRunners, nowMs: number): void {
    if (this.ticket !== undefined && this.keeper.outcome(this.ticket) === undefined) return;
    this.ticket = undefined;
    const counts = this.failuresHere(own);
    const known = failures[this.self] ?? {};
    const names = new Set([...Object.keys(known), ...Object.keys(counts)]);
    if ([...names].every((name) => known[name] === counts[name])) return;
    this.ticket = this.keeper.change({ kind: "failures", node: this.self, counts }, nowMs);
  }

  private failuresHere(own: OwnRunners): Readonly<Record<string, number>> {
    const failing = own.filter(({ runner }) => runner.failureCounts().some((count) => count > 0));
    const counts = failing.flatMap(({ runner }) =>
      runner
        .resources()
        .flatMap(({ name, failures = 0 }) => (failures === 0 ? [] : [[name, failures] as const])),
    );
    return Object.fromEntries(counts);
  }
}
