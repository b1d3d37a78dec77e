// Alerts: problems that need an operator, the worst first, each with advice. `systole status` begins with them; `--check` derives its exit code from them.
import { groupBy } from "../../kit/group-by.js";
import { EXIT_CODES } from "../../kit/exit-codes.js";
import { declarationOf, isProblem, newAlert } from "../problems/problems.js";
import { namesAre, namesText, riskSentences, risksIn } from "./forecast.js";
import { positionsOf, replicationBehind, replicationOf } from "./replication.js";
import { replicationAlerts } from "./replication-alerts.js";
import type { Alert, StatusDocument } from "./status-schema.js";
import { isUnreachable, votedElsewhere } from "./summary.js";
import { adviceOf, offlineMembers, type Remedy, remedyFor, wayToQuorum } from "./remedies.js";

/** The alerts in a document of any version; the first daemons sent none. */
export function alertsIn(status: StatusDocument): Alert[] {
  return status.alerts ?? alertsOf(status);
}

/** `reported`: by the features of the daemon. A `node-standby` among them only explains a standby that the feature has asked for. */
export function alertsOf(status: Situation, reported: readonly Alert[] = []): Alert[] {
  const explained = (alert: Alert): Alert =>
    reported.find(({ name, about }) => name === alert.name && about[0] === alert.about[0]) ?? alert;
  const others = reported.filter((one) => !isProblem(one, "node-standby"));
  const ofBans = banAlerts(status);
  const lacksSpare = ({ about: [group = ""] }: Alert): boolean =>
    ofBans.some((one) => one.about.includes(group));
  const all = [
    ...groupAlerts(status),
    ...obstacleAlerts(status),
    ...spareAlerts(status),
    ...ofBans,
    ...replicationAlerts(status).filter((one) => !isProblem(one, "failover-unsafe") || !lacksSpare(one)),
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
    ...warmAlerts(status),
    ...doubtAlerts(status),
    // Two features may find the same.
    ...new Map(others.map((alert) => [alert.text, alert])).values(),
    ...operatorAlerts(status).map(explained),
    ...(status.problems ?? []).map((reason) => newAlert("node-problem", [], { node: status.node, reason })),
  ];
  return worstFirst(all);
}

export function isOfOneNode(alert: Pick<Alert, "name">): boolean {
  return declarationOf(alert).ofCluster !== true;
}

export function worstFirst(alerts: readonly Alert[]): Alert[] {
  return alerts.toSorted((one, other) => Number(other.level === "outage") - Number(one.level === "outage"));
}

function ownAlerts(status: Situation): readonly Alert[] {
  const { node, health, isolation, addressGuard } = status;
  const vote = votedElsewhere(status);
  const holder = vote && `${vote.name === "majority" ? "the witness" : vote.name} says that ${vote.reason}`;
  const lost = (health?.carriers ?? []).filter(({ state }) => state === "lost");
  const names = lost.map((carrier) => carrier.interface);
  const isCutOff = health?.cutOff === true;
  const fields = { node, interfaces: names.join(", ") };
  return [
    ...(isCutOff ? [newAlert("cut-off", [node], fields)] : []),
    ...(!isCutOff && lost.length > 0 ? [newAlert("carrier-lost", names, fields)] : []),
    ...(!isCutOff && isolation?.serves === false
      ? [
          newAlert("may-not-serve", [node], {
            node,
            why: isolation.why,
            holder,
            advice: holder === undefined ? wayToQuorum(status) : undefined,
          }),
        ]
      : []),
    ...(addressGuard?.state === "down" ? [newAlert("address-guard-down", [node], {})] : []),
  ];
}

/** Places with the same reason share one alert, because state and journal are usually on one disk. */
function diskAlerts({ node, disks = [] }: Situation): readonly Alert[] {
  return [...new Set(disks.map(({ reason }) => reason))].map((reason) => {
    const those = disks.filter((disk) => disk.reason === reason);
    const place = those.map(({ holds, path }) => `its ${holds} (${path})`).join(" and ");
    const paths = those.map(({ path }) => path);
    return newAlert("disk-full", paths, { writer: node, place, reason });
  });
}

