// Keeps the key directory and the keys in the cluster state the same. A change of the record goes to the directory once. What changes in the directory
// after that, by a rotation or an operator, goes to the record. A key that is revoked here is never trusted again.
import { join } from "node:path";
import type { KeyDirectory } from "@systole/sdk/internal/key-directory";
import { PublicKey } from "@systole/sdk/internal/node-keys";
import { type ClusterModel, isSameData } from "@systole/core";
import type { Files } from "@systole/core/files";
import { type ClusterRecord, errorText, type Logger, Mutex, parsedJson } from "@systole/core/ports";
import * as v from "valibot";
import type { Machine } from "../../kit/machine.js";
import { oncePerProcess } from "../../kit/once-per-process.js";
import { keysAt } from "../../kit/stored.js";
import type { ClusterHandle } from "../control/cluster-handle.js";
import type { SealingChoice } from "../config/sealing-choice.js";

interface MemberKeysInit {
  readonly handle: ClusterHandle;
  readonly model: () => ClusterModel;
  readonly stateDirectory: string;
  readonly log: Logger;
}

const Entry = v.object({ node: v.string(), keys: v.optional(v.array(v.string())), isDeleted: v.boolean() });
type Entry = v.InferOutput<typeof Entry>;
const Entries = v.array(Entry);

/** Held by whoever changes the key directory of this daemon. */
export const keyChanges = oncePerProcess(() => new Mutex());

export class MemberKeys {
  /** The record as the directory has last followed it. */
  private followed: readonly Entry[] | undefined;
  /** The state in which nothing was left to record. */
  private inStep = "";
  private failure = "";

  constructor(
    private readonly machine: Machine,
    private readonly init: MemberKeysInit,
  ) {}

  /** Writes changes of the record to the directory. Never rejects. */
  follow(): Promise<void> {
    return keyChanges(this.machine)
      .run(() => this.toDirectory())
      .catch((error: unknown) => this.failed(error));
  }

  /** Writes changes of the directory to the record. Never rejects. */
  record(signal: AbortSignal): Promise<void> {
    return this.toRecord(signal).catch((error: unknown) => this.failed(error));
  }

  /** Only in the mode `enforce` does the record come from nodes that have proven their own keys. */
  private entries(): readonly Entry[] {
    const { keys, policy } = this.init.handle.status();
    const listed = (nodes: ClusterRecord["members"], isDeleted: boolean): readonly Entry[] =>
      Object.entries(nodes ?? {}).map(([node, member]) => ({ node, keys: member.keys?.slice(), isDeleted }));
    const { members, deleted } = (keys?.mode === "enforce" && policy.record) || {};
    return [...listed(members, false), ...listed(deleted, true)];
  }

  private async toDirectory(): Promise<void> {
    const { handle, stateDirectory, model } = this.init;
    const entries = this.entries();
    if (entries.length === 0 || isSameData(entries, this.followed)) return;
    const path = join(stateDirectory, "member-keys");
    const saved = this.followed ?? parsedJson(await this.machine.files.text(path).catch(() => ""));
    const followed = v.is(Entries, saved) ? saved : [];
    const { nodes } = await keyDirectoryOf(this.machine.files, this.init).load();
    let hasChanged = false;
    for (const entry of entries.filter(({ node }) => node !== model().self)) {
      const before = followed.find(({ node }) => node === entry.node);
      if (
        !isSameData(before, entry) &&
        (await this.take(entry, before, nodes.get(entry.node)?.map(keyText) ?? []))
      )
        hasChanged = true;
    }
    if (hasChanged || this.failure !== "") {
      const { ok, reason } = await handle.changeKeys({ kind: "reload", mode: "enforce" });
      if (!ok) throw new Error(reason);
    }
    [this.followed, this.failure] = [entries, ""];
    if (!isSameData(entries, followed))
      await this.machine.files.replace(path, JSON.stringify(entries), { mode: 0o600 });
  }

