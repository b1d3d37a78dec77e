// The states of groups and nodes as the page names them. A colour never stands without a word.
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
  readonly isServed: boolean;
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

export function groupsOf({ groups, replication: all, forecast }: StatusDocument): readonly Group[] {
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
      isServed: serving !== undefined,
      isDisabled,
      replication,
      risks: forecast?.find(({ group }) => group === name)?.risks,
      servers,
      why: replication === undefined || isDisabled ? ((serving ?? copies[0])?.why ?? "") : "",
    };
  });
}

/** The nodes that can run groups, in the same order on the page of every node. */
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

export function unservedState({ isDisabled }: Group): State {
  return isDisabled ? ["disabled", "quiet"] : ["not served", "bad"];
}

/** The state of a group on one node. Undefined: the node has nothing to do with it. */
export function stateOn(
  { name, copies }: Group,
  node: string,
  { record }: StatusDocument,
): State | undefined {
  const here = copies.find(({ owner, state }) => owner === node && state !== "stopped");
  if (here?.role === "promoted") return ["promoted", "good"];
  if (here?.state === "started" && here.promotable === undefined) return ["serves", "good"];
  if (here !== undefined) return RUN_STATES[here.state];
  if (copies.some(({ failures }) => failures?.some((one) => one.node === node)))
    return ["has failed", "warn"];
  const isBanned = record?.wishes.some(
    (one) => one.kind === "ban" && one.role === undefined && one.group === name && one.node === node,
  );
  return isBanned === true ? ["banned", "quiet"] : undefined;
}

export function nodeState({ name, state, reason, silentMs }: Node, { record }: StatusDocument): State {
  if (state === "dead" && reason === "stopped") return ["stopped", "warn"];
  if (state === "dead") return ["not heard", "bad"];
  if (state === "init") return ["no heartbeat yet", "warn"];
  if (state === "up") return ["starting", "warn"];
  if (silentMs !== undefined) return [`late: silent for ${Math.round(silentMs / 1000)} s`, "warn"];
  const mode = record?.modes[name];
  return mode === undefined ? ["online", "good"] : [mode, "warn"];
}

/** The alerts that name a group, one of its copies or one of its resources. */
export function alertsAbout(
  { name, copies }: Group,
  { alerts = [] }: Pick<StatusDocument, "alerts">,
): typeof alerts {
  const names = new Set([
    name,
    ...copies.flatMap(({ key, resources }) => [key, ...resources.map((one) => one.name)]),
  ]);
  return alerts.filter(({ about }) => about.some((one) => names.has(one)));
}
