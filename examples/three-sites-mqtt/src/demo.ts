// Shows which of two sites serves a shop while links are cut and programs end. The sites reach each other only through an MQTT broker at a third
// site. Usage: node examples/three-sites-mqtt/dist/demo.js
import type { ChildProcess } from "node:child_process";
import { createInterface } from "node:readline";
import { fileURLToPath } from "node:url";
import { LabError, monotonicMs, pause, waitFor } from "@systole/test/lab";
import { CLOUD, SHOP, SITE_NAMES, type SiteName, ThreeSites } from "./sites.js";

const VISITOR = fileURLToPath(new URL("../dist/visitor.js", import.meta.url));
const CHECK_EVERY_MS = 20;

interface Visit {
  readonly sentMs: number;
  readonly answeredBy?: string;
}

/** Records which site answers a client, and at how many sites the shop runs at the same time. */
class Recorder {
  private readonly visits: Visit[] = [];
  private readonly checks: { readonly atMs: number; readonly serving: readonly SiteName[] }[] = [];
  private readonly visitor: ChildProcess;
  private readonly timer: NodeJS.Timeout;

  constructor(private readonly sites: ThreeSites) {
    this.visitor = sites.cloud.spawn([process.execPath, VISITOR, CLOUD, SHOP], ["pipe", "pipe", "inherit"]);
    this.visitor.stdin?.on("error", () => undefined);
    if (this.visitor.stdout !== null)
      createInterface({ input: this.visitor.stdout }).on("line", (line) =>
        this.visits.push(JSON.parse(line) as Visit),
      );
    this.timer = setInterval(() => this.check(), CHECK_EVERY_MS);
  }

  /** Returns the site that has answered all requests of the last `forMs`. Undefined: there were several, or failed requests. */
  answering(forMs: number): string | undefined {
    const fromMs = monotonicMs() - forMs;
    const last = this.visits.filter(({ sentMs }) => sentMs >= fromMs).map(({ answeredBy }) => answeredBy);
    return last.length > 2 && new Set(last).size === 1 ? last[0] : undefined;
  }

  /** Whether no request of the last `forMs` was answered. */
  isSilent(forMs: number): boolean {
    const fromMs = monotonicMs() - forMs;
    const last = this.visits.filter(({ sentMs }) => sentMs >= fromMs);
    return last.length > 2 && last.every(({ answeredBy }) => answeredBy === undefined);
  }

  /** Maximum number of sites at which the shop ran at the same time since `sinceMs`. */
  mostAtOnce(sinceMs: number): number {
    return Math.max(
      0,
      ...this.checks.filter(({ atMs }) => atMs >= sinceMs).map(({ serving }) => serving.length),
    );
  }

  /** The longest time between two answers since `sinceMs`. */
  longestGapMs(sinceMs: number): number {
    const answered = this.visits.filter(
      ({ sentMs, answeredBy }) => sentMs >= sinceMs && answeredBy !== undefined,
    );
    const times = [sinceMs, ...answered.map(({ sentMs }) => sentMs), monotonicMs()];
    return Math.round(Math.max(...times.slice(1).map((atMs, index) => atMs - (times[index] ?? atMs))));
  }

  close(): void {
    clearInterval(this.timer);
    this.visitor.stdin?.end();
  }

  private check(): void {
    this.checks.push({ atMs: monotonicMs(), serving: this.sites.serving() });
  }
}

/** Time limit for each act. */
const TIMEOUT_MS = 30_000;
/** Time for which the expected site must have answered all requests. */
const SETTLED_MS = 500;

interface Act {
  readonly title: string;
  readonly run: (sites: ThreeSites) => Promise<void>;
  /** The site that must serve at the end. `nobody`: neither site can find out whether the other one serves. */
  readonly endsAt: SiteName | "one of them" | "nobody";
}

