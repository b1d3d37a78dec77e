// Chooses a whole simulated life from a seed: the cluster, its faults, whether it is a mixed pair of Systole and heartbeat, and whether it is
// special.
import type { Authenticator, GroupSpec, OnFail, OperationResult, RecoveryRules } from "@systole/core/ports";
import {
  DISK,
  type Fault,
  type LifeInit,
  type TimedFault,
  NEIGHBOURS,
  Random,
  randomSchedule,
  recordMakers,
  type Scene,
  SPECIALITIES,
  type Speciality,
  type Protection,
  WATCHDOG_BEHAVIOURS,
  watchdogMsOf,
  type Impairment,
} from "@systole/sim";
import { initScene, placedScene, randomScene } from "./random-scenes.js";

export type LifeKind = "init" | "mixed" | "placed" | "watchdog";

/** One of so many lives has the longest time for recovery, see `LifeInit.wholePeace`. */
const WHOLE_PEACE_EVERY = 10;
/** One in so many clusters of `init` has the preset `fast`, whose deadtime is shorter than some fixed pauses of the engine. */
const FAST_EVERY = 7;
const FAST_TIMES = { keepaliveMs: 20, deadMs: 100 } as const;
/** One in so many pairs of `init` has no gateway that answers. */
const NO_GATEWAY_EVERY = 3;
/** One in so many clusters of `init` has faults that mislead the probes. */
const FALSE_ALARMS_EVERY = 2;

/** One of so many lives of two nodes is a mixed pair. */
const MIXED_EVERY = 8;
/** One of so many other lives is special. */
const SPECIAL_EVERY = 4;
/** One of so many lives without a heartbeat has long reports. With more than five nodes that would take too long. */
const LONG_REPORTS_EVERY = 7;
/** In one of so many lives under the home rule, operators change the cluster state. */
const RECORD_EVERY = 5;
const WARM_EVERY = 7;
// Each of these kinds has a random source of its own, so that a change of one kind does not change the lives of the others.
const MIXED_SEED = 0x2008;
const SPECIAL_SEED = 0x5bec1a1;
const PLACED_SEED = 0x91ace;
const RECORD_SEED = 0x2ec02d;
const INIT_SEED = 0x1417;
const ALARM_SEED = 0xa1a2;
const WATCHDOG_SEED = 0xd06;

/** Returns the life of a seed. `kind`: a cluster of `init`, a mixed pair, or one with placement rules or watchdogs. Absent: groups have home nodes. */
export function lifeOfSeed(seed: number, authenticator: Authenticator, kind?: LifeKind): LifeInit {
  const life = lifeOfKind(seed, authenticator, kind);
  if (seed % WARM_EVERY !== 0) return life;
  const groups = life.scene.groups.map((group) => (group.key === "web" ? { ...group, warm: true } : group));
  return { ...life, scene: { ...life.scene, groups } };
}

function lifeOfKind(seed: number, authenticator: Authenticator, kind?: LifeKind): LifeInit {
  if (kind === "init") return initLife(seed, authenticator);
  if (kind === "watchdog") return watchdogLife(seed, authenticator);
  const life =
    kind === "placed" ? placedLife(seed, authenticator) : ordinaryLife(seed, authenticator, kind === "mixed");
  const { scene } = life;
  if (seed % LONG_REPORTS_EVERY !== 0 || scene.heartbeats !== undefined || scene.nodes.length > 5)
    return life;
  const special = SPECIALITIES.filter((one) => one === "long-reports" || scene.special?.includes(one));
  return { ...life, scene: { ...scene, special } };
}

