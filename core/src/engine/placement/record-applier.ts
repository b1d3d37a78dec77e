// Applies the cluster record to the groups of this node: sets maintenance, and restores the failure counts from before a restart. New failures on
// this node are written to the record.
import type { ClusterRecord } from "../../ports/index.js";
import type { RecordKeeper } from "../record/record-keeper.js";
import type { OwnGroups } from "./copies.js";

export class RecordApplier {
  /** This node has become active: from now on its own failure counts replace those in the record. */
  private hasJoined = false;
  private isLeaving = false;
  private restored: ClusterRecord | undefined;
  /** Identifies the last change of failure counts that this node requested. */
  private ticket: number | undefined;

  constructor(
    private readonly self: string,
    private readonly keeper: RecordKeeper,
    private readonly own: OwnGroups,
  ) {}

  /** This node is leaving, so groups in maintenance must be stopped as well. */
  leave(): void {
    this.isLeaving = true;
  }

  /** Called once in each step. `active`: this node is active. */
  step(active: boolean, nowMs: number): void {
    const record = this.keeper.record();
    this.setMaintenance(record, nowMs);
    if (this.hasJoined) this.writeFailures(record, nowMs);
    else if (record !== this.restored) {
      this.restored = record;
      const counts = record.failures[this.self] ?? {};
      for (const { runner } of this.own.all) runner.recovery.restoreFailures(counts, nowMs);
    }
    this.hasJoined ||= active;
  }

  private setMaintenance({ maintenance, modes }: ClusterRecord, nowMs: number): void {
    const all = maintenance === "cluster" || modes[this.self] === "maintenance";
    for (const { spec, runner } of this.own.all)
      runner.setMaintenance(!this.isLeaving && (all || maintenance.includes(spec.copyOf ?? spec.key)), nowMs);
  }

  private writeFailures({ failures }: ClusterRecord, nowMs: number): void {
    if (this.ticket !== undefined && this.keeper.outcome(this.ticket) === undefined) return;
    this.ticket = undefined;
    const counts = this.failuresHere();
    const known = failures[this.self] ?? {};
    const names = new Set([...Object.keys(known), ...Object.keys(counts)]);
    if ([...names].every((name) => known[name] === counts[name])) return;
    this.ticket = this.keeper.change({ kind: "failures", node: this.self, counts }, nowMs);
  }

  private failuresHere(): Readonly<Record<string, number>> {
    const counts = this.own.all.flatMap(({ runner }) =>
      runner
        .resources()
        .flatMap(({ name, failures = 0 }) => (failures === 0 ? [] : [[name, failures] as const])),
    );
    return Object.fromEntries(counts);
  }
}
