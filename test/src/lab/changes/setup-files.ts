// The files of a cluster in the table of planned changes: its configuration, and its service.
// Files are written by hand where `init` and `join` make no such cluster: for the home rule, a shared key, and the fittings that vary the media.
import { fileURLToPath } from "node:url";
import { CLIENT, nginxConf } from "../../lab-kit/cluster-files.js";
import { haproxyFile, WEB_SERVER } from "../../lab-kit/haproxy.js";
import type { ViewFile } from "../../lab-kit/host-view.js";
import { TWO, THREE, yamlFiles, WEB, addressesOf, resourceScript } from "../../lab-kit/machine-files.js";
import { powerFiles } from "../../lab-kit/power.js";
import type { Setup } from "./table.js";

/** More than twice as long as a download takes. */
export const DRAIN_SECONDS = 9;
/** A busy machine needs some seconds to start a daemon in place of a killed one. */
const DEADTIME_SECONDS = 10;
/** With the drain, `keepalive_requests` is cut down to less than a third of its default. */
const KEEPALIVE_REQUESTS = 200;

/** Covers the directory of OCF agents on the nodes. */
export const OCF_DIRECTORY = "/var/www/ocf";
export const ROLE_FILE = "/run/role";
export const CHECK_FAILS = "/var/www/check-fails";
export const DATABASE = fileURLToPath(new URL("../../../dist/lab/changes/database.js", import.meta.url));

/** How the configuration differs from the first one. */
export interface Edit {
  /** The node that is preferred. */
  readonly home?: string;
  /** There is a group `anchor`, which the service must follow. */
  readonly hasAnchor?: boolean;
}

export function namesOf({ nodes }: Setup): readonly string[] {
  return nodes === "two-nodes" ? TWO : THREE;
}

export function isPromotable({ service }: Setup): boolean {
  return service === "promotable" || service === "database";
}

const COMMON_LINES = [`addresses: { drain: ${DRAIN_SECONDS}s }`, "defaults: { monitor: { every: 2s } }"];

export function configurationFiles(setup: Setup, edit: Edit = {}): readonly ViewFile[] {
  const isHeartbeats = setup.rules === "heartbeat-files";
  const {
    deadtimeSeconds = DEADTIME_SECONDS,
    fencing,
    check,
    secondNetwork,
    pingNode,
  } = setup.fittings ?? {};
  const plugins = [
    ...(hasMajority(setup) ? ["quorum-majority"] : []),
    ...(fencing ? ["./power"] : []),
    ...(check ? ["agent-command"] : []),
  ];
  const resources = [...RESOURCES[setup.service], ...(check ? [CHECK] : [])];
  const yaml = [
    ...(isHeartbeats ? [] : [...clusterLines(setup), ...groupLines(setup, edit)]),
    ...COMMON_LINES,
    ...(setup.frames === "sealed" ? ["security: { mode: enforce }"] : []),
    ...(plugins.length > 0 ? [`plugins: [${plugins.map((use) => `{ use: ${use} }`).join(", ")}]`] : []),
    ...(fencing ? ["fence: [power]"] : []),
    ...(resources.length > 0 ? [`resources: { ${resources.join(", ")} }`] : []),
  ];
  const main = { path: "/etc/ha.d/systole.yaml", text: `${yaml.join("\n")}\n` };
  const power = fencing ? powerFiles(namesOf(setup)) : [];
  if (!isHeartbeats) return [...yamlFiles(main.text), ...power];
  const times = `keepalive 300ms\ndeadtime ${deadtimeSeconds}\ninitdead 30`;
  const media = `bcast eth0${secondNetwork ? " eth1" : ""}${pingNode ? `\nping ${CLIENT}` : ""}`;
  return [
    main,
    ...power,
    {
      path: "/etc/ha.d/ha.cf",
      text: `${times}\n${media}\nauto_failback on\nnode ${namesOf(setup).join(" ")}\n`,
    },
    { path: "/etc/ha.d/authkeys", text: "auth 1\n1 sha1 a-key-of-this-test\n", mode: 0o600 },
    { path: "/etc/ha.d/haresources", text: `${edit.home ?? "alpha"} ${WEB}/24/eth0 ${setup.service}\n` },
  ];
}

/** Placement with encrypted packets is what `init` and `join` make. Undefined: the cluster needs `configurationFiles`. */
export function joinedCluster(
  setup: Setup,
  edit: Edit = {},
): { readonly settings: string; readonly apply: string } | undefined {
  if (setup.rules !== "placement" || setup.frames !== "sealed" || setup.fittings !== undefined)
    return undefined;
  const groups = groupLines(setup, edit);
  const constraints = groups.some((line) => line.startsWith("constraints")) ? [] : ["constraints: []"];
  return {
    settings: [
      `timings: { keepalive: 300ms, deadtime: ${DEADTIME_SECONDS}s, initdead: 30s }`,
      ...COMMON_LINES,
    ].join("\n"),
    apply: [...groups, ...constraints, `resources: { ${RESOURCES[setup.service].join(", ")} }`].join("\n"),
  };
}

/** Three nodes with placement have a majority, as `systole init` writes them. */
function hasMajority({ nodes, rules }: Setup): boolean {
  return nodes === "three-nodes" && rules === "placement";
}

