// The clusters of `bench:failover`: nginx or HAProxy, on two nodes with the files of the walk-through or on three with placement rules.
import {
  CLUSTER1,
  CLUSTER_ADDRESS,
  MASTER,
  nodeFiles,
  THIRD,
  type NodeName,
  type Variant,
} from "../lab-kit/cluster-files.js";
import { haproxyFile } from "../lab-kit/haproxy.js";
import type { ViewFile } from "../lab-kit/host-view.js";
import { yamlFiles } from "../lab-kit/machine-files.js";
import type { PairOptions } from "../lab-kit/pair.js";
import { type Implementation, keepalivedConf } from "../lab-kit/programs.js";
import type { BenchOptions } from "./comparison.js";

export const FAST = { keepaliveMs: 20, deadAfterMs: 100 } as const;
const FAST_VARIANT: Variant = {
  keepaliveMs: FAST.keepaliveMs,
  deadtimeSeconds: FAST.deadAfterMs / 1000,
  resources: `${CLUSTER_ADDRESS}/24/eth0:0 nginx::warm=true`,
};

/** The addresses of the nodes on `eth1`. */
export const SECOND_NETWORK = ["10.10.181.221", "10.10.181.222", "10.10.181.223"] as const;
/**
 * keepalived's `track_process` gets no events of the kernel inside a namespace. So the benchmark writes to this file when it kills the service, which
 * keepalived learns as quickly.
 */
export const TRACKED_FILE = "/etc/keepalived/service-ended";

/** `hasSecondNetwork`: the nodes also hear each other on `eth1`, and keepalived tracks `eth0` and the service. */
export function labOptions(
  implementation: Implementation,
  { service, nodes, fast }: BenchOptions,
  hasSecondNetwork: boolean,
): PairOptions {
  const variant = fast ? FAST_VARIANT : { resources: `${CLUSTER_ADDRESS}/24/eth0:0 ${service}` };
  const filesOf = (node: string): readonly ViewFile[] => [
    ...(service === "haproxy" ? [haproxyFile(node)] : []),
    ...(nodes === 3 ? threeNodes(service, hasSecondNetwork) : []),
    ...keepalivedFiles(node, variant, hasSecondNetwork),
  ];
  const ofPair = (node: NodeName, peer: string): readonly ViewFile[] => {
    const text = `${nodeFiles(node, variant).haCf}ucast eth1 ${peer}\n`;
    return [...filesOf(node), ...(hasSecondNetwork ? [{ path: "/etc/ha.d/ha.cf", text }] : [])];
  };

  return {
    implementation,
    variant,
    hasSecondNetwork,
    files: { master: ofPair("master", SECOND_NETWORK[1]), cluster1: ofPair("cluster1", SECOND_NETWORK[0]) },
    ...(nodes === 3 && { third: filesOf(THIRD.name) }),
  };
}

function keepalivedFiles(node: string, variant: Variant, hasSecondNetwork: boolean): readonly ViewFile[] {
  const plain = keepalivedConf(node, variant);
  const tracking = plain
    .replace("vrrp_instance", `track_file service {\n  file ${TRACKED_FILE}\n  weight 0\n}\nvrrp_instance`)
    .replace(
      "interface eth0",
      "interface eth1\n  track_interface {\n    eth0\n  }\n  track_file {\n    service\n  }",
    );
  return [
    { path: "/etc/keepalived/keepalived.conf", text: hasSecondNetwork ? tracking : plain },
    { path: TRACKED_FILE, text: "0\n" },
  ];
}

function threeNodes(service: string, hasSecondNetwork: boolean): readonly ViewFile[] {
  const addresses = (first: string, second: string): string =>
    `{ addresses: [${hasSecondNetwork ? `${first}, ${second}` : first}] }`;
  const text = `cluster: bench
timings: { keepalive: 100ms, deadtime: 1s, warntime: 500ms, initdead: 2s }
nodes:
  master: ${addresses(MASTER, SECOND_NETWORK[0])}
  cluster1: ${addresses(CLUSTER1, SECOND_NETWORK[1])}
  ${THIRD.name}: ${addresses(THIRD.address, SECOND_NETWORK[2])}
media: [{ unicast: { interface: eth0 } }${hasSecondNetwork ? ", { unicast: { interface: eth1 } }" : ""}]
authentication: { method: sha1, key: { file: cluster.key } }
quorum: [majority]
plugins: [{ use: quorum-majority }]
groups:
  web: { resources: [${CLUSTER_ADDRESS}/24/eth0:0, ${service}], prefer: [master, cluster1], failback: auto }
`;
  return yamlFiles(text);
}
