// Groups change at random, on one node after the other, while nodes die, stop and return: no resource ever runs on two nodes.
import { describe, expect, it } from "vitest";
import type { GroupSpec } from "@systole/core/ports";
import { random } from "./random-faults.js";
import { SimulatedCluster } from "./simulated-cluster.js";
import { firstSeeds, seeds } from "../seeds.js";

// With the last seed, two nodes are still leaving when the changes end.
const SEEDS = seeds([...firstSeeds(3), 467362869]);
const CHANGES = 15;
const NODES = ["alpha", "bravo", "charlie"];
const FORMER = " (as it was)";
const LONG_MS = 10_000;

interface Version {
  readonly groups: readonly GroupSpec[];
  /** Resources that have changed but keep their names. */
  readonly changed: readonly string[];
}

function group(home: string, names: readonly string[]): GroupSpec {
  return { key: names[0] ?? "", home, resources: names.map((name) => ({ name, agent: "lsb" })) };
}

/** A random change of the configuration that moves no resource from one group to another. */
function changed({ groups }: Version, next: () => number, fresh: () => string): Version {
  const pick = <Item>(items: readonly Item[]): Item => items[Math.floor(next() * items.length)] as Item;
  const victim = pick(groups);
  const names = victim.resources.map(({ name }) => name);
  const at = Math.floor(next() * (names.length + 1));
  const other = (resources: readonly string[], home = victim.home): Version => ({
    groups: groups.map((one) => (one === victim ? group(home, resources) : one)),
    changed: [],
  });
  switch (pick(["add", "remove", "put in", "take out", "alter", "alter", "home"])) {
    case "add":
      return { groups: [...groups, group(pick(NODES), [fresh(), fresh()])], changed: [] };
    case "remove":
      return { groups: groups.length > 1 ? groups.filter((one) => one !== victim) : groups, changed: [] };
    case "put in":
      return other(names.toSpliced(at, 0, fresh()));
    case "take out":
      return names.length > 1 ? other(names.toSpliced(Math.min(at, names.length - 1), 1)) : other(names);
    case "alter":
      return { groups, changed: [pick(names)] };
    default:
      return other(names, pick(NODES));
  }
}

class Life {
  private readonly complaints = new Set<string>();
  /** Nodes that were told to stop, and not started since. */
  private readonly stopped = new Set<string>();
  private readonly cluster: SimulatedCluster;
  private readonly next: () => number;
  private version: Version = {
    groups: [group("alpha", ["one", "two", "three"]), group("bravo", ["four"])],
    changed: [],
  };
  private lastName = 0;

  constructor(seed: number) {
    this.next = random(seed);
    this.cluster = new SimulatedCluster({ nodes: NODES, groups: this.version.groups, seed });
    for (const name of NODES) this.cluster.start(name);
    this.run(5000);
  }

  /** All nodes get a new configuration, at different times. */
  change(): void {
    this.version = changed(this.version, this.next, () => `r${(this.lastName += 1)}`);
    for (const name of NODES.toSorted(() => this.next() - 0.5)) {
      if (this.next() < 0.2) this.mishap();
      this.run(this.next() ** 3 * 2000);
      this.configure(name, this.version);
    }
  }

  /** Waits until the cluster should have settled, and returns everything that was wrong. */
  settle(): readonly string[] {
    const isDown = (name: string): boolean => !this.cluster.node(name).alive;
    const leaving = [...this.stopped].filter((name) => !isDown(name));
    this.runWith(NODES.filter(isDown));
    // A node that was still leaving could not be started the first time.
    if (leaving.length > 0) this.runWith(leaving.filter(isDown));
    const found = [...this.cluster.nodes.values()].flatMap(({ running }) => [...running]);
    const wanted = this.version.groups.flatMap(({ resources }) => resources.map(({ name }) => name));
    const unrest = NODES.map((name) => this.cluster.view(name)).filter(({ stable }) => !stable);
    return [
      ...this.complaints,
      ...NODES.filter(isDown).map((name) => `${name} is down`),
      ...wanted.filter((name) => !found.includes(name)).map((name) => `${name} does not run`),
      ...found.filter((name) => !wanted.includes(name)).map((name) => `${name} runs still`),
      ...unrest.map(({ why }) => why),
    ];
  }

  private runWith(started: readonly string[]): void {
    for (const name of started) this.begin(name);
    this.run(LONG_MS);
  }

  private mishap(): void {
    const name = NODES[Math.floor(this.next() * NODES.length)] ?? "";
    if (!this.cluster.node(name).alive) this.begin(name);
    else if (this.next() < 0.3) this.cluster.kill(name, true);
    else if (this.next() < 0.5) {
      this.stopped.add(name);
      this.cluster.stop(name);
    } else this.cluster.request(name, "standby");
  }

  /** Starts a node with the current configuration. */
  private begin(name: string): void {
    this.stopped.delete(name);
    this.cluster.start(name);
    this.configure(name, { ...this.version, changed: [] });
  }

  private configure(name: string, { groups, changed: others }: Version): void {
    const node = this.cluster.node(name);
    if (!node.alive) return;
    for (const one of others) {
      if (node.running.delete(one)) node.running.add(`${one}${FORMER}`);
      // Operations that are already running belong to the former resource.
      for (const operation of node.operations.values())
        if (operation.resource === one) Object.assign(operation, { resource: `${one}${FORMER}` });
    }
    const former = Object.fromEntries(others.map((one) => [one, `${one}${FORMER}`]));
    this.cluster.offer(node, { kind: "reconfigured", groups, former });
  }

  private run(durationMs: number): void {
    this.cluster.run(durationMs, () => {
      const seen = new Map<string, string>();
      for (const { name, running } of this.cluster.nodes.values())
        for (const resource of [...running].map((one) => one.replace(FORMER, ""))) {
          const other = seen.get(resource);
          if (other !== undefined && other !== name)
            this.complaints.add(`${resource} on ${other} and ${name}`);
          seen.set(resource, name);
        }
    });
  }
}

describe("while groups change", () => {
  it.each(SEEDS)("seed %i: no resource runs twice", (seed) => {
    const life = new Life(seed);
    for (let count = 0; count < CHANGES; count += 1) life.change();
    expect(life.settle()).toEqual([]);
  });
});
