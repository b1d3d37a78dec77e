// The file in the run directory from which a new daemon resumes the state of its predecessor. It is written with every status message, so it belongs
// on a tmpfs such as /run.
import { createHash } from "node:crypto";
import { join } from "node:path";
import type { ClusterModel, Succession } from "@systole/core";
import { replaceAtOnce, type Files, type BlockingFile } from "@systole/core/files";
import { writtenName } from "@systole/core/ports";
import type { Machine } from "../../kit/machine.js";
import { orUndefined } from "../../kit/or-undefined.js";
import { guardTime } from "@systole/sdk/internal/address-times";
import { FORMER_SCRIPT } from "../config/known-services.js";
import { linkDirectory } from "../reconfigure/secret-files.js";

type Left = NonNullable<Parameters<Succession["leave"]>[0]>;

interface Kept {
  /** Monotonic times can be compared only until the machine is booted again. */
  readonly boot: string;
  readonly atMs: number;
  /** The configuration of the groups that run. A daemon with another one would not know all of them. */
  readonly groups: string;
  readonly left: unknown;
}

/** A write that stays within one page is carried out completely or not at all, even if the daemon is killed. */
const PAGE_BYTES = 4096;
/** Room in the head of the file for numbers that get longer. */
const SLACK_BYTES = 256;
const NO_QUORUM = ["stop", "freeze", "ignore"] as const;

export class SuccessionFile implements Succession {
  readonly withinMs: number;
  private readonly path: string;
  private readonly boot: string;
  private readonly links: string;
  private groups: string;
  private readonly model: ClusterModel;
  private isThere = true;
  private file: BlockingFile | undefined;
  /** The policy's state as last written, and the length of the padded head before it. */
  private written: { readonly policy: unknown; readonly headBytes: number } | undefined;

  constructor(
    private readonly machine: Machine,
    directory: string,
    model: ClusterModel,
  ) {
    this.boot = bootId(machine.files);
    this.path = join(directory, "successor.json");
    this.withinMs = guardTime(model.timings) ?? 0;
    this.links = linkDirectory(directory);
    this.groups = groupsIn(model, this.links);
    this.model = model;
  }

  /** The configuration was changed while the daemon runs. */
  configured(model: ClusterModel): void {
    this.groups = groupsIn(model, this.links);
  }

  take(): ReturnType<Succession["take"]> {
    const kept = this.read();
    if (kept === undefined || kept.boot !== this.boot || !this.isAdoptable(kept.groups)) return undefined;
    const agoMs = this.machine.system.monotonicMs() - kept.atMs;
    return agoMs < 0 ? undefined : { left: kept.left, agoMs };
  }

  leave(left: Left | undefined): boolean {
    try {
      if (left === undefined) this.remove();
      else this.write(left);
      return true;
    } catch {
      // The address guard then removes the addresses at once when the daemon ends.
      return false;
    }
  }

  /** `noQuorum` changes when the cluster gets a quorum, and says nothing about the groups that run. It is in the hash because 1.2 has it there. */
  private isAdoptable(groups: string): boolean {
    if (groups === this.groups) return true;
    const { model } = this;
    const { placement } = model;
    return (
      placement !== undefined &&
      NO_QUORUM.some(
        (noQuorum) => groups === groupsIn({ ...model, placement: { ...placement, noQuorum } }, this.links),
      )
    );
  }

  /** The part of the policy grows with the groups, and comes last. While it stays the same, only the head of the file is overwritten. */
  private write({ policy, ...left }: Left): void {
    const { boot, groups, path, written } = this;
    if (boot === "") throw new Error("this system has no boot id");
    const kept: Kept = { boot, atMs: this.machine.system.monotonicMs(), groups, left };
    const head = Buffer.from(JSON.stringify(kept).slice(0, -"}}".length));
    const padded = (bytes: number): Buffer => Buffer.concat([head, Buffer.alloc(bytes - head.length, " ")]);
    const fits = written !== undefined && head.length <= written.headBytes && written.headBytes <= PAGE_BYTES;
    if (fits && written.policy === policy && this.machine.files.blocking.exists(path))
      return (this.file ??= this.machine.files.blocking.open(path, "patch")).patch(padded(written.headBytes));
    this.close();
    const headBytes = head.length + SLACK_BYTES;
    const tail = Buffer.from(`,"policy":${JSON.stringify(policy)}}}`);
    // A daemon that is killed must not leave half a file.
    replaceAtOnce(this.machine.files, path, Buffer.concat([padded(headBytes), tail]), 0o600);
    this.written = { policy, headBytes };
    this.isThere = true;
  }

  private remove(): void {
    if (!this.isThere) return;
    this.close();
    this.machine.files.blocking.remove(this.path);
    this.isThere = false;
  }

  private close(): void {
    this.file?.close();
    this.file = undefined;
  }

  private read(): Kept | undefined {
    return orUndefined(() => JSON.parse(this.machine.files.blocking.text(this.path)) as Kept);
  }
}

/** A hash of everything that says what the groups are and where they may run. A link to a secret file counts as that file. */
function groupsIn(model: ClusterModel, links: string): string {
  const { self, nodes, groups, resources, placement, providers } = withFormerScript(model);
  const { policy, membership } = providers;
  // `clone` follows from the placement.
  const specs = resources.map(({ clone: _clone, ...spec }) => spec);
  const what = [self, nodes, groups, specs, placement, policy, membership];
  return createHash("sha256")
    .update(JSON.stringify(what).replaceAll(`"${links}/`, '"/'))
    .digest("hex");
}

/** The model as 1.2 hashes it: without `handover`, and with the init script of `FORMER_SCRIPT`, which finds what the native agent has started. */
function withFormerScript(model: ClusterModel): ClusterModel {
  const members = model.groups.flatMap(({ resources }) => resources);
  const isPlain = (name: string): boolean =>
    writtenName(name) === FORMER_SCRIPT &&
    members.some((one) => one.name === name && one.agent === FORMER_SCRIPT);
  return {
    ...model,
    groups: model.groups.map((group) => ({
      ...group,
      resources: group.resources.map((one) => {
        const member = { ...one, ...(isPlain(one.name) && { agent: "lsb" }) };
        delete member.canHandOver;
        return member;
      }),
    })),
    resources: model.resources.map((one) =>
      isPlain(one.name) ? { ...one, args: [FORMER_SCRIPT, ...one.args] } : one,
    ),
  };
}

function bootId(files: Files): string {
  return orUndefined(() => files.blocking.text("/proc/sys/kernel/random/boot_id").trim()) ?? "";
}