function ordinaryLife(seed: number, authenticator: Authenticator, mustBeMixed: boolean): LifeInit {
  const random = new Random(seed);
  const mixedRandom = new Random(seed ^ MIXED_SEED);
  const chosen = mustBeMixed ? randomScene(random, 2) : randomScene(random);
  const isMixed = mustBeMixed || (chosen.nodes.length === 2 && mixedRandom.chance(1 / MIXED_EVERY));
  const scene = isMixed ? mixedScene(chosen, mixedRandom) : chosen;
  const faults = withoutFatalFaults(randomSchedule(random, scene), scene);
  const usesRecord = !isMixed && seed % RECORD_EVERY === 0;
  const schedule = usesRecord ? withRecordChanges(faults, new Random(seed ^ RECORD_SEED), scene) : faults;
  const wholePeace = seed % WHOLE_PEACE_EVERY === 0;
  const life = { scene, schedule, seed: random.seed(), authenticator, wholePeace };
  const special = new Random(seed ^ SPECIAL_SEED);
  return isMixed || !special.chance(1 / SPECIAL_EVERY) ? life : asSpecialLife(life, special);
}

function initLife(seed: number, authenticator: Authenticator): LifeInit {
  const random = new Random(seed ^ INIT_SEED);
  const chosen = initScene(random);
  const hasGateway = chosen.around === "nothing" && seed % NO_GATEWAY_EVERY !== 0;
  const scene = {
    ...chosen,
    ...(hasGateway && { special: ["init", "gateway"] as const }),
    ...(seed % FAST_EVERY === 0 && FAST_TIMES),
  };
  const usual = randomSchedule(random, scene);
  const special = random.chance(1 / SPECIAL_EVERY) ? specialSchedule(usual, scene, random) : usual;
  const schedule =
    seed % FALSE_ALARMS_EVERY === 0
      ? withFalseAlarms(special, new Random(seed ^ ALARM_SEED), scene)
      : special;
  return { scene, schedule, seed: random.seed(), authenticator, wholePeace: seed % WHOLE_PEACE_EVERY === 0 };
}

function placedLife(seed: number, authenticator: Authenticator): LifeInit {
  const random = new Random(seed ^ PLACED_SEED);
  const scene = placedScene(random);
  const schedule = randomSchedule(random, scene);
  const wholePeace = seed % WHOLE_PEACE_EVERY === 0;
  const life = { scene, schedule, seed: random.seed(), authenticator, wholePeace };
  return random.chance(1 / SPECIAL_EVERY) ? asSpecialLife(life, random) : life;
}

/** A cluster with a database, which fences by watchdog, by a shared disk, or both. Some pauses are long enough for a fence. */
function watchdogLife(seed: number, authenticator: Authenticator): LifeInit {
  const random = new Random(seed ^ WATCHDOG_SEED);
  const placed = random.chance(0.3) ? placedScene(random) : undefined;
  const base = placed !== undefined && placed.nodes.length <= 5 ? placed : withDatabase(randomScene(random));
  const quorum = base.nodes.length > 2 && random.chance(0.6) ? "majority" : "witness";
  const special = random.pick<readonly Speciality[]>([
    ["watchdog"],
    ["watchdog"],
    ["shared-disk"],
    ["watchdog", "shared-disk"],
  ]);
  const around = special.includes("watchdog") ? quorum : random.pick(["nothing", "ping", quorum] as const);
  const ends = [
    ...(around === "ping" ? ["gateway"] : []),
    ...(around === "witness" ? ["witness"] : []),
    ...(special.includes("shared-disk") ? [DISK] : []),
  ];
  const scene: Scene = { ...base, around, special, ends };
  const node = (): string => random.pick(scene.nodes);
  const extras: readonly (() => Fault)[] = [
    () => ({ kind: "watchdog", node: node(), behaviour: random.pick(WATCHDOG_BEHAVIOURS) }),
    () => ({ kind: "agent", node: node(), resource: "db", action: "stop", trouble: { kind: "hangs" } }),
    () => ({
      kind: "replace",
      node: node(),
      afterMs: random.pick([1, scene.deadMs / 4, 0.9 * watchdogMsOf(scene)]),
    }),
    () => ({ kind: random.pick(["start", "thaw", "isolate"]), node: node() }),
    () => ({ kind: random.pick(["fence", "confirm"]), by: node(), node: node() }),
  ];
  const fenceMs = 3 * (scene.deadMs + watchdogMsOf(scene));
  const schedule = randomSchedule(random, scene).flatMap(({ afterMs, fault }) => [
    { afterMs: random.chance(0.25) ? Math.round(random.next() * 2 * fenceMs) : afterMs, fault },
    ...(random.chance(0.4)
      ? [{ afterMs: Math.round(random.next() * scene.deadMs), fault: random.pick(extras)() }]
      : []),
  ]);
  return { scene, schedule, seed: random.seed(), authenticator, wholePeace: false };
}

