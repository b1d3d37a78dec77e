// Leaves a message for a node on more than half of the disks, and tells whether it is still there.
import {
  type ClusterAccess,
  errorText,
  type FenceAction,
  type FenceDevice,
  type FenceResult,
} from "@systole/sdk";
import type { SbdDisk } from "./sbd-disk.js";
import { isFence, majorityOf, type SbdInit, SbdMailbox } from "./sbd-mailbox.js";

export class SbdDevice implements FenceDevice {
  readonly mailbox: SbdMailbox;
  /** The message that this node counts on, by node and disk. */
  private readonly left = new Map<string, Map<SbdDisk, string>>();

  constructor(private readonly init: SbdInit & { readonly cluster: ClusterAccess }) {
    this.mailbox = new SbdMailbox(init);
  }

  async execute(action: FenceAction, node: string, signal: AbortSignal): Promise<FenceResult> {
    const { cluster, clock } = this.init;
    if (signal.aborted) return { ok: false, kind: "timeout", reason: "cancelled before it began" };
    if (!(await this.list()).includes(node))
      return {
        ok: false,
        kind: "unknown-node",
        reason: `this device does not fence ${JSON.stringify(node)}`,
      };
    if (action === "on")
      return { ok: false, kind: "error", reason: "a message cannot switch a machine on; start it by hand" };
    const own = { command: action, from: cluster.view().node, stamp: String(Math.floor(clock.wallMs())) };
    const left = new Map<SbdDisk, string>();
    this.left.set(node, left);
    const reason = await this.onMajority(async (disk) => {
      const slot = await disk.find(node, false, signal);
      const found = await disk.letterIn(slot, node, signal);
      // Another node may be waiting for its own message.
      if (!isFence(found)) await disk.post(slot, own, signal);
      left.set(disk, JSON.stringify(isFence(found) ? found : own));
    });
    return reason === undefined
      ? { ok: true }
      : { ok: false, kind: signal.aborted ? "timeout" : "error", reason };
  }

  async status(node: string, signal: AbortSignal): Promise<"off" | "unknown"> {
    const left = this.left.get(node);
    if (left === undefined) return "unknown";
    const reason = await this.onMajority(async (disk) => {
      const letter = await disk.letterIn(await disk.find(node, false, signal), node, signal);
      if (JSON.stringify(letter) !== left.get(disk)) throw new Error("the message has gone");
    });
    return reason === undefined ? "off" : "unknown";
  }

  problem(node: string, signal: AbortSignal): Promise<string | undefined> {
    return this.onMajority((disk) => disk.find(node, false, signal));
  }

  async list(): Promise<readonly string[]> {
    const { node: self, nodes } = this.init.cluster.view();
    return nodes.flatMap(({ name, kind }) => (kind === "normal" && name !== self ? name : []));
  }

  /** Resolves as soon as the result is certain, to what has failed. Undefined: the work has succeeded on more than half of the disks. */
  private onMajority(work: (disk: SbdDisk) => Promise<unknown>): Promise<string | undefined> {
    const { disks } = this.init;
    const failures: string[] = [];
    let missing = majorityOf(disks);
    return new Promise((resolve) => {
      const tryOn = async (disk: SbdDisk): Promise<void> => {
        try {
          await work(disk);
          if (--missing === 0) resolve(undefined);
        } catch (error) {
          failures.push(`${disk.path}: ${errorText(error)}`);
          if (disks.length - failures.length < majorityOf(disks)) resolve(failures.join("; "));
        }
      };
      for (const disk of disks) void tryOn(disk);
    });
  }
}
