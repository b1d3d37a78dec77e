// Follows docs/guides/migrate-from-keepalived.md and docs/guides/migrate-from-pacemaker.md line by line: running clusters of the real programs become Systole clusters, and
// go back.
// @module-tag soak
import { cpSync } from "node:fs";
import { setTimeout as pause } from "node:timers/promises";
import { afterAll, beforeAll, expect, it } from "vitest";
import { settled } from "../lab-kit/acts.js";
import {
  CLUSTER1,
  CLUSTER_ADDRESS,
  GATEWAY,
  MASTER,
  NODE_NAMES,
  type NodeName,
} from "../lab-kit/cluster-files.js";
import { writeEnterProgram } from "../lab-kit/enter-program.js";
import { sendSignal } from "../lab-kit/host.js";
import { describeInLab, joined } from "../lab-kit/in-lab.js";
import type { LabNode } from "../lab-kit/lab-node.js";
import type { Lab } from "../lab-kit/lab.js";
import { runPrinted, stepsOf } from "../lab-kit/page-steps.js";
import { openPair } from "../lab-kit/pair.js";
import { PROGRAMS, type ClusterProgram } from "../lab-kit/programs.js";
import { requireAbility } from "../lab-kit/requirements.js";
import { monotonicMs } from "../lab-kit/wait.js";

const WAIT = { timeout: 60_000, interval: 200 };
const LONG = { timeout: 240_000 };

let lab: Lab;

const sh = (node: NodeName, script: string): Promise<string> => lab.node(node).shell(script);
const servedBy = (node: NodeName): Promise<unknown> => settled(lab, node, 1000, WAIT.timeout);

/** Opens a lab in which `former` is about to start. */
async function open(former: ClusterProgram): Promise<void> {
  requireAbility(former);
  lab = await openPair({ clientIntervalMs: 20, carriesFragments: true });
  for (const name of NODE_NAMES) {
    await sh(name, `rm /etc/ha.d/*\n${former.prepare}`);
    lab.node(name).become(former);
  }
}

/** A check that is just starting still looks like the daemon, so every such process gets the signal. */
async function stop(node: LabNode): Promise<void> {
  if (node.implementation !== "systole") return void (await node.stop());
  for (const { pid } of node.daemonProcesses()) sendSignal(pid, "SIGTERM");
  return expect.poll(() => node.isLaunched(), WAIT).toBe(false);
}

/** Runs the steps of one name. The lab takes the part of the service manager and of scp. */
async function follow(page: string, step: string, former: ClusterProgram): Promise<void> {
  const path = writeEnterProgram(lab).replace(/enter$/, "bin");
  const commands = stepsOf(page)
    .filter(({ name }) => name === step)
    .flatMap(({ nodes, lines }) =>
      nodes.flatMap((name) => lines.map((line) => ({ node: lab.node(name), line }))),
    );
  expect(commands).not.toEqual([]);
  for (const { node, line } of commands) {
    const [program, action, from = "", to = ""] = line.split(" ");
    const outside = (place: string): string =>
      (place.startsWith("cluster1:") ? lab.node("cluster1") : node).outside(place.replace("cluster1:", ""));
    if (program === "scp") cpSync(outside(from), outside(to), { recursive: true });
    else if (program !== "systemctl") await runPrinted(node, line, path, WAIT.timeout);
    else if (action === "disable") await stop(node);
    else {
      node.become(to === "systole" ? "systole" : former);
      await node.start();
    }
  }
}

function tellGap(what: string, sinceMs: number): void {
  process.stdout.write(
    `${what}: no answer for ${Math.round(lab.answers.longestGap(sinceMs, monotonicMs()))} ms\n`,
  );
}

function keepalivedConf(isMaster: boolean): string {
  return `vrrp_script healthy {
  script "/usr/bin/test ! -e /run/sick"
  timeout 5
  fall 2
  user nobody
}
vrrp_script quick {
  script "/usr/bin/test ! -e /run/slow"
  timeout 5
  weight -2
}
vrrp_instance web {
  state BACKUP
  interface eth0
  virtual_router_id 51
  priority ${isMaster ? 101 : 100}
  unicast_peer {
    ${isMaster ? CLUSTER1 : MASTER}
  }
  virtual_ipaddress {
    ${CLUSTER_ADDRESS}
  }
  virtual_routes {
    src ${CLUSTER_ADDRESS} 198.51.100.0/24 via ${GATEWAY} dev eth0
  }
  virtual_rules {
    from 198.51.100.0/24 table 7 priority 70
  }
  track_script {
    healthy
    quick
  }
  track_interface {
    uplink
  }
  notify /etc/keepalived/notify
}
`;
}

