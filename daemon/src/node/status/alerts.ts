// Alerts: problems that need an operator, the worst first, each with advice. `systole status` begins with them; `--check` derives its exit code from them.
import { EXIT_CODES } from "../../kit/exit-codes.js";
import type { Alert, StatusDocument } from "./status-schema.js";

/** The alerts in a document of any version; the first daemons sent none. */
export function alertsIn(status: StatusDocument): Alert[] {
  return status.alerts ?? alertsOf(status);
}

/** `reported`: by the features of the daemon. A `node-standby` among them only explains a standby that the feature has asked for. */
export function alertsOf(status: Situation, reported: readonly Alert[] = []): Alert[] {
  const explained = (alert: Alert): Alert =>
    reported.find(({ name, about }) => name === alert.name && about[0] === alert.about[0]) ?? alert;
  const others = reported.filter(({ name }) => name !== "node-standby");
  const all = [
    ...groupAlerts(status),
    ...obstacleAlerts(status),
    ...spareAlerts(status),
    ...ownAlerts(status),
    ...diskAlerts(status),
    ...fenceAlerts(status),
    ...watchdogAlerts(status),
    ...nodeAlerts(status),
    ...linkAlerts(status),
    ...unheardAlerts(status),
    ...serviceAlerts(status),
    ...recordAlerts(status),
    ...failureAlerts(status),
    ...doubtAlerts(status),
    // Two features may find the same.
    ...new Map(others.map((alert) => [alert.text, alert])).values(),
    ...operatorAlerts(status).map(explained),
    ...(status.problems ?? []).map((problem) => degraded("node-problem", [], problem)),
  ];
  return all.toSorted((one, other) => rank(one) - rank(other));
}

/** The alerts that all nodes have alike. Any other describes the node that has it. */
const OF_CLUSTER = new Set([
  "group-unserved",
  "group-unpromoted",
  "group-moving",
  "group-left-alone",
  "group-failed-elsewhere",
  "cannot-serve",
  "no-spare",
  "resource-failed",
  "copy-failed",
  "node-stopped",
  "fence-needed",
  "no-coordinator",
  "record-conflict",
  "update-stopped",
  "node-standby",
  "node-maintenance",
  "maintenance",
]);

export function isOfOneNode({ name }: Pick<Alert, "name">): boolean {
  return !OF_CLUSTER.has(name);
}

function rank({ level }: Alert): number {
  return level === "outage" ? 0 : 1;
}

function ownAlerts(status: Situation): readonly Alert[] {
  const { node, health, isolation, addressGuard } = status;
  const holder = holderOf(status);
  const lost = (health?.carriers ?? []).filter(({ state }) => state === "lost");
  const names = lost.map((carrier) => carrier.interface);
  const isCutOff = health?.cutOff === true;
  const where = names.length === 0 ? "" : ` on ${names.join(", ")}`;
  return [
    ...(isCutOff
      ? [
          degraded(
            "cut-off",
            [node],
            `${node} is cut off: there is no link${where}, so it cannot know what its peers serve`,
            "check its cables, its switch and its interfaces",
          ),
        ]
      : lost.length > 0
        ? [degraded("carrier-lost", names, `${node} has no link${where}`, "check the cable and the switch")]
        : []),
    ...(isolation !== undefined && !isolation.serves && !isCutOff
      ? [
          degraded(
            "may-not-serve",
            [node],
            `${node} must not serve: ${isolation.why}${holder === undefined ? "" : ` (${holder})`}`,
          ),
        ]
      : []),
    ...(addressGuard?.state === "down"
      ? [
          degraded(
            "address-guard-down",
            [node],
            "the address guard does not run: if the daemon dies now, its addresses may stay on this node",
            "see the daemon's log for the reason",
          ),
        ]
      : []),
  ];
}

