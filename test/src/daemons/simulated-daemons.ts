// Whole daemons on simulated machines, driven by the real command line.
import { Lan } from "./machine/lan.js";
import { type Entry, SimulatedMachine, type Site } from "./machine/machine.js";
import { loadProduct } from "./machine/product.js";
import { World } from "./machine/world.js";

export const ADDRESS = "192.0.2.10";
export const YAML = "/etc/ha.d/systole.yaml";
export const AGREED = `${YAML}.agreed`;
const NAMES = ["alpha", "bravo", "charlie", "delta", "echo"];
const LOOK_EVERY_MS = 250;

export interface Setup {
  readonly seed?: number;
  readonly hasSystemd?: boolean;
  /** The options of `systole init`. */
  readonly init?: string;
}

export class SimulatedDaemons implements Site {
  readonly world: World;
  readonly lan = new Lan();
  readonly log: Entry[] = [];
  readonly crashes: string[] = [];
  /** Those that a test has used so far. */
  readonly machines: SimulatedMachine[] = [];

  private constructor(private readonly setup: Setup) {
    this.world = new World(setup.seed ?? 1);
  }

  /** Machines without a cluster. */
  static async fresh(setup: Setup = {}): Promise<SimulatedDaemons> {
    await loadProduct();
    return new SimulatedDaemons(setup);
  }

  /** The cluster of the README, as `init` and `join` make it: the group `web`, which alpha serves. */
  static async joined(count: number, setup: Setup = {}): Promise<SimulatedDaemons> {
    const cluster = await SimulatedDaemons.fresh(setup);
    let said = await cluster.alpha.must(
      `init --yes ${setup.init ?? `--preset vm --address ${ADDRESS} --service nginx`}`,
    );
    for (const name of NAMES.slice(1, count)) said = await cluster.machine(name).must(joinLine(said));
    return cluster;
  }

  get alpha(): SimulatedMachine {
    return this.machine("alpha");
  }

  get bravo(): SimulatedMachine {
    return this.machine("bravo");
  }

  get charlie(): SimulatedMachine {
    return this.machine("charlie");
  }

  get delta(): SimulatedMachine {
    return this.machine("delta");
  }

  /** alpha has 192.0.2.1, bravo 192.0.2.2, and so on. It is installed at its first use. */
  machine(name: string): SimulatedMachine {
    return this.machines.findLast((one) => one.name === name) ?? this.install(name);
  }

  /** A new machine. An earlier one of that name stays as it is. */
  install(name: string, address = `192.0.2.${NAMES.indexOf(name) + 1}`): SimulatedMachine {
    const machine = new SimulatedMachine(this, name, address, this.setup.hasSystemd);
    this.machines.push(machine);
    return machine;
  }

  /** The machines on which a client would reach the service now. */
  servers(address = ADDRESS, port = 80): readonly string[] {
    return this.lan
      .holders(address)
      .flatMap((card) => (card.listenerCount(`tcp/${port}@*`) > 0 ? card.name : []));
  }

  pass(ms: number): Promise<void> {
    return this.world.pass(ms);
  }

  /** Lets time pass until `check` neither throws nor returns false. */
  async until(check: () => unknown, withinMs = 60_000): Promise<void> {
    for (const endMs = this.world.nowMs + withinMs; ; await this.pass(LOOK_EVERY_MS))
      try {
        if ((await check()) !== false) return;
        throw new Error(`not within ${withinMs} ms: ${String(check)}`);
      } catch (error) {
        if (this.world.nowMs >= endMs) throw error;
      }
  }

  events(name: string, sinceMs = 0): readonly Entry[] {
    return this.log.filter((entry) => entry.name === name && entry.atMs >= sinceMs);
  }

  /** The logs of all machines, for people. */
  story(): readonly string[] {
    const plain = (_key: string, value: unknown): unknown => (value instanceof Error ? String(value) : value);
    return this.log.map(
      ({ atMs, machine, name, fields }) =>
        `${(atMs / 1000).toFixed(3)} ${machine} ${name} ${JSON.stringify(fields, plain)}`,
    );
  }
}

/** The command that `init`, `invite` or `join` has printed for the next machine. */
export function joinLine(said: string): string {
  return `${/systole (join \S+ [0-9a-f]{32}.*)/.exec(said)?.[1]} --yes`;
}
