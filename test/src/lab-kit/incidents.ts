// A cluster whose nodes report incidents to a program, which takes them without a network, as a mail server does.
import type { ViewFile } from "./host-view.js";
import { formCluster } from "./init-and-join.js";
import { Lab } from "./lab.js";
import { WEB, resourceScript, yamlFiles, memberLines } from "./machine-files.js";
import { waitFor } from "./wait.js";

export const PATIENCE = { timeoutMs: 240_000, everyMs: 250 } as const;

const TOLD = "/var/log/told";
/** The service runs while the first file exists, and cannot start while the second does. */
export const RUNNING = "/run/running";
export const BROKEN = "/var/www/broken";
const SERVICE = `#!/bin/sh
case "$1" in
  start) [ -e ${BROKEN} ] && { echo "$(cat ${BROKEN})" >&2; exit 1; }; touch ${RUNNING} ;;
  stop) rm -f ${RUNNING} ;;
  status) [ -e ${RUNNING} ] && echo running || { echo stopped; exit 3; } ;;
esac
`;

interface Told {
  readonly time: string;
  readonly node: string;
  readonly name: string;
  readonly fields: { readonly incident: string; readonly title: string; readonly text: string };
}

interface IncidentOptions {
  readonly names: readonly string[];
  /** Further keys that are set before the first daemon starts. */
  readonly settings?: string;
  /** Further lines of a systole.yaml that is written by hand, for the home rule. Absent: `init` and `join` make the cluster. */
  readonly byHand?: string;
  /** Runs before the first daemon starts. */
  readonly prepare?: (lab: Lab) => unknown;
  /** Further entries of `alerts`. */
  readonly receivers?: readonly string[];
  readonly files?: readonly ViewFile[];
}

/** The group `web` runs on alpha. */
export async function openIncidentLab({
  names,
  settings = "",
  byHand,
  receivers = [],
  files = [],
  prepare,
}: IncidentOptions): Promise<Lab> {
  const timings = "timings: { keepalive: 200ms, deadtime: 4s, warntime: 3s, initdead: 10s }";
  const first = `${timings}\n${settings}`;
  const yaml = `alerts: [${["{ program: /etc/ha.d/tell, on: [incident] }", ...receivers].join(", ")}]
resources:
  store: { agent: "heartbeat:store", monitor: { every: 500ms }, migration-threshold: 3 }
groups:
  web: { resources: [${WEB}/24/eth0, store], prefer: [${names.join(", ")}], failback: auto }
`;
  const own = [
    { path: "/etc/ha.d/tell", text: `#!/bin/sh\nprintf '%s\\n' "$SYSTOLE_EVENT" >> ${TOLD}\n`, mode: 0o755 },
    resourceScript("store", SERVICE),
    ...files,
  ];
  if (byHand !== undefined)
    own.push(...yamlFiles(["cluster: shop", first, memberLines(names), yaml, byHand].join("\n")));
  const lab = await Lab.withFiles({ nodes: names, files: own });
  return lab.prepare(async () => {
    await prepare?.(lab);
    await (byHand === undefined ? formCluster(lab, { settings: first, apply: yaml }) : lab.start());
    await lab.servedBy("alpha");
  });
}

/** The messages of all nodes, the oldest first. */
function toldIn(lab: Lab): readonly Told[] {
  const lines = lab.nodes.flatMap((node) => node.read(TOLD).split("\n").slice(0, -1));
  return lines
    .map((line) => JSON.parse(line) as Told)
    .toSorted((one, other) => one.time.localeCompare(other.time));
}

/** `NODE: TITLE` of each message. */
export function titlesIn(lab: Lab): readonly string[] {
  return toldIn(lab).map(({ node, fields }) => `${node}: ${fields.title}`);
}

export async function untilTold(lab: Lab, title: RegExp): Promise<void> {
  const describe = (): string => [...titlesIn(lab), lab.logs()].join("\n");
  await waitFor(`a message like ${title}`, () => titlesIn(lab).some((one) => title.test(one)), {
    ...PATIENCE,
    describe,
  });
}
