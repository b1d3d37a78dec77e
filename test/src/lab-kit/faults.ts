// The faults of a lab: those of the simulator that real hosts can have, and those that only a real kernel has.
import { isDeepStrictEqual } from "node:util";
import type { Fault, FaultKind } from "@systole/sim";
import { sendSignal } from "./host.js";
import type { LabNode } from "./lab-node.js";
import { type Undo, type LabNetwork, dropIcmp } from "./network.js";
import type { PowerBehaviour, Power } from "./power.js";
import { LabError } from "./wait.js";

/** What faults need of the lab. */
interface Lab {
  readonly names: readonly string[];
  readonly networks: readonly LabNetwork[];
  readonly power: Power;
  node(name: string): LabNode;
}

type FaultOf<Kind extends FaultKind> = Fault & { readonly kind: Kind };

/** `isolate` leaves the carrier up, and `mend` ends every fault of the network. Of `impairment`, only `loss` has an effect. */
type SimulatedFault =
  | FaultOf<"cut" | "half-cut" | "impairment" | "mend">
  | (FaultOf<"isolate"> & { readonly medium?: string })
  | FaultOf<"kill" | "stop" | "freeze" | "hang" | "thaw" | "crash">
  | FaultOf<"power-off" | "start" | "lose-disk" | "set-clock">
  | (FaultOf<"switch"> & { readonly behaviour: PowerBehaviour });

type KernelFault =
  /** At the switch. `mute`: no host hears the node. `deafen`: it hears no host. `medium` is `eth0` unless given. */
  | {
      readonly kind: "pull-cable" | "mute" | "deafen" | "remove-interface";
      readonly node: string;
      readonly medium?: string;
    }
  | { readonly kind: keyof typeof SCRIPTS | "drop-icmp"; readonly node: string }
  | { readonly kind: keyof typeof FILE_SCRIPTS; readonly node: string; readonly path: string };

export type LabFault = SimulatedFault | KernelFault;

/** Shell commands that begin a fault, and those that end it. `$1` is the node's own address. */
const SCRIPTS = {
  "interface-down": ["ip link set eth0 down", "ip link set eth0 up"],
  "small-mtu": ["ip link set eth0 mtu 1000", "ip link set eth0 mtu 1280"],
  "new-hardware-address": ["ip link set eth0 address 02$(od -An -N5 -tx1 /dev/urandom | tr ' ' :)"],
  "flush-addresses": ["ip address flush eth0; ip address add $1/24 brd + dev eth0"],
  "flush-firewall": ["nft flush ruleset"],
} as const;

/** The same, with the path as `$1`. `fill-disk` needs a small file system there. */
const FILE_SCRIPTS = {
  "fill-disk": ["mountpoint -q $1; head -c 64M /dev/zero > $1/filler || true", "rm -f $1/filler"],
  "read-only-disk": ["mount --bind $1 $1; mount -o remount,bind,ro $1", "umount -l $1"],
  "create-file": ["touch $1", "rm $1"],
  "remove-file": ["mv $1 $1.away", "mv $1.away $1"],
  "corrupt-file": ["mv $1 $1.away; echo nonsense > $1", "mv $1.away $1"],
} as const;

/** A resource is an address, or the server on port 80. */
const CRASH = `case $1 in
[0-9]*) ip address del $1/24 dev eth0 ;;
*) kill -9 $(ss -Htlp 'sport = :80' | grep -o 'pid=[0-9]*' | cut -d= -f2) ;;
esac || true`;

const ISOLATING: readonly LabFault["kind"][] = [
  "isolate",
  "freeze",
  "pull-cable",
  "mute",
  "deafen",
  "remove-interface",
  "interface-down",
];
const OF_NETWORK: ReadonlySet<LabFault["kind"]> = new Set([
  ...ISOLATING,
  "cut",
  "half-cut",
  "impairment",
  "drop-icmp",
  "small-mtu",
]);

/** True when the fault keeps users from that node. */
export function isolates(fault: LabFault, node: string): boolean {
  const isOfUsers = !("medium" in fault) || fault.medium === "eth0";
  return ISOLATING.includes(fault.kind) && isOfUsers && "node" in fault && fault.node === node;
}

/** No two of these nodes hear each other. The gateway and the client still reach all. */
export function cutsBetween(names: readonly string[]): readonly LabFault[] {
  return names.flatMap((left, index) =>
    names.slice(index + 1).map((right) => ({ kind: "cut", left, right })),
  );
}

/** The faults that last in a lab. */
export class Faults {
  private readonly lasting = new Map<LabFault, Promise<Undo | void>>();

