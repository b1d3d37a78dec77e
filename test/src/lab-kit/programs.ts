// The three programs that the lab can run as the cluster: Systole, and for comparison heartbeat 3.0.6 and keepalived.
import { fileURLToPath } from "node:url";
import { CLUSTER_ADDRESS, nodeFiles, viewFiles, type NodeName, type Variant } from "./cluster-files.js";
import type { ViewFile } from "./host-view.js";
import type { HostProcess } from "./host.js";

export type Implementation = "systole" | "heartbeat" | "keepalived";

/** What the lab must know about a program to run it on a host. */
export interface ClusterProgram {
  readonly name: Implementation;
  /** A program that must exist, and its Debian package. */
  readonly needs: readonly [program: string, debianPackage: string];
  /** Needs users besides root, so it cannot run in the namespace of an unprivileged user. */
  readonly needsRealRoot: boolean;
  /** Directories that also show the machine's files. */
  readonly inherit: readonly string[];
  readonly command: (node: string) => readonly string[];
  readonly files: (node: NodeName, variant: Variant) => ViewFile[];
  /** Shell commands that run on the host before the first start. */
  readonly prepare: string;
  /** True for processes of the daemon, false for the services that it manages. */
  readonly isDaemon: (process: HostProcess) => boolean;
  /** The process that gets the signal to stop. */
  readonly isMain: (process: HostProcess) => boolean;
  readonly logs: readonly string[];
}

/** The program under test: `bin/systole` of this checkout. */
export const LAUNCHER = fileURLToPath(new URL("../../../bin/systole", import.meta.url));

/** Systole accepts crc only with `insecure: true`. */
function insecureFor({ auth }: Variant): ViewFile[] {
  return auth === "crc" ? [{ path: "/etc/ha.d/systole.yaml", text: "security: { insecure: true }\n" }] : [];
}

const systole: ClusterProgram = {
  name: "systole",
  needs: ["nginx", "nginx"],
  needsRealRoot: false,
  inherit: [],
  command: (node) => [process.execPath, LAUNCHER, "run", "--node", node],
  files: (node, variant) => [...viewFiles(node, nodeFiles(node, variant)), ...insecureFor(variant)],
  prepare: "",
  isDaemon: (one) => one.commandLine.includes(`${LAUNCHER} run`),
  isMain: (one) => one.commandLine.includes(`${LAUNCHER} run`),
  logs: ["/var/log/daemon.log"],
};

const heartbeat: ClusterProgram = {
  name: "heartbeat",
  needs: ["/usr/libexec/heartbeat/heartbeat", "heartbeat"],
  needsRealRoot: true,
  inherit: ["/etc/ha.d"],
  command: () => ["/usr/libexec/heartbeat/heartbeat", "-f"],
  files: (node, variant) =>
    viewFiles(node, nodeFiles(node, { ...variant, ipfail: "/usr/libexec/heartbeat/ipfail" })),
  prepare: [
    'cp -a "$REAL_VAR"/lib/heartbeat/. /var/lib/heartbeat/',
    "rm -f /var/lib/heartbeat/hb_generation /var/lib/heartbeat/hb_uuid /var/lib/heartbeat/hostcache /var/lib/heartbeat/delhostcache",
    "install -d -m 750 -o hacluster -g haclient /run/heartbeat /run/heartbeat/ccm /run/heartbeat/crm /run/heartbeat/dopd",
    "install -d -m 1777 /run/heartbeat/rsctmp /run/resource-agents",
  ].join("\n"),
  isDaemon: (one) => one.program === "heartbeat" || one.program === "ipfail",
  isMain: (one) => one.program === "heartbeat" && one.commandLine.includes("master control"),
  logs: ["/var/log/ha-log", "/var/log/daemon.log"],
};

/**
 * The interval with which keepalived declares a silent master dead (after 3.61 intervals, skew included) when `deadtime` ends for the
 * others.
 */
export function keepalivedConf(node: string, variant: Variant): string {
  const intervalSeconds = (0.28 * (variant.deadtimeSeconds ?? 1)).toFixed(2);
  return `global_defs {
  vrrp_version 3
  router_id ${node}
}
vrrp_instance VI {
  state BACKUP
  interface eth0
  virtual_router_id 51
  priority ${{ master: 150, cluster1: 100 }[node] ?? 50}
  advert_int ${intervalSeconds}
  virtual_ipaddress {
    ${CLUSTER_ADDRESS}/24 dev eth0
  }
}
`;
}

const keepalived: ClusterProgram = {
  name: "keepalived",
  needs: ["keepalived", "keepalived"],
  needsRealRoot: false,
  inherit: [],
  command: () => ["keepalived", "--dont-fork", "--log-console", "-f", "/etc/keepalived/keepalived.conf"],
  files: (node, variant) => [
    ...viewFiles(node, nodeFiles(node)),
    { path: "/etc/keepalived/keepalived.conf", text: keepalivedConf(node, variant) },
  ],
  // keepalived moves only the address: the service runs on all nodes all the time.
  prepare: "C=/etc/haproxy/haproxy.cfg; if [ -e $C ]; then haproxy -D -f $C; else nginx; fi >/dev/null 2>&1",
  isDaemon: (one) => one.program === "keepalived",
  isMain: (one) => one.program === "keepalived",
  logs: ["/var/log/daemon.log"],
};

export const PROGRAMS: Readonly<Record<Implementation, ClusterProgram>> = { systole, heartbeat, keepalived };

/** Directories that each node has for itself. */
export const OWN_DIRECTORIES = [
  "/etc/ha.d",
  "/etc/nginx",
  "/etc/haproxy",
  "/etc/keepalived",
  "/var/lib/systole",
  "/var/cache/systole",
  "/var/lib/heartbeat",
  "/var/lib/nginx",
  "/var/log",
  "/var/www",
] as const;

/** Files that each node has for itself. */
export const OWN_FILES = ["/etc/hosts", "/etc/hostname"] as const;
