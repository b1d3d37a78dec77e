// A life that holds the forecast to its word. Faults and commands leave the cluster in some state. Then those faults end that no node can know of,
// such as an agent that would fail, and a trial follows. Dead nodes, modes, bans, obstacles, full disks and the state of the witness stay,
// and one way through the network may be cut.
import type { Loss } from "@systole/core/engine";
import { errorText, type RecordChange } from "@systole/core/ports";
import {
  befall,
  clusterOf,
  Complaints,
  endFaults,
  type Fault,
  Random,
  randomSchedule,
  type Scene,
} from "@systole/sim";
import { lifeOfSeed } from "../lives/life-of-seed.js";
import { DEAD_MS, JoinedCluster, MACHINES } from "../agreement/joined-cluster.js";
import { AUTHENTICATOR } from "../simulated-cluster.js";
import {
  checkWitness,
  command,
  DEATHS,
  forecastOn,
  living,
  served,
  type Setting,
  wrongAmong,
} from "./trial.js";

/** By the last digit of the seed. `joined`: a cluster of `init` whose nodes join and are deleted. */
const KINDS = [
  "watchdog",
  "init",
  "joined",
  "init",
  "placed",
  "init",
  "joined",
  "home",
  "init",
  "placed",
] as const;
const TRIALS = 5;
/** More take long, and show nothing else. */
const MAX_NODES = 5;
/** Time for the operations of agents that hang, and for the next monitor. */
const SETTLE_MS = 12_000;

export function forecastLife(seed: number) {
  const life = new ForecastLife(seed);
  const { cluster } = life.setting;
  const complaints = new Complaints();
  try {
    for (let trial = 0; trial < TRIALS && complaints.list().length === 0; trial += 1) {
      life.disturb();
      for (const what of life.trial()) complaints.add("forecast", cluster.nowMs, what);
    }
  } catch (error) {
    complaints.add("halt", cluster.nowMs, errorText(error));
  }
  const views = living(life.setting).flatMap(({ name, engine }) => {
    const { nodes, groups, agreement } = engine.view();
    return [
      `${name} sees ${nodes.map((one) => `${one.name} ${one.state}`).join(", ")}: ${JSON.stringify(agreement)}`,
      ...groups.map(({ key, state, owner = "no node", why }) => `  ${key} ${state} on ${owner}: ${why}`),
    ];
  });
  return {
    nodes: life.scene.nodes.length,
    around: life.scene.around,
    simulatedMs: cluster.nowMs,
    frames: cluster.network.carried,
    faults: [...life.counts],
    complaints: complaints.list(),
    story: [...life.story, ...views],
  };
}

class ForecastLife {
  readonly scene: Scene;
  readonly setting: Setting;
  readonly story: string[] = [];
  readonly counts = new Map<string, number>();
  private readonly random: Random;
  private readonly ofCuts: Random;

  constructor(seed: number) {
    this.random = new Random(seed);
    this.ofCuts = new Random(seed + 1);
    const kind = KINDS[seed % KINDS.length];
    const { heartbeats: _, ...scene } = lifeOfSeed(
      seed,
      AUTHENTICATOR,
      kind === "joined" ? "init" : kind === "home" ? undefined : kind,
    ).scene;
    const obstacles = new Map<string, string>();
    if (kind === "joined") {
      const hasWitness = this.random.chance(0.5);
      const cluster = new JoinedCluster(hasWitness ? "witness" : "init", scene.nodes.length, seed);
      this.scene = {
        ...scene,
        around: hasWitness ? "witness" : "majority",
        groups: cluster.plan.groups,
        deadMs: DEAD_MS,
      };
      this.setting = {
        cluster,
        witness: hasWitness ? cluster.witness : undefined,
        deadMs: DEAD_MS,
        obstacles,
      };
    } else {
      this.scene = { ...scene, nodes: scene.nodes.slice(0, MAX_NODES) };
      this.setting = { ...clusterOf(this.scene, seed, AUTHENTICATOR), deadMs: scene.deadMs, obstacles };
      for (const name of this.scene.nodes) this.setting.cluster.start(name);
      this.setting.cluster.run(2 * scene.deadMs);
    }
    this.story.push(`${kind}: ${JSON.stringify(this.scene)}`);
  }

  disturb(): void {
    const {
      random,
      setting: { cluster, witness },
    } = this;
    endFaults(cluster, random.chance(0.6) ? witness : undefined);
    for (const node of this.members())
      if (!cluster.node(node).alive && random.chance(0.8)) this.apply({ kind: "start", node });
    const schedule = randomSchedule(random, { ...this.scene, nodes: this.members() });
    for (const { afterMs, fault } of schedule.slice(0, random.below(6))) {
      cluster.run(afterMs);
      if (random.chance(0.5)) random.pick(this.deeds())();
      else this.apply(fault);
    }
  }

  /** Returns what the forecast got wrong. */
  trial(): readonly string[] {
    const { random, setting } = this;
    if (!this.settle()) return [];
    const silences = checkWitness(setting);
    // That is a reason for an alarm that ends by itself.
    if ([...silences.values()].includes("it grants nothing yet") || living(setting).length === 0) return [];
    const asked = random.pick(living(setting));
    const [loss, before] = [this.lossFor(asked.name), served(setting)];
    // A node that reaches no other cannot tell whether they live, so it must raise an alarm.
    const { network } = setting.cluster;
    const others = living(setting).flatMap(({ name }) => (name === asked.name ? [] : name));
    const isBlind =
      others.length > 0 &&
      !others.some((name) => network.reaches(name, asked.name) && network.reaches(asked.name, name));
    const forecast = forecastOn(setting, asked.name, loss, silences).filter(
      ({ group, servedBy, blocker }) =>
        servedBy.length > 0 && before.includes(group) && !(isBlind && blocker),
    );
    if (forecast.length === 0) return [];
    this.note("question", { to: asked.name, loss, forecast });
    // Without a quorum, a node that is cut off goes on, and may fence the others.
    const deaths = DEATHS.filter((kind) => kind !== "isolate" || setting.cluster.plan.quorums.size > 0);
    if (loss.how === "lost")
      this.apply(
        loss.name === "witness"
          ? { kind: "witness", does: "go" }
          : { kind: random.pick(deaths), node: loss.name },
      );
    else if (!command(setting, loss, asked.name)) return [];
    this.note(`${forecast.some(({ blocker }) => blocker) ? "alarm" : "safe"} if ${loss.how}`);
    return wrongAmong(forecast, setting, loss.how === "lost" ? loss.name : undefined);
  }