  constructor(private readonly lab: Lab) {}

  async begin(fault: LabFault): Promise<void> {
    if (fault.kind === "mend") return this.endWhere(({ kind }) => OF_NETWORK.has(kind));
    const begun = cause(this.lab, fault);
    this.lasting.set(fault, begun);
    if ((await begun) === undefined) this.lasting.delete(fault);
  }

  end(fault: LabFault): Promise<void> {
    return this.endWhere((one) => isDeepStrictEqual(one, fault));
  }

  isolates(node: string): boolean {
    return [...this.lasting.keys()].some((fault) => isolates(fault, node));
  }

  private async endWhere(matches: (fault: LabFault) => boolean): Promise<void> {
    for (const [fault, begun] of [...this.lasting].filter(([one]) => matches(one)).toReversed()) {
      await (
        await begun
      )?.();
      this.lasting.delete(fault);
    }
  }
}

async function cause(lab: Lab, fault: Exclude<LabFault, { kind: "mend" }>): Promise<Undo | void> {
  const on = async (
    medium: string | undefined,
    begin: (network: LabNetwork) => Promise<Undo>,
  ): Promise<Undo> => {
    const undos = await Promise.all(
      lab.networks.filter(({ device }) => device === (medium ?? device)).map(begin),
    );
    return () => Promise.all(undos.map((undo) => undo()));
  };
  switch (fault.kind) {
    case "cut":
      return on(fault.medium, (network) =>
        network.drop([fault.left, fault.right], [fault.left, fault.right]),
      );
    case "half-cut":
      return on(undefined, (network) => network.drop([fault.from], [fault.to]));
    case "impairment":
      return on(undefined, (network) => network.drop(lab.names, lab.names, fault.impairment.loss));
    case "isolate":
      return on(fault.medium, (network) => network.isolate(fault.node));
    case "pull-cable":
      return on(fault.medium ?? "eth0", (network) => network.pullCable(fault.node));
    case "mute":
      return on(fault.medium ?? "eth0", (network) => network.mute(fault.node));
    case "deafen":
      return on(fault.medium ?? "eth0", (network) => network.deafen(fault.node));
    case "remove-interface":
      return on(fault.medium ?? "eth0", (network) => network.removeInterface(fault.node));
    case "switch":
      return void lab.power.behaviours.set(fault.node, fault.behaviour);
    case "power-off":
      return lab.power.switchOff(fault.node);
    case "start":
      return lab.power.switchOn(fault.node);
    case "kill":
      return lab.node(fault.node).killHard();
    case "stop":
      return stop(lab.node(fault.node));
    case "freeze":
      return freeze(lab.node(fault.node), await on(undefined, (network) => network.isolate(fault.node)));
    case "hang":
      return lab.node(fault.node).freeze();
    case "thaw":
      return lab.node(fault.node).thaw();
    case "set-clock":
      return lab.node(fault.node).setClock(fault.byMs);
    case "drop-icmp":
      return dropIcmp(lab.node(fault.node).host);
    case "crash":
      return byScript(lab.node(fault.node), [CRASH], fault.resource);
    case "lose-disk":
      return byScript(lab.node(fault.node), ["find /var/lib/systole/ -mindepth 1 -delete"]);
    default:
      if ("path" in fault) return byScript(lab.node(fault.node), FILE_SCRIPTS[fault.kind], fault.path);
      return byScript(lab.node(fault.node), SCRIPTS[fault.kind]);
  }
}

/** A namespace has no kernel that could stand still, so the machine is cut off too. */
function freeze({ host }: LabNode, reconnect: Undo): Undo {
  const all = host.processes().filter(({ pid }) => pid !== host.pid);
  for (const { pid } of all) sendSignal(pid, "SIGSTOP");
  return async () => {
    await reconnect();
    // nsenter stops together with the program that it has started.
    for (const { pid, parentPid } of all) for (const one of [pid, parentPid]) sendSignal(one, "SIGCONT");
  };
}

async function stop(node: LabNode): Promise<void> {
  const code = await node.stop();
  if (code !== 0 && code !== undefined)
    throw new LabError(`the daemon of ${node.name} ended with ${code} after SIGTERM`);
}

async function byScript(
  node: LabNode,
  [begin, end]: readonly [string, string?],
  argument = node.address,
): Promise<Undo | undefined> {
  await node.shell(begin, argument);
  return end === undefined ? undefined : () => node.shell(end, argument);
}

/** One line for people. */
export function faultText(fault: LabFault): string {
  return fault.kind === "impairment"
    ? `impairment loss ${fault.impairment.loss}`
    : Object.values(fault).join(" ");
}
