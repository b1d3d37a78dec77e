// Chooses the faults of a simulated life at random. Each life has only some kinds of faults, so that lives differ from each other.
import type { RecordChange } from "@systole/core/ports";
import type { AgentTrouble, SwitchBehaviour } from "../effects.js";
import { NO_IMPAIRMENT, type Impairment } from "../network.js";
import type { Random } from "../random.js";
import type { Fault, TimedFault } from "./fault.js";
import type { Scene } from "./scene.js";

/** The number of faults of a life. */
const MIN_FAULTS = 8;
const MAX_FAULTS = 40;
/** The probability that a life has a kind of fault. */
const KIND_SHARE = 0.5;
const SWITCHES: readonly SwitchBehaviour[] = ["works", "fails", "hangs", "late", "caught"];
const BROKEN: AgentTrouble = { ok: false, kind: "error", reason: "it is broken" };

export function randomSchedule(random: Random, scene: Scene): readonly TimedFault[] {
  const all = faultMakers(random, scene);
  const chosen = all.filter(() => random.chance(KIND_SHARE));
  const possible = chosen.length === 0 ? all : chosen;
  return Array.from({ length: MIN_FAULTS + random.below(MAX_FAULTS - MIN_FAULTS + 1) }, () => ({
    afterMs: Math.round(random.next() * (random.chance(0.2) ? 6 : 2) * scene.deadMs),
    fault: random.pick(possible)(),
  }));
}

/** Creates a random fault of one kind. A kind with two makers is twice as frequent. */
type FaultMaker = () => Fault;

function faultMakers(random: Random, scene: Scene): readonly FaultMaker[] {
  const node = (): string => random.pick(scene.nodes);
  const pair = (): readonly [string, string] => {
    const left = node();
    const others = cutEnds(scene).filter((name) => name !== left);
    return [left, others.length === 0 ? left : random.pick(others)];
  };
  return [
    ...networkMakers(random, scene, node, pair),
    ...nodeMakers(random, scene, node),
    ...serviceMakers(random, scene, node),
    ...operatorMakers(random, node),
    ...protectionMakers(random, scene, node),
    ...(scene.placement === undefined ? [] : recordMakers(random, scene, node)),
  ];
}

/** The names between which the network can be cut: nodes, ping nodes and witnesses. */
function cutEnds({ nodes, around, special, ends: others }: Scene): readonly string[] {
  if (others !== undefined) return [...nodes, ...others];
  if (around === "ping" || special?.includes("gateway") === true) return [...nodes, "gateway"];
  return around === "witness" ? [...nodes, "witness"] : nodes;
}

function networkMakers(
  random: Random,
  scene: Scene,
  node: () => string,
  pair: () => readonly [string, string],
): readonly FaultMaker[] {
  const cut = (): Fault => {
    const [left, right] = pair();
    const medium = scene.media.length > 1 && random.chance(0.5) ? { medium: random.pick(scene.media) } : {};
    return { kind: "cut", left, right, ...medium };
  };
  const half = (): Fault => {
    const [one, other] = pair();
    return random.chance(0.5)
      ? { kind: "half-cut", from: one, to: other }
      : { kind: "half-cut", from: other, to: one };
  };
  return [
    cut,
    half,
    () => ({ kind: "isolate", node: node() }),
    () => ({ kind: "mend" }),
    () => ({ kind: "mend" }),
    () => ({ kind: "impairment", impairment: randomImpairment(random) }),
    () => ({ kind: "impairment", impairment: NO_IMPAIRMENT }),
    () => ({ kind: "forge", node: node() }),
  ];
}

function randomImpairment(random: Random): Impairment {
  const share = (most: number): number => (random.chance(0.5) ? 0 : random.next() * most);
  return {
    loss: share(0.4),
    duplicates: share(0.5),
    corruption: share(0.2),
    replays: share(0.5),
    lateShare: share(0.3),
    lateMs: random.between(1, 400),
  };
}