  /** `before`: what the record had. `known`: the keys in the directory. Returns whether that has changed. */
  private async take(
    { node, keys, isDeleted }: Entry,
    before: Entry | undefined,
    known: readonly string[],
  ): Promise<boolean> {
    const directory = keyDirectoryOf(this.machine.files, this.init);
    const isKnown = (some: Entry["keys"]): boolean => known.some((key) => some?.includes(key));
    const changed = (change: string): true => (
      this.init.log.info("key.changed", { node, change, by: "the cluster state" }),
      true
    );
    // The first record that a node sees may be older than its directory.
    if (before === undefined && known.length > 0 && !isKnown(keys) && this.isHeard(node)) return false;
    if (isDeleted) {
      // A power cut may have left the file of a key that is revoked.
      if (known.length === 0)
        return this.machine.files.remove(join(directory.path, `${node}.pub`)).then(() => false);
      // A join that is withdrawn leaves no trace.
      await (keys?.length === 0
        ? this.machine.files.remove(join(directory.path, `${node}.pub`))
        : directory.revoke(node));
      return changed("revoke");
    }
    // In a rotation the node itself says when its old key ends.
    if (keys === undefined || isKnown(keys)) return false;
    const isSuperseded = isKnown(before?.keys ?? (keys.length === 0 ? [...known] : []));
    if (isSuperseded) await directory.revoke(node);
    else if (keys.length === 0 || (known.length > 0 && this.isHeard(node))) return false;
    if (keys.length > 0) await directory.writePublic(node, keys.map(keyIn));
    return changed(keys.length > 0 ? "trust" : "revoke");
  }

  private async toRecord(signal: AbortSignal): Promise<void> {
    const { handle } = this.init;
    const { keys: report, policy } = handle.status();
    const entries = this.entries();
    const state = JSON.stringify([report, entries, policy.agreement?.leader]);
    if (entries.length === 0 || policy.agreement?.leader === undefined || state === this.inStep) return;
    if ((await this.unrecorded()).length === 0) return void (this.inStep = state);
    // A node that is behind would undo a later change.
    if (!(await handle.request({ kind: "record", change: { kind: "barrier" }, recordOnly: true }, signal)).ok)
      return;
    const members = { keys: Object.fromEntries(await this.unrecorded()) };
    await handle.request({ kind: "record", change: { kind: "members", members }, recordOnly: true }, signal);
  }

  /** Any node records that keys are revoked. The leader records those with which it hears a member, and the first ones of each. */
  private unrecorded(): Promise<readonly (readonly [string, readonly string[]])[]> {
    return keyChanges(this.machine).run(async () => {
      await this.toDirectory();
      const { nodes, revoked } = await keyDirectoryOf(this.machine.files, this.init).load();
      const { self, policy } = this.init.handle.status();
      return (this.followed ?? []).flatMap(({ node, keys, isDeleted }) => {
        const known = nodes.get(node)?.map(keyText) ?? [];
        const isRevoked = revoked.some((one) => keys?.includes(keyText(one.key)) ?? one.node === node);
        const isProven = keys === undefined || (node === self ? keys.length > 0 : this.isHeard(node));
        // The leader cannot vouch for itself after its key was revoked.
        const isOwnTask =
          policy.agreement?.leader === self || (policy.agreement?.leader === node && keys?.length === 0);
        const isDue = known.length === 0 ? isRevoked : isProven && isOwnTask;
        return isDue && !isDeleted && !isSameData(known, keys) ? [[node, known] as const] : [];
      });
    });
  }

  private isHeard(name: string): boolean {
    const { peers = [] } = this.init.handle.status().keys ?? {};
    return peers.some(({ node, sends }) => node === name && sends === "sealed");
  }

  private failed(error: unknown): void {
    const reason = errorText(error);
    if (reason !== this.failure) this.init.log.error("key.learn-failed", { reason });
    this.failure = reason;
  }
}

export function keyDirectoryOf(files: Files, { model }: Pick<MemberKeysInit, "model">): KeyDirectory {
  const sealer = model().plugins.find(({ use }) => use === "auth-sealed");
  if (sealer === undefined) throw new Error("it runs without the plugin auth-sealed, so it has no keys");
  const { directory, credential } = sealer.with as SealingChoice;
  return keysAt(files, directory, credential);
}

export function keyText({ bytes }: PublicKey): string {
  return Buffer.from(bytes).toString("base64");
}

/** Throws a TypeError if the text is not a usable key. */
export function keyIn(text: string): PublicKey {
  return new PublicKey(Buffer.from(text, "base64"));
}
