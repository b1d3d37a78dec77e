// The clusters of `bench:failover`. Systole's is made by `init` and `join`; beside heartbeat it reads heartbeat's files instead.
import { dirname } from "node:path";
import { act, runAct } from "../lab-kit/acts.js";
import { CLUSTER1, CLUSTER_ADDRESS, MASTER, THIRD, type Variant } from "../lab-kit/cluster-files.js";
import { haproxyFile, startBackEnd } from "../lab-kit/haproxy.js";
import type { ViewFile } from "../lab-kit/host-view.js";
import { editConfiguration, formCluster } from "../lab-kit/init-and-join.js";
import type { Lab } from "../lab-kit/lab.js";
import { openPair } from "../lab-kit/pair.js";
import { type Implementation, keepalivedConf } from "../lab-kit/programs.js";
import type { BenchOptions } from "./comparison.js";

/** `defaults`: what `init` chooses on hardware, and keepalived's interval of one second. */
export const TIMINGS = {
  ordinary: { keepaliveMs: 100, deadAfterMs: 1000, advertMs: 280 },
  fast: { keepaliveMs: 20, deadAfterMs: 100, advertMs: 30 },
  defaults: { keepaliveMs: 200, deadAfterMs: 4000, advertMs: 1000 },
} as const;

/**
 * keepalived's `track_process` gets no events of the kernel inside a namespace. So the benchmark writes to this file when it kills the service, which
 * keepalived learns as quickly.
 */
export const TRACKED_FILE = "/etc/keepalived/service-ended";
export const DUMP_FILE = "/var/log/keepalived.data";

/**
 * No daemon runs. Systole has run before, as on a machine that starts again, because it keeps its compiled code for the next start.
 * `hasSecondNetwork`: the nodes also hear each other on `eth1`, and keepalived tracks `eth0` and the service.
 */
export async function openCluster(
  implementation: Implementation,
  options: BenchOptions,
  hasSecondNetwork: boolean,
): Promise<Lab> {
  const { service, nodes, timings, implementations } = options;
  const { keepaliveMs, deadAfterMs, advertMs } = TIMINGS[timings];
  const resources = `${CLUSTER_ADDRESS}/24/eth0:0 ${service}`;
  const variant: Variant = { keepaliveMs, deadtimeSeconds: deadAfterMs / 1000, resources };
  const filesOf = (node: string): readonly ViewFile[] => [
    ...(service === "haproxy" ? [haproxyFile(node)] : []),
    ...keepalivedFiles(node, advertMs, hasSecondNetwork),
  ];
  const lab = await openPair({
    implementation,
    variant,
    hasSecondNetwork,
    files: { master: filesOf("master"), cluster1: filesOf("cluster1") },
    ...(nodes === 3 && { third: filesOf(THIRD.name) }),
  });
  return lab.prepare(async () => {
    if (service === "haproxy") await startBackEnd(lab.client);
    if (implementation === "keepalived") lab.node("master").environment = { TMPDIR: dirname(DUMP_FILE) };
    if (implementation !== "systole") return;
    if (implementations.includes("heartbeat") && !hasSecondNetwork) await runAct(lab, act("cold-start"));
    else await initAndJoin(lab, options, hasSecondNetwork);
    for (const node of lab.nodes.toReversed()) await node.stop();
  });
}

async function initAndJoin(
  lab: Lab,
  { service, timings }: BenchOptions,
  hasSecondNetwork: boolean,
): Promise<void> {
  for (const node of lab.nodes)
    for (const file of ["ha.cf", "authkeys", "haresources"]) node.remove(`/etc/ha.d/${file}`);
  const address = `${CLUSTER_ADDRESS}/24`;
  await formCluster(lab, {
    // On a slow machine, the restarts for the timings below take longer than the deadtime of `lan`.
    init: ["--preset", "vm", "--interface", "eth0", "--address", address, "--service", service],
    apply: `groups: { web: { resources: [${address}/eth0, ${service}], prefer: [master, cluster1], failback: auto, warm: true } }`,
  });
  const { keepaliveMs, deadAfterMs } = TIMINGS[timings];
  const addresses = [MASTER, CLUSTER1, THIRD.address].map((one) => [one, one.replace(".180.", ".181.")]);
  const nodes = Object.fromEntries(lab.names.map((name, index) => [name, { addresses: addresses[index] }]));
  const media = ["eth0", "eth1"].map((name) => ({ unicast: { interface: name } }));
  const times = { keepalive: `${keepaliveMs}ms`, deadtime: `${deadAfterMs}ms` };
  editConfiguration(
    lab.node("master"),
    JSON.stringify({ preset: "lan", timings: times, ...(hasSecondNetwork && { nodes, media }) }),
  );
  await lab.systole("master", "apply", "--force");
  await lab.servedBy("master");
}

function keepalivedFiles(node: string, advertMs: number, hasSecondNetwork: boolean): readonly ViewFile[] {
  const plain = keepalivedConf(node, {}).replace(/advert_int \S+/, `advert_int ${advertMs / 1000}`);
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
