// The cluster of the random rounds. Each group has a resource that writes to one file ten times a second, which shows where it really runs.
import { readFileSync } from "node:fs";
import { join } from "node:path";
import type { StatusDocument } from "../../lab-kit/daemon-status.js";
import { formCluster } from "../../lab-kit/init-and-join.js";
import { Lab } from "../../lab-kit/lab.js";
import { WEB, FIVE, resourceScript } from "../../lab-kit/machine-files.js";
import type { Run, Settings } from "./checks.js";

/** web is moved, db is banned, job goes into maintenance, opt is disabled, and each `apply` replaces x0 by a group with another number. */
const GROUPS = `groups:
  web: { resources: [${WEB}/24, nginx, "beat::web"], prefer: [alpha, bravo], failback: auto }
  db: { resources: ["beat::db"], prefer: [alpha] }
  job: { resources: ["beat::job"], prefer: [alpha] }
  opt: { resources: ["beat::opt"] }
  x0: { resources: ["beat::x0"] }
defaults: { failure-timeout: 1m }`;

const beatScript = (file: string): string => `#!/bin/bash
pid=/run/beat-$1.pid
runs() { [ -s $pid ] && kill -0 "$(< $pid)" 2>/dev/null; }
case $2 in
loop) exec 3<> <(:); while :; do echo "$1 $HOSTNAME $$ $EPOCHREALTIME" >> ${file}; read -t 0.1 -u 3; done ;;
start) runs || { setsid "$0" "$1" loop </dev/null >/dev/null 2>&1 & echo $! > $pid; } ;;
stop) runs && kill -9 "$(< $pid)"; rm -f $pid ;;
status) runs && echo running || { echo stopped; exit 3; } ;;
esac
`;

export async function openChaosLab(count: number): Promise<Lab> {
  const lab = await Lab.withFiles({ nodes: FIVE.slice(0, count) });
  for (const node of lab.nodes)
    node.write([resourceScript("beat", beatScript(join(lab.directory, "beats")))]);
  return lab.prepare(() => formCluster(lab, { apply: GROUPS }));
}

/** Every run of a group so far. */
export function runsIn(lab: Lab): readonly Run[] {
  const runs = new Map<string, Run>();
  for (const line of readFileSync(join(lab.directory, "beats"), "utf8").split("\n").slice(0, -1)) {
    const [group = "", node = "", pid, seconds] = line.split(" ");
    const [key, toMs] = [`${group} ${node} ${pid}`, Number(seconds) * 1000];
    runs.set(key, { group, node, fromMs: runs.get(key)?.fromMs ?? toMs, toMs });
  }
  return [...runs.values()];
}

export function settingsOf({ record, groups }: StatusDocument, names: readonly string[]): Settings {
  const { wishes = [], maintenance = [], disabled = [], modes = {} } = record ?? {};
  return {
    "maintenance job": maintenance.includes("job"),
    "disable opt": disabled.includes("opt"),
    "move web": wishes.find(({ kind }) => kind === "move")?.node ?? false,
    apply: groups
      .map(({ key }) => key)
      .filter((key) => key.startsWith("x"))
      .join(),
    ...Object.fromEntries(
      names.flatMap((name) => [
        [`standby ${name}`, modes[name] === "standby"],
        [
          `ban db ${name}`,
          wishes.some(({ kind, group, node }) => kind === "ban" && group === "db" && node === name),
        ],
      ]),
    ),
  };
}
