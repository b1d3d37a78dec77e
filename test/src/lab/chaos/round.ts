// Plays one random round on a cluster, ends its faults, and checks the promises of checks.ts.
import type { Attempt } from "../../lab-kit/answer-log.js";
import { type StatusDocument, activeCount } from "../../lab-kit/daemon-status.js";
import type { Dice } from "../../lab-kit/dice.js";
import { faultText } from "../../lab-kit/faults.js";
import { joinCluster } from "../../lab-kit/init-and-join.js";
import type { Lab } from "../../lab-kit/lab.js";
import { WEB, YAML_FILE } from "../../lab-kit/machine-files.js";
import { pause, monotonicMs, waitFor } from "../../lab-kit/wait.js";
import {
  type Write,
  timeOf,
  violationsOf,
  type Settings,
  type RoundHistory,
  untruths,
  misplaced,
} from "./checks.js";
import { runsIn, settingsOf } from "./cluster.js";
import { randomRound, type FaultStep, type Command } from "./plan.js";

const SETTLE_MS = 90_000;
/** Two nodes may both answer for this long while one removes the address, on a busy machine. */
const TWO_HOLDERS_MS = 500;
/** Within this time every resource that runs has written a line. */
const BEAT_MS = 500;

export class ChaosRounds {
  /** What was done, for people. */
  readonly story: string[] = [];
  private readonly violations = new Set<string>();
  private readonly attempts: readonly Attempt[];
  private writes: Write[] = [];

  constructor(private readonly lab: Lab) {
    this.attempts = lab.askAlways(WEB, 1000, 200);
    const holders = lab.watch(WEB, 1000);
    let singleAtMs = Date.now();
    const timer = setInterval(() => {
      const reached = holders.now().filter((name) => lab.isReachable(name));
      if (reached.length < 2) singleAtMs = Date.now();
      else if (Date.now() - singleAtMs > TWO_HOLDERS_MS)
        this.violations.add(`address: on ${reached.join()} from ${timeOf(singleAtMs)}`);
    }, 20);
    lab.onClose(() => clearInterval(timer));
  }

  /** Returns the violations. */
  async play(dice: Dice): Promise<readonly string[]> {
    const { lab } = this;
    const [before, beganMs] = [await this.settings(), Date.now()];
    const { steps, commands } = randomRound(dice, lab.names, before);
    this.writes = [];
    const [unmanaged] = await Promise.all([
      this.causeAndEnd(steps),
      ...commands.map((command) => pause(command.atMs).then(() => this.give(command))),
    ]);
    for (const command of commands) await this.takeBack(command);
    const untilMs = monotonicMs() + SETTLE_MS;
    let unrest = await this.unrest();
    while (unrest.length > 0 && monotonicMs() < untilMs) unrest = await pause(1000).then(() => this.unrest());
    const history = {
      beganMs,
      before,
      after: await this.settings(),
      writes: this.writes,
      runs: runsIn(lab),
      unmanaged,
    };
    return [...this.violations, ...unrest, ...violationsOf(history)];
  }

  private async settings(): Promise<Settings> {
    return settingsOf(
      await this.lab.until("alpha to answer", () => this.lab.status("alpha")),
      this.lab.names,
    );
  }

  private async causeAndEnd(steps: readonly FaultStep[]): Promise<RoundHistory["unmanaged"]> {
    const { lab } = this;
    const unmanaged = [];
    for (const step of steps) {
      if (typeof step === "number") {
        await pause(step);
        continue;
      }
      // A deleted node has stopped by itself.
      if (step.kind === "stop" && !lab.node(step.node).isLaunched()) continue;
      if (step.kind === "kill" || step.kind === "hang")
        unmanaged.push({ node: step.node, fromMs: Date.now() });
      this.note(faultText(step));
      await lab.inject(step);
    }
    this.note("all faults end");
    await lab.inject({ kind: "mend" });
    for (const node of lab.names) await lab.inject({ kind: "thaw", node }, { kind: "start", node });
    return unmanaged.map((span) => ({ ...span, toMs: Date.now() }));
  }