/** Places with the same reason share one alert, because state and journal are usually on one disk. */
function diskAlerts({ node, disks = [] }: Situation): readonly Alert[] {
  return [...new Set(disks.map(({ reason }) => reason))].map((reason) => {
    const those = disks.filter((disk) => disk.reason === reason);
    const kept = those.map(({ holds, path }) => `its ${holds} (${path})`).join(" and ");
    return degraded(
      "disk-full",
      those.map(({ path }) => path),
      `${node} cannot write ${kept}: ${reason}`,
      "fix the cause; the daemon then continues to write by itself",
    );
  });
}

function fenceAlerts({ fencing = [] }: Situation): readonly Alert[] {
  return fencing.map(({ node, why, waitsFor }) =>
    degraded(
      "fence-needed",
      [node],
      `${node} must be fenced: ${why}; ${waitsFor}`,
      `if you are sure that its machine is off, run \`systole fence confirm ${node}\``,
    ),
  );
}

/** A watchdog that is not armed is an obstacle to the groups that need it. */
function watchdogAlerts({ node, nodes }: Situation): readonly Alert[] {
  return nodes.flatMap(({ name, state, watchdog }) => {
    if (watchdog?.state === "unused" && state === "active") {
      const advice = `give ${name} the same version and configuration, and run \`systole restart-daemon\` there`;
      return degraded(
        "cannot-fence",
        [name],
        `${name} does not fence by watchdog, so ${node} cannot count on that`,
        advice,
      );
    }
    if (name !== node || watchdog?.state !== "armed" || watchdog.reason === undefined) return [];
    return degraded(
      "mailbox-unusable",
      [node],
      `${node} can serve only while all nodes hear it: ${watchdog.reason}`,
    );
  });
}

function nodeAlerts(status: Situation): readonly Alert[] {
  const { node, nodes, health, counters } = status;
  // A node that is cut off hears no peer, even if all of them run.
  if (health?.cutOff === true) return [];
  const silent = silentNodes(status);
  const others = nodes.filter(({ name, kind }) => kind === "normal" && name !== node);
  const living = others.filter(({ state }) => state === "up" || state === "active");
  const alone = living.length === 0 ? `; no node can take over if ${node} fails` : "";
  return nodes.flatMap((one) => {
    const { name, kind, state, generation } = one;
    if (kind === "ping")
      return state === "dead"
        ? [degraded("ping-node-silent", [name], `the ping node ${name} does not answer ${node}`)]
        : [];
    if (silent.includes(one)) {
      const since = generation === 0 ? "has not been heard since this daemon started" : "is not heard";
      const advice =
        generation === 0 && "unknown-key" in counters.framesRefused
          ? `frames arrive with a key that ${node} does not have, so compare the keys of both nodes; those from a backup may be too old (docs/guides/backup.md#old-keys)`
          : `check its machine, its daemon and the network between them; \`systole explain ${name}\` shows what happened`;
      return [degraded("node-silent", [name], `${name} ${since}${alone}`, advice)];
    }
    if (name === node || state !== "dead") return [];
    const text = `the daemon of ${name} was stopped${alone}`;
    return [degraded("node-stopped", [name], text, "start it again when the maintenance work is done")];
  });
}

/** Dead links to nodes that are still heard over another link. */
function linkAlerts({ node, nodes }: Situation): readonly Alert[] {
  return nodes.flatMap(({ name, kind, state, links }) => {
    const dead = links.filter((link) => link.state === "dead").map((link) => link.name);
    if (name === node || kind === "ping" || state === "dead" || state === "init" || dead.length === 0)
      return [];
    const text = `${name} is not heard over ${dead.join(", ")}`;
    return [degraded("link-dead", dead, text, "repair that network before the remaining links fail too")];
  });
}

function unheardAlerts({ node, unheardBy = [] }: Situation): readonly Alert[] {
  return unheardBy.map((peer) =>
    degraded(
      "not-heard",
      [node, peer],
      `${node} hears ${peer}, but ${peer} does not hear ${node}`,
      `check the firewall of ${peer}, its keys, and the network in that direction`,
    ),
  );
}

