// The clusters of `bench:failover`: nginx or HAProxy, on two nodes with the files of the walk-through or on three with placement rules.
import { CLUSTER1, CLUSTER_ADDRESS, MASTER, nginxConf, THIRD } from "../lab/cluster-files.js";
import { haproxyFile } from "../lab/haproxy.js";
import type { Implementation, LabOptions, ViewFile } from "../lab/index.js";
import { keepalivedConf } from "../lab/programs.js";
import type { BenchOptions } from "./comparison.js";

export function labOptions(implementation: Implementation, { service, nodes }: BenchOptions): LabOptions {
  const filesOf = (node: string): readonly ViewFile[] => [
    ...(service === "haproxy" ? [haproxyFile(node)] : []),
    ...(nodes === 3 ? threeNodes(service) : []),
  ];
  const third = [
    ...filesOf(THIRD.name),
    { path: "/etc/hosts", text: "127.0.0.1 localhost\n" },
    { path: "/etc/nginx/nginx.conf", text: nginxConf() },
    { path: "/etc/keepalived/keepalived.conf", text: keepalivedConf(THIRD.name, {}) },
    { path: "/var/www/html/index.html", text: `this is ${THIRD.name}!\n` },
  ];
  return {
    implementation,
    variant: { resources: `${CLUSTER_ADDRESS}/24/eth0:0 ${service}` },
    files: { master: filesOf("master"), cluster1: filesOf("cluster1") },
    ...(nodes === 3 && { third }),
  };
}

function threeNodes(service: string): readonly ViewFile[] {
  const text = `cluster: bench
timings: { keepalive: 100ms, deadtime: 1s, warntime: 500ms, initdead: 2s }
nodes:
  master: { address: ${MASTER} }
  cluster1: { address: ${CLUSTER1} }
  ${THIRD.name}: { address: ${THIRD.address} }
media: [{ unicast: { interface: eth0 } }]
authentication: { method: sha1, key: { file: cluster.key } }
quorum: [majority]
plugins: [{ use: quorum-majority }]
groups:
  web: { resources: [${CLUSTER_ADDRESS}/24/eth0:0, ${service}], prefer: [master, cluster1], failback: auto }
`;
  return [
    { path: "/etc/ha.d/systole.yaml", text },
    { path: "/etc/ha.d/cluster.key", text: "a-key-of-this-benchmark\n", mode: 0o600 },
  ];
}