const lastNotice = (node: NodeName): string | undefined =>
  lab.node(node).read("/var/log/notices").trimEnd().split("\n").at(-1);
const routing = async (node: NodeName): Promise<number> =>
  (await sh(node, "ip route; ip rule")).split("198.51.100.0/24").length - 1;

/** Waits for the address, the route, the rule, and the arguments of the notify script on both nodes. */
async function expectStates(master: string, cluster1: string): Promise<void> {
  await expect
    .poll(() => NODE_NAMES.map(lastNotice), WAIT)
    .toEqual([`INSTANCE web ${master} 101`, `INSTANCE web ${cluster1} 100`]);
  await servedBy(master === "MASTER" ? "master" : "cluster1");
  expect(await Promise.all(NODE_NAMES.map(routing))).toEqual(master === "MASTER" ? [2, 0] : [0, 2]);
}

describeInLab("docs/guides/migrate-from-keepalived.md", () => {
  const step = (name: string): Promise<void> =>
    follow("guides/migrate-from-keepalived.md", name, PROGRAMS.keepalived);

  beforeAll(async () => {
    await open(PROGRAMS.keepalived);
    for (const name of NODE_NAMES) {
      lab.node(name).write([
        { path: "/etc/keepalived/keepalived.conf", text: keepalivedConf(name === "master") },
        { path: "/etc/keepalived/notify", text: '#!/bin/sh\necho "$@" >> /var/log/notices\n', mode: 0o755 },
      ]);
      await sh(name, "ip link add uplink type veth peer name far; ip link set uplink up; ip link set far up");
      await lab.node(name).start();
    }
  });

  it("Systole on the backup leaves the address to keepalived, and then replaces it", LONG, async () => {
    await expectStates("MASTER", "BACKUP");
    await step("convert");
    expect(lab.node("master").read("/etc/ha.d/systole.yaml")).not.toContain("TODO");
    await step("backup");
    await expectStates("MASTER", "BACKUP");
    const sinceMs = monotonicMs();
    await step("master");
    await joined(lab, "master");
    await expectStates("MASTER", "BACKUP");
    tellGap("from keepalived", sinceMs);
    await sh("master", "ip route del 198.51.100.0/24; ip rule del priority 70");
    await expect.poll(() => routing("master"), WAIT).toBe(2);
  });

  it.each([
    ["a script fails", "touch /run/sick", "rm /run/sick", "FAULT"],
    ["a script with a weight fails", "touch /run/slow", "rm /run/slow", "BACKUP"],
    ["a tracked interface has no link", "ip link set far down", "ip link set far up", "FAULT"],
  ])("the backup serves while %s", LONG, async (what, fault, repair, state) => {
    const sinceMs = monotonicMs();
    await sh("master", fault);
    await expectStates(state, "MASTER");
    await sh("master", repair);
    await expectStates("MASTER", "BACKUP");
    tellGap(what, sinceMs);
    expect(lab.node("master").hasFailed()).toBe(false);
  });

  it("nothing moves to a backup whose script fails", LONG, async () => {
    await sh("cluster1", "touch /run/sick");
    await expectStates("MASTER", "FAULT");
    await sh("master", "touch /run/slow");
    await pause(4000);
    expect(lab.holders.now()).toEqual(["master"]);
    await sh("master", "rm /run/slow");
    await sh("cluster1", "rm /run/sick");
    await expectStates("MASTER", "BACKUP");
  });

  it(
    "an operator can move the group, and the backup takes over from a node without a cable",
    LONG,
    async () => {
      await lab.systole("master", "move", "web", "cluster1");
      await expectStates("BACKUP", "MASTER");
      await lab.systole("master", "clear", "web");
      await expectStates("MASTER", "BACKUP");
      await lab.inject({ kind: "pull-cable", node: "master" });
      await servedBy("cluster1");
      await lab.inject({ kind: "mend" });
      await expectStates("MASTER", "BACKUP");
      expect(lab.holders.now()).toEqual(["master"]);
    },
  );

  it("one master remains after a partition", LONG, async () => {
    await lab.inject({ kind: "cut", left: "master", right: "cluster1" });
    await expect.poll(() => lastNotice("cluster1"), WAIT).toContain("MASTER");
    await lab.inject({ kind: "mend" });
    await joined(lab, "master");
    await expectStates("MASTER", "BACKUP");
  });

  it("goes back", LONG, async () => {
    await step("back");
    await expectStates("MASTER", "BACKUP");
    expect(lab.node("master").implementation).toBe("keepalived");
  });

  afterAll(() => lab.close());
});

