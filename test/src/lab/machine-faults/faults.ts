// The faults of real machines. Each lasts until the function that it returns is called.
import type { Cluster } from "../changes/cluster.js";
import { CHECK_FAILS, type Name, NODES, WEB } from "../changes/setup-files.js";
import type { Setup } from "../changes/table.js";
import type { LabNetwork } from "../network.js";
import { POWER_REFUSES } from "../power.js";

type Undo = () => Promise<unknown>;

export interface Fault {
  /** Absent: it can happen in every cluster. */
  readonly needs?: (setup: Setup) => boolean;
  /** What the node says may be wrong, because it is cut off from some others. */
  readonly isolates?: boolean;
  /** Only for a node that does not serve: the node could not stop the service, and only fencing resolves that. */
  readonly ofSpare?: boolean;
  readonly begin: (cluster: Cluster, node: Name) => Promise<Undo>;
}

/** Each gets a small file system, which can fill up. */
const DIRECTORIES = { state: "/var/lib/systole", logs: "/var/log/nginx", run: "/run" } as const;

export const MOUNT_DISKS = Object.values(DIRECTORIES)
  .map((path) => `mkdir -p ${path} && mount -t tmpfs -o size=8m,mode=755 disk ${path}`)
  .join(" && ");

const isBuiltIn = ({ service }: Setup): boolean => ["nginx", "haproxy", "clone"].includes(service);
const hasSecondNetwork = ({ fittings }: Setup): boolean => fittings?.secondNetwork === true;

function shell(begin: string | ((setup: Setup, node: Name) => string), undo = "true"): Fault["begin"] {
  return async ({ lab, setup }, node) => {
    const { host } = lab.node(node);
    await host.must(["sh", "-ec", typeof begin === "string" ? begin : begin(setup, node)]);
    return () => host.must(["sh", "-ec", undo]);
  };
}

type PortMethod = "pullCable" | "plugCable" | "cutBeyondSwitch" | "mendBeyondSwitch" | "mute" | "deafen" | "mendHalf" | "removeCard" | "insertCard"; // prettier-ignore

function atSwitch(begin: PortMethod, undo: PortMethod, isSecond = false): Fault {
  return {
    ...(isSecond ? { needs: hasSecondNetwork } : { isolates: true }),
    async begin({ lab }, node) {
      const network: LabNetwork = isSecond && lab.secondNetwork ? lab.secondNetwork : lab.network;
      const { host } = lab.node(node);
      await network[begin](host);
      return () => network[undo](host);
    },
  };
}

function full(path: string): Fault["begin"] {
  return shell(`cat /dev/zero > ${path}/filler 2>/dev/null || true`, `rm -f ${path}/filler`);
}

function readOnly(path: string): Fault["begin"] {
  return shell(`mount --bind ${path} ${path}; mount -o remount,bind,ro ${path}`, `umount -l ${path}`);
}

function marked(path: string): Fault["begin"] {
  return shell(`touch ${path}`, `rm ${path}`);
}

/** A file is moved away, or with `text` replaced. */
function without(pathOf: (setup: Setup) => string, text?: string): Fault["begin"] {
  return (cluster, node) => {
    const path = pathOf(cluster.setup);
    const replace = text === undefined ? "" : `; echo '${text}' > ${path}`;
    return shell(`mv ${path} ${path}.away${replace}`, `mv ${path}.away ${path}`)(cluster, node);
  };
}

/** Of the faults of one node, only one may be from each part of the machine. */
export const FAULTS: Readonly<Record<string, Readonly<Record<string, Fault>>>> = {
  card: {
    "cable pulled": atSwitch("pullCable", "plugCable"),
    "cut beyond the switch": atSwitch("cutBeyondSwitch", "mendBeyondSwitch"),
    "not heard": atSwitch("mute", "mendHalf"),
    "hears nothing": atSwitch("deafen", "mendHalf"),
    "interface removed": atSwitch("removeCard", "insertCard"),
    "interface down": { isolates: true, begin: shell("ip link set eth0 down", "ip link set eth0 up") },
    "small MTU": { begin: shell("ip link set eth0 mtu 1000", "ip link set eth0 mtu 1280") },
    "new hardware address": {
      begin: shell("ip link set eth0 address 02$(od -An -N5 -tx1 /dev/urandom | tr ' ' :)"),
    },
    "addresses flushed and set again": {
      begin: shell((_, node) => `ip address flush eth0; ip address add ${NODES[node]}/24 brd + dev eth0`),
    },
    "address removed": { begin: shell(`ip address del ${WEB}/24 dev eth0 || true`) },
  },
  "second card": {
    "second cable pulled": atSwitch("pullCable", "plugCable", true),
    "not heard on the second network": atSwitch("mute", "mendHalf", true),
  },
  firewall: { "firewall reloaded": { begin: shell("nft flush ruleset") } },
  disk: {
    "state disk full": { begin: full(DIRECTORIES.state) },
    "state disk read-only": { begin: readOnly(DIRECTORIES.state) },
    "log disk full": { needs: isBuiltIn, begin: full(DIRECTORIES.logs) },
    "log disk read-only": { needs: isBuiltIn, begin: readOnly(DIRECTORIES.logs) },
    "/run full": { needs: isBuiltIn, begin: full(DIRECTORIES.run) },
  },
  service: {
    "service killed": {
      begin: shell(
        "pids=$(ss -Htlp 'sport = :80' | grep -o 'pid=[0-9]*' | cut -d= -f2); kill -9 $pids || true",
      ),
    },
    "configuration broken": {
      needs: isBuiltIn,
      begin: without(
        ({ service }) => (service === "haproxy" ? "/etc/haproxy/haproxy.cfg" : "/etc/nginx/nginx.conf"),
        "nonsense",
      ),
    },
    "script missing": {
      needs: ({ service }) => service === "script",
      ofSpare: true,
      begin: without(() => "/etc/ha.d/resource.d/script"),
    },
  },
  checks: {
    "tracked check fails": { needs: ({ fittings }) => fittings?.check === true, begin: marked(CHECK_FAILS) },
    "fence device refuses": {
      needs: ({ fittings }) => fittings?.fencing === true,
      begin: marked(POWER_REFUSES),
    },
  },
};
