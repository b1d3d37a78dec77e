// One node's turn in an update. Each step can begin again in a new worker: after a reboot, or when an operator continues a stopped update.
import { spawn } from "node:child_process";
import { createReadStream, existsSync } from "node:fs";
import { readFile, stat } from "node:fs/promises";
import { text } from "node:stream/consumers";
import { setTimeout as sleep } from "node:timers/promises";
import { FileStore, NodeProcesses } from "@systole/core/node";
import * as v from "valibot";
import { runSystole } from "../../kit/run-systole.js";
import { daemonVersion } from "../../kit/version.js";
import { changed, type UpdateOrder } from "./job.js";
import { refusal, STEP_MS } from "./job-client.js";
import { ownersIn, untilClear } from "./local-daemon.js";
import { absenceObstacles, doctorObstacles, requireNone, runProgram, LIMITS } from "./safety-checks.js";
import type { Worker } from "./worker.js";
import { logPath, readStored, writeStored } from "./worker-process.js";

/** Links, quorums and services may need a moment after a command or a reboot. */
const RECOVERY_MS = 20_000;
const RETRY_MS = 3000;
const KILL_GRACE_MS = 30_000;
const SHOWN_OUTPUT = { bytes: 1500, lines: 10 } as const;

/** What this node must remember of its turn through a reboot. */
const Notes = v.object({
  owners: v.record(v.string(), v.string()),
  wasInStandby: v.boolean(),
  /** The boot in which the command ran. */
  bootId: v.optional(v.string()),
  /** The step, with the round of the job, that must not be repeated without an operator. */
  begun: v.optional(v.string()),
});
type Notes = v.InferOutput<typeof Notes>;
const NOTES = "update-turn";

export class UpdateTurn {
  private readonly store: FileStore;
  private readonly node: string;
  private notes: Notes = { owners: {}, wasInStandby: false };

  constructor(
    private readonly worker: Worker,
    private readonly order: UpdateOrder,
  ) {
    this.store = new FileStore(worker.place.stateDir);
    this.node = worker.place.node;
  }

  async run(): Promise<void> {
    const { worker, node, order } = this;
    // Only nodes of the order were asked whether they accept the command.
    if (!order.nodes.includes(node)) throw refusal(`${node} is not among the nodes of this update`);
    await worker.confirm();
    this.notes = (await readStored(this.store, NOTES, Notes)) ?? this.notes;
    if (worker.job.step === "check") await this.check();
    if (worker.job.step === "hand-over") await this.handOver();
    if (worker.job.step === "command") await this.runCommand();
    if (worker.job.step === "check-result") await this.checkResult();
    if (worker.job.step === "reboot") await this.reboot();
    if (worker.job.step === "check-boot") await this.checkBoot();
    if (worker.job.step !== "return")
      throw refusal(`this version of Systole has no step "${worker.job.step}"`);
    await this.returnGroups();
  }

  private async check(): Promise<void> {
    const { worker, node } = this;
    await worker.publish({}, `${node} checks that the cluster can do without it`);
    requireNone(await doctorObstacles(worker.place, "cluster"), [...worker.job.ignore, "group-moving"]);
    const status = await worker.daemon.settled();
    const mode = status.record?.modes[node];
    if (mode === "maintenance")
      throw refusal(`${node} is in maintenance; \`systole node online ${node}\` ends that`);
    const owners = ownersIn(status);
    const groups = Object.keys(owners).filter((group) => owners[group] === node);
    requireNone(
      await absenceObstacles(worker.place, status, { node, how: "standby", groups }),
      worker.job.ignore,
    );
    await this.note({ owners, wasInStandby: mode === "standby", bootId: undefined, begun: undefined });
    const line =
      groups.length === 0
        ? undefined
        : `${node} hands over ${groups.join(", ")}, and lets open connections finish`;
    await worker.publish({ step: "hand-over" }, line);
  }

  private async handOver(): Promise<void> {
    const { worker, order } = this;
    try {
      await this.vacate();
    } catch (error) {
      // The node is still as it was, so it serves better than no node.
      await this.endStandby();
      throw error;
    }
    await worker.publish({ step: "command", withinMs: order.commandMs + STEP_MS });
  }

  /** Repeated before the command and the reboot, because a failure or an operator may have brought a group back. */
  private async vacate(): Promise<void> {
    const { daemon, job } = this.worker;
    await daemon.operate({ command: "node-mode", mode: "standby" });
    const { groups, alerts = [] } = await daemon.settled();
    const left = groups.find(({ owner, state }) => owner === this.node && state !== "stopped");
    if (left !== undefined) throw refusal(`${left.key} is still on ${this.node}: ${left.why}`);
    requireNone(
      alerts.filter(({ level }) => level === "outage"),
      job.ignore,
    );
  }

  private async runCommand(): Promise<void> {
    const { worker, node, order } = this;
    if (!(await this.beginOnce()))
      throw refusal(
        `${node} was rebooted, or the update's process was killed, while the command ran. Its result is unknown, and it may still run; see ${logPath(worker.place)} there`,
      );
    await this.vacate();
    await worker.publish({ withinMs: order.commandMs + STEP_MS }, `${node} runs the command`);
    await this.note({ bootId: await bootId() });
    await execute(order, node, logPath(worker.place));
    await worker.publish({ step: "check-result" });
  }

  /** Checks before the reboot too, because with haresources the groups may fail back as soon as the node is up. */
  private async checkResult(): Promise<void> {
    const { worker, node, order } = this;
    const needsReboot = order.reboot === "always" || (await isRebootRequired());
    const reboots = needsReboot && order.reboot !== "never";
    if (!reboots) await this.replaceDaemon();
    await this.awaitHealth();
    if (!reboots)
      return worker.publish(
        { step: "return" },
        needsReboot ? `${node} needs a reboot, which --reboot never leaves to you` : undefined,
      );
    await this.vacate();
    await worker.publish({ step: "reboot", withinMs: order.rebootMs }, `${node} reboots`);
  }

