// What the web UI shows of the upkeep of the cluster, as far as only the daemon may know it: the findings of `systole doctor`, copied files, planned drills.
import * as v from "valibot";
import {
  definedFields,
  type DoctorDocument,
  isBusy,
  isStatusAlert,
  oncePerDaemon,
  wallMsOf,
} from "@systole/daemon/internal/host";
import { type DaemonContext, MAX_BODY_BYTES, runSystole } from "@systole/daemon/internal";
import type { Upkeep } from "./ui-questions.js";

/** An examination runs agents as root on every node, so readers cannot cause more than this. */
const EXAMINE_EVERY_MS = 10 * 60_000;
const DOCTOR_MS = 3 * 60_000;

const Plan = v.object({ planned: v.object({ atMs: v.number() }) });

const examination = oncePerDaemon((): { doctor?: Upkeep["doctor"]; nextMs: number } => ({ nextMs: 0 }));

/** Answers with the last findings, and begins an examination if one is due and the cluster is at rest. */
export async function upkeepOf(context: DaemonContext): Promise<Upkeep> {
  const { model, handle, events, call } = context;
  const isAtRest = handle.status().policy.stable && !isBusy(context);
  if (isAtRest && context.machine.clock.nowMs() >= examination(context).nextMs) {
    examination(context).nextMs = context.machine.clock.nowMs() + EXAMINE_EVERY_MS;
    void examine(context).then((found) => (examination(context).doctor = found));
  }
  const plans = await Promise.all(
    model().nodes.map((node) => call(node, "drill", { action: "list" }, { timeoutMs: 1000 })),
  );
  const drillsAtMs = plans.flatMap((one) => (one.ok && v.is(Plan, one.value) ? one.value.planned.atMs : []));
  const change = events.after(0).entries.findLast(({ name }) => /^sync\.(version-made|received)$/.test(name));
  return {
    ...definedFields({ doctor: examination(context).doctor }),
    synced: (model().sync ?? []).map(({ group }) => group),
    ...(change !== undefined && { filesChangedAtMs: wallMsOf(change) }),
    ...(drillsAtMs.length > 0 && { nextDrillAtMs: Math.min(...drillsAtMs) }),
  };
}

/** Never rejects. */
async function examine({
  machine,
  directories: { ha, state, run },
}: DaemonContext): Promise<Upkeep["doctor"]> {
  const args = ["doctor", "--json", `--ha-dir=${ha}`, `--state-dir=${state}`, `--run-dir=${run}`];
  const limits = {
    node: ["nice", machine.installation.runtime.path],
    timeoutMs: DOCTOR_MS,
    maxOutputBytes: MAX_BODY_BYTES,
  };
  const result = await runSystole(machine, args, limits).catch(() => undefined);
  const document = result?.document as DoctorDocument | undefined;
  const findings = document?.findings.filter((one) => !isStatusAlert(one));
  const shown = findings?.map(({ text, advice, node }) => ({ text, advice, ...(node && { node }) }));
  return { atMs: machine.clock.wallMs(), ...(shown !== undefined && { findings: shown }) };
}