function withDatabase(scene: Scene): Scene {
  const database = { name: "db", agent: "db", rules: { monitorEveryMs: 3000, failureTimeoutMs: 10_000 } };
  return {
    ...scene,
    groups: [...scene.groups, { key: "db", home: scene.nodes[0] ?? "", resources: [database] }],
  };
}

// Lives of mixed pairs: one of two nodes runs heartbeat 3.0.6. They have only faults that heartbeat can handle, and no quorum.

/** Returns the scene with two nodes, one of which runs heartbeat. */
function mixedScene(scene: Scene, random: Random): Scene {
  const nodes = scene.nodes.slice(0, 2);
  const failback = random.pick(["on", "off", "legacy"] as const);
  // With auto_failback legacy, a heartbeat that starts takes its own groups without waiting for fencing.
  const around = scene.around === "fencing" && failback !== "legacy" ? "fencing" : "nothing";
  return { ...scene, nodes, around, failback, heartbeats: [random.pick(nodes)] };
}

/** Replaces faults that heartbeat cannot handle. */
function withoutFatalFaults(schedule: readonly TimedFault[], scene: Scene): readonly TimedFault[] {
  if (scene.heartbeats === undefined) return schedule;
  return schedule.map(({ afterMs, fault }) => ({ afterMs, fault: survivableFault(fault, scene) }));
}

function survivableFault(fault: Fault, { heartbeats = [], failback }: Scene): Fault {
  if (fault.kind === "impairment")
    return { ...fault, impairment: survivableImpairment(fault.impairment, failback) };
  // With auto_failback legacy, heartbeat requests its groups only once, and does not learn that the other node could not stop them.
  if (fault.kind === "agent" && failback === "legacy") return { kind: "agents-well" };
  if (!("node" in fault) || !heartbeats.includes(fault.node)) return fault;
  switch (fault.kind) {
    // A killed heartbeat leaves its resources running, and has no guard that removes its addresses.
    case "kill":
      return { kind: "power-off", node: fault.node };
    // heartbeat does not monitor its resources, and tries to start them only once.
    case "crash":
    case "agent":
      return { kind: "agents-well" };
    // heartbeat saves only its generation, and treats an unreadable file like a lost one.
    case "tear-disk":
      return { kind: "lose-disk", node: fault.node };
    default:
      return fault;
  }
}

function survivableImpairment(impairment: Impairment, failback: Scene["failback"]): Impairment {
  // After a restart, heartbeat believes replayed messages.
  const withoutReplays = { ...impairment, replays: 0 };
  // With auto_failback legacy, heartbeat requests its groups only once, and an answer that is lost before the first status message is never repeated.
  return failback === "legacy" ? { ...withoutReplays, loss: 0, corruption: 0 } : withoutReplays;
}

// Special lives have additional settings and faults. These are added to a complete life, and chosen by a random source of their own.

/** The protection in which a speciality makes sense. Specialities that are not named fit all. */
const SUITABLE_PROTECTIONS: Readonly<Partial<Record<Speciality, readonly Protection[]>>> = {
  "few-attempts": ["fencing"],
  "isolation-fence": ["fencing"],
  "isolation-release": ["nothing", "fencing"],
  "isolation-freeze": [],
  "long-reports": [],
  init: [],
  gateway: [],
  watchdog: [],
  "shared-disk": [],
  "majority-too": ["witness"],
  "ping-group": ["ping"],
  ipfail: ["ping"],
};

/** The probability of each suitable speciality. */
const SPECIALITY_SHARE = 0.35;
/** How many rare faults, or pairs of them, are added to a special life. */
const MIN_RARE_FAULTS = 6;
const MAX_RARE_FAULTS = 16;

/** Time between the two faults of a pair. */
const PAIR_MS = 5;
const BROKEN: OperationResult = { ok: false, kind: "error", reason: "it is broken" };
const FAILED_STATUS: OperationResult = { ok: true, state: "failed" };