function fenceAlerts({ fencing = [] }: Situation): readonly Alert[] {
  return fencing.map(({ node, why, waitsFor }) => newAlert("fence-needed", [node], { node, why, waitsFor }));
}

/** A watchdog that is not armed is an obstacle to the groups that need it. */
function watchdogAlerts({ node, nodes }: Situation): readonly Alert[] {
  return nodes.flatMap(({ name, state, watchdog }) => {
    if (watchdog?.state === "unused" && state === "active") {
      const advice = `Give ${name} the same version and configuration, and run \`systole restart-daemon\` there.`;
      const reason = `${name} does not fence by watchdog`;
      return newAlert("cannot-fence", [name], { reason, node: name, tester: node, how: undefined, advice });
    }
    if (name !== node || watchdog?.state !== "armed" || watchdog.reason === undefined) return [];
    return newAlert("mailbox-unusable", [node], { node, reason: watchdog.reason });
  });
}

function nodeAlerts(status: Situation): readonly Alert[] {
  const { node, nodes, health, isolation, counters } = status;
  // A node that is cut off reaches no peer, even if all of them run.
  if (health?.cutOff === true) return [];
  const silent = silentNodes(status);
  const others = nodes.filter(({ name, kind }) => kind === "normal" && name !== node);
  const living = others.filter(({ state }) => state === "up" || state === "active");
  const last = living.length === 0 && isolation?.serves !== false ? node : undefined;
  return nodes.flatMap((one) => {
    const { name, kind, state, generation } = one;
    if (kind === "ping")
      return state === "dead" ? newAlert("ping-node-silent", [name], { host: name, node }) : [];
    if (kind === "arbiter")
      return state === "dead" || state === "init"
        ? newAlert("arbiter-silent", [name], { arbiter: name, node })
        : [];
    if (silent.includes(one)) {
      const silence =
        generation === 0
          ? `${node} has had no heartbeat from it since its own start.`
          : "Its heartbeats have stopped.";
      const advice =
        generation === 0 && "unknown-key" in counters.framesRefused
          ? `Packets arrive with an unknown key, so compare \`systole keys status\` on both nodes. A backup may have old keys (docs/guides/backup.md#old-keys).`
          : undefined;
      return newAlert("node-silent", [name], { node: name, silence, last, advice });
    }
    return name === node || state !== "dead" ? [] : newAlert("node-stopped", [name], { node: name, last });
  });
}

/** Dead links to nodes that are still heard over another link. */
function linkAlerts({ node, nodes }: Situation): readonly Alert[] {
  return nodes.flatMap(({ name, kind, state, links }) => {
    const dead = links.filter((link) => link.state === "dead").map((link) => link.name);
    if (name === node || kind === "ping" || state === "dead" || state === "init" || dead.length === 0)
      return [];
    return newAlert("link-dead", dead, { node: name, links: dead.join(", ") });
  });
}

function unheardAlerts({ node, nodes, unheardBy = [] }: Situation): readonly Alert[] {
  return unheardBy.map((peer) => {
    const address = nodes.find(({ name }) => name === peer)?.sendsFrom;
    return address === undefined
      ? newAlert("not-heard", [node, peer], { node, peer })
      : newAlert("address-differs", [peer], { node, peer, address });
  });
}

/** Quorums that do not answer, by name, with the reason. The check at the time of the request overrides the last answer. */
function silentQuorums({ quorums = [], isolation }: Situation): ReadonlyMap<string, string | undefined> {
  const unreachable = (isolation?.quorum ?? []).filter(
    ({ name, answer }) => answer === "unreachable" && !quorums.some((one) => one.name === name),
  );
  const unanswered = quorums
    .filter(({ answers }) => !answers)
    .map(({ name, reason = "it does not answer" }) => ({
      name,
      reason: name === "majority" ? `its witness, bucket or ping host fails (${reason})` : reason,
    }));
  return new Map([...unreachable, ...unanswered].map(({ name, reason }) => [name, reason]));
}

