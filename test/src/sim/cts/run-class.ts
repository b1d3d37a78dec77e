// Runs a class of heartbeat's or Pacemaker's test suite (CTS) on a simulated cluster, with audits while it runs and after it.
import type { GroupSpec } from "@systole/core/ports";
import {
  allChecks,
  clusterOf,
  Complaints,
  endFaults,
  Random,
  unrest,
  type Scene,
  type SimulatedCluster,
  type Stage,
  type Protection,
} from "@systole/sim";
import { AUTHENTICATOR } from "../simulated-cluster.js";

const PATIENCE_MS = 90_000;

/** What a class can do to its cluster, as an operator or as a fault, and the check that the cluster has settled. */
export class SimCts {
  constructor(
    readonly cluster: SimulatedCluster,
    readonly scene: Scene,
  ) {}

  get names(): readonly string[] {
    return this.scene.nodes;
  }

  get groups(): readonly GroupSpec[] {
    return this.scene.groups;
  }

  others(name: string): readonly string[] {
    return this.names.filter((other) => other !== name);
  }

  running(): readonly string[] {
    return this.names.filter((name) => this.cluster.nodes.get(name)?.alive === true);
  }

  start(...names: readonly string[]): void {
    for (const name of names) if (!this.running().includes(name)) this.cluster.start(name);
  }

  /** Stops nodes in order, and returns when their daemons have ended. */
  stop(...names: readonly string[]): void {
    for (const name of names) if (this.running().includes(name)) this.cluster.stop(name);
    this.wait(`${names.join(" and ")} to stop`, () => names.every((name) => !this.running().includes(name)));
  }

  pause(ms: number): void {
    this.cluster.run(ms);
  }

  wait(what: string, holds: () => boolean): number {
    const { cluster, scene } = this;
    const sinceMs = cluster.nowMs;
    while (!holds()) {
      if (cluster.nowMs - sinceMs > PATIENCE_MS) throw new Error(`waits for ${what}, and for nothing`);
      cluster.run(scene.keepaliveMs / 2);
    }
    return cluster.nowMs - sinceMs;
  }

  must(what: string, holds: boolean): void {
    if (!holds) throw new Error(`it must be so that ${what}, and is not`);
  }

  /** Waits until the running daemons are stable and agree, and every group is served once, or not at all without quorum. */
  rest(): void {
    let wrong: readonly string[] = [];
    try {
      this.wait("rest", () => (wrong = this.unrest()).length === 0);
    } catch (error) {
      throw new Error(wrong.join("; "), { cause: error });
    }
  }

  /** True when the running nodes may serve after the others have stopped in order or lost their power. */
  mayServe(): boolean {
    const running = this.running().length;
    return this.scene.around === "majority" ? 2 * running > this.names.length : running > 0;
  }

  /** The nodes with a running daemon that run the whole group. */
  ownersOf({ resources }: GroupSpec): readonly string[] {
    const runs = (name: string): boolean =>
      resources.every((one) => this.cluster.node(name).running.has(one.name));
    return this.running().filter(runs);
  }

  private unrest(): readonly string[] {
    const { cluster } = this;
    const running = this.running();
    const views = running.map((name) => ({ name, view: cluster.view(name) }));
    const unstable = views.flatMap(({ name, view }) => (view.stable ? [] : [`${name}: ${view.why}`]));
    const lonely = views.flatMap(({ name, view }) => {
      const heard = view.nodes.filter(({ state }) => state === "active").map((node) => node.name);
      return running.every((other) => heard.includes(other))
        ? []
        : [`${name} reaches ${heard.join(" ")} alone`];
    });
    const places = this.groups.flatMap((group) => {
      const owners = this.ownersOf(group).join(" and ") || "nobody";
      const said = new Set(views.map(({ view }) => ownerIn(view.groups, group.key)));
      const isServed = this.mayServe() ? said.size === 1 && said.has(owners) : owners === "nobody";
      const isRight = isServed && (owners !== "nobody" || !this.mayServe());
      return isRight ? [] : [`${group.key} is on ${owners}, and is said to be on ${[...said].join(" and ")}`];
    });
    return [...unstable, ...lonely, ...places];
  }
}

