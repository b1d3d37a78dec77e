// Keeps one peer's copy of this node's list of connections up to date.
import type { Machine, PeerAnswer } from "@systole/sdk/daemon";
import * as v from "valibot";
import { Changes, changesBetween, type ConnectionList } from "./connection-list.js";

/** An update without changes is sent this often, and shows whether the peer has lost its copy, as by `restart-daemon`. */
export const CONFIRM_EVERY_MS = 10_000;
/** Exponential backoff after a failure. A peer without the plugin fails every time. */
const FIRST_RETRY_MS = 1000;
const LONGEST_RETRY_MS = 60_000;

const Version = v.pipe(v.string(), v.maxLength(40));
/** Turns the copy of the version `base`, or else an empty list, into `version`. The answer is false if the peer has another version than `base`. */
export const Update = v.object({ base: v.optional(Version), version: Version, changes: Changes });
export type Update = v.InferOutput<typeof Update>;

export class ListSender {
  private copy: { readonly version: string; readonly list: ConnectionList } | undefined;
  private sentAtMs = 0;
  private retryMs = 0;
  private isSending = false;

  constructor(
    private readonly system: Machine["system"],
    private readonly call: (update: Update) => Promise<PeerAnswer>,
  ) {}

  /** Sends what is due, which is nothing while the list stays empty. */
  async offer(list: ConnectionList, nowMs: number): Promise<void> {
    if (this.isSending || nowMs < this.sentAtMs + this.retryMs) return;
    const changes = changesBetween(this.copy?.list ?? new Map(), list);
    if (changes.length === 0 && (list.size === 0 || nowMs < this.sentAtMs + CONFIRM_EVERY_MS)) return;
    const [base, version] = [this.copy?.version, this.system.randomBytes(15).toString("hex")];
    this.sentAtMs = nowMs;
    this.isSending = true;
    const answer = await this.call({ base, version, changes });
    this.isSending = false;
    this.retryMs = answer.ok ? 0 : Math.min(LONGEST_RETRY_MS, Math.max(FIRST_RETRY_MS, 2 * this.retryMs));
    if (answer.ok) this.copy = answer.value === true ? { version, list } : undefined;
  }
}
