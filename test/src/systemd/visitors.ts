// The users of a web server on machines of a site: a request on a new connection every 20 ms, and one slow download after the other.
import type { ChildProcess } from "node:child_process";
import { createInterface } from "node:readline";
import { AnswerLog, namesOf, type Attempt } from "../lab-kit/answer-log.js";
import { LastingConnections, MAKE_DOWNLOAD } from "../lab-kit/lasting-connections.js";
import { CLIENT_PROGRAM } from "../lab-kit/requirements.js";
import { monotonicMs, waitFor } from "../lab-kit/wait.js";
import type { Machine, Site } from "./site.js";

const INTERVAL_MS = 20;
/** A request without an answer for so long is lost. Less than a failover after a silence takes, and enough for a busy machine. */
const TIMEOUT_MS = 3000;
const PATIENCE = { timeoutMs: 90_000, everyMs: 50 } as const;

export interface Visit {
  /** The causes of failed requests and cut downloads. */
  readonly lost: readonly string[];
  /** The nodes that have answered, in the order of their first answers. */
  readonly servers: readonly string[];
}

/** Writes the files that visitors ask for, where Debian's nginx serves them. */
export async function writePages(machine: Machine): Promise<void> {
  await machine.write("/var/www/html/index.html", `this is ${machine.name}!\n`);
  await machine.must(MAKE_DOWNLOAD.join(" "));
}

export class Visitors {
  private readonly log = new AnswerLog(INTERVAL_MS);
  private readonly client: ChildProcess;
  private readonly downloads: LastingConnections;

  /** They stay until `close`, or until the site closes. */
  constructor({ host }: Site, address: string) {
    const command = [process.execPath, CLIENT_PROGRAM, address, String(INTERVAL_MS), String(TIMEOUT_MS)];
    this.client = host.spawn(command, ["pipe", "pipe", "inherit"]);
    if (this.client.stdout !== null)
      createInterface(this.client.stdout).on("line", (line) => this.log.add(JSON.parse(line) as Attempt));
    this.downloads = LastingConnections.from(host, address, { kept: 0, silentMs: TIMEOUT_MS });
  }

  /** Waits until `node` answers a new request. */
  async servedBy(node: string): Promise<void> {
    const sinceMs = monotonicMs();
    const hasAnswered = (): boolean =>
      this.log.since(sinceMs).some(({ sentMs, answeredBy }) => sentMs > sinceMs && answeredBy === node);
    const describe = (): string => JSON.stringify(this.log.since(sinceMs).at(-1));
    await waitFor(`an answer of ${node}`, hasAnswered, { ...PATIENCE, describe });
  }

  /** What visitors see from the beginning of `act` until all that they began during it has ended. */
  async during(act: () => Promise<unknown>): Promise<Visit> {
    await this.downloads.downloadAgain();
    const fromMs = monotonicMs();
    await act();
    const toMs = monotonicMs();
    await this.downloads.outlast(toMs);
    await waitFor("the last requests to end", () => this.log.since(toMs + TIMEOUT_MS).length > 0, PATIENCE);
    const attempts = this.log.since(fromMs).filter(({ sentMs }) => sentMs >= fromMs);
    const cuts = this.downloads.cutBetween(fromMs, monotonicMs()).map(({ how }) => `download: ${how}`);
    const lost = [...attempts.flatMap(({ failure }) => failure ?? []), ...cuts];
    return { lost, servers: namesOf(attempts) };
  }

  close(): void {
    this.client.stdin?.end();
    this.downloads.close();
  }
}
