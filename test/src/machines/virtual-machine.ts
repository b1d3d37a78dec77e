// A machine in qemu with Debian's kernel, which scripts/prepare-machines.sh provides. It has the files of this machine, and forgets all that it
// writes, except on its disk /dev/vda. All machines of one lab host share a network, which has no way out.
import { once } from "node:events";
import { createInterface } from "node:readline";
import { fileURLToPath } from "node:url";
import { childrenOf, sendSignal, type Host } from "../lab/host.js";
import { LabError } from "../lab/wait.js";

const CACHE = fileURLToPath(new URL("../../../node_modules/.cache/systole-machines", import.meta.url));

export interface MachineOptions {
  readonly name: string;
  /** The last part of its address in 192.0.2.0/24, from 10 to 99. */
  readonly number: number;
  /** Files on this machine. */
  readonly disk: string;
  readonly consoleLog: string;
}

export interface VirtualMachine {
  /** Runs a command of bash after all earlier ones, and returns its output. Throws LabError when it fails. */
  must(command: string): Promise<string>;
  cutPower(): Promise<void>;
}

/** The processor is emulated, because build servers are virtual machines themselves. */
function qemuCommand({ number, disk, consoleLog }: MachineOptions): readonly string[] {
  return [
    ["qemu-system-x86_64", "-accel", "tcg", "-m", "1024", "-nodefaults", "-display", "none", "-no-reboot"],
    ["-kernel", `${CACHE}/kernel`, "-initrd", `${CACHE}/initrd`, "-serial", `file:${consoleLog}`],
    ["-append", "console=ttyS0 quiet mitigations=off panic=-1"],
    ["-virtfs", "local,path=/,mount_tag=root,security_model=none,readonly=on,multidevs=remap"],
    ["-drive", `file=${disk},format=raw,if=virtio`],
    ["-netdev", "socket,id=lan,mcast=239.0.0.1:7000,localaddr=127.0.0.1"],
    ["-device", `virtio-net-pci,netdev=lan,mac=02:00:00:00:00:${number},romfile=`],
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
  };
  await machine.must(
    `hostname ${name} && ip link set lo up && ip address add 192.0.2.${number}/24 dev eth0 && ip link set eth0 up`,
  );
  return machine;
}