const COROSYNC_CONF = `totem {
  version: 2
  cluster_name: lab
  token: 5000
  transport: udpu
}
system {
  sched_rr: no
  move_to_root_cgroup: no
}
logging {
  to_syslog: no
}
quorum {
  provider: corosync_votequorum
  two_node: 1
}
nodelist {
${NODE_NAMES.map((name, index) => `node {\nname: ${name}\nnodeid: ${index + 1}\nring0_addr: ${index === 0 ? MASTER : CLUSTER1}\n}`).join("\n")}
}
`;

function pairs(kind: string, id: string, values: Readonly<Record<string, string>>): string {
  const all = Object.entries(values).map(
    ([name, value]) => `<nvpair id="${id}-${name}" name="${name}" value="${value}"/>`,
  );
  return `<${kind} id="${id}-set">${all.join("")}</${kind}>`;
}

const CIB = `<cib validate-with="pacemaker-3.2" epoch="1" num_updates="0" admin_epoch="0"><configuration>
<crm_config>${pairs("cluster_property_set", "options", { "dc-deadtime": "5s", "startup-fencing": "false" })}</crm_config><nodes/>
<resources>
  <group id="web">
    <primitive id="address" class="ocf" provider="heartbeat" type="IPaddr2">${pairs("instance_attributes", "address", { ip: CLUSTER_ADDRESS, cidr_netmask: "24" })}</primitive>
    <primitive id="server" class="ocf" provider="heartbeat" type="nginx">
      ${pairs("meta_attributes", "server", { "migration-threshold": "1" })}
      ${pairs("instance_attributes", "page", { status10url: "http://localhost/" })}
      <operations><op id="server-monitor" name="monitor" interval="2s"/></operations>
    </primitive>
  </group>
  <clone id="data">${pairs("meta_attributes", "data", { promotable: "true" })}<primitive id="store" class="ocf" provider="pacemaker" type="Stateful"/></clone>
  <primitive id="switch" class="stonith" type="fence_dummy">${pairs("instance_attributes", "switch", { pcmk_host_list: "master cluster1", status_file: "/run/switch" })}</primitive>
</resources>
<constraints>
  <rsc_location id="home" rsc="web" node="master" score="100"/>
  <rsc_colocation id="with" rsc="web" with-rsc="data" with-rsc-role="Master" score="INFINITY"/>
  <rsc_order id="after" first="data" first-action="promote" then="web" then-action="start"/>
</constraints></configuration><status/></cib>`;

/** Corosync and Pacemaker as one service. The lab has no name for it, and needs the name only for messages. */
const PACEMAKER: ClusterProgram = {
  ...PROGRAMS.heartbeat,
  needs: ["pacemakerd", "pacemaker"],
  command: () => ["sh", "-c", "corosync -f & sleep 2; pacemakerd; kill $!; wait"],
  prepare: `rm -f /etc/corosync /var/lib/corosync /var/lib/pacemaker
mkdir -p /etc/corosync /var/lib/corosync /run/resource-agents
install -d -o hacluster -g haclient /var/lib/pacemaker /var/lib/pacemaker/cib /var/log/pacemaker
mount -t tmpfs none /dev/shm
printf on > /run/switch
echo '${COROSYNC_CONF}' > /etc/corosync/corosync.conf
echo '${CIB}' > /var/lib/pacemaker/cib/cib.xml
chown hacluster:haclient /var/lib/pacemaker/cib/cib.xml`,
  isDaemon: ({ program }) => /^(corosync|pacemaker)/.test(program),
  isMain: ({ program }) => program === "pacemakerd",
};

describeInLab("docs/guides/migrate-from-pacemaker.md", () => {
  const step = (name: string): Promise<void> => follow("guides/migrate-from-pacemaker.md", name, PACEMAKER);

  beforeAll(async () => {
    await open(PACEMAKER);
    for (const name of NODE_NAMES) await lab.node(name).start();
    await servedBy("master");
  }, LONG.timeout);

  it("Systole serves and promotes on the same node", LONG, async () => {
    await step("convert");
    const sinceMs = monotonicMs();
    await step("switch");
    await servedBy("master");
    tellGap("from Pacemaker", sinceMs);
    expect(await lab.systole("master", "events", "--json")).toContain("resource.promoted");
  });

  it("moves the group and the promoted instance at the converted threshold", LONG, async () => {
    await sh("master", 'kill "$(cat /run/nginx.pid)"');
    await servedBy("cluster1");
    expect(await lab.systole("cluster1", "events", "--json")).toContain("resource.promoted");
    await lab.systole("master", "cleanup");
    await servedBy("master");
  });

  it("goes back", LONG, async () => {
    await step("back");
    await servedBy("master");
    expect(await sh("master", "crm_resource --locate --resource web")).toContain("master");
  });

  afterAll(() => lab.close());
});