function serviceAlerts(status: Situation): readonly Alert[] {
  const { coordinator, record } = status;
  return [
    ...[...silentQuorums(status)].map(([quorum, reason = "it does not answer"]) =>
      newAlert("quorum-silent", [quorum], { quorum, reason }),
    ),
    ...(coordinator === null && record !== undefined ? [newAlert("no-coordinator", [], {})] : []),
  ];
}

function recordAlerts(status: Situation): readonly Alert[] {
  const { agreement, record, nodes } = status;
  const advice = offlineMembers(nodes).length > 0 ? wayToQuorum(status) : undefined;
  return [
    ...(agreement?.problem === undefined
      ? []
      : [newAlert("record-problem", [], { reason: agreement.problem, advice })]),
    ...(record?.conflicts ?? []).map((conflict) => newAlert("record-conflict", [conflict.setting], conflict)),
  ];
}

/** Standby and maintenance: operators may have forgotten to end them. */
function operatorAlerts({ record }: Situation): readonly Alert[] {
  if (record === undefined) return [];
  const { modes, maintenance } = record;
  return [
    ...Object.entries(modes).map(([node, mode]) =>
      newAlert(`node-${mode}`, [node], { node, why: undefined }),
    ),
    ...(maintenance === "cluster"
      ? [newAlert("maintenance", [], { what: "The whole cluster", group: undefined })]
      : maintenance.map((group) => newAlert("maintenance", [group], { what: group, group }))),
  ];
}

// Parts of all alerts.

/** Alerts are computed from the status document, so that the command can compute them for a daemon of an earlier version. */
export type Situation = Omit<StatusDocument, "alerts">;

/** Nodes that are unreachable and were not stopped. What they run is unknown. */
function silentNodes({ node, nodes }: Situation): readonly StatusDocument["nodes"][number][] {
  return nodes.filter((one) => one.name !== node && isUnreachable(one));
}

// Groups that no node serves, and groups that some nodes cannot run.

type Group = Situation["groups"][number];

/** @limit Resources: Time for which a group counts as moving. `systole status` reports an outage. */
export const MOVE_MS = 60_000;

/** The reason why a group is not served. Groups with the same one share an alert. */
interface Outage {
  readonly kind: "unserved" | "unseen" | "unpromoted" | "moving" | "left-alone";
  readonly why: string;
  /** Absent: the general advice of its problem. */
  readonly remedy?: Remedy | undefined;
  /** It is handed over or changed without a gap. */
  readonly isServed: boolean;
  /** The replicated group that has no primary: this one, or one that it needs. */
  readonly lacksPrimary?: string;
}

/** Why a group is not served; undefined: it is served, or disabled. One running copy is enough; a promotable group also needs a promoted copy. */
function outageOf(key: string, copies: readonly Group[], status: Situation): Outage | undefined {
  const runs = copies.some(({ state }) => state === "started");
  const isPromoted =
    copies.every(({ promotable }) => promotable === undefined) ||
    copies.some(({ role }) => role === "promoted");
  if ((runs && isPromoted) || copies.some(({ disabledBy }) => disabledBy !== undefined)) return undefined;
  const { record, stable } = status;
  const isLeftAlone = record?.maintenance === "cluster" || record?.maintenance.includes(key) === true;
  const failed = copies.some(
    ({ state, failures = [] }) => state === "failed" || failures.some(({ exhausted }) => exhausted),
  );
  const isServed = isPromoted && copies.some(({ servedBy }) => servedBy !== undefined);
  // Only a new resource has failed, and that has an alert of its own.
  if (isServed && copies.some(({ resources }) => resources.some(({ state }) => state === "failed")))
    return undefined;
  // A group that failed may try to start for ever, so it does not count as moving.
  const isBlocked =
    failed ||
    status.isolation?.serves === false ||
    copies.some(({ cause, paused }) => cause === "fencing" || paused === true);
  const isMoving = isServed || (!stable && !isBlocked && unservedMsOf(copies) < MOVE_MS);
  const unseen = isLeftAlone || isMoving ? undefined : copies.find((one) => mayRunUnheard(one, status));
  if (unseen !== undefined) return { kind: "unseen", why: unseen.why, isServed };
  const kind = isLeftAlone ? "left-alone" : isMoving ? "moving" : runs ? "unpromoted" : "unserved";
  const replication = replicationBehind(key, status);
  if (replication !== undefined && replication.primary === undefined && !isLeftAlone && !isMoving)
    return {
      kind: "unpromoted",
      why: replication.why ?? "",
      isServed,
      lacksPrimary: replication.group,
    };
  const explained = copies.find(({ state }) => state === "failed") ?? copies[0];
  const remedy = isMoving || isLeftAlone ? undefined : remedyFor(copies, failed, status);
  return { kind, why: explained?.why ?? "", remedy, isServed };
}

