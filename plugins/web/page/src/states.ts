// The states of groups and nodes as the web UI names them. A colour never stands without a word.
import type { StatusDocument } from "@systole/web/documents";

export type Copy = StatusDocument["groups"][number];
export type Node = StatusDocument["nodes"][number];
export type Replication = NonNullable<StatusDocument["replication"]>[number];
export type Replica = Replication["copies"][number];
export type Tone = "good" | "warn" | "bad" | "quiet";
export type State = readonly [word: string, tone: Tone];

export interface Group {
  readonly name: string;
  /** One for an ordinary group. */
  readonly copies: readonly Copy[];
  /** It runs, and is not in an outage. */
  readonly isServed: boolean;
  /** It is in an outage. */
  readonly isDown: boolean;
  /** False in maintenance: nothing is known of its service. */
  readonly isMonitored: boolean;
  /** An operator has disabled it, or a group that it needs. */
  readonly isDisabled: boolean;
  /** Undefined: no resource of it replicates. */
  readonly replication: Replication | undefined;
  /** The losses after which no node would serve it. Undefined: not known. */
  readonly risks: NonNullable<StatusDocument["forecast"]>[number]["risks"] | undefined;
  /** The nodes on which it runs; of a replicated group, that of the primary. */
  readonly servers: readonly string[];
  readonly why: string;
}

export function groupsOf({ groups, replication: all, forecast, summary }: StatusDocument): readonly Group[] {
  const byName = new Map<string, Copy[]>();
  for (const copy of groups) {
    const name = copy.copyOf ?? copy.key;
    byName.set(name, [...(byName.get(name) ?? []), copy]);
  }
  return [...byName].map(([name, copies]) => {
    const started = copies.filter(({ state, servedBy }) => state === "started" || servedBy !== undefined);
    const serving = started.find(({ promotable, role }) => promotable === undefined || role === "promoted");
    const replication = all?.find(({ group }) => group === name);
    const servers = [
      ...new Set(
        started
          .filter((copy) => replication === undefined || copy === serving)
          .flatMap(({ owner, servedBy }) => servedBy ?? owner ?? []),
      ),
    ];
    const isDisabled = copies.some(({ disabledBy }) => disabledBy !== undefined);
    return {
      name,
      copies,
      isServed: serving !== undefined && !summary.down.includes(name),
      isDown: summary.down.includes(name),
      isMonitored: !summary.unmonitored.includes(name),
      isDisabled,
      replication,
      risks: forecast?.find(({ group }) => group === name)?.risks,
      servers,
      why: replication === undefined || isDisabled ? ((serving ?? copies[0])?.why ?? "") : "",
    };
  });
}

/** The nodes that can run groups, in the same order on the web UI of every node. */
export function membersOf({ nodes }: StatusDocument): readonly Node[] {
  return nodes
    .filter(({ kind }) => kind === "normal")
    .toSorted((one, other) => one.name.localeCompare(other.name, "en", { numeric: true }));
}

export const RUN_STATES: Readonly<Record<Copy["state"], State>> = {
  started: ["running", "good"],
  starting: ["starting", "warn"],
  stopping: ["stopping", "warn"],
  failed: ["failed", "bad"],
  unknown: ["unknown", "bad"],
  stopped: ["stopped", "quiet"],
};

/** Undefined: the group is known to be served. */
export function troubleOf({ isDisabled, isDown, isMonitored, isServed, servers }: Group): State | undefined {
  if (isDisabled && !isServed) return ["disabled", "quiet"];
  if (isDown) return ["down", "bad"];
  if (!isMonitored)
    return [servers.length === 0 ? "not monitored" : `on ${servers.join(", ")}, not monitored`, "warn"];
  return isServed ? undefined : ["not seen running", "warn"];
}

export function isBanned(group: string, node: string, { record }: StatusDocument): boolean {
  return (record?.wishes ?? []).some(
    (one) => one.kind === "ban" && one.role === undefined && one.group === group && one.node === node,
  );
}

/** The answering node cannot tell what its unreachable peers do. */
export function isCutOff({ health, isolation }: StatusDocument): boolean {
  return health?.cutOff === true || isolation?.serves === false;
}

/** The state of a group on one node. Undefined: the node has nothing to do with it. */
export function stateOn(
  { name, copies, isMonitored }: Group,
  node: string,
  status: StatusDocument,
): State | undefined {
  const here = copies.find(({ owner, state }) => owner === node && state !== "stopped");
  if (here !== undefined && !isMonitored) return ["not monitored", "warn"];
  if (here?.role === "promoted") return ["promoted", "good"];
  if (here?.state === "started" && here.promotable === undefined) return ["serves", "good"];
  if (here !== undefined) return RUN_STATES[here.state];
  if (copies.some(({ failures }) => failures?.some((one) => one.node === node)))
    return ["has failed", "warn"];
  return isBanned(name, node, status) ? ["banned", "quiet"] : undefined;
}

export function nodeState({ name, state, reason, silentMs }: Node, status: StatusDocument): State {
  if (name === status.node && isCutOff(status))
    return [status.health?.cutOff === true ? "no link" : "no quorum", "bad"];
  if (state === "dead" && reason === "stopped") return ["stopped", "warn"];
  if (state === "dead") return [isCutOff(status) ? "unreachable" : "offline", "bad"];
  if (state === "init") return ["unreachable", "warn"];
  if (state === "up") return ["starting", "warn"];
  if (silentMs !== undefined) return [`unreachable for ${Math.round(silentMs / 1000)} s`, "warn"];
  const mode = status.record?.modes[name];
  return mode === undefined ? ["online", "good"] : [mode, "warn"];
}

/** The alerts that name a group, one of its copies or one of its resources. */
export function alertsAbout(
  { name, copies }: Group,
  { alerts }: Pick<StatusDocument, "alerts">,
): typeof alerts {
  const names = new Set([
    name,
    ...copies.flatMap(({ key, resources }) => [key, ...resources.map((one) => one.name)]),
  ]);
  return alerts.filter(({ about }) => about.some((one) => names.has(one)));
}
