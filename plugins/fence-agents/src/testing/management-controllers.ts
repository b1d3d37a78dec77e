// Test fixtures: machines for the real agent fence_ipmilan, each a file that a fake `ipmitool` changes; fence devices; and scripts as fence agents.
import { existsSync } from "node:fs";
import { mkdtemp, readFile, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { FenceDevice, Processes } from "@systole/sdk";
import { service, TestHost } from "@systole/sdk/testkit";
import plugin from "../index.js";

/** Whether Debian's package fence-agents is installed. On the build server its tests always run, so that a missing package fails them. */
export const hasPackage = existsSync("/usr/sbin/fence_dummy") || process.env["CI"] === "true";

const IPMITOOL = `#!/bin/sh
# ipmitool ... -H ADDRESS ... chassis power VERB
here=$(dirname "$0")
while [ $# -gt 0 ]; do
  case $1 in -H) machine=$2 ;; esac
  verb=$1; shift
done
[ -e "$here/stalled" ] && exec sleep 60
[ -e "$here/broken" ] && { echo "Unable to establish IPMI session" >&2; exit 1; }
case $verb in
  status) echo "Chassis Power is $(cat "$here/$machine")" ;;
  off) echo off > "$here/$machine" ;;
  on) [ "$(cat "$here/$machine")" = on ] || { echo on > "$here/$machine"; echo boot >> "$here/$machine.boots"; } ;;
  *) exit 1 ;;
esac
`;

export interface ManagementControllers {
  readonly ipmitool: string;
  /** Returns the path of a file in the directory of the machines. */
  at(name: string): string;
  /** Switches all machines on and ends simulated faults. */
  reset(): Promise<void>;
  power(address: string): Promise<"on" | "off">;
  boots(address: string): Promise<number>;
  /** Until `reset`, `ipmitool` fails (`broken`) or hangs (`stalled`). */
  simulate(fault: "broken" | "stalled"): Promise<void>;
  close(): Promise<void>;
}

export async function openControllers(...addresses: readonly string[]): Promise<ManagementControllers> {
  const directory = await mkdtemp(join(tmpdir(), "fence-agents-"));
  const at = (name: string): string => join(directory, name);
  await writeFile(at("ipmitool"), IPMITOOL, { mode: 0o755 });
  const reset = async (): Promise<void> => {
    for (const fault of ["broken", "stalled"]) await rm(at(fault), { force: true });
    for (const address of addresses) {
      await writeFile(at(address), "on\n");
      await writeFile(at(`${address}.boots`), "boot\n");
    }
  };
  await reset();
  return {
    ipmitool: at("ipmitool"),
    at,
    reset,
    power: async (address) => ((await readFile(at(address), "utf8")) === "on\n" ? "on" : "off"),
    boots: async (address) => (await readFile(at(`${address}.boots`), "utf8")).split("\n").length - 1,
    simulate: (fault) => writeFile(at(fault), ""),
    close: () => rm(directory, { recursive: true, force: true }),
  };
}

const DIRECTORY = "/usr/sbin";

export function deviceOpener(processes: Processes) {
  const bootDevice = (settings: object, directory = DIRECTORY): Promise<TestHost> => {
    const config = { directory, devices: { rack: settings } };
    return TestHost.boot(plugin, { config, services: [service(Processes, processes)] });
  };
  const openDevice = async (settings: object, directory = DIRECTORY): Promise<FenceDevice> =>
    (await bootDevice(settings, directory)).get(FenceDevice, "rack");
  return {
    bootDevice,
    openDevice,
    /** Returns the error that the configuration of the device causes; "" if it is valid. */
    problemWith: (settings: object, directory = DIRECTORY): Promise<string> =>
      openDevice(settings, directory).then(
        () => "",
        (error: unknown) => (error instanceof Error ? error.message : String(error)),
      ),
  };
}

/** Writes the agent `fence_own` into a new directory. Its metadata has `parameters` and `actions`. */
export async function writeAgent(script: {
  readonly parameters: readonly string[];
  readonly actions: readonly string[];
  /** Marks the action `on` as agents do that separate a node and leave it running. */
  readonly leavesRunning?: boolean;
  /** Shell commands for all other actions. `$input` has the agent's input, `$action` the action, `$here` the agent's directory. */
  readonly body: string;
}): Promise<{ readonly directory: string; readonly close: () => Promise<void> }> {
  const directory = await mkdtemp(join(tmpdir(), "fence-agents-"));
  const parameters = script.parameters.map((name) => `<parameter name="${name}"/>`).join("");
  const automatic = script.leavesRunning === true ? "1" : "0";
  const actions = script.actions.map((name) => `<action name="${name}" automatic="${automatic}"/>`).join("");
  const metadata = `<resource-agent><parameters>${parameters}</parameters><actions>${actions}</actions></resource-agent>`;
  const text = `#!/bin/sh
here=$(dirname "$0"); input=$(cat)
action=$(echo "$input" | sed -n 's/^action=//p')
[ "$action" = metadata ] && { echo '${metadata}'; exit 0; }
${script.body}
`;
  await writeFile(join(directory, "fence_own"), text, { mode: 0o755 });
  return { directory, close: () => rm(directory, { recursive: true }) };
}
