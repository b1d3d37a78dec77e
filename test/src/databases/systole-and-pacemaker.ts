// The two cluster managers of the database labs, with the same agent, monitors, fence device and time until an unreachable node counts as offline.
import { readFileSync } from "node:fs";
import { parse, stringify } from "yaml";
import { addressesOf, THREE, yamlFiles } from "../lab-kit/machine-files.js";
import { type ClusterProgram, LAUNCHER, PROGRAMS } from "../lab-kit/programs.js";
import { ADDRESS, ask, type Database, type Machine, sh } from "./database.js";
import { EXAMPLE } from "./postgresql.js";

export const NODES = addressesOf(THREE);

export interface Manager {
  readonly name: string;
  readonly program: ClusterProgram;
  configure(machine: Machine, database: Database, nodes: readonly string[]): Promise<void>;
  /** Both return at once, or when the cluster has followed. */
  setStandby(machine: Machine, on: boolean): Promise<unknown>;
  cleanUp(machine: Machine): Promise<unknown>;
  /** Nothing is under way. */
  isIdle(machine: Machine): Promise<boolean>;
  /** For error messages. */
  status(machine: Machine): Promise<string>;
}

/** Those of examples/postgresql. */
const DEAD_MS = 5000;
const MONITORS = { Unpromoted: "3s", Promoted: "2s" } as const;

const systole = (words: string): string => `${process.execPath} ${LAUNCHER} ${words}`;

/** The example, with the lab's power switch. Other databases and sizes replace their parts of it. */
function systoleYaml(database: Database, nodes: readonly string[]): string {
  const yaml = parse(readFileSync(`${EXAMPLE}/systole.yaml`, "utf8"));
  const hosts = Object.fromEntries(nodes.map((name) => [name, name]));
  yaml.plugins[1].with.devices.ipmi = { agent: "fence_dummy", hosts };
  if (nodes.length === 2) {
    delete yaml.nodes.charlie;
    delete yaml.quorum;
    yaml.plugins.shift();
  }
  if (database.agent !== "pgsqlms")
    Object.assign(yaml.resources.postgres, {
      agent: `ocf:heartbeat:${database.agent}`,
      parameters: database.parameters(nodes),
    });
  if (database.promotesAll === true) {
    yaml.groups.db.promotable.promoted = nodes.length;
    yaml.resources.postgres.timeouts = { promote: "300s" };
  }
  return stringify(yaml).replaceAll(
    /\bpostgres\b/g,
    database.protocol === "postgresql" ? "postgres" : "server",
  );
}

export const SYSTOLE: Manager = {
  name: "Systole",
  program: PROGRAMS.systole,
  async configure(machine, database, nodes) {
    machine.write(yamlFiles(systoleYaml(database, nodes)));
    if (machine.name === nodes[0]) await sh(machine, systole("check"));
  },
  setStandby: (machine, on) => sh(machine, systole(`node ${on ? "standby" : "online"} --timeout 150`)),
  cleanUp: (machine) => sh(machine, systole("cleanup")),
  isIdle: async (machine) => /"stable": ?true/.test(await ask(machine, systole("status --json"))),
  status: async (machine) => `${await ask(machine, systole("status"))}\n${machine.logTail(25)}`,
};

/** Corosync forms a new membership after `token` and `consensus`, and the second must be 1.2 times the first. */
function corosyncConf(nodes: readonly string[]): string {
  const tokenMs = Math.floor(DEAD_MS / 2.2);
  const list = nodes.map(
    (name, index) => `node {\nname: ${name}\nnodeid: ${index + 1}\nring0_addr: ${NODES[name]}\n}`,
  );
  return `totem {\nversion: 2\ncluster_name: lab\ntransport: udpu\nnetmtu: 1280\ntoken: ${tokenMs}\ntoken_coefficient: 0\nconsensus: ${DEAD_MS - tokenMs}\n}
system {\nsched_rr: no\nmove_to_root_cgroup: no\n}
logging {\nto_syslog: no\n}
quorum {\nprovider: corosync_votequorum\ntwo_node: ${Number(nodes.length === 2)}\n}
nodelist {\n${list.join("\n")}\n}\n`;
}

