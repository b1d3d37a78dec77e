// The `WorkerHost` on a machine. Checks run as the installed program, which may be newer than this process.
import { join } from "node:path";
import { type Loss, secretsIn } from "@systole/core";
import { durationText } from "@systole/core/durations";
import { type ProcessResult, withoutSecrets } from "@systole/core/ports";
import * as v from "valibot";
import { refusal } from "../../kit/exit-codes.js";
import type { Machine } from "../../kit/machine.js";
import { orUndefined } from "../../kit/or-undefined.js";
import { runSystole } from "../../kit/run-systole.js";
import { storeIn } from "../../kit/stored.js";
import { whyOutdated } from "../../kit/version.js";
import { askDaemon } from "../../node/control/control-client.js";
import type { ControlRequest } from "../../node/control/protocol.js";
import { controlSocketPath } from "../../node/control/run-directory.js";
import { askCosts } from "../../node/peers/ask-forecast.js";
import { askNodes, unlessDaemonIsDown } from "../../node/peers/ask-nodes.js";
import { declarationOf } from "../../node/problems/problems.js";
import { type UpdateOrder } from "./job.js";
import { askThrough } from "./job-client.js";
import { SETTLE_MS, type WorkerHost, type Obstacle } from "./worker-host.js";
import { directoryOptions, logPath, recordedWorker, type Place } from "./worker-process.js";

const LIMITS = { timeoutMs: 120_000, maxOutputBytes: 16 * 1024 * 1024 } as const;
const ANSWER_MS = 5000;
/** Longer than a node waits for its cloud. */
const RENEW_MS = 15_000;
const KILL_GRACE_MS = 30_000;
const SHOWN_OUTPUT = { bytes: 1500, lines: 10 } as const;

const Finding = v.object({ name: v.string(), text: v.string(), node: v.optional(v.string()) });
const Findings = v.object({ findings: v.array(Finding) });

export function localHost(machine: Machine, place: Place): WorkerHost {
  const { node, runDir } = place;
  return {
    machine,
    node,
    runDir,
    place,
    logPath: logPath(place),
    store: storeIn(machine.files, place.stateDir),
    ask: askThrough(machine, runDir),
    isRecordedWorker: async () => (await recordedWorker(machine.files, place)) === machine.process.pid,
    // Not `ownStatus`, which waits for a check of disks and quorums: a drill asks ten times a second.
    async daemon() {
      const { pid, status } = await ask(machine, place, { command: "status" });
      if (status === undefined) throw refusal("the daemon's answer has no status");
      return { pid, status };
    },
    operate: async (operation) =>
      void (await ask(machine, place, { ...operation, timeoutMs: SETTLE_MS }, SETTLE_MS)),
    doctor: (scope) => doctor(machine, place, scope),
    forecast: (loss, groups) => forecast(machine, place, loss, groups),
    runCommand: (order) => runCommand(machine, order, place),
    installedVersion: async () => machine.installation.version(),
    isDaemonCurrent: async () =>
      whyOutdated(machine.installation, await ask(machine, place, { command: "status" })) === undefined,
    restartDaemon: async () =>
      (await runSystole(machine, ["restart-daemon", "--run-dir", runDir], LIMITS)).stderr.trim(),
    bootId: () => machine.files.text("/proc/sys/kernel/random/boot_id"),
    // The files are Debian's and SUSE's, the program is Red Hat's.
    isRebootRequired: async () =>
      ["/run/reboot-required", "/run/reboot-needed"].some((path) => machine.files.blocking.exists(path)) ||
      (await runProgram(machine, "needs-restarting", ["-r"]).catch(() => undefined))?.exitCode === 1,
    async disabledUnit() {
      const { pid } = await ask(machine, place, { command: "status" });
      const unit = await unitOf(machine, Number(pid));
      const state = unit && (await runProgram(machine, "systemctl", ["is-enabled", unit])).stdout.trim();
      return state === "disabled" ? unit : undefined;
    },
    async reboot() {
      const { exitCode, stderr } = await runProgram(machine, "reboot", []);
      // The shutdown may end the program with a signal.
      if (exitCode !== 0 && exitCode !== null)
        throw refusal(`\`reboot\` failed on ${node}: ${stderr.trim()}`);
    },
  };
}

async function ask(machine: Machine, { runDir }: Place, request: ControlRequest, workMs = 0) {
  const answer = await askDaemon(machine, controlSocketPath(runDir), request, {
    timeoutMs: workMs + ANSWER_MS,
  });
  if (!answer.ok) throw refusal(answer.reason);
  return answer;
}

