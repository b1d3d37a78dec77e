// The owner's part in a drill: causes the fault and undoes it. Neither needs the operator's terminal or another node.
import { spawn } from "node:child_process";
import { once } from "node:events";
import { constants } from "node:fs";
import { mkdir, open, readFile, readlink, rm, writeFile } from "node:fs/promises";
import { dirname } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { specOf } from "@systole/core";
import { errorText } from "@systole/core/errors";
import { timeLimit } from "@systole/sdk";
import { readConfig } from "../../node/config/read-config.js";
import { agentsOf } from "../../node/plugins/lone-providers.js";
import type { DrillOrder } from "./job.js";
import { refusal, STEP_MS } from "./job-client.js";
import { ownersIn, SETTLE_MS, untilClear } from "./local-daemon.js";
import { mustRun } from "./safety-checks.js";
import type { Worker } from "./worker.js";

interface Fault {
  /** Follows the name of the node. */
  readonly text: string;
  /** Resolves when the fault has lasted long enough. */
  readonly cause: () => Promise<void>;
  /** Also called without `cause`, by a worker that follows one that was killed or fenced. */
  readonly undo: () => Promise<void>;
}

const FAULTS: Readonly<Record<DrillOrder["fault"], (order: DrillOrder, worker: Worker) => Fault>> = {
  move,
  "kill-daemon": killDaemon,
  "cut-link": cutLink,
  "stop-service": stopService,
};

export async function causeFault(worker: Worker, order: DrillOrder): Promise<void> {
  const fault = FAULTS[order.fault](order, worker);
  const problems: string[] = [];
  const note = (error: unknown): void => void problems.push(`${order.owner}: ${errorText(error)}`);
  const isFirst = worker.job.step === "prepare";
  if (isFirst) {
    await worker.publish(
      { step: "fault", withinMs: order.faultMs + STEP_MS },
      `${order.owner} ${fault.text}`,
    );
    await fault.cause().catch(note);
  }
  await fault.undo().catch(note);
  const line = `${order.owner} ${isFirst ? "has ended the fault" : "is back after a restart"}`;
  await worker.publish(
    { node: order.observer, step: "return", problem: problems.join("\n") || undefined },
    line,
  );
}

function move({ group, faultMs }: DrillOrder, { daemon }: Worker): Fault {
  const hasRecord = async (): Promise<boolean> => (await daemon.status()).record !== undefined;
  return {
    text: `hands ${group} over`,
    async cause() {
      await daemon.operate({
        command: "move",
        group,
        ...((await hasRecord()) && { forMs: faultMs + 2 * SETTLE_MS }),
      });
      if (ownersIn(await daemon.status())[group] === undefined)
        throw refusal(`no other node has started ${group}`);
      await Promise.all([sleep(faultMs), daemon.settled()]);
    },
    async undo() {
      if (await hasRecord()) await daemon.operate({ command: "clear", group });
    },
  };
}

const TABLE = "systole_drill";
const NO_CUT = ["netdev", "inet", "arp"]
  .map((family) => `table ${family} ${TABLE}\ndelete table ${family} ${TABLE}\n`)
  .join("");

/** The interfaces are elements of sets that expire, so the kernel ends the cut even if no process of Systole lives. */
function cutRules(interfaces: readonly string[], forMs: number): string {
  const elements = interfaces.map((name) => `"${name}" timeout ${Math.ceil(forMs / 1000)}s`).join(", ");
  const table = (family: string, chains: readonly string[]): string =>
    `table ${family} ${TABLE} {\nset cut { type ifname; flags timeout; elements = { ${elements} }; }\n${chains.join("\n")}\n}\n`;
  const inward = interfaces.map(
    (name, index) =>
      `chain in${index} { type filter hook ingress device "${name}" priority -500; iifname @cut drop; }`,
  );
  const outward = ["chain out { type filter hook output priority 0; oifname @cut drop; }"];
  return NO_CUT + table("netdev", inward) + table("inet", outward) + table("arp", outward);
}

/** Cuts every interface: a node that lost only its peers could still reach its ping node and its users, and both sides would serve. */
function cutLink({ faultMs }: DrillOrder): Fault {
  return {
    text: `drops all its network traffic for ${faultMs / 1000} s`,
    async cause() {
      const lines = (await readFile("/proc/net/dev", "utf8"))
        .split("\n")
        .filter((line) => line.includes(":"));
      const interfaces = lines
        .map((line) => line.slice(0, line.indexOf(":")).trim())
        .filter((name) => name !== "lo");
      await mustRun("nft", ["-f", "-"], cutRules(interfaces, faultMs));
      await sleep(faultMs);
    },
    undo: () => mustRun("nft", ["-f", "-"], NO_CUT),
  };
}