function clusterLines(setup: Setup): readonly string[] {
  const { deadtimeSeconds = DEADTIME_SECONDS, secondNetwork, pingNode } = setup.fittings ?? {};
  return [
    "cluster: shop",
    `policy: ${setup.rules === "placement" ? "placement" : "haresources"}`,
    `timings: { keepalive: 300ms, deadtime: ${deadtimeSeconds}s, initdead: 30s }`,
    "nodes:",
    ...Object.entries(addressesOf(namesOf(setup))).map(
      ([name, address]) => `  ${name}: { address: ${address} }`,
    ),
    "media:",
    "  - unicast: { interface: eth0 }",
    ...(secondNetwork ? ["  - broadcast: { interface: eth1 }"] : []),
    ...(pingNode && !hasMajority(setup) ? [`  - ping: ${CLIENT}`] : []),
    "authentication: { method: sha1, key: { file: cluster.key } }",
    ...(hasMajority(setup) ? ["quorum: [majority]"] : []),
  ];
}

function groupLines(setup: Setup, { home = "alpha", hasAnchor = false }: Edit): readonly string[] {
  const address = `${WEB}/24/eth0`;
  const place = `prefer: [${home}], failback: auto`;
  const [groups, constraints] = isPromotable(setup)
    ? [
        [`db: { resources: [store], promotable: {} }`, `web: { resources: [${address}], ${place} }`],
        ["{ together: [db, web], role: promoted }", "{ start: web, after: db, role: promoted }"],
      ]
    : setup.service === "clone"
      ? [
          ["proxy: { resources: [nginx], clone: {} }", `web: { resources: [${address}], ${place} }`],
          ["{ together: [proxy, web] }", "{ start: web, after: proxy }"],
        ]
      : [[`web: { resources: [${address}, ${setup.service}], ${place} }`], []];
  if (setup.fittings?.check === true) {
    groups.push("checked: { resources: [check], promotable: {} }");
    constraints.push("{ together: [checked, web], role: promoted }");
  }
  if (hasAnchor) {
    groups.push(`anchor: { resources: [10.10.180.21/24/eth0], ${place} }`);
    // A primary cannot follow a group, but it is chosen where its followers want to be.
    constraints.push(
      isPromotable(setup) ? "{ together: [db, anchor], role: promoted }" : "{ together: [anchor, web] }",
    );
  }
  return [
    "groups:",
    ...groups.map((line) => `  ${line}`),
    ...(constraints.length === 0 ? [] : [`constraints: [${constraints.join(", ")}]`]),
  ];
}

const RESOURCES: Readonly<Record<Setup["service"], readonly string[]>> = {
  nginx: [],
  haproxy: [],
  clone: [],
  script: ["script: { handover: true }"],
  promotable: ['store: { agent: "ocf:lab:store", handover: true }'],
  database: ['store: { agent: "ocf:lab:store" }'],
};
const CHECK = `check: { agent: track, parameters: { file.command: "test ! -e ${CHECK_FAILS}" } }`;

export function serviceFiles({ service }: Setup, node: string): readonly ViewFile[] {
  if (service === "haproxy") return [haproxyFile(node)];
  if (service === "script") return [resourceScript("script", SCRIPT)];
  if (service === "nginx" || service === "clone") {
    const directives = `keepalive_requests ${KEEPALIVE_REQUESTS};\n    location = /upload { dav_methods PUT; client_max_body_size 0; }`;
    return [{ path: "/etc/nginx/nginx.conf", text: nginxConf(directives) }];
  }
  const text = promotableAgent(service === "database" ? `${DATABASE} serve ${WEB}` : `${WEB_SERVER} 80`);
  return [{ path: `${OCF_DIRECTORY}/lab/store`, text, mode: 0o755 }];
}

/** Shell functions for a server on port 80. Its end is abrupt, so that one that comes too early is noticed. */
function serverFunctions(program: string): string {
  return `runs() { [ -n "$(ss -Htl 'sport = :80')" ]; }
begin() {
  runs || { setsid ${process.execPath} ${program} </dev/null >>/var/log/server.log 2>&1 & echo $! > /run/server.pid; }
  for _ in $(seq 400); do runs && return; sleep 0.05; done; exit 1
}
end() {
  runs && kill -9 "$(cat /run/server.pid)"
  for _ in $(seq 400); do runs || return 0; sleep 0.05; done; exit 1
}`;
}

const SCRIPT = `#!/bin/sh
${serverFunctions(`${WEB_SERVER} 80`)}
case $1 in
start) begin ;;
stop) end ;;
status) if runs; then echo running; else echo stopped; exit 3; fi ;;
esac
`;

/** Its demotion takes as long as a database needs to send its last rows. */
function promotableAgent(program: string): string {
  const actions = ["start", "stop", "monitor", "promote", "demote"].map(
    (name) => `<action name="${name}" timeout="30s"/>`,
  );
  return `#!/bin/sh
${serverFunctions(program)}
become() { echo "$1" > ${ROLE_FILE}.new; mv ${ROLE_FILE}.new ${ROLE_FILE}; }
case $1 in
meta-data) echo '<resource-agent name="store"><shortdesc>lab</shortdesc><parameters/><actions>${actions.join("")}</actions></resource-agent>' ;;
start) become standby; begin; crm_master -v 10 ;;
stop) end; become stopped ;;
promote) become primary ;;
demote) become demoting; sleep 1; become standby ;;
monitor) runs || exit 7; [ "$(cat ${ROLE_FILE})" = standby ] || exit 8 ;;
esac
`;
}