function runProgram(
  machine: Machine,
  command: string,
  args: readonly string[],
  input?: string,
): Promise<ProcessResult> {
  const { PATH: _path, ...env } = machine.process.env as Record<string, string>;
  const request = { command, args, env, ...LIMITS, ...(input !== undefined && { input }) };
  return machine.processes.run(request, new AbortController().signal);
}

export async function mustRun(
  machine: Machine,
  command: string,
  args: readonly string[],
  input?: string,
): Promise<void> {
  const { exitCode, stderr } = await runProgram(machine, command, args, input);
  if (exitCode !== 0) throw refusal(`${command} failed: ${stderr.trim() || "it gave no reason"}`);
}

async function doctor(
  machine: Machine,
  place: Place,
  scope: "cluster" | "node",
): Promise<readonly Obstacle[]> {
  // At rest a node asks its cloud only every few minutes, so its obstacles may be out of date.
  if (scope === "cluster")
    await unlessDaemonIsDown(askNodes(machine, place.runDir, "readiness", null, { timeoutMs: RENEW_MS }));
  const options = [...(scope === "node" ? ["--node", place.node] : []), ...directoryOptions(place)];
  const { document, stderr } = await runSystole(machine, ["doctor", "--json", ...options], LIMITS);
  if (v.is(Findings, document)) return document.findings.filter((one) => !declarationOf(one).permitsUpdate);
  throw refusal(`\`systole doctor\` failed on ${place.node}: ${stderr.trim() || "it did not end in time"}`);
}

async function forecast(
  machine: Machine,
  { runDir, node }: Place,
  loss: Loss,
  meant: readonly string[],
): Promise<readonly Obstacle[]> {
  const costs = (await askCosts(machine, runDir, node, [loss])) ?? [];
  return costs
    .filter(
      ({ of, groups }) =>
        of === "subscribers" || (of === "service" && groups.some((group) => meant.includes(group))),
    )
    .map(({ of, cause, text: said }) => ({
      name:
        of === "subscribers"
          ? "subscribers-cut-off"
          : cause === "copies"
            ? "failover-unsafe"
            : "group-unserved",
      text: said,
    }));
}

/** The command writes to the worker's log itself: a pipe would break in the middle of an upgrade if the worker died. */
async function runCommand(
  machine: Machine,
  { command: words, commandMs }: UpdateOrder,
  place: Place,
): Promise<void> {
  const [{ node }, log, pidFile] = [place, logPath(place), join(place.runDir, "update-command.pid")];
  const earlier = await machine.files.text(pidFile).catch(() => "0");
  if ((await machine.files.text(`/proc/${earlier}/environ`).catch(() => "")).includes("SYSTOLE_NODE="))
    throw refusal(
      `the command of an earlier attempt still runs on ${node} as process ${earlier}; wait for it, or end it`,
    );
  await machine.files
    .write(log, `--- ${new Date(machine.clock.wallMs()).toISOString()} ${words.join(" ")}\n`, {
      how: "append",
    })
    .catch(() => undefined);
  const before = (await machine.files.info(log)).size;

  const [command = "", ...args] = words;
  const env = { DEBIAN_FRONTEND: "noninteractive", SYSTOLE_NODE: node };
  const request = { command, args, env, timeoutMs: commandMs, killGraceMs: KILL_GRACE_MS };
  const { exitCode, signal, timedOut } = await machine.processes.runAttached(request, (pid) =>
    orUndefined(() => machine.files.blocking.write(pidFile, String(pid))),
  );
  if (exitCode === 0 && !timedOut) return;
  const start = Math.max(before, (await machine.files.info(log)).size - SHOWN_OUTPUT.bytes);
  const file = await machine.files.open(log, "read");
  const written = (await file.read(SHOWN_OUTPUT.bytes, start).finally(() => file.close())).toString();
  const output = withoutSecrets(written.replaceAll("\r", "\n"), secretsIn(words.join(" ")))
    .split("\n")
    .filter((line) => line.trim() !== "");
  const how = timedOut
    ? `was ended after ${durationText(commandMs)} (--command-timeout)`
    : `ended with ${signal ?? `exit code ${exitCode}`}`;
  const last = output.slice(-SHOWN_OUTPUT.lines).map((line) => `> ${line.replaceAll("\t", " ")}`);
  throw refusal([`the command ${how}; its output is in ${log} on ${node}`, ...last].join("\n"));
}

/** The service of systemd whose main process this is. */
export async function unitOf(machine: Machine, pid: number): Promise<string | undefined> {
  const environment = await machine.files.text(`/proc/${pid}/environ`).catch(() => "");
  return environment.split("\0").includes(`SYSTEMD_EXEC_PID=${pid}`)
    ? machine.systemd.serviceOf(pid)
    : undefined;
}