function killDaemon({ faultMs }: DrillOrder, { daemon }: Worker): Fault {
  let restart: (() => Promise<void>) | undefined;
  const answers = (): Promise<boolean> =>
    daemon.status().then(
      () => true,
      () => false,
    );
  return {
    text: `kills its daemon, and keeps it down for ${faultMs / 1000} s`,
    async cause() {
      const { pid } = await daemon.describe();
      if (pid === 1)
        throw refusal("the daemon is the first process of its container, and cannot be killed from inside");
      const unit = await unitOf(pid);
      restart = unit === undefined ? await starterOf(pid) : await delayRestart(unit, faultMs);
      process.kill(pid, "SIGKILL");
      await sleep(faultMs);
    },
    async undo() {
      const isRunning = await answers();
      const unit = await unitOf(isRunning ? (await daemon.describe()).pid : 0);
      if (unit !== undefined) await resumeUnit(unit);
      else if (!isRunning) await restart?.();
    },
  };
}

/** The service of systemd whose main process this is. */
async function unitOf(pid: number): Promise<string | undefined> {
  const read = (name: string): Promise<string> => readFile(`/proc/${pid}/${name}`, "utf8").catch(() => "");
  if (!(await read("environ")).split("\0").includes(`SYSTEMD_EXEC_PID=${pid}`)) return undefined;
  return /\/([^/\n]+\.service)$/m.exec(await read("cgroup"))?.[1];
}

function dropInOf(unit: string): string {
  return `/run/systemd/system/${unit}.d/zz-systole-drill.conf`;
}

/** Otherwise systemd would start the next daemon at once, which adopts the groups, and no node would take over. Returns the way back. */
async function delayRestart(unit: string, forMs: number): Promise<() => Promise<void>> {
  await mkdir(dirname(dropInOf(unit)), { recursive: true });
  await writeFile(dropInOf(unit), `[Service]\nRestart=on-failure\nRestartSec=${forMs}ms\n`);
  await mustRun("systemctl", ["daemon-reload"]);
  return () => resumeUnit(unit);
}

async function resumeUnit(unit: string): Promise<void> {
  await rm(dropInOf(unit), { force: true });
  await mustRun("systemctl", ["daemon-reload"]);
  await mustRun("systemctl", ["start", unit]);
}

/** Returns a function that starts the process again, with its arguments, environment, directory and log. */
async function starterOf(pid: number): Promise<() => Promise<void>> {
  const words = async (name: string): Promise<string[]> =>
    (await readFile(`/proc/${pid}/${name}`, "utf8")).split("\0").slice(0, -1);
  const args = (await words("cmdline")).slice(1);
  const env = Object.fromEntries(
    (await words("environ")).map((word) => [
      word.slice(0, word.indexOf("=")),
      word.slice(word.indexOf("=") + 1),
    ]),
  );
  const cwd = await readlink(`/proc/${pid}/cwd`);
  const log = await open(
    `/proc/${pid}/fd/2`,
    constants.O_WRONLY | constants.O_APPEND | constants.O_NOCTTY,
  ).catch(() => undefined);
  return async () => {
    const output = log?.fd ?? "inherit";
    const child = spawn(process.execPath, args, {
      cwd,
      env,
      detached: true,
      stdio: ["ignore", output, output],
    });
    child.unref();
    await once(child, "spawn").finally(() => log?.close());
  };
}

/** Stops the service through an agent of this process, so that the daemon must find out by monitoring. */
function stopService({ group, resource = "", faultMs }: DrillOrder, { daemon, place }: Worker): Fault {
  const standing = async (): Promise<{ failures: number; isServed: boolean }> => {
    const { groups, stable } = await daemon.status();
    const found = groups.find(({ key }) => key === group);
    const failures = found?.failures?.find(({ node }) => node === place.node)?.count ?? 0;
    return {
      failures,
      isServed: stable && found?.resources.every(({ state }) => state === "started") === true,
    };
  };
  return {
    text: `stops ${resource} without telling its daemon`,
    async cause() {
      const { model } = await readConfig({ haDirectory: place.haDir, node: place.node });
      const member = model?.groups
        .flatMap(({ resources }) => resources)
        .find(({ name }) => name === resource);
      const agent = model && member && (await agentsOf(model, [member.agent])).get(member.agent);
      const spec = model && specOf(model, resource);
      if (agent === undefined || spec === undefined)
        throw refusal(`the agent of ${resource} cannot be loaded; see \`systole check\``);
      const before = await standing();
      const result = await agent.stop(spec, timeLimit(SETTLE_MS), { urgent: true, node: place.node });
      if (!result.ok) throw refusal(`${resource} could not be stopped: ${result.reason}`);
      await untilClear(async () => {
        const { failures, isServed } = await standing();
        return failures > before.failures && isServed
          ? undefined
          : `the cluster did not start ${resource} again within ${faultMs / 1000} s`;
      }, faultMs);
      // Time for the client to see answers of a node that has taken over.
      await sleep(1000);
    },
    async undo() {
      const isUnnoticed =
        ownersIn(await daemon.settled())[group] === place.node && (await standing()).failures === 0;
      if (isUnnoticed) await daemon.operate({ command: "restart", name: resource });
      await daemon.operate({ command: "cleanup", name: resource });
    },
  };
}
