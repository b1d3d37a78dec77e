// One round: a cluster from the table of planned changes lives through a few faults, and after each its status is compared with what a client sees.
import type { Attempt } from "../answer-log.js";
import { Cluster } from "../changes/cluster.js";
import { isPromotable, type Name, WEB } from "../changes/setup-files.js";
import { DIMENSIONS, type Setup, setupName, table } from "../changes/table.js";
import { Dice } from "../cts/dice.js";
import { askStatus, type StatusDocument } from "../daemon-status.js";
import { LabPower } from "../power.js";
import { LabError, monotonicMs, pause, waitFor } from "../wait.js";
import { type Fault, FAULTS, MOUNT_DISKS } from "./faults.js";

const STEPS = 4;
const DEADTIME_SECONDS = 4;
/** Every fault is noticed within this time. Only a fence device is tested more rarely. */
const NOTICED_MS = { fencing: 80_000, other: 25_000 } as const;
/** The status may differ from what the client sees for this long. */
const SETTLED_MS = 60_000;
/** Status and client must agree for this long, which is more than the cluster needs to react to a silent node. */
const AGREED_MS = 8000;
const LOOK_EVERY_MS = 1000;

interface Chosen {
  readonly name: string;
  readonly node: Name;
  readonly fault: Fault;
}

const CELLS = table();
const ONLY = new RegExp(process.env.SYSTOLE_CHAOS_FAULTS ?? "");

export class Round {
  /** What was done, for people. */
  readonly story: string[] = [];
  readonly counts = { faults: 0, lossesWhileStable: 0 };
  private readonly dice: Dice;
  private cluster!: Cluster;
  private power!: LabPower<Name>;
  private attempts: readonly Attempt[] = [];
  private seen = "";

  constructor(seed: number) {
    this.dice = new Dice(seed, "machine-faults");
  }

  /** Throws LabError when a rule is broken. */
  async run(): Promise<void> {
    const setup = this.randomSetup();
    const fittings = Object.entries(setup.fittings ?? {}).flatMap(([name, has]) =>
      has === true ? name : [],
    );
    this.story.push([setupName(setup), ...fittings].join(" "));
    const cluster = (this.cluster = await Cluster.open(setup));
    const { lab, names } = cluster;
    const forget = `ip address del ${WEB}/24 dev eth0; nft flush ruleset; rm -rf /run/systole /run/*.pid* /run/role`;
    const afterPowerLoss = async (name: Name): Promise<void> =>
      void (await lab.node(name).host.run(["sh", "-c", forget]));
    this.power = new LabPower({ names, node: (name) => lab.node(name), afterPowerLoss });
    try {
      this.attempts = lab.askAlways(WEB, 1000, 200);
      for (let step = 0; step < STEPS; step += 1) await this.step();
    } catch (error) {
      throw new LabError([String(error), ...this.story, cluster.logs()].join("\n"));
    } finally {
      this.power.close();
      await lab.close();
    }
  }

  private randomSetup(): Setup {
    const { dice } = this;
    const rules = dice.one(DIMENSIONS.rules);
    const { act: _, ...setup } = dice.one(CELLS.filter((cell) => cell.rules === rules));
    const [secondNetwork, fencing, check] = [dice.isHead(), dice.number(4) === 0, dice.isHead()];
    const fittings = {
      deadtimeSeconds: DEADTIME_SECONDS,
      pingNode: true,
      secondNetwork,
      fencing,
      check: check && setup.rules === "placement" && !isPromotable(setup),
      prepare: MOUNT_DISKS,
    };
    return { ...setup, fittings };
  }

  private async step(): Promise<void> {
    const { cluster } = this;
    const chosen = this.randomFaults(this.server());
    const beganMs = monotonicMs();
    const undos = [];
    for (const { name, node, fault } of chosen) {
      this.note(`${node}: ${name}`);
      undos.unshift(await fault.begin(cluster, node));
      this.counts.faults += 1;
    }
    const witnesses = cluster.names.filter(
      (name) => !chosen.some((one) => one.node === name && one.fault.isolates),
    );
    await this.statusAgreesWithClient(witnesses);
    if (chosen.length === 1 && chosen[0]?.name !== "fence device refuses") await this.served("one fault");
    if (await this.staysStable(beganMs)) {
      const server = this.server();
      this.note(`the status is stable; ${server} loses its power`);
      await this.power.switchOff(server);
      await pause(1000);
      await this.served("the loss of the serving node");
      this.counts.lossesWhileStable += 1;
    }
    this.note("all faults end");
    for (const undo of undos) await undo();
    await this.recovered();
  }