/** It is left with a node that this one does not reach. The reason names a member that does, and then that node. */
function mayRunUnheard({ cause, about }: Group, status: Situation): boolean {
  return cause === "unheard" && silentNodes(status).some(({ name }) => name === about?.[1]);
}

function unservedMsOf(copies: readonly Group[]): number {
  return Math.max(...copies.map(({ unservedMs = 0 }) => unservedMs));
}

/** Groups with the same reason share one alert, so that an outage of hundreds of groups takes one line. */
function groupAlerts(status: Situation): readonly Alert[] {
  if (votedElsewhere(status) !== undefined) return [];
  const outages = [...groupBy(status.groups, ({ key, copyOf = key }) => copyOf)].flatMap(([key, copies]) => {
    const outage = outageOf(key, copies, status);
    return outage === undefined ? [] : { key, outage, forMs: unservedMsOf(copies) };
  });
  return [...groupBy(outages, ({ outage }) => JSON.stringify(outage)).values()].map((alike) => {
    const keys = alike.map(({ key }) => key);
    return groupAlert(alike[0].outage, keys, Math.max(...alike.map(({ forMs }) => forMs)), status);
  });
}

function groupAlert(
  { kind, why, remedy, isServed, lacksPrimary }: Outage,
  keys: readonly string[],
  forMs: number,
  status: Situation,
): Alert {
  if (lacksPrimary !== undefined) {
    const bound = keys.filter((key) => key !== lacksPrimary);
    const boundAre = bound.length > 0 ? namesAre(bound) : undefined;
    const advice = status.isolation?.serves === false ? wayToQuorum(status) : undefined;
    const positions = positionsOf(replicationOf(lacksPrimary, status)?.copies ?? []);
    const fields = { group: lacksPrimary, boundAre, why, positions, advice };
    return { ...newAlert("no-primary", keys, fields), forMs };
  }
  const [group = ""] = keys;
  const fields = {
    group,
    groups: namesText(keys),
    groupsAre: namesAre(keys),
    only: status.record?.maintenance === "cluster" ? undefined : group,
    observer: status.node,
    service: isServed ? "moving, and served meanwhile" : "down for a start, restart or failover",
    why,
    advice: remedy && adviceOf(remedy, group, status),
    ...(kind === "moving" && !isServed && ({ level: "outage" } as const)),
  };
  return { ...newAlert(`group-${kind}`, keys, fields), forMs };
}

/** One for each node and reason. It is an outage for groups that run on that node all the same, because no other one can serve them. */
function obstacleAlerts({ groups }: Situation): readonly Alert[] {
  const all = groups.flatMap(({ key, copyOf, owner, state, obstacles = [] }) =>
    obstacles.map(({ node, reason }) => {
      const isStuck = copyOf === undefined && owner === node && state === "started";
      return { name: copyOf ?? key, node, reason, isStuck };
    }),
  );
  return [...groupBy(all, (one) => JSON.stringify([one.node, one.reason, one.isStuck])).values()].map(
    (alike) => {
      const [{ node, reason, isStuck }] = alike;
      const about = [...new Set(alike.map(({ name }) => name))];
      const [level, cannot] = isStuck
        ? (["outage", "runs, but cannot"] as const)
        : (["degraded", "cannot"] as const);
      return {
        ...newAlert("cannot-serve", about, { node, cannot, groups: namesText(about), reason, level }),
        on: node,
      };
    },
  );
}

