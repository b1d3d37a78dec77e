// The faults that a round draws from.
import type { LabFault } from "../../lab-kit/faults.js";
import { WEB } from "../../lab-kit/machine-files.js";
import { POWER_REFUSES } from "../../lab-kit/power.js";
import { CHECK_FAILS } from "../changes/setup-files.js";
import type { Setup } from "../changes/table.js";

/** Each gets a small file system, which can fill up. */
const [STATE, LOGS, RUN] = ["/var/lib/systole", "/var/log/nginx", "/run"];

export const MOUNT_DISKS = [STATE, LOGS, RUN]
  .map((path) => `mkdir -p ${path} && mount -t tmpfs -o size=8m,mode=755 disk ${path}`)
  .join(" && ");

const OF_CARD = [
  "pull-cable",
  "isolate",
  "mute",
  "deafen",
  "remove-interface",
  "interface-down",
  "small-mtu",
  "new-hardware-address",
  "flush-addresses",
] as const;

const when = (isPossible: boolean | undefined, ...faults: readonly LabFault[]): readonly LabFault[] =>
  isPossible === true ? faults : [];

/** By the part of the machine. A node has only one fault of each part at a time. */
export function possibleFaults(
  { service, fittings }: Setup,
  node: string,
  isSpare: boolean,
): Readonly<Record<string, readonly LabFault[]>> {
  const isBuiltIn = ["nginx", "haproxy", "clone"].includes(service);
  const configuration = service === "haproxy" ? "/etc/haproxy/haproxy.cfg" : "/etc/nginx/nginx.conf";
  return {
    card: [
      ...OF_CARD.map((kind) => ({ kind, node, medium: "eth0" })),
      { kind: "crash", node, resource: WEB },
    ],
    "second card": when(
      fittings?.secondNetwork,
      { kind: "pull-cable", node, medium: "eth1" },
      { kind: "mute", node, medium: "eth1" },
    ),
    firewall: [{ kind: "flush-firewall", node }],
    disk: [
      { kind: "fill-disk", node, path: STATE },
      { kind: "read-only-disk", node, path: STATE },
      ...when(isBuiltIn, { kind: "fill-disk", node, path: LOGS }, { kind: "fill-disk", node, path: RUN }),
      ...when(isBuiltIn, { kind: "read-only-disk", node, path: LOGS }),
    ],
    service: [
      { kind: "crash", node, resource: service },
      ...when(isBuiltIn, { kind: "corrupt-file", node, path: configuration }),
      // A node that serves could not stop the service, and only fencing resolves that.
      ...when(service === "script" && isSpare, {
        kind: "remove-file",
        node,
        path: "/etc/ha.d/resource.d/script",
      }),
    ],
    checks: [
      ...when(fittings?.check, { kind: "create-file", node, path: CHECK_FAILS }),
      ...when(fittings?.fencing, { kind: "create-file", node, path: POWER_REFUSES }),
    ],
  };
}