function ownerIn(
  groups: readonly { readonly key: string; readonly owner: string | undefined }[],
  key: string,
): string {
  return groups.find((group) => group.key === key)?.owner ?? "nobody";
}

/** A class of CTS. */
export interface SimClass {
  /** The name in the catalogue of heartbeat or Pacemaker. */
  readonly name: string;
  readonly of: "heartbeat" | "Pacemaker" | "both";
  /** Performs the class, and throws when it does not have its expected result. The audits follow. */
  readonly perform: (cts: SimCts, random: Random) => void;
  /** The kinds of quorum or fencing that the class can run with. Absent: any. */
  readonly around?: readonly Protection[];
  /** Absent: one medium. */
  readonly media?: readonly string[];
  /** Builds a special cluster. Absent: the usual one for the scene. */
  readonly stage?: (scene: Scene, seed: number) => Stage;
}

/** The names in an order that depends on the seed. */
export function shuffled(random: Random, names: readonly string[]): readonly string[] {
  const left = [...names];
  return names.map(() => left.splice(random.below(left.length), 1)).flat();
}

/** At least one of the names, but not all. */
export function someOf(random: Random, names: readonly string[]): readonly string[] {
  return shuffled(random, names).slice(0, 1 + random.below(names.length - 1));
}

/** Large clusters are rare, because they take longer. */
const SIZES = [2, 3, 2, 3, 5];
const NAMES = ["alpha", "bravo", "charlie", "delta", "echo"];

interface ClassRun {
  readonly scene: Scene;
  /** Everything that was wrong; empty when the class passes. */
  readonly wrong: readonly string[];
  readonly simulatedMs: number;
}

export function runClass(cls: SimClass, seed: number): ClassRun {
  const random = new Random(seed);
  const scene = sceneOf(cls, random, SIZES[seed % SIZES.length] ?? 2);
  const { cluster, witness } =
    cls.stage?.(scene, random.seed()) ?? clusterOf(scene, random.seed(), AUTHENTICATOR);
  const complaints = new Complaints();
  cluster.observers.push(...allChecks(cluster, scene.around, complaints));
  const cts = new SimCts(cluster, scene);
  const wrong: string[] = [];
  try {
    cts.start(...scene.nodes);
    cts.rest();
    // Until every resource has been monitored once.
    cts.pause(20);
    cls.perform(cts, random);
    endFaults(cluster, witness);
    cts.start(...scene.nodes);
    cts.rest();
    // Nothing may change any more.
    cts.pause(2 * scene.deadMs);
    wrong.push(...unrest(cluster), ...strayed(cts));
  } catch (error) {
    wrong.push(error instanceof Error ? error.message : String(error));
  }
  wrong.push(...complaints.list().map(({ check, atMs, what }) => `${check}, at ${atMs} ms: ${what}`));
  return { scene, wrong, simulatedMs: cluster.nowMs };
}

/** Groups that are not on their home node although failback is on. */
function strayed(cts: SimCts): readonly string[] {
  if (cts.scene.failback === "off") return [];
  return cts.groups.flatMap((group) => {
    const owners = cts.ownersOf(group).join();
    return owners === group.home ? [] : [`${group.key} is on ${owners}, and its home is ${group.home}`];
  });
}

/** Two groups with different home nodes, each with an address and a service. */
function sceneOf({ around, media = ["eth0"] }: SimClass, random: Random, count: number): Scene {
  const nodes = NAMES.slice(0, count);
  const known = around ?? ["nothing", "ping", "fencing", "witness", "majority"];
  const possible = known.filter((one) => one !== "majority" || count > 2);
  const rules = { monitorEveryMs: 1000, failureTimeoutMs: 10_000 };
  const groups = nodes.slice(0, 2).map((home, index) => ({
    key: `ip${index}`,
    home,
    resources: [
      { name: `ip${index}`, agent: "ipaddr", rules, tellsElsewhere: true },
      { name: `web${index}`, agent: "nginx", rules },
    ],
  }));
  return {
    around: random.pick(possible),
    nodes,
    groups,
    failback: random.chance(0.7) ? "on" : "off",
    keepaliveMs: 250,
    deadMs: 1000,
    media,
    operationMs: random.pick([10, 100]),
  };
}