/** Promoted groups whose other copies run, but may not be promoted. */
function spareAlerts(status: Situation): readonly Alert[] {
  const { groups } = status;
  return groups.flatMap(({ key, copyOf: name, role }) => {
    if (role === undefined || name === undefined || replicationOf(name, status) !== undefined) return [];
    const standbys = groups.filter(
      (one) => one.copyOf === name && one.key !== key && one.state === "started",
    );
    // An obstacle has an alert of its own.
    const isUnfit = (one: Group): boolean => one.unfitToPromote === true && one.obstacles === undefined;
    if (standbys.length === 0 || !standbys.every(isUnfit)) return [];
    const nodes = standbys.map(({ home }) => home).join(", ");
    const [what, why] = [
      `No node can take over ${name}`,
      `its agent does not permit a promotion on ${nodes}`,
    ];
    return newAlert("no-spare", [name], {
      what,
      why,
      group: name,
      advice: `Check that the instances on ${nodes} replicate.`,
    });
  });
}

/** A ban is easily forgotten. Other risks have alerts of their own, or are what the configuration asks for. */
function banAlerts(status: Situation): readonly Alert[] {
  if (status.record?.wishes.some(({ kind }) => kind === "ban") !== true) return [];
  const risks = risksIn(status.forecast).filter(({ cause }) => cause === "placement");
  return riskSentences(risks).map(({ groups, what, why }) =>
    newAlert("no-spare", groups, { what, why, group: groups[0] }),
  );
}

/** Groups that are served, but have a failed resource or have failed on other nodes. */
function failureAlerts({ groups }: Situation): readonly Alert[] {
  const served = new Set(
    groups.flatMap(({ key, copyOf = key, state, servedBy }) =>
      state === "started" || servedBy !== undefined ? [copyOf] : [],
    ),
  );
  // A disabled group has no alert of its own that would show a failed stop.
  const isServed = ({ key, copyOf = key, disabledBy }: Group): boolean =>
    served.has(copyOf) || disabledBy !== undefined;
  return groups.filter(isServed).flatMap((group) => {
    const { key, failures = [], obstacles = [], owner, state, why, resources } = group;
    const names = { copy: key, group: group.copyOf ?? key };
    // Other copies serve, or the group is disabled.
    if (state === "failed" && group.servedBy === undefined)
      return newAlert("copy-failed", [key], { ...names, why });
    const broken = resources.filter((resource) => resource.state === "failed");
    // Failures end by themselves with the obstacle that has caused them.
    const nodes = failures
      .filter(({ node }) => !obstacles.some((one) => one.node === node))
      .flatMap(({ node, exhausted }) => (exhausted && node !== owner ? node : []))
      .join(", ");
    return [
      ...broken.map(({ name, reason = "its agent reports a failure" }) =>
        newAlert("resource-failed", [name], { ...names, resource: name, reason }),
      ),
      ...(nodes === "" ? [] : [newAlert("group-failed-elsewhere", [key], { ...names, nodes })]),
    ];
  });
}

function warmAlerts({ groups }: Situation): readonly Alert[] {
  return groups.flatMap(({ key: group, warmStandby: warm }) =>
    warm?.state === "failed"
      ? newAlert("warm-failed", [group], { group, node: warm.node, reason: warm.reason })
      : [],
  );
}

function doubtAlerts({ node, groups }: Situation): readonly Alert[] {
  const doubted = groups.flatMap(({ resources }) => resources.filter(({ inDoubt }) => inDoubt === true));
  return doubted.map(({ name, reason }) =>
    newAlert("resource-in-doubt", [name], { node, resource: name, reason }),
  );
}

export function checkCode({ alerts = [] }: Pick<StatusDocument, "alerts">): number {
  if (alerts.some(({ level }) => level === "outage")) return EXIT_CODES.notRunning;
  return alerts.length > 0 ? EXIT_CODES.degraded : EXIT_CODES.ok;
}