  private async replaceDaemon(): Promise<void> {
    const { worker, node } = this;
    const isCurrent = async (): Promise<boolean> =>
      (await worker.daemon.describe()).version === daemonVersion();
    if (await isCurrent()) return;
    await worker.publish({}, `${node} replaces its daemon by version ${daemonVersion()}`);
    const replace = async (): Promise<string | undefined> => {
      const { stderr } = await runSystole(["restart-daemon", "--run-dir", worker.place.runDir], LIMITS);
      return (await isCurrent()) ? undefined : stderr.trim();
    };
    await untilClear(replace, RECOVERY_MS, RETRY_MS);
  }

  private async reboot(): Promise<void> {
    const { worker, node, order } = this;
    if ((await bootId()) !== this.notes.bootId)
      return worker.publish({ step: "check-boot" }, `${node} is back`);
    if (await this.beginOnce()) {
      if (worker.job.round > 0) await this.vacate();
      const { exitCode, stderr } = await runProgram("reboot", []);
      // The shutdown may end the program with a signal.
      if (exitCode !== 0 && exitCode !== null)
        throw refusal(`\`reboot\` failed on ${node}: ${stderr.trim()}`);
    }
    await sleep(order.rebootMs);
    throw refusal(`${node} has accepted \`reboot\`, but still runs`);
  }

  private async checkBoot(): Promise<void> {
    await this.awaitHealth();
    await this.worker.publish({ step: "return" });
  }

  private async awaitHealth(): Promise<void> {
    const { daemon, place, job } = this.worker;
    await daemon.settled();
    await untilClear(
      async () => void requireNone(await doctorObstacles(place, "node"), job.ignore),
      RECOVERY_MS,
      RETRY_MS,
    );
  }

  private async returnGroups(): Promise<void> {
    const { worker, node, order, notes } = this;
    await this.endStandby();
    const { groups } = await worker.daemon.restore(notes.owners);
    // Only now does it show whether the updated services start.
    await this.awaitHealth();
    const own = groups.filter(({ owner }) => owner === node).map(({ key }) => key);
    const rest = notes.wasInStandby
      ? ", and stays in standby"
      : own.length > 0
        ? `, and runs ${own.join(", ")}`
        : "";
    const line = `${node} is updated${rest}`;
    const next = order.nodes[order.nodes.indexOf(node) + 1];
    if (next === undefined) await worker.finish(changed(worker.job, { state: "done" }, line));
    else await worker.publish({ node: next, step: "check" }, line);
  }

  /** With haresources, standby is no lasting state. */
  private async endStandby(): Promise<void> {
    const { daemon } = this.worker;
    const isInStandby = (await daemon.status()).record?.modes[this.node] === "standby";
    if (isInStandby && !this.notes.wasInStandby)
      await daemon.operate({ command: "node-mode", mode: "online" });
  }

  /** False: an earlier worker has begun this step, and no operator has asked to repeat it. */
  private async beginOnce(): Promise<boolean> {
    const begun = `${this.worker.job.step} ${this.worker.job.round}`;
    if (this.notes.begun === begun) return false;
    await this.note({ begun });
    return true;
  }

  private async note(change: Partial<Notes>): Promise<void> {
    this.notes = { ...this.notes, ...change };
    await writeStored(this.store, NOTES, this.notes);
  }
}

function bootId(): Promise<string> {
  return readFile("/proc/sys/kernel/random/boot_id", "utf8");
}

/** The files are Debian's and SUSE's, the program is Red Hat's. */
async function isRebootRequired(): Promise<boolean> {
  if (["/run/reboot-required", "/run/reboot-needed"].some((path) => existsSync(path))) return true;
  return (await runProgram("needs-restarting", ["-r"]).catch(() => undefined))?.exitCode === 1;
}

/** The command writes to the worker's log itself: a pipe would break in the middle of an upgrade if the worker died. Throws when it fails. */
async function execute({ command: words, commandMs }: UpdateOrder, node: string, log: string): Promise<void> {
  process.stdout.write(`--- ${new Date().toISOString()} ${words.join(" ")}\n`);
  const before = (await stat(log)).size;
  const processes = new NodeProcesses(({ command, args, cwd, env }) =>
    spawn(command, args, { cwd, env, detached: true, stdio: ["ignore", "inherit", "inherit"] }),
  );
  const [command = "", ...args] = words;
  const env = { DEBIAN_FRONTEND: "noninteractive", SYSTOLE_NODE: node };
  const request = { command, args, env, timeoutMs: commandMs, killGraceMs: KILL_GRACE_MS };
  const { exitCode, signal, timedOut } = await processes.run(request, new AbortController().signal);
  if (exitCode === 0 && !timedOut) return;
  const start = Math.max(before, (await stat(log)).size - SHOWN_OUTPUT.bytes);
  const output = (await text(createReadStream(log, { start })))
    .split(/[\r\n]/)
    .filter((line) => line.trim() !== "");
  const how = timedOut
    ? `was ended after ${commandMs / 1000} s (--command-timeout)`
    : `ended with ${signal ?? `exit code ${exitCode}`}`;
  const last = output.slice(-SHOWN_OUTPUT.lines).map((line) => `> ${line.replaceAll("\t", " ")}`);
  throw refusal([`the command ${how}; its output is in ${log} on ${node}`, ...last].join("\n"));
}