function pairs(kind: string, id: string, values: Readonly<Record<string, string>>): string {
  const all = Object.entries(values).map(
    ([name, value]) => `<nvpair id="${id}-${name}" name="${name}" value="${value}"/>`,
  );
  return `<${kind} id="${id}-set">${all.join("")}</${kind}>`;
}

function cib(database: Database, nodes: readonly string[]): string {
  // Of two nodes, the one without the primary waits before it fences, as long as with Systole.
  const delay = nodes.length === 2 ? "5s" : "0s";
  const options = { "dc-deadtime": "5s", "stonith-action": "off", "priority-fencing-delay": delay };
  const clone = {
    promotable: "true",
    notify: "true",
    priority: "1",
    "promoted-max": String(database.promotesAll ? nodes.length : 1),
  };
  const monitors = Object.entries(MONITORS).map(
    ([role, every]) =>
      `<op id="monitor-${role}" name="monitor" role="${role}" interval="${every}" timeout="20s"/>`,
  );
  return `<cib validate-with="pacemaker-3.7" epoch="1" num_updates="0" admin_epoch="0"><configuration>
<crm_config>${pairs("cluster_property_set", "options", options)}</crm_config><nodes/>
<resources>
  <clone id="db">${pairs("meta_attributes", "db", clone)}
    <primitive id="server" class="ocf" provider="heartbeat" type="${database.agent}">
      ${pairs("instance_attributes", "server", database.parameters(nodes))}<operations>${monitors.join("")}</operations>
    </primitive>
  </clone>
  <primitive id="address" class="ocf" provider="heartbeat" type="IPaddr2">${pairs("instance_attributes", "address", { ip: ADDRESS, cidr_netmask: "24" })}</primitive>
  <primitive id="switch" class="stonith" type="fence_dummy">${pairs("instance_attributes", "switch", { pcmk_host_list: nodes.join(" ") })}</primitive>
</resources>
<constraints>
  <rsc_colocation id="with" rsc="address" with-rsc="db" with-rsc-role="Promoted" score="INFINITY"/>
  <rsc_order id="up" first="db" first-action="promote" then="address" then-action="start" symmetrical="false"/>
  <rsc_order id="down" first="db" first-action="demote" then="address" then-action="stop" symmetrical="false"/>
</constraints>
<op_defaults>${pairs("meta_attributes", "operations", { timeout: "60s" })}</op_defaults>
</configuration><status/></cib>`;
}

export const PACEMAKER: Manager = {
  name: "Pacemaker",
  program: {
    ...PROGRAMS.systole,
    needs: ["pacemakerd", "pacemaker"],
    command: () => ["sh", "-c", "corosync -f & sleep 2; pacemakerd; kill $!; wait"],
    isDaemon: ({ program }) => /^(corosync|pacemaker)/.test(program),
    isMain: ({ program }) => program === "pacemakerd",
  },
  async configure(machine, database, nodes) {
    machine.write([
      { path: "/etc/corosync/corosync.conf", text: corosyncConf(nodes) },
      { path: "/var/lib/pacemaker/cib/cib.xml", text: cib(database, nodes) },
    ]);
    await sh(
      machine,
      "mkdir -p /var/log/pacemaker /var/lib/pacemaker/pengine; chown -R hacluster:haclient /var/l??/pacemaker",
    );
  },
  setStandby: (machine, on) => sh(machine, `crm_standby --update ${on ? "on" : "off"}`),
  cleanUp: (machine) => sh(machine, "crm_resource --cleanup"),
  isIdle: async (machine) => (await ask(machine, 'crmadmin -q -S "$(crmadmin -q -D)"')) === "S_IDLE",
  status: (machine) => ask(machine, "crm_mon -1Af"),
};