/** Adds special settings and rare faults to a life. */
function asSpecialLife(life: LifeInit, random: Random): LifeInit {
  const scene = specialScene(life.scene, random);
  return { ...life, scene, schedule: specialSchedule(life.schedule, scene, random) };
}

function specialScene(scene: Scene, random: Random): Scene {
  const suitable = SPECIALITIES.filter((one) => SUITABLE_PROTECTIONS[one]?.includes(scene.around) !== false);
  const chosen = suitable.filter(() => random.chance(SPECIALITY_SHARE));
  const all = [...(scene.special ?? []), ...chosen];
  // Only one isolation policy can be configured.
  const isolation = all.find(isIsolation);
  const special = SPECIALITIES.filter((one) => (isIsolation(one) ? one === isolation : all.includes(one)));
  return { ...scene, special, groups: scene.groups.map((group) => withRules(group, scene.around, random)) };
}

function isIsolation(one: Speciality): boolean {
  return one.startsWith("isolation-");
}

/** Gives the resources of a group random rules for failures, and sometimes adds a copy of the first resource. */
function withRules(group: GroupSpec, around: Protection, random: Random): GroupSpec {
  const ends: readonly OnFail[] = ["restart", "move", "stop", "ignore"];
  const rules: Partial<RecoveryRules> = {
    onFail: random.pick(around === "fencing" ? [...ends, "fence"] : ends),
    migrationThreshold: random.pick([0, 1, 3]),
    failureTimeoutMs: random.pick([0, 2000, 10_000]),
  };
  const [first] = group.resources;
  const second = first === undefined || random.chance(0.6) ? [] : [{ ...first, name: `${first.name}-too` }];
  const resources = [...group.resources, ...second].map((member) => ({
    ...member,
    rules: { ...member.rules, ...rules },
  }));
  return { ...group, resources };
}

/** Inserts rare faults into a schedule. */
function specialSchedule(
  schedule: readonly TimedFault[],
  scene: Scene,
  random: Random,
): readonly TimedFault[] {
  const extended = [...schedule];
  const count = MIN_RARE_FAULTS + random.below(MAX_RARE_FAULTS - MIN_RARE_FAULTS + 1);
  for (let left = count; left > 0; left -= 1) {
    const afterMs = Math.round(random.next() * scene.deadMs);
    const [first, ...next] = random.chance(0.2) ? faultPair(scene, random) : [rareFault(scene, random)];
    const following = next.map((fault) => ({ afterMs: PAIR_MS, fault }));
    extended.splice(random.below(extended.length + 1), 0, { afterMs, fault: first }, ...following);
  }
  return extended;
}

/** Returns two faults that hardly ever happen together by chance. */
function faultPair(scene: Scene, random: Random): readonly [Fault, Fault] {
  const node = random.pick(scene.nodes);
  const resource = random.pick(scene.groups.flatMap(({ resources }) => resources)).name;
  const action = "start";
  const pairs: readonly (() => readonly [Fault, Fault])[] = [
    () => [
      { kind: "agent", node, resource, action, trouble: BROKEN },
      { kind: "crash", node, resource },
    ],
    () => [
      { kind: "agent", node, resource, action, trouble: BROKEN },
      { kind: "takeover", node, set: "all" },
    ],
    () => [
      { kind: "stop", node },
      { kind: "fence", by: node, node: random.pick(scene.nodes) },
    ],
    () => [
      { kind: "start", node },
      { kind: "say", node, bytes: 30 },
    ],
  ];
  return random.pick(pairs)();
}