/** Quorums that do not answer, by name, with the reason. The check at the time of the request overrides the last answer. */
function silentQuorums({ quorums = [], isolation }: Situation): ReadonlyMap<string, string | undefined> {
  const unreachable = (isolation?.quorum ?? []).filter(
    ({ name, answer }) => answer === "unreachable" && !quorums.some((one) => one.name === name),
  );
  const unanswered = quorums.filter(({ answers }) => !answers);
  return new Map([...unreachable, ...unanswered].map(({ name, reason }) => [name, reason]));
}

function serviceAlerts(status: Situation): readonly Alert[] {
  const { coordinator, record } = status;
  return [
    ...[...silentQuorums(status)].map(([name, reason]) =>
      degraded(
        "quorum-silent",
        [name],
        `the quorum ${name} is not available: ${reason ?? "it does not answer"}`,
        "check it and the network to it; without it, nodes that lose each other cannot decide which of them may serve",
      ),
    ),
    ...(coordinator === null && record !== undefined
      ? [degraded("no-coordinator", [], "no node can decide where groups run, so they stay where they are")]
      : []),
  ];
}

function recordAlerts({ agreement, record }: Situation): readonly Alert[] {
  return [
    ...(agreement?.problem === undefined ? [] : [degraded("record-problem", [], agreement.problem)]),
    ...(record?.conflicts ?? []).map(({ setting, keptBy, otherBy }) =>
      degraded(
        "record-conflict",
        [setting],
        `${keptBy} and ${otherBy} have changed "${setting}" differently; the version of ${keptBy} is in force`,
        `compare both with \`systole record\`, then run \`systole record choose "${setting}" NODE\``,
      ),
    ),
  ];
}

/** Standby and maintenance: operators may have forgotten to end them. */
function operatorAlerts({ record }: Situation): readonly Alert[] {
  if (record === undefined) return [];
  const { modes, maintenance } = record;
  return [
    ...Object.entries(modes).map(([node, mode]) =>
      degraded(`node-${mode}`, [node], `${node} is in ${mode}`, `\`systole node online ${node}\` ends that`),
    ),
    ...(maintenance === "cluster"
      ? [
          degraded(
            "maintenance",
            [],
            "the whole cluster is in maintenance",
            "`systole maintenance off` ends that",
          ),
        ]
      : maintenance.map((group) =>
          degraded(
            "maintenance",
            [group],
            `${group} is in maintenance`,
            `\`systole maintenance off ${group}\` ends that`,
          ),
        )),
  ];
}

// Parts of all alerts.

/** Alerts are computed from the status document, so that the command can compute them for a daemon of an earlier version. */
export type Situation = Omit<StatusDocument, "alerts">;

export function degraded(name: string, about: readonly string[], text: string, advice?: string): Alert {
  return { level: "degraded", name, about: [...about], text, ...(advice !== undefined && { advice }) };
}

/** Nodes that are not heard and were not stopped. What they run is unknown. */
function silentNodes({ node, nodes }: Situation): readonly StatusDocument["nodes"][number][] {
  return nodes.filter(
    ({ name, kind, state, reason }) =>
      kind === "normal" && name !== node && (state === "init" || (state === "dead" && reason !== "stopped")),
  );
}

/** The node that has the quorum and therefore serves, in the words of the quorum. Undefined: not known. */
function holderOf({ isolation }: Situation): string | undefined {
  if (isolation === undefined || isolation.serves) return undefined;
  // A denial has a reason only if the quorum knows which node holds it.
  const denied = isolation.quorum.find(({ answer, reason }) => answer === "denied" && reason !== undefined);
  return denied === undefined ? undefined : `${denied.name}: ${denied.reason}`;
}

// Groups that no node serves, and groups that some nodes cannot run.

type Group = Situation["groups"][number];

/** A group that is moving counts as degraded for this time, and then as unserved. */
export const MOVE_MS = 60_000;

