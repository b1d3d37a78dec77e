// Causes the faults of a drill on this machine, and undoes them.
import { dirname } from "node:path";
import { specOf } from "@systole/core";
import {
  agentsOf,
  type Machine,
  mustRun,
  type Place,
  readConfig,
  refusal,
  secretNames,
  SETTLE_MS,
  startDetached,
  timeLimit,
} from "@systole/daemon/internal/host";

interface MachineFaults {
  /** Drops all traffic. The kernel ends the cut after `forMs`, even if no process lives. */
  cutLinks(forMs: number): Promise<void>;
  restoreLinks(): Promise<void>;
  delayRestart(unit: string, forMs: number): Promise<void>;
  /** Undoes `delayRestart`, and starts the unit. */
  resumeUnit(unit: string): Promise<void>;
  /** Returns a function that starts the process again, with its arguments, environment, directory and log. */
  starterOf(pid: number): Promise<() => Promise<void>>;
}

const TABLE = "systole_drill";
const NO_CUT = ["netdev", "inet", "arp"]
  .map((family) => `table ${family} ${TABLE}\ndelete table ${family} ${TABLE}\n`)
  .join("");
const dropInOf = (unit: string): string => `/run/systemd/system/${unit}.d/zz-systole-drill.conf`;

export const faultsOn = (machine: Machine): MachineFaults => ({
  restoreLinks: () => mustRun(machine, "nft", ["-f", "-"], NO_CUT),
  // The interfaces are elements of sets with a timeout.
  async cutLinks(forMs) {
    const devices = (await machine.files.text("/proc/net/dev")).trim().split("\n").slice(2);
    const interfaces = devices.map((line) => line.split(":")[0]?.trim()).filter((name) => name !== "lo");
    const elements = interfaces.map((name) => `"${name}" timeout ${Math.ceil(forMs / 1000)}s`).join(", ");
    const table = (family: string, chains: readonly string[]): string =>
      `table ${family} ${TABLE} {\nset cut { type ifname; flags timeout; elements = { ${elements} }; }\n${chains.join("\n")}\n}\n`;
    const inward = interfaces.map(
      (name, index) =>
        `chain in${index} { type filter hook ingress device "${name}" priority -500; iifname @cut drop; }`,
    );
    const outward = ["chain out { type filter hook output priority 0; oifname @cut drop; }"];
    const rules = NO_CUT + table("netdev", inward) + table("inet", outward) + table("arp", outward);
    await mustRun(machine, "nft", ["-f", "-"], rules);
  },
  async delayRestart(unit, forMs) {
    await machine.files.makeDirectory(dirname(dropInOf(unit)));
    await machine.files.write(dropInOf(unit), `[Service]\nRestart=on-failure\nRestartSec=${forMs}ms\n`);
    await mustRun(machine, "systemctl", ["daemon-reload"]);
  },
  async resumeUnit(unit) {
    await machine.files.remove(dropInOf(unit));
    await mustRun(machine, "systemctl", ["daemon-reload"]);
    await mustRun(machine, "systemctl", ["start", unit]);
  },
  async starterOf(pid) {
    const words = async (name: string): Promise<string[]> =>
      (await machine.files.text(`/proc/${pid}/${name}`)).split("\0").slice(0, -1);
    const args = (await words("cmdline")).slice(1);
    const env = Object.fromEntries((await words("environ")).map((word) => word.split(/=(.*)/s, 2)));
    const cwd = await machine.files.readLink(`/proc/${pid}/cwd`);

    const log = await machine.files.open(`/proc/${pid}/fd/2`, "append").catch(() => undefined);
    return async () => void (await startDetached(machine, args, { cwd, env }, log));
  },
});

/** Uses an agent of this process, so that the daemon must find out by monitoring. */
export async function stopResource(
  machine: Machine,
  { haDir, node }: Place,
  resource: string,
): Promise<void> {
  const { model } = await readConfig(machine, { haDirectory: haDir, node });
  const meant = model?.groups
    .flatMap(({ resources }) => resources)
    .filter(({ name }) => [name, secretNames(machine).masked(name)].includes(resource));
  const member = meant?.length === 1 ? meant[0] : undefined;
  const agent = model && member && (await agentsOf(machine, model, [member.agent])).get(member.agent);
  const spec = model && member && specOf(model, member.name);
  if (agent === undefined || spec === undefined)
    throw refusal(`the agent of ${resource} cannot be loaded; see \`systole check\``);
  const result = await agent.stop(spec, timeLimit(machine.clock, SETTLE_MS), { urgent: true, node });
  if (!result.ok) throw refusal(`${resource} could not be stopped: ${result.reason}`);
}