function rareFault(scene: Scene, random: Random): Fault {
  const { nodes, media } = scene;
  const node = random.pick(nodes);
  const of = random.pick(nodes);
  const members = scene.groups.flatMap(({ resources }) => resources);
  const addresses = members.filter(({ tellsElsewhere }) => tellsElsewhere).map(({ name }) => name);
  const isPlaced = scene.placement !== undefined;
  const known = isPlaced ? members.map(({ name }) => name) : ["web", "nginx", "mail"];
  const names = [...known, "nothing"];
  const makers: readonly (() => Fault)[] = [
    // The placement policy cannot continue from a snapshot.
    ...(isPlaced ? [] : [() => ({ kind: "resume", node }) as const]),
    () => ({ kind: "neighbour", node, who: random.pick(NEIGHBOURS) }),
    () => ({ kind: "observe", node, stolenMs: random.pick([0, 5000]), cpuPressure: random.pick([0, 0.9]) }),
    () => ({ kind: "observe", node, suspendedMs: random.pick([100, 2 * scene.deadMs]) }),
    () => ({
      kind: "say",
      node,
      bytes: random.pick([30, 600, 3000, 100_000]),
      ...(random.chance(0.5) && { to: of }),
    }),
    () => ({ kind: "hint", node, of: random.pick([...nodes, "zulu"]), medium: random.pick(media) }),
    () => ({
      kind: "add",
      node,
      name: random.pick([of, scene.around === "ping" ? "gateway" : of, "Not.A-Name-"]),
    }),
    () => ({ kind: "weigh", node, of: random.pick([of, "zulu"]), weight: random.pick([0, 50, -1]) }),
    () => ({ kind: "place", node, of: random.pick([of, "zulu"]), site: random.pick(["north", "south"]) }),
    () => ({ kind: "clean", node, name: random.pick(names) }),
    () => ({ kind: "squat", resource: random.pick(addresses) }),
    () => ({ kind: "go", resource: random.pick(addresses) }),
    () => ({ kind: "agent", node, resource: "nginx", action: "status", trouble: FAILED_STATUS }),
    () => ({ kind: "agent", node, resource: "nginx", action: "warm", trouble: BROKEN }),
    () => ({ kind: "restart", node, name: random.pick(names) }),
    () => ({
      kind: "move",
      node,
      group: random.pick(names),
      ...(random.chance(0.6) && { to: of }),
    }),
    () => ({ kind: "fence", by: node, node: random.pick([of, "gateway"]) }),
    () => ({ kind: "takeover", node, set: "all" }),
    () => ({ kind: "replace", node, afterMs: random.pick([1, scene.deadMs / 4, scene.deadMs / 2]) }),
    () => ({ kind: "replace", node, afterMs: random.pick([1, scene.deadMs / 4, scene.deadMs]) }),
  ];
  return random.pick(makers)();
}

/** Adds what makes a living node look lost, or a lost one alive: short pauses and cuts, firewalls, lost probes, and switches that answer ARP. */
export function withFalseAlarms(
  schedule: readonly TimedFault[],
  random: Random,
  { nodes, deadMs }: Scene,
): readonly TimedFault[] {
  const soon = (fault: Fault): TimedFault => ({ afterMs: Math.round(random.next() * deadMs), fault });
  const alarm = (): readonly Fault[] => {
    const node = random.pick(nodes);
    const peer = random.pick(nodes.filter((name) => name !== node));
    return random.pick<readonly Fault[]>([
      [
        { kind: "freeze", node },
        { kind: "thaw", node },
      ],
      [{ kind: "isolate", node }, { kind: "mend" }],
      [...nodes.map((name) => ({ kind: "isolate", node: name }) as const).slice(0, 2), { kind: "mend" }],
      [{ kind: "cut", left: node, right: peer, medium: "eth0" }],
      [{ kind: "lose-probes", share: random.pick([0, 0.5, 1]) }],
      [{ kind: random.pick(["proxy", "unproxy"]), resource: "web" }],
    ]);
  };
  return schedule.flatMap((one) => (random.chance(0.4) ? [...alarm().map(soon), one] : [one]));
}

/** Adds changes of the cluster state to the faults of a cluster without placement rules. */
export function withRecordChanges(
  schedule: readonly TimedFault[],
  random: Random,
  scene: Scene,
): readonly TimedFault[] {
  const makers = recordMakers(random, scene, () => random.pick(scene.nodes));
  const change = (): TimedFault => ({
    afterMs: Math.round(random.next() * scene.deadMs),
    fault: random.pick(makers)(),
  });
  return schedule.flatMap((one) => (random.chance(0.4) ? [change(), one] : [one]));
}