  /** Returns whether the groups have come to rest. */
  private settle(): boolean {
    const { setting } = this;
    const { cluster, obstacles, deadMs } = setting;
    endFaults(cluster, undefined);
    // A daemon may be about to be replaced.
    cluster.run(1);
    for (const node of living(setting)) {
      const resource = obstacles.get(node.name);
      cluster.offer(node, {
        kind: "obstacles.changed",
        obstacles: resource === undefined ? [] : [[resource, "no link"]],
      });
    }
    this.cutPath();
    if (this.random.chance(0.7)) checkWitness(setting);
    cluster.run(Math.max(SETTLE_MS, 4 * deadMs) + this.random.below(deadMs));
    // A forecast does not look ahead to the end of a ban.
    return living(setting).every(({ engine }) =>
      engine.view().record?.wishes.every(({ forMs }) => forMs === undefined),
    );
  }

  /** In some trials two nodes do not reach each other, or one does not reach the witness. */
  private cutPath(): void {
    const { ofCuts: random, setting } = this;
    const ends = [...living(setting).map(({ name }) => name), ...(setting.witness ? ["witness"] : [])];
    if (ends.length < 3 || !random.chance(0.4)) return;
    const from = random.pick(ends);
    const to = random.pick(ends.filter((name) => name !== from));
    this.apply(random.chance(0.5) ? { kind: "half-cut", from, to } : { kind: "cut", left: from, right: to });
  }

  private lossFor(asked: string): Loss {
    const { random, setting } = this;
    const { name } = random.pick(living(setting));
    const { key: group, resources } = random.pick(this.scene.groups);
    const mayDelete = setting.cluster instanceof JoinedCluster && name !== asked;
    return random.pick<Loss>([
      { how: "lost", name },
      { how: "lost", name },
      { how: "lost", name: setting.witness === undefined ? name : "witness" },
      { how: mayDelete ? "deleted" : "lost", name },
      { how: "stopped", name },
      { how: random.pick(["standby", "maintenance"] as const), name },
      { how: resources[0]?.canPromote === true && random.chance(0.5) ? "ban-promotion" : "ban", name, group },
    ]);
  }

  /** What operators and machines do besides the faults of other lives. */
  private deeds(): readonly (() => void)[] {
    const {
      random,
      setting: { cluster, obstacles },
    } = this;
    const [node, other] = [random.pick(this.members()), random.pick(this.members())];
    const { key: group } = random.pick(this.scene.groups);
    const record = (change: RecordChange) => () => this.apply({ kind: "record", node, change });
    return [
      record({ kind: "mode", node: other, mode: "online" }),
      record({ kind: "clear" }),
      record({ kind: "disable", group, on: random.chance(0.3) }),
      record({ kind: "maintenance", group, on: random.chance(0.3) }),
      record({ kind: "revoke", wish: { kind: "ban", group, node: other } }),
      () => this.apply({ kind: "move", node, group, to: other }),
      () => this.apply({ kind: "restart", node, name: group }),
      () => this.apply({ kind: "replace", node, afterMs: 1 }),
      () => this.apply({ kind: "witness", does: random.pick(["go", "forget"] as const) }),
      () => (["power-off", "lose-disk", "start"] as const).forEach((kind) => this.apply({ kind, node })),
      () => {
        if (!obstacles.delete(node)) obstacles.set(node, "web");
        this.note("obstacles", [...obstacles.keys()]);
      },
      () => {
        cluster.node(node).flushMs = random.pick([5, Infinity]);
        this.note("disk", `${node} ${cluster.node(node).flushMs}`);
      },
      () => this.join(node),
    ];
  }

  private join(by: string): void {
    const { cluster } = this.setting;
    const node = MACHINES.find((name) => !cluster.nodes.has(name));
    if (
      !(cluster instanceof JoinedCluster) ||
      node === undefined ||
      !living(this.setting).includes(cluster.node(by))
    )
      return;
    const change = cluster.memberChange(by, { join: { node, key: node } });
    if (cluster.answerTo(cluster.change(by, change)) !== "done") return;
    cluster.install(node, change.text);
    this.note("join", node);
  }

  private members(): readonly string[] {
    const { cluster } = this.setting;
    if (!(cluster instanceof JoinedCluster)) return this.scene.nodes;
    const records = [...cluster.nodes.keys()].map((name) => cluster.record(name));
    return [...cluster.nodes.keys()].filter((name) =>
      records.every(({ deleted = {} }) => !(name in deleted)),
    );
  }

  private apply(fault: Fault): void {
    if (befall(this.setting.cluster, fault, this.setting.witness)) this.note(fault.kind, fault);
  }

  private note(kind: string, details: unknown = ""): void {
    this.counts.set(kind, (this.counts.get(kind) ?? 0) + 1);
    this.story.push(`${Math.round(this.setting.cluster.nowMs)} ms: ${kind} ${JSON.stringify(details)}`);
  }
}
