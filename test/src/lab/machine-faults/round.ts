// One round: a cluster from the table of planned changes lives through a few faults, and after each its status is compared with what a client sees.
import type { Attempt } from "../../lab-kit/answer-log.js";
import type { StatusDocument } from "../../lab-kit/daemon-status.js";
import { Dice } from "../../lab-kit/dice.js";
import { faultText, isolates, type LabFault } from "../../lab-kit/faults.js";
import type { Lab } from "../../lab-kit/lab.js";
import { WEB } from "../../lab-kit/machine-files.js";
import { POWER_REFUSES } from "../../lab-kit/power.js";
import { LabError, monotonicMs, pause, waitFor } from "../../lab-kit/wait.js";
import { openSetup } from "../changes/cluster.js";
import { isPromotable } from "../changes/setup-files.js";
import { DIMENSIONS, type Setup, setupName, table } from "../changes/table.js";
import { MOUNT_DISKS, possibleFaults } from "./faults.js";

const STEPS = 4;
const DEADTIME_SECONDS = 4;
/** Every fault is noticed within this time. Only a fence device is tested more rarely. */
const NOTICED_MS = { fencing: 80_000, other: 25_000 } as const;
/** The status may differ from what the client sees for this long. */
const SETTLED_MS = 60_000;
/** Status and client must agree for this long, which is more than the cluster needs to react to an unreachable node. */
const AGREED_MS = 8000;
const LOOK_EVERY_MS = 1000;

const CELLS = table();
const ONLY = new RegExp(process.env.SYSTOLE_CHAOS_FAULTS ?? "");

export class Round {
  /** What was done, for people. */
  readonly story: string[] = [];
  readonly counts = { faults: 0, lossesWhileStable: 0 };
  private readonly dice: Dice;
  private lab!: Lab;
  private setup!: Setup;
  private attempts: readonly Attempt[] = [];
  private seen = "";

  constructor(seed: number) {
    this.dice = new Dice(seed, "machine-faults");
  }

  /** Throws LabError when a rule is broken. */
  async run(): Promise<void> {
    const setup = (this.setup = this.randomSetup());
    const fittings = Object.entries(setup.fittings ?? {}).flatMap(([name, has]) =>
      has === true ? name : [],
    );
    this.story.push([setupName(setup), ...fittings].join(" "));
    const lab = (this.lab = await openSetup(setup));
    try {
      this.attempts = lab.askAlways(WEB, 1000, 200);
      for (let step = 0; step < STEPS; step += 1) await this.step();
    } catch (error) {
      throw new LabError([String(error), ...this.story, lab.logs(45)].join("\n"));
    } finally {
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
    const { lab } = this;
    const chosen = this.randomFaults(this.server());
    const beganMs = monotonicMs();
    for (const fault of chosen) this.note(faultText(fault));
    await lab.inject(...chosen);
    this.counts.faults += chosen.length;
    const witnesses = lab.names.filter((name) => !chosen.some((fault) => isolates(fault, name)));
    await this.statusAgreesWithClient(witnesses);
    if (chosen.length === 1 && !chosen.some((fault) => "path" in fault && fault.path === POWER_REFUSES))
      await this.served("one fault");
    if (await this.staysStable(beganMs)) {
      const server = this.server();
      this.note(`the status is stable; ${server} loses its power`);
      await lab.inject({ kind: "power-off", node: server });
      await pause(1000);
      await this.served("the loss of the serving node");
      this.counts.lossesWhileStable += 1;
    }
    this.note("all faults end");
    await lab.end(...chosen.toReversed());
    await this.recovered();
  }

  /** One fault, or two. At most one node is cut off, so that the others can know what the client sees. */
  private randomFaults(server: string): readonly LabFault[] {
    const { dice, lab } = this;
    const [first, second] = [0, 1].map(() => {
      const node = dice.isHead() ? dice.one(lab.names.filter((name) => name !== server)) : server;
      const possible = Object.entries(possibleFaults(this.setup, node, node !== server)).flatMap(
        ([part, faults]) => faults.map((fault) => ({ part, node, fault })),
      );
      return dice.one(possible.filter(({ part, fault }) => ONLY.test(`${part}: ${faultText(fault)}`)));
    });
    if (first === undefined || second === undefined) return [];
    const clash = first.part === second.part && (first.node === second.node || first.part === "card");
    return dice.isHead() || clash ? [first.fault] : [first.fault, second.fault];
  }

  /** The first rule. */
  private async statusAgreesWithClient(witnesses: readonly string[]): Promise<void> {
    await this.holdsFor(AGREED_MS, "the status to say what the client sees", async () => {
      const statuses = await this.statuses(witnesses);
      return statuses.every((status) => saysServed(status) === this.isAnswered());
    });
  }

  /** The condition of the second rule. */
  private async staysStable(sinceMs: number): Promise<boolean> {
    const noticedMs = this.setup.fittings?.fencing === true ? NOTICED_MS.fencing : NOTICED_MS.other;
    while (await this.isStable("some")) {
      if (monotonicMs() > sinceMs + noticedMs) return true;
      await pause(LOOK_EVERY_MS);
    }
    return false;
  }

  private served(after: string): Promise<void> {
    return this.holdsFor(2000, `answers after ${after}`, async () => {
      await this.statuses(this.lab.names);
      return this.isAnswered();
    });
  }

  /** Without any command of an operator. */
  private async recovered(): Promise<void> {
    await this.holdsFor(3000, "a stable cluster after the end of all faults", async () => {
      for (const node of this.lab.names)
        if (this.lab.power.isOff(node)) await this.lab.inject({ kind: "start", node });
      return (await this.isStable("every")) && this.isAnswered();
    });
  }

  private async isStable(which: "some" | "every"): Promise<boolean> {
    const { names } = this.lab;
    const statuses = await this.statuses(names);
    return statuses.length === names.length && statuses[which](({ alerts }) => alerts?.length === 0);
  }

  /** Of the daemons that answer, as `systole status` gets them. */
  private async statuses(names: readonly string[]): Promise<readonly StatusDocument[]> {
    const all = await Promise.all(names.map((name) => this.lab.status(name, { peers: true })));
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

  private server(): string {
    const [holder] = this.lab.holdersOf(WEB);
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
