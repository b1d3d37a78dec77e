// What the page shows of the upkeep of the cluster, as far as only the daemon may know it: the findings of `systole doctor`, copied files, planned drills.
import * as v from "valibot";
import { runSystole } from "../../kit/run-systole.js";
import { wallMsOf } from "../../node/journal/journal-entry.js";
import { MAX_BODY_BYTES, type DaemonContext } from "../../node/peers/service.js";
import { isStatusAlert } from "../../node/problems/problems.js";
import type { DoctorDocument } from "../doctor/index.js";
import { hasOpenJob } from "../jobs/index.js";
import type { Upkeep } from "./page-questions.js";

/** An examination runs agents as root on every node, so readers cannot cause more than this. */
const EXAMINE_EVERY_MS = 10 * 60_000;
const DOCTOR_MS = 3 * 60_000;

const Plan = v.object({ planned: v.object({ atMs: v.number() }) });

let doctor: Upkeep["doctor"];
let nextExaminationMs = 0;

/** Answers with the last findings, and begins an examination if one is due and the cluster is at rest. */
export async function upkeepOf(context: DaemonContext): Promise<Upkeep> {
  const { model, handle, directories, events, call } = context;
  const isAtRest = handle.status().policy.stable && !hasOpenJob(directories.state);
  if (isAtRest && performance.now() >= nextExaminationMs) {
    nextExaminationMs = performance.now() + EXAMINE_EVERY_MS;
    void examine(context).then((found) => (doctor = found));
  }
  const plans = await Promise.all(
    model().nodes.map((node) => call(node, "drill", { action: "list" }, { timeoutMs: 1000 })),
  );
  const drillsAtMs = plans.flatMap((one) => (one.ok && v.is(Plan, one.value) ? one.value.planned.atMs : []));
  const change = events.after(0).entries.findLast(({ name }) => /^sync\.(version-made|received)$/.test(name));
  return {
    ...(doctor !== undefined && { doctor }),
    synced: (model().sync ?? []).map(({ group }) => group),
    ...(change !== undefined && { filesChangedAtMs: wallMsOf(change) }),
    ...(drillsAtMs.length > 0 && { nextDrillAtMs: Math.min(...drillsAtMs) }),
  };
}

/** Never rejects. */
async function examine({ directories: { ha, state, run } }: DaemonContext): Promise<Upkeep["doctor"]> {
  const args = ["doctor", "--json", `--ha-dir=${ha}`, `--state-dir=${state}`, `--run-dir=${run}`];
  const limits = { node: ["nice", process.execPath], timeoutMs: DOCTOR_MS, maxOutputBytes: MAX_BODY_BYTES };
  const result = await runSystole(args, limits).catch(() => undefined);
  const document = result?.document as DoctorDocument | undefined;
  const findings = document?.findings.filter((one) => !isStatusAlert(one));
  const shown = findings?.map(({ text, advice, node }) => ({ text, advice, ...(node && { node }) }));
  return { atMs: Date.now(), ...(shown !== undefined && { findings: shown }) };
}
