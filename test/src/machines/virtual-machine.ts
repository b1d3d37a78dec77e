// A machine in qemu with Debian's kernel, which scripts/prepare-machines.sh provides. It has the files of this machine, and forgets all that it
// writes, except on its disks /dev/vda and so on. All machines of one lab host share a network, which has no way out.
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { createInterface } from "node:readline";
import { fileURLToPath } from "node:url";
import { childrenOf, sendSignal, type Host } from "../lab-kit/host.js";
import { LabError } from "../lab-kit/wait.js";

const CACHE = fileURLToPath(new URL("../../../node_modules/.cache/systole-machines", import.meta.url));
/** Debian's program. `sbd watch` may run only in a virtual machine. */
export const SBD = `${CACHE}/sbd`;
/** The lab host's loopback address, for a machine with `reachesHost`. */
export const HOST_ADDRESS = "10.0.2.2";

export interface MachineOptions {
  readonly name: string;
  /** The last part of its address in 192.0.2.0/24, from 10 to 99. */
  readonly number: number;
  /** Files on this machine. Several machines may have the same disk. */
  readonly disks: readonly string[];
  readonly consoleLog: string;
  /** It has a second network, on eth1. */
  readonly reachesHost?: boolean;
}

export interface VirtualMachine {
  /** Runs a command of bash after all earlier ones, and returns its output. Throws LabError when it fails. */
  must(command: string): Promise<string>;
  cutPower(): Promise<void>;
  /** It has lost its power, or was reset. */
  isOff(): boolean;
}

function qemuCommand({ number, disks, consoleLog, reachesHost }: MachineOptions): readonly string[] {
  const accelerator = readFileSync(`${CACHE}/accelerator`, "utf8").trim();
  return [
    [
      "qemu-system-x86_64",
      "-accel",
      accelerator,
      "-m",
      "1024",
      "-nodefaults",
      "-display",
      "none",
      "-no-reboot",
    ],
    ["-kernel", `${CACHE}/kernel`, "-initrd", `${CACHE}/initrd`, "-serial", `file:${consoleLog}`],
    ["-append", "console=ttyS0 quiet mitigations=off panic=-1"],
    ["-virtfs", "local,path=/,mount_tag=root,security_model=none,readonly=on,multidevs=remap"],
    disks.flatMap((disk) => ["-drive", `file=${disk},format=raw,if=virtio,file.locking=off`]),
    ["-netdev", "socket,id=lan,mcast=239.0.0.1:7000,localaddr=127.0.0.1"],
    ["-device", `virtio-net-pci,netdev=lan,mac=02:00:00:00:00:${number},romfile=`],
    reachesHost === true ? ["-netdev", "user,id=host", "-device", "virtio-net-pci,netdev=host,romfile="] : [],
    [
      "-device",
      "virtio-serial",
      "-chardev",
      "stdio,id=commands",
      "-device",
      "virtserialport,chardev=commands",
    ],
  ].flat();
}

/** The machine ends with `host` at the latest. */
export async function bootMachine(host: Host, options: MachineOptions): Promise<VirtualMachine> {
  const { name, number } = options;
  const qemu = host.spawn(qemuCommand(options), ["pipe", "pipe", "inherit"]);
  const ended = once(qemu, "close");
  if (qemu.stdout === null) throw new LabError("qemu has no output");
  const lines = createInterface({ input: qemu.stdout })[Symbol.asyncIterator]();
  async function answerTo(command: string): Promise<string> {
    const { value = "ended" } = (await lines.next()) as { value?: string };
    const [code, encoded = ""] = value.split(" ");
    const output = Buffer.from(encoded, "base64").toString();
    if (code !== "0") throw new LabError(`${name}: ${command}: exit ${code}: ${output}`);
    return output;
  }
  await answerTo("boot");
  const machine: VirtualMachine = {
    must(command) {
      qemu.stdin?.write(`${Buffer.from(command).toString("base64")}\n`);
      return answerTo(command);
    },
    async cutPower() {
      for (const { pid } of childrenOf(qemu.pid ?? -1)) sendSignal(pid, "SIGKILL");
      await ended;
    },
    isOff: () => qemu.exitCode !== null || qemu.signalCode !== null,
  };
  await machine.must(
    `hostname ${name} && ip link set lo up && ip address add 192.0.2.${number}/24 dev eth0 && ip link set eth0 up`,
  );
  if (options.reachesHost === true)
    await machine.must("ip address add 10.0.2.15/24 dev eth1 && ip link set eth1 up");
  return machine;
}
