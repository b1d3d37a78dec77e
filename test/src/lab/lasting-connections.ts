// Records which lasting connections of users were cut: a download, and a connection on which a client asks again and again.
import type { ChildProcess } from "node:child_process";
import { createInterface } from "node:readline";
import { fileURLToPath } from "node:url";
import { CLUSTER_ADDRESS, NODE_NAMES } from "./cluster-files.js";
import type { Host } from "./host.js";
import type { Lab } from "./lab.js";
import { monotonicMs, waitFor } from "./wait.js";

/** A connection that broke. */
export interface Cut {
  readonly kind: "cut";
  readonly what: "download" | "kept";
  /** The error of the client's system. "silent": nothing came for a second. */
  readonly how: string;
  /** When the client noticed it. */
  readonly atMs: number;
}

export type LastingEvent = { readonly kind: "begun"; readonly atMs: number } | Cut;

const PROGRAM = fileURLToPath(new URL("../../dist/lab/lasting-client.js", import.meta.url));
/** With the lab's nginx, which sends 2 MB a second, the download lasts eight seconds. */
const DOWNLOAD_BYTES = 16_000_000;
const BEGIN_WITHIN_MS = 3000;

export class LastingConnections {
  private readonly events: LastingEvent[] = [];

  private constructor(private readonly client: ChildProcess) {
    client.stdin?.on("error", () => undefined);
    if (client.stdout === null) return;
    createInterface({ input: client.stdout }).on("line", (line) =>
      this.events.push(JSON.parse(line) as LastingEvent),
    );
  }

  /** The client ends with the lab, or with `close`. */
  static async open(lab: Lab, downloadBytes = DOWNLOAD_BYTES): Promise<LastingConnections> {
    for (const name of NODE_NAMES) {
      const path = "/var/www/html/download";
      await lab.node(name).host.must(["truncate", "-s", String(downloadBytes), path]);
    }
    return LastingConnections.from(lab.clientHost, CLUSTER_ADDRESS);
  }

  /** For nodes that have the file to download already. */
  static from(client: Host, address: string, silentMs = 1000): LastingConnections {
    const command = [process.execPath, PROGRAM, address, "/download", String(silentMs)];
    return new LastingConnections(client.spawn(command, ["pipe", "pipe", "inherit"]));
  }

  close(): void {
    this.client.stdin?.end();
  }

  /** Begins a new download, so that one is under way during the next seconds. Throws LabError when none begins. */
  async downloadAgain(): Promise<void> {
    const sinceMs = monotonicMs();
    this.client.stdin?.write("\n");
    await waitFor(
      "a download to begin",
      () => this.events.some(({ kind, atMs }) => kind === "begun" && atMs >= sinceMs),
      { timeoutMs: BEGIN_WITHIN_MS },
    );
  }

  /** The connections whose cut the client noticed between the two times. */
  cutBetween(fromMs: number, toMs: number): readonly Cut[] {
    return this.events.filter(
      (event): event is Cut => event.kind === "cut" && event.atMs >= fromMs && event.atMs <= toMs,
    );
  }
}