  /** True when the command exits with 0. */
  private async give({ node, line, sets = {}, mayEnd = [] }: Command): Promise<boolean> {
    const [machine, words, fromMs] = [this.lab.node(node), line.split(" "), Date.now()];
    if (this.lab.power.isOff(node)) return false;
    if (words[0] === "apply")
      machine.write([
        {
          path: words[1] ?? "",
          text: machine.read(YAML_FILE).replaceAll(/\bx\d+\b/g, String(sets["apply"])),
        },
      ]);
    const { code, stdout, stderr } = await this.lab.run(node, ...words);
    this.note(
      `${node}# systole ${line}, begun at ${timeOf(fromMs)}: ${code}: ${(stderr || stdout).trim().split("\n").at(-1)}`,
    );
    const outcome = code === 0 ? "done" : code === 124 || code === null ? "unknown" : "refused";
    for (const [key, value] of Object.entries(sets))
      this.writes.push({ key, value, outcome, fromMs, toMs: Date.now() });
    for (const key of mayEnd)
      this.writes.push({ key, value: false, outcome: "unknown", fromMs, toMs: Infinity });
    return code === 0;
  }

  private async takeBack(command: Command): Promise<void> {
    const { lab } = this;
    const { node, line, undo, deletes } = command;
    const repeat = (what: string, attempt: () => Promise<boolean>) =>
      waitFor(what, attempt, { timeoutMs: SETTLE_MS, everyMs: 3000 });
    if (undo !== undefined) await repeat(undo, () => this.give({ ...command, line: undo }));
    if (deletes === undefined) return;
    await repeat(line, () => this.give(command));
    await repeat(`${deletes} to join again`, async () => {
      await lab.inject({ kind: "power-off", node: deletes });
      await lab.power.boot(deletes);
      const failure = await joinCluster(lab, deletes, node, "--force").catch(String);
      this.note(failure ?? `${deletes} has joined`);
      return failure === undefined;
    });
  }

  /** Empty when the cluster has settled. */
  private async unrest(): Promise<readonly string[]> {
    const { lab } = this;
    const fromMs = Date.now();
    const answers = await Promise.all(lab.names.map((name) => lab.run(name, "status", "--check", "--json")));
    const asked = { fromMs, toMs: Date.now() };
    await pause(BEAT_MS);
    const runs = runsIn(lab);
    const views = new Set<string>();
    const found = answers.flatMap(({ code, stdout, stderr }) => {
      if (!stdout.includes('"groups"')) return `unsettled: ${stdout}${stderr}`;
      const status = JSON.parse(stdout) as StatusDocument;
      const { node, record, nodes, groups } = status;
      const settings = settingsOf(status, lab.names);
      if (code === 0)
        for (const text of untruths(settings, runs, asked))
          this.violations.add(`${text}; ${node} at ${timeOf(fromMs)}`);
      if (!status.stable || Number(activeCount(status)) !== lab.names.length)
        return `unsettled: ${node} reaches ${activeCount(status)}: ${status.why}`;
      const file = lab
        .node(node)
        .read(YAML_FILE)
        .replaceAll(/\s+|#.*/g, "");
      views.add(
        JSON.stringify([
          record,
          nodes.map(({ name }) => name).toSorted(),
          groups.map(({ key, owner }) => [key, owner]),
          file,
        ]),
      );
      return misplaced(
        settings,
        lab.names,
        runs.filter(({ toMs }) => toMs >= asked.toMs),
      );
    });
    if (views.size > 1) found.push(`differ: ${[...views].join("\n")}`);
    if (this.attempts.at(-1)?.answeredBy !== lab.holdersOf(WEB).join())
      found.push("unsettled: the client has no answer from the one node with the address");
    return found;
  }

  private note(what: string): void {
    this.story.push(`${timeOf(Date.now())} ${what}`);
  }
}
