// Records which lasting connections of users were cut: downloads, uploads, and kept connections on which a client asks again and again.
import type { ChildProcess } from "node:child_process";
import { createInterface } from "node:readline";
import { fileURLToPath } from "node:url";
import { CLUSTER_ADDRESS } from "./cluster-files.js";
import type { Host } from "./host.js";
import type { Lab } from "./lab.js";
import { monotonicMs, waitFor } from "./wait.js";

/** Four times what Linux buffers for one socket that sends. */
export const DOWNLOAD_BYTES = 16_000_000;
/** The client reads a download so slowly that it takes this long. */
export const DOWNLOAD_MS = 4000;
/** A command that makes the file to download on a node. */
export const MAKE_DOWNLOAD = ["truncate", "-s", String(DOWNLOAD_BYTES), "/var/www/html/download"] as const;

/** How many connections of each kind the client has at a time. */
export interface Load {
  readonly downloads: number;
  readonly uploads: number;
  readonly kept: number;
  /** Between an answer and the next request on a kept connection. */
  readonly pauseMs: number;
  /** A connection that brings nothing for so long counts as cut. */
  readonly silentMs: number;
}

/** A connection that broke. */
export interface Cut {
  readonly kind: "cut";
  readonly what: "download" | "upload" | "kept";
  /** The error of the client's system, or "silent". */
  readonly how: string;
  /** When the client noticed it. */
  readonly atMs: number;
}

interface TransferEvent {
  readonly kind: "begun" | "ended";
  readonly what: "download" | "upload";
  readonly id: number;
  readonly atMs: number;
}

export type LastingEvent = TransferEvent | Cut;

const PROGRAM = fileURLToPath(new URL("../../dist/lab-kit/lasting-client.js", import.meta.url));
/** With a large buffer the client's kernel would take the end of a download long before it is read. Some containers refuse the setting. */
const SMALL_BUFFER = [
  "sh",
  "-c",
  '{ echo 4096 65536 262144 > /proc/sys/net/ipv4/tcp_rmem; } 2>/dev/null; exec "$@"',
  "sh",
];
const TWO_CONNECTIONS: Load = { downloads: 1, uploads: 0, kept: 1, pauseMs: 10, silentMs: 1000 };
const BEGIN_WITHIN_MS = 10_000;
const END_WITHIN_MS = 30_000;

export class LastingConnections {
  private readonly transfers: TransferEvent[] = [];
  private readonly cuts: Cut[] = [];

  private constructor(private readonly client: ChildProcess) {
    client.stdin?.on("error", () => undefined);
    if (client.stdout === null) return;
    createInterface({ input: client.stdout }).on("line", (line) => {
      const event = JSON.parse(line) as LastingEvent;
      if (event.kind === "cut") this.cuts.push(event);
      else this.transfers.push(event);
    });
  }

  /** A download and a kept connection. The client ends with the lab, or with `close`. */
  static async open(lab: Lab, load: Partial<Load> = {}): Promise<LastingConnections> {
    for (const { host } of lab.nodes) await host.must(MAKE_DOWNLOAD);
    return LastingConnections.from(lab.client, CLUSTER_ADDRESS, load);
  }

  /** For nodes that have the file to download already. */
  static from(client: Host, address: string, load: Partial<Load> = {}): LastingConnections {
    const command = [process.execPath, PROGRAM, address, JSON.stringify({ ...TWO_CONNECTIONS, ...load })];
    return new LastingConnections(client.spawn([...SMALL_BUFFER, ...command], ["pipe", "pipe", "inherit"]));
  }

  close(): void {
    this.client.stdin?.end();
  }

  /** Begins a new download, so that one is under way during the next seconds. Throws LabError when none begins. */
  async downloadAgain(): Promise<void> {
    const sinceMs = monotonicMs();
    this.client.stdin?.write("\n");
    const hasBegun = (): boolean =>
      this.transfers.some(
        ({ kind, what, atMs }) => kind === "begun" && what === "download" && atMs >= sinceMs,
      );
    await waitFor("a download to begin", hasBegun, { timeoutMs: BEGIN_WITHIN_MS });
  }

  /** Resolves to the kinds of the transfers that were under way at `atMs`, when each is complete or cut. Throws LabError when one goes on. */
  async outlast(atMs: number): Promise<readonly string[]> {
    const endOf = (id: number): number | undefined =>
      this.transfers.find((one) => one.kind === "ended" && one.id === id)?.atMs;
    const begun = this.transfers.filter((one) => one.kind === "begun" && one.atMs <= atMs);
    const haveEnded = (): boolean => begun.every(({ id }) => endOf(id) !== undefined);
    await waitFor("the transfers to end", haveEnded, { timeoutMs: END_WITHIN_MS, everyMs: 50 });
    return begun.filter(({ id }) => (endOf(id) ?? 0) > atMs).map(({ what }) => what);
  }

  /** The connections whose cut the client noticed between the two times. */
  cutBetween(fromMs: number, toMs: number): readonly Cut[] {
    return this.cuts.filter(({ atMs }) => atMs >= fromMs && atMs <= toMs);
  }
}