  /** One fault, or two. At most one node is cut off, so that the others can know what the client sees. */
  private randomFaults(server: Name): readonly Chosen[] {
    const { dice, cluster } = this;
    const possible = Object.entries(FAULTS).flatMap(([part, faults]) =>
      Object.entries(faults).flatMap(([name, fault]) =>
        fault.needs?.(cluster.setup) === false || !ONLY.test(`${part}: ${name}`) ? [] : { part, name, fault },
      ),
    );
    const [first, second] = [0, 1].map(() => {
      const one = dice.one(possible);
      const spare = dice.one(cluster.names.filter((name) => name !== server));
      return { ...one, node: dice.isHead() || one.fault.ofSpare === true ? spare : server };
    });
    if (first === undefined || second === undefined) return [];
    const clash = first.part === second.part && (first.node === second.node || first.part === "card");
    return dice.isHead() || clash ? [first] : [first, second];
  }

  /** The first rule. */
  private async statusAgreesWithClient(witnesses: readonly Name[]): Promise<void> {
    await this.holdsFor(AGREED_MS, "the status to say what the client sees", async () => {
      const statuses = await this.statuses(witnesses);
      return statuses.every((status) => saysServed(status) === this.isAnswered());
    });
  }

  /** The condition of the second rule. */
  private async staysStable(sinceMs: number): Promise<boolean> {
    const noticedMs = this.cluster.setup.fittings?.fencing === true ? NOTICED_MS.fencing : NOTICED_MS.other;
    while (await this.isStable("some")) {
      if (monotonicMs() > sinceMs + noticedMs) return true;
      await pause(LOOK_EVERY_MS);
    }
    return false;
  }

  private served(after: string): Promise<void> {
    return this.holdsFor(2000, `answers after ${after}`, async () => {
      await this.statuses(this.cluster.names);
      return this.isAnswered();
    });
  }

  /** Without any command of an operator. */
  private async recovered(): Promise<void> {
    await this.holdsFor(3000, "a stable cluster after the end of all faults", async () => {
      for (const node of this.cluster.nodes)
        if (this.power.isOff(node.name)) await this.power.switchOn(node.name);
      return (await this.isStable("every")) && this.isAnswered();
    });
  }

  private async isStable(which: "some" | "every"): Promise<boolean> {
    const { names } = this.cluster;
    const statuses = await this.statuses(names);
    return statuses.length === names.length && statuses[which](({ alerts }) => alerts?.length === 0);
  }

  /** Of the daemons that answer, as `systole status` gets them. */
  private async statuses(names: readonly Name[]): Promise<readonly StatusDocument[]> {
    const all = await Promise.all(
      names.map((name) => askStatus(this.cluster.lab.node(name).host, { peers: true })),
    );
    const statuses = all.filter((status) => status !== undefined);
    const lines = statuses.map(
      ({ node, why, alerts = [] }) => `\n  ${node}: ${why} [${alerts.map(({ text }) => text).join("; ")}]`,
    );
    this.seen = `the client has ${JSON.stringify(this.attempts.at(-1))}${lines.join("")}`;
    return statuses;
  }

  private isAnswered(): boolean {
    return this.attempts.at(-1)?.answeredBy !== undefined;
  }

  private server(): Name {
    const [holder] = this.cluster.lab.holdersOf(WEB);
    if (holder === undefined) throw new LabError(`no node has the address; ${this.seen}`);
    return holder;
  }

  private async holdsFor(forMs: number, what: string, holds: () => Promise<boolean>): Promise<void> {
    let sinceMs = monotonicMs();
    const probe = async (): Promise<boolean> => {
      if (!(await holds())) sinceMs = monotonicMs();
      return monotonicMs() - sinceMs >= forMs;
    };
    await waitFor(what, probe, {
      timeoutMs: SETTLED_MS + forMs,
      everyMs: LOOK_EVERY_MS,
      describe: () => this.seen,
    });
  }

  private note(what: string): void {
    this.story.push(`${new Date().toISOString()} ${what}`);
  }
}

function saysServed({ alerts = [] }: StatusDocument): boolean {
  return !alerts.some(({ level, name }) => level === "outage" || name === "group-moving");
}
