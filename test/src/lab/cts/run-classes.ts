// Declares CTS classes as tests: all run on one cluster in their order, with audits after each.
import { readdirSync } from "node:fs";
import { afterAll, beforeAll, expect, it } from "vitest";
import { Dice } from "../../lab-kit/dice.js";
import { describeInLab } from "../../lab-kit/in-lab.js";
import { monotonicMs, pause } from "../../lab-kit/wait.js";
import { Exerciser, problemsOf, type Kind, openCtsLab } from "./cluster.js";
import { NAMES, type Name } from "./three-nodes.js";
import { SEED } from "../../seeds.js";

const LOG = "/var/log/daemon.log";
const LINE = /^\d{4}-\d\d-\d\dT[\d:.]+Z (debug|info|warn|error) \S/;
/** Error lines that a class expects. */
type Allowed = readonly RegExp[];
/** How long users' requests are observed. */
const ASKED_MS = 300;
const ASKED_TIMES = 5;
/** Programs that a host may run: its pid 1, the daemon with its guard and its session with nft, nginx, and commands of the test itself. */
const KNOWN_PROGRAMS = /^(bash|node|MainThread|systole.*|nginx|nft)$/;
const KNOWN_FILES = [
  /^run\/(lock|mount|heartbeat|nginx\.pid(\.systole)?|marks|systole)$/,
  /^run\/heartbeat\/register$/,
  /^run\/marks\/\w+$/,
  /^run\/systole\/[\w.-]+$/,
  /^var\/lib\/systole\/[\w.-]+$/,
  /^var\/lib\/systole\/journal\/journal(\.\d)?\.jsonl$/,
];

/**
 * The audits after every class: the nodes agree, logs have no unexpected errors, no unknown files or processes are left, and users are
 * served.
 */
class Audits {
  private readonly read = new Map<Name, number>();

  constructor(private readonly cluster: Exerciser) {}

  /** One sentence for each problem. */
  async after(sinceMs: number, allowed: Allowed): Promise<readonly string[]> {
    const passing = this.pids();
    // A file that is being replaced has a temporary name for a moment.
    const strays = this.unknownFiles();
    const askedSinceMs = monotonicMs();
    await pause(ASKED_MS);
    return [
      ...(await problemsOf(this.cluster)),
      ...this.twoOwners(sinceMs),
      ...NAMES.flatMap((name) => this.unexpectedLines(name, allowed)),
      ...NAMES.flatMap((name) => this.unknownProcesses(name, passing)),
      ...this.unknownFiles().filter((one) => strays.includes(one)),
      ...(await this.unanswered(askedSinceMs)),
    ];
  }

  /** No address may ever have been on two nodes. */
  private twoOwners(sinceMs: number): readonly string[] {
    return this.cluster.holders
      .map((holders) => Math.round(holders.timeWith((count) => count > 1, sinceMs, monotonicMs())))
      .flatMap((forMs, index) =>
        forMs === 0 ? [] : [`address ${String(index)} was on two nodes for ${String(forMs)} ms`],
      );
  }

  /** Errors that the class does not expect, and lines that are not in the log's format, such as a stack or a warning of Node.js. */
  private unexpectedLines(name: Name, allowed: Allowed): readonly string[] {
    const lines = this.cluster.lab.node(name).read(LOG).split("\n").slice(0, -1);
    const fresh = lines.slice(this.read.get(name) ?? 0);
    this.read.set(name, lines.length);
    return fresh
      .filter((line) => !LINE.test(line) || LINE.exec(line)?.[1] === "error")
      .filter((line) => !allowed.some((one) => one.test(line)))
      .map((line) => `unexpected line in the log of ${name}: ${line}`);
  }

  private pids(): ReadonlySet<number> {
    return new Set(
      NAMES.flatMap((name) =>
        this.cluster.lab
          .node(name)
          .host.processes()
          .map(({ pid }) => pid),
      ),
    );
  }

  /** `before`: processes that already ran a moment earlier. Others are agents at work, which come and go. */
  private unknownProcesses(name: Name, before: ReadonlySet<number>): readonly string[] {
    const { host } = this.cluster.lab.node(name);
    const daemons = this.cluster.lab.node(name).daemonProcesses();
    const found = host
      .processes()
      .filter(({ pid, state }) => pid !== host.pid && before.has(pid) && state !== "Z")
      .filter(({ pid }) => daemons.every((one) => one.pid !== pid));
    return found
      .filter(
        ({ program, commandLine }) => !KNOWN_PROGRAMS.test(program) || /\brun --node\b/.test(commandLine),
      )
      .map(({ program, commandLine }) => `${name} has an unknown process: ${program} (${commandLine})`);
  }

  private unknownFiles(): readonly string[] {
    return NAMES.flatMap((name) => this.unknownFilesOf(name));
  }

  private unknownFilesOf(name: Name): readonly string[] {
    const node = this.cluster.lab.node(name);
    const root = node.outside("/");
    const files = ["run", "var/lib/systole"].flatMap((directory) =>
      readdirSync(`${root}${directory}`, { recursive: true, encoding: "utf8" }).map(
        (one) => `${directory}/${one}`,
      ),
    );
    return files
      .filter((path) => !KNOWN_FILES.some((one) => one.test(path)) || /core|\.tmp/.test(path))
      .map((path) => `${name} has an unknown file: ${path}`);
  }

  private async unanswered(sinceMs: number): Promise<readonly string[]> {
    const lately = () => this.cluster.lab.answers.since(sinceMs).filter(({ sentMs }) => sentMs >= sinceMs);
    await this.cluster.lab.until("users to ask", () => lately().length >= ASKED_TIMES);
    const failed = lately().filter(({ answeredBy }) => answeredBy === undefined);
    if (failed.length === 0) return [];
    return [`users: ${String(failed.length)} of ${String(lately().length)} attempts failed`];
  }
}

export function declareClasses(title: string, kind: Kind, classes: readonly DoneClass[]): void {
  describeInLab(title, () => {
    let cluster: Exerciser;
    let audits: Audits;

    beforeAll(async () => {
      cluster = new Exerciser(await openCtsLab(kind), kind.fenced);
      await cluster.restore();
      audits = new Audits(cluster);
    });

    for (const { name, perform, allows } of classes) {
      it(`${name}`, async () => {
        const print = (figure: string): void => void process.stdout.write(`CTS: ${name}: ${figure}\n`);
        const sinceMs = monotonicMs();
        try {
          await perform({ cluster, dice: new Dice(SEED, name), tell: print });
        } finally {
          await cluster.restore();
        }
        const problems = await audits.after(sinceMs, allows ?? []);
        expect(problems, `${problems.join("; ")}`).toEqual([]);
      });
    }

    afterAll(async () => {
      await cluster?.lab.close();
    });
  });
}

/** The project whose test suite has the class. */
type Source = "heartbeat" | "Pacemaker" | "both";

export interface Stage {
  /** Healthy and settled when a class begins. Faults that a class leaves behind are ended after it. */
  readonly cluster: Exerciser;
  readonly dice: Dice;
  /** Prints a figure. */
  readonly tell: (figure: string) => void;
}

export interface DoneClass {
  readonly name: string;
  readonly source: Source;
  /** What is done and what must hold. */
  readonly what: string;
  /** Performs the class. Throws or fails an expectation when its own checks fail; the audits follow. */
  readonly perform: (stage: Stage) => Promise<void>;
  /** Error lines in the logs that the class expects. */
  readonly allows?: Allowed;
}

export interface AbsentClass {
  readonly name: string;
  readonly source: Source;
  /** Why there is no test. */
  readonly why: string;
}
