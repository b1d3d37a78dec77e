// Applies the cluster record to the groups of this node: sets maintenance, and restores the failure counts from before a restart. New failures on
// this node are written to the record.
import type { ClusterRecord, RecordChange } from "../../ports/index.js";
import type { RecordKeeper } from "../record/record-keeper.js";
import type { OwnGroups } from "./copies.js";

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
    private readonly own: OwnGroups,
  ) {}

  /** This node is leaving, so groups in maintenance must be stopped as well. */
  leave(): void {
    this.isLeaving = true;
  }

  /** Removes all about these nodes from the record, where it would apply to the next node of the same name. */
  forget(nodes: readonly string[]): void {
    if (nodes.length > 0) this.deleted = nodes;
  }

  /** Called once in each step. `active`: this node is active. */
  step(active: boolean, nowMs: number): void {
    const record = this.keeper.record();
    this.setMaintenance(record, nowMs);
    for (const node of this.deleted ?? [])
      for (const change of removalsOf(node, record)) this.keeper.change(change, nowMs);
    this.deleted = undefined;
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

function removalsOf(
  node: string,
  { wishes, modes, attributes, failures }: ClusterRecord,
): readonly RecordChange[] {
  return [
    ...wishes.filter((wish) => wish.node === node).map((wish) => ({ kind: "revoke", wish }) as const),
    ...(node in modes ? [{ kind: "mode", node, mode: "online" } as const] : []),
    ...Object.keys(attributes[node] ?? {}).map((name) => ({ kind: "attribute", node, name }) as const),
    ...(node in failures ? [{ kind: "failures", node, counts: {} } as const] : []),
  ];
}