/** The reason why a group is not served. Groups with the same one share an alert. */
interface Outage {
  readonly kind: "unserved" | "unpromoted" | "moving" | "left-alone";
  readonly why: string;
  /** An operator has to repair something first. */
  readonly failed: boolean;
}

/** Why a group is not served; undefined: it is served, or disabled. One running copy is enough; a promotable group also needs a promoted copy. */
function outageOf(key: string, copies: readonly Group[], status: Situation): Outage | undefined {
  const isServed = copies.some(({ state }) => state === "started");
  const isPromoted =
    copies.every(({ promotable }) => promotable === undefined) ||
    copies.some(({ role }) => role === "promoted");
  if ((isServed && isPromoted) || copies.some(({ disabledBy }) => disabledBy !== undefined)) return undefined;
  const { record, stable } = status;
  const isLeftAlone = record?.maintenance === "cluster" || record?.maintenance.includes(key) === true;
  const failed = copies.some(
    ({ state, failures = [] }) => state === "failed" || failures.some(({ exhausted }) => exhausted),
  );
  // A group that failed may try to start for ever, so it does not count as moving.
  const isMoving = !stable && !failed && unservedMsOf(copies) < MOVE_MS;
  const kind = isLeftAlone ? "left-alone" : isMoving ? "moving" : isServed ? "unpromoted" : "unserved";
  const explained = copies.find(({ state }) => state === "failed") ?? copies[0];
  return { kind, why: explained?.why ?? "", failed };
}

function unservedMsOf(copies: readonly Group[]): number {
  return Math.max(...copies.map(({ unservedMs = 0 }) => unservedMs));
}

/** Groups with the same reason share one alert, so that an outage of hundreds of groups takes one line. */
function groupAlerts(status: Situation): readonly Alert[] {
  if (holderOf(status) !== undefined) return [];
  const copies = new Map<string, Group[]>();
  for (const group of status.groups) {
    const key = group.copyOf ?? group.key;
    copies.set(key, [...(copies.get(key) ?? []), group]);
  }
  const outages = new Map<string, { readonly outage: Outage; readonly keys: string[]; forMs: number }>();
  for (const [key, those] of copies) {
    const outage = outageOf(key, those, status);
    if (outage === undefined) continue;
    const same = JSON.stringify(outage);
    const together = outages.get(same) ?? { outage, keys: [], forMs: 0 };
    together.keys.push(key);
    together.forMs = Math.max(together.forMs, unservedMsOf(those));
    outages.set(same, together);
  }
  return [...outages.values()].map(({ outage, keys, forMs }) => groupAlert(outage, keys, forMs, status));
}

function groupAlert(
  { kind, why, failed }: Outage,
  keys: readonly string[],
  forMs: number,
  status: Situation,
): Alert {
  const names = namesText(keys);
  if (kind === "moving")
    return { ...degraded("group-moving", keys, `moving, and not served yet: ${names}; ${why}`), forMs };
  if (kind === "left-alone") {
    const text = `in maintenance, and served by no node: ${names}; ${why}`;
    return { ...degraded("group-left-alone", keys, text), forMs };
  }
  const nodes = silentNodes(status).length > 0 ? `no node that ${status.node} hears` : "no node";
  const explain = `\`systole explain ${keys[0]}\` shows what happened`;
  return {
    level: "outage",
    name: kind === "unserved" ? "group-unserved" : "group-unpromoted",
    about: [...keys],
    text: `${kind === "unserved" ? `${nodes} serves` : "no copy is promoted of"} ${names}: ${why}`,
    forMs,
    advice: failed ? `remove the cause, then run \`systole cleanup ${keys[0]}\`; ${explain}` : explain,
  };
}

