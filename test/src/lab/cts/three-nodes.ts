// The files of the three-node cluster. Each node is on two switches and is the home node of one group; a client requests the page
// all the time.
import type { ViewFile } from "../../lab-kit/host-view.js";
import { MARKS, MARK_SCRIPT } from "../../lab-kit/machine-files.js";

export const NAMES = ["master", "cluster1", "cluster2"] as const;
export type Name = (typeof NAMES)[number];

export const DEAD_MS = 1500;
export const KEEPALIVE_MS = 100;

/** What a group runs besides its address. */
type Service = { readonly kind: "nginx" } | { readonly kind: "mark"; readonly path: string };

export interface Group {
  readonly home: Name;
  readonly address: string;
  readonly service: Service;
}

export function markGroup(home: Name, address: string, mark: string): Group {
  return { home, address, service: { kind: "mark", path: `${MARKS}/${mark}` } };
}

export const GROUPS: readonly Group[] = [
  { home: "master", address: "10.10.180.220", service: { kind: "nginx" } },
  markGroup("cluster1", "10.10.180.230", "blue"),
  markGroup("cluster2", "10.10.180.240", "green"),
];

/** The address as haresources writes it, which is also the name of the group. */
export function keyOf({ address }: Group): string {
  return `${address}/24/eth0:${String(Number(address.split(".").at(-1)) - 220)}`;
}

export function haresources(groups: readonly Group[]): string {
  const lines = groups.map((group) => {
    const { home, service } = group;
    const second = service.kind === "nginx" ? "nginx" : `mark::${service.path.slice(MARKS.length + 1)}`;
    return `${home} ${keyOf(group)} ${second}\n`;
  });
  return lines.join("");
}

const HA_CF = `logfile /var/log/ha-log
keepalive ${String(KEEPALIVE_MS)}ms
deadtime ${String(DEAD_MS)}ms
warntime ${String(DEAD_MS / 2)}ms
initdead 2
udpport 694
bcast eth0 eth1
auto_failback on
${NAMES.map((name) => `node ${name}\n`).join("")}`;

/** `more`: further lines of systole.yaml; `plugins`: further plugins besides quorum-majority. */
export function filesOf(plugins: readonly string[], more: readonly string[]): readonly ViewFile[] {
  const uses = ["quorum-majority", ...plugins].map((one) => `{ use: ${one} }`);
  const systoleYaml = [
    `plugins: [${uses.join(", ")}]`,
    "quorum: [majority]",
    "isolation: release",
    "defaults: { monitor: { every: 500ms }, timeouts: { monitor: 5s } }",
    ...more,
    "",
  ];
  return [
    { path: "/etc/ha.d/ha.cf", text: HA_CF },
    { path: "/etc/ha.d/authkeys", text: "auth 1\n1 sha1 three-nodes\n", mode: 0o600 },
    { path: "/etc/ha.d/haresources", text: haresources(GROUPS) },
    { path: "/etc/ha.d/systole.yaml", text: systoleYaml.join("\n") },
    MARK_SCRIPT,
  ];
}

export const MEDIA = ["eth0", "eth1"] as const;