const ACTS: readonly Act[] = [
  {
    title: "start both sites",
    run: async (sites) => {
      for (const name of SITE_NAMES) await sites.startDaemon(name);
    },
    endsAt: "east",
  },
  { title: "isolate east", run: (sites) => sites.isolate("east"), endsAt: "west" },
  {
    title: "reconnect east",
    run: (sites) => reunite(sites, () => sites.reconnect("east")),
    endsAt: "west",
  },
  { title: "stop west", run: (sites) => sites.stopDaemon("west"), endsAt: "east" },
  {
    title: "start west again",
    run: (sites) => reunite(sites, () => sites.startDaemon("west")),
    endsAt: "east",
  },
  { title: "kill the broker", run: (sites) => sites.broker.kill(), endsAt: "nobody" },
  { title: "start the broker again", run: (sites) => sites.broker.start(), endsAt: "one of them" },
];

/** Brings a site back, and waits until both hear each other. */
async function reunite(sites: ThreeSites, bringBack: () => Promise<void>): Promise<void> {
  const logged = SITE_NAMES.map((name) => sites.log(name).length);
  await bringBack();
  const hearsOther = (name: SiteName, index: number): boolean =>
    new RegExp(`node.changed node=(?!${name}).* to=active`).test(sites.log(name).slice(logged[index]));
  await waitFor("the sites to hear each other", () => SITE_NAMES.every(hearsOther), {
    timeoutMs: TIMEOUT_MS,
  });
  // Time for a second owner to show.
  await pause(1000);
}

async function main(): Promise<number> {
  const sites = await ThreeSites.open();
  const interrupted = new AbortController();
  for (const name of ["SIGINT", "SIGTERM"] as const) process.once(name, () => interrupted.abort());
  const recorder = new Recorder(sites);
  try {
    print(
      "A shop at two sites, east and west, which reach each other only through a broker at a third site.",
    );
    print("A client requests http://www.shop.example/ every 50 ms.\n");
    print(row("act", "longest gap", "then answers", "sites at once"));
    for (const act of ACTS) if (!(await runAct(act, sites, recorder, interrupted.signal))) return 1;
    return 0;
  } catch (error) {
    if (!interrupted.signal.aborted) throw error;
    return 130;
  } finally {
    recorder.close();
    for (const left of await sites.close()) print(`left behind: ${left}`);
  }
}

async function runAct(
  act: Act,
  sites: ThreeSites,
  recorder: Recorder,
  signal: AbortSignal,
): Promise<boolean> {
  const sinceMs = monotonicMs();
  await act.run(sites);
  const isOver = (): string | false => {
    if (act.endsAt === "nobody")
      return recorder.isSilent(SETTLED_MS) && sites.serving().length === 0 ? "nobody" : false;
    const answering = recorder.answering(SETTLED_MS);
    return answering !== undefined && (act.endsAt === "one of them" || act.endsAt === answering)
      ? answering
      : false;
  };
  const answering = await waitFor(`${act.title}: ${act.endsAt} to serve`, isOver, {
    timeoutMs: TIMEOUT_MS,
    signal,
    describe: () =>
      SITE_NAMES.map((name) => `--- ${name}\n${sites.log(name).split("\n").slice(-12).join("\n")}`).join(
        "\n",
      ),
  });
  const mostAtOnce = recorder.mostAtOnce(sinceMs);
  const isRight = mostAtOnce <= 1;
  const verdict = isRight ? "ok" : "FAILED";
  print(
    `${row(act.title, `${recorder.longestGapMs(sinceMs)} ms`, answering, String(mostAtOnce))}  ${verdict}`,
  );
  return isRight;
}

function row(act: string, gap: string, answering: string, atOnce: string): string {
  return `${act.padEnd(24)}${gap.padStart(12)}  ${answering.padEnd(14)}${atOnce.padEnd(13)}`;
}

function print(line: string): void {
  process.stdout.write(`${line}\n`);
}

try {
  process.exitCode = await main();
} catch (error) {
  if (!(error instanceof LabError)) throw error;
  process.stderr.write(`demo: ${error.message}\n`);
  process.exitCode = 1;
}
