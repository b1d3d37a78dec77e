// Reads the cluster state of a lab as an operator does.
import type { AgreementView, ClusterRecord } from "@systole/core/ports";
import { expect } from "vitest";
import type { Lab } from "./lab.js";

export const PATIENTLY = { timeout: 60_000, interval: 500 };

interface RecordReport {
  readonly confirmed: boolean;
  readonly agreement: AgreementView;
  readonly record: ClusterRecord;
}

export async function recordOn(lab: Lab, name: string): Promise<RecordReport> {
  const { stdout, stderr } = await lab.run(name, "record", "--json");
  if (stdout === "") throw new Error(stderr);
  return JSON.parse(stdout) as RecordReport;
}

export async function untilConsensus(lab: Lab, name: string, voters: readonly string[]): Promise<void> {
  const votersNow = async (): Promise<unknown> => {
    const { record: _record, ...report } = await recordOn(lab, name);
    return report.confirmed && report.agreement.by === "consensus"
      ? report.agreement.voters.toSorted()
      : report;
  };
  await expect.poll(votersNow, PATIENTLY).toEqual(voters);
}

/** Repeats the write of the cluster attribute `fact` until it is done. */
export async function writeFact(lab: Lab, name: string, value: string): Promise<void> {
  await expect
    .poll(() => lab.run(name, "attributes", "set", "fact", value), PATIENTLY)
    .toMatchObject({ code: 0, stderr: "" });
}

/** The attribute `fact` in the first record that the cluster confirms. */
export async function confirmedFact(lab: Lab, name: string): Promise<string | undefined> {
  let report: RecordReport | undefined;
  const isConfirmed = async (): Promise<unknown> => {
    report = await recordOn(lab, name);
    return report.confirmed || report;
  };
  await expect.poll(isConfirmed, PATIENTLY).toBe(true);
  return report?.record.clusterAttributes?.["fact"];
}