/** One for each node and reason. It is an outage for groups that run on that node all the same, because no other one can serve them. */
function obstacleAlerts({ groups }: Situation): readonly Alert[] {
  const alike = new Map<string, { node: string; reason: string; isStuck: boolean; names: Set<string> }>();
  for (const { key, copyOf, owner, state, obstacles = [] } of groups)
    for (const { node, reason } of obstacles) {
      const isStuck = copyOf === undefined && owner === node && state === "started";
      const same = JSON.stringify([node, reason, isStuck]);
      const together = alike.get(same) ?? { node, reason, isStuck, names: new Set() };
      alike.set(same, together);
      together.names.add(copyOf ?? key);
    }
  return [...alike.values()].map(({ node, reason, isStuck, names: [...about] }) => ({
    level: isStuck ? "outage" : "degraded",
    name: "cannot-serve",
    about,
    text: `${node} ${isStuck ? "runs, but " : ""}cannot serve ${namesText(about)}: ${reason}`,
  }));
}

/** Promoted groups whose other copies run, but may not be promoted. */
function spareAlerts({ groups }: Situation): readonly Alert[] {
  return groups.flatMap(({ key, copyOf: name, role }) => {
    if (role === undefined || name === undefined) return [];
    const standbys = groups.filter(
      (one) => one.copyOf === name && one.key !== key && one.state === "started",
    );
    // An obstacle has an alert of its own.
    const isUnfit = (one: Group): boolean => one.unfitToPromote === true && one.obstacles === undefined;
    if (standbys.length === 0 || !standbys.every(isUnfit)) return [];
    const nodes = standbys.map(({ home }) => home).join(", ");
    const text = `no other node would take over ${name}: its agent does not permit a promotion on ${nodes}`;
    return degraded("no-spare", [name], text, "check that the copies there replicate");
  });
}

/** The first names, and the number of further ones. */
function namesText(names: readonly string[], most = 5): string {
  const more = names.length - most;
  return more > 0 ? `${names.slice(0, most).join(", ")} and ${more} more` : names.join(", ");
}

/** Groups that are served, but have a failed resource or have failed on other nodes. */
function failureAlerts({ groups }: Situation): readonly Alert[] {
  const served = new Set(
    groups.flatMap(({ key, copyOf = key, state }) => (state === "started" ? [copyOf] : [])),
  );
  // A disabled group has no alert of its own that would show a failed stop.
  const isServed = ({ key, copyOf = key, disabledBy }: Group): boolean =>
    served.has(copyOf) || disabledBy !== undefined;
  return groups.filter(isServed).flatMap((group) => {
    const { key, failures = [], owner, state, why, resources } = group;
    const advice = `remove the cause, then run \`systole cleanup ${group.copyOf ?? key}\``;
    // Other copies serve, or the group is disabled.
    if (state === "failed") return [degraded("copy-failed", [key], `${key} has failed: ${why}`, advice)];
    const broken = resources.filter((resource) => resource.state === "failed");
    const nodes = failures.filter(({ node, exhausted }) => exhausted && node !== owner);
    const elsewhere = nodes.map(({ node }) => node).join(", ");
    return [
      ...broken.map(({ name, reason = "its agent reports a failure" }) =>
        degraded("resource-failed", [name], `${name} of ${key} has failed: ${reason}`, advice),
      ),
      ...(nodes.length === 0
        ? []
        : [
            degraded(
              "group-failed-elsewhere",
              [key],
              `${key} has failed too often on ${elsewhere}; it runs there only if no other node can run it`,
              advice,
            ),
          ]),
    ];
  });
}

function doubtAlerts({ node, groups }: Situation): readonly Alert[] {
  const doubted = groups.flatMap(({ resources }) => resources.filter(({ inDoubt }) => inDoubt === true));
  return doubted.map(({ name, reason }) =>
    degraded(
      "resource-in-doubt",
      [name],
      `${node} cannot tell whether ${name} works, and leaves it as it is: ${reason}`,
      "find out why its check does not succeed",
    ),
  );
}

export function checkCode({ alerts = [] }: Pick<StatusDocument, "alerts">): number {
  if (alerts.some(({ level }) => level === "outage")) return EXIT_CODES.notRunning;
  return alerts.length > 0 ? EXIT_CODES.degraded : EXIT_CODES.ok;
}