function nodeMakers(random: Random, { deadMs }: Scene, node: () => string): readonly FaultMaker[] {
  return [
    () => ({ kind: "kill", node: node() }),
    () => ({ kind: "power-off", node: node() }),
    () => ({ kind: "start", node: node() }),
    () => ({ kind: "start", node: node() }),
    () => ({ kind: "freeze", node: node() }),
    () => ({ kind: "hang", node: node() }),
    () => ({ kind: "thaw", node: node() }),
    () => ({ kind: "thaw", node: node() }),
    () => ({ kind: "slow", node: node(), slowMs: random.pick([0, 0, 5, 50, deadMs / 4]) }),
    () => ({ kind: "drift", node: node(), rate: random.pick([1, 0.99, 1.01, 1.0005]) }),
    () => ({ kind: "set-clock", node: node(), byMs: random.pick([-3_600_000, 3_600_000, 1000]) }),
    () => ({ kind: random.pick(["lose-disk", "tear-disk"]), node: node() }),
    () => ({ kind: "reload", node: node() }),
  ];
}

function serviceMakers(random: Random, { groups }: Scene, node: () => string): readonly FaultMaker[] {
  const resource = (): string => random.pick(groups.flatMap(({ resources }) => resources)).name;
  const trouble = (): Fault => {
    const action = random.pick(["start", "stop", "status"] as const);
    // Only a status can lie: after a start that lies the status would never be "running", and resources that have never run are not monitored.
    const lies: readonly AgentTrouble[] = action === "status" ? [{ kind: "lies" }] : [];
    return {
      kind: "agent",
      node: node(),
      resource: resource(),
      action,
      trouble: random.pick([BROKEN, { kind: "hangs" }, ...lies]),
    };
  };
  return [
    () => ({ kind: "crash", node: node(), resource: resource() }),
    trouble,
    () => ({ kind: "agents-well" }),
  ];
}

function operatorMakers(random: Random, node: () => string): readonly FaultMaker[] {
  const set = (): "all" | "local" | "foreign" => random.pick(["all", "local", "foreign"]);
  return [
    () => ({ kind: "standby", node: node(), set: set() }),
    () => ({ kind: "takeover", node: node(), set: set() }),
    () => ({ kind: "stop", node: node() }),
    () => ({ kind: "cleanup", node: node() }),
  ];
}

function protectionMakers(random: Random, { around }: Scene, node: () => string): readonly FaultMaker[] {
  if (around === "witness")
    return [
      () => ({ kind: "witness", does: "go" }),
      () => ({ kind: "witness", does: "return" }),
      () => ({ kind: "witness", does: "forget" }),
    ];
  if (around !== "fencing") return [];
  return [
    () => ({ kind: "switch", node: node(), behaviour: random.pick(SWITCHES) }),
    () => ({ kind: "switch", node: node(), behaviour: "works" }),
    () => ({ kind: "fence", by: node(), node: node() }),
    () => ({ kind: "confirm", by: node(), node: node() }),
  ];
}

/** Changes of the cluster state at bad moments, and new promotion scores. */
export function recordMakers(
  random: Random,
  { groups, deadMs }: Scene,
  node: () => string,
): readonly (() => Fault)[] {
  const group = (): string => random.pick(groups).key;
  const wish = (kind: "move" | "ban"): RecordChange => {
    const lasts = random.chance(0.3) ? { forMs: 10 * deadMs } : {};
    return { kind: "wish", wish: { kind, group: group(), node: node(), ...lasts } };
  };
  const changes: readonly (() => RecordChange)[] = [
    () => ({ kind: "mode", node: node(), mode: random.pick(["standby", "maintenance"]) }),
    () => ({ kind: "mode", node: node(), mode: "online" }),
    () => ({ kind: "maintenance", on: random.chance(0.5), ...(random.chance(0.7) && { group: group() }) }),
    () => wish("move"),
    () => wish("ban"),
    () => ({ kind: "clear", ...(random.chance(0.5) && { group: group() }) }),
  ];
  const recorded = changes.map(
    (change) => () => ({ kind: "record", node: node(), change: change() }) as const,
  );
  const promotable = groups.flatMap(({ resources }) => resources).filter(({ canPromote }) => canPromote);
  return [
    ...recorded,
    ...promotable.map(
      ({ name: resource }) =>
        () =>
          ({ kind: "fitness", node: node(), resource, score: random.pick([-1, 0, 50, 500]) }) as const,
    ),
  ];
}
