// Publishes this node's report and saves its epochs, but only when they have changed.
import { isRecord, type PolicyOutput } from "../../ports/index.js";
import { isCount } from "../read-json.js";
import { encodeBrief, encodeReport, type NodeReport, REPORT_FIELD, sameReport } from "./claim-report.js";
import type { GroupClaim } from "./group-claim.js";

export class ReportPublisher {
  private published: NodeReport | undefined;
  private persisted: Readonly<Record<string, number>> | undefined;
  private gaveWayTo: readonly string[] | undefined;

  constructor(private readonly emit: (output: PolicyOutput) => void) {}

  publish(report: NodeReport): void {
    if (this.published !== undefined && sameReport(report, this.published)) return;
    this.published = report;
    const [fields, brief] = [
      { [REPORT_FIELD]: encodeReport(report) },
      { [REPORT_FIELD]: encodeBrief(report) },
    ];
    this.emit({ kind: "publish", fields, brief });
  }

  persist(groups: readonly GroupClaim[], gaveWayTo: readonly string[]): void {
    const { persisted } = this;
    const isSame = gaveWayTo === (this.gaveWayTo ?? gaveWayTo);
    // The set of groups does not change here.
    if (
      isSame &&
      persisted !== undefined &&
      groups.every((group) => group.epoch() === persisted[group.spec.key])
    )
      return;
    const epochs = Object.fromEntries(groups.map((group) => [group.spec.key, group.epoch()]));
    this.persisted = epochs;
    this.gaveWayTo = gaveWayTo;
    const left = gaveWayTo.length === 0 ? {} : { gaveWayTo };
    this.emit({ kind: "state.persist", state: { version: 1, epochs, ...left } });
  }

  /** Another report was published meanwhile, so the next one must be sent even if it has not changed. */
  publishAnew(): void {
    this.published = undefined;
  }
}

/** The epochs that this node saved before it restarted. Invalid entries are ignored. */
export function restoredEpochs(restored: unknown): ReadonlyMap<string, number> {
  const epochs = isRecord(restored) && isRecord(restored["epochs"]) ? Object.entries(restored["epochs"]) : [];
  return new Map(epochs.filter((entry): entry is [string, number] => isCount(entry[1])));
}
