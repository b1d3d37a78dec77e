// Handles SIGHUP, and the requests that concern the configuration of a running daemon, such as `systole plan`, `apply` and `reload`.
import type { Answer, ClusterModel } from "@systole/core";
import { errorText } from "@systole/core/errors";
import type { Logger } from "@systole/core/ports";
import * as v from "valibot";
import type { Machine } from "../../kit/machine.js";
import { waitFor } from "../../kit/time.js";
import type { GivenFile } from "../config/config-file.js";
import { Problems, WHOLE_FILE, errorsAmong, sentenceOf } from "../config/problem.js";
import type { GoodConfig } from "../config/read-config.js";
import type { ApplyHow, ClusterHandle, DaemonRequests, Restart } from "../control/cluster-handle.js";
import { roundsOf } from "../peers/rounds.js";
import {
  BY_KEYS,
  type Examined,
  type KeysRead,
  changesSomething,
  nothingChanged,
} from "./configuration-change.js";
import { NodeEdits } from "./edit-nodes.js";
import { MemberKeys } from "./member-keys.js";
import type { NewcomerFile } from "./newcomer-file.js";
import type { Question } from "./questions.js";
import type { KeyReload } from "./reload-keys.js";
import { recordedIn } from "./revision.js";
import type { RunningConfiguration } from "./running-configuration.js";
import type { SharedConfiguration } from "./shared-configuration.js";
import type { StartingConfiguration } from "./starting-configuration.js";
import type { DaemonContext } from "../peers/service.js";

/** How often a node looks for keys that it must record. */
const UPKEEP_MS = 1000;
/** A disk that takes longer to write keys does not hold up a change. */
const DISK_MS = 5000;
/** An `apply` that follows its plan within this time uses the same examination. */
const PLANNED_MS = 10_000;

const IN_HA_CF =
  "the configuration is in ha.cf, which the nodes cannot share; copy the files to every node, and run `systole reload` on each";
const BY_CRC =
  "anybody can forge packets with crc, so no configuration is accepted from other nodes; copy the files to every node, and run `systole reload` on each";

export class Reloads {
  private keys: KeyReload | undefined;
  private shared: Promise<SharedConfiguration> | undefined;
  private planned:
    | { readonly key: string; readonly untilMs: number; readonly examined: Examined }
    | undefined;

  /** `started`: the configuration that the daemon started with. */
  constructor(
    private readonly machine: Machine,
    private readonly log: Logger,
    private readonly started: GoodConfig & Omit<StartingConfiguration, "loaded">,
    readonly configuration: RunningConfiguration,
  ) {}

  /** Reads the configuration and the keys again. Never rejects. A part with errors stays as it was, and the answer gives the reason. */
  async all(handle: ClusterHandle): Promise<Answer> {
    try {
      let keys: Answer | undefined;
      let hasNewKeys = false;
      const reloadKeys = async (examined: Examined): Promise<void> => {
        hasNewKeys = (await this.keyReload()).pending(handle, examined.keys) !== undefined;
        keys = await this.reloadKeys(handle, examined.keys);
      };
      const groups = await this.reloadGroups(handle, reloadKeys);
      if (keys === undefined || (keys.ok && !hasNewKeys)) return groups;
      return { ok: keys.ok && groups.ok, reason: `${keys.reason}; ${groups.reason}` };
    } catch (error) {
      // The code for this is loaded only now, and fails if another version was installed since the daemon started.
      const reason = errorText(error);
      this.log.error("daemon.configuration.kept", {
        reason,
        advice: "the daemon continues with its old configuration; restart it",
      });
      return { ok: false, reason };
    }
  }

  /** Nodes that share their configuration change it only by `systole apply`. */
  private async reloadGroups(
    handle: ClusterHandle,
    reloadKeys: (examined: Examined) => Promise<void>,
  ): Promise<Answer> {
    if (!this.isShared(handle)) return this.configuration.take(handle, reloadKeys);
    const examined = await this.configuration.consider();
    await reloadKeys(examined);
    const { change, problems, settings = [] } = examined;
    if (change === undefined) return this.configuration.kept(errorsAmong(problems));
    if (settings.length === 0) return { ok: true, reason: nothingChanged(examined) };
    this.log.warn("daemon.configuration.kept", { reason: NOT_AGREED });
    return { ok: false, reason: NOT_AGREED };
  }

  /** Returns a function that tells whether frames with crc are accepted at the moment. */
  async crcWatch(): Promise<() => boolean> {
    const keys = await this.keyReload();
    return () => keys.acceptsCrc;
  }

  /** Leaves the groups to the next daemon. */
  async depart(handle: ClusterHandle, how: Restart): Promise<Answer> {
    if (how.isExamined === true) return handle.depart(how);
    const reason = await this.obstacleToRestart(handle).catch(errorText);
    if (reason !== undefined) return { ok: false, reason };
    // The next daemon must find the groups that run.
    await (await this.shared)?.follower.wake();
    await this.configuration.withFiles(async () => undefined);
    return handle.depart(how);
  }

  /** Why the installed program could not adopt the running groups. Undefined: it could. */
  private async obstacleToRestart(handle: ClusterHandle): Promise<string | undefined> {
    const { configuration } = this;
    const revision = { text: configuration.text ?? "", files: configuration.sharedFiles };
    const { change, problems } = await configuration.consider(
      undefined,
      this.isShared(handle) ? { revision } : {},
    );
    if (change === undefined)
      return `a new daemon would not start, because the configuration has errors: ${errorsAmong(problems).map(sentenceOf)[0]}`;
    return changesSomething(change) && !this.isShared(handle) ? UNAPPLIED : undefined;
  }

  /** The operations of the control socket that concern the configuration. */
  requests(
    handle: ClusterHandle,
    newcomer: NewcomerFile,
    stateDirectory: string,
    daemon: () => DaemonContext,
  ): Omit<DaemonRequests, "restart"> {
    const { machine, configuration, log } = this;
    const keys = new MemberKeys(machine, { handle, model: () => configuration.model, stateDirectory, log });
    const ended = new AbortController();
    void Promise.allSettled([handle.done]).then(() => ended.abort());
    const shared = async (): Promise<SharedConfiguration> => {
      const refusal = this.refusal();
      if (refusal !== undefined) throw new Error(refusal);
      return (this.shared ??= import("./shared-configuration.js").then(({ SharedConfiguration: Shared }) => {
        const beforeFetching = (): Promise<void> =>
          waitFor(machine.clock, keys.follow(), { limitMs: DISK_MS });
        void this.upkeep(handle, nodes, keys, daemon(), ended.signal);
        return new Shared({ ...daemon(), configuration, signal: ended.signal, beforeFetching }, this.started);
      }));
    };
    const nodes = new NodeEdits(machine.clock, {
      handle,
      configuration,
      log,
      newcomer,
      shared,
      whyUnshareable: () => this.refusal(),
      isShared: () => this.isShared(handle),
    });
    const follow = (): void => {
      const encoded = handle.status().policy.record?.configuration;
      if (this.refusal() === undefined) void shared();
      // This node keeps its own configuration. Its engine starts no group before it has an answer.
      else if (encoded !== undefined) void configuration.confirm(handle, encoded);
    };
    handle.onRecord(follow);
    follow();
    return {
      acceptsApply: () => this.refusal() === undefined,
      shared: {
        text: () => configuration.text,
        answer: async (question, from) => (await shared()).answer(question as Question, from),
        edited: async () => (await (await shared()).inUse()).edited,
        followed: async () =>
          void (await Promise.all([keys.follow(), this.shared?.then(({ follower }) => follower.report())])),
      },
      plan: async (systoleYaml, how = {}) => {
        const { planOf } = await import("./plan-document.js");
        const examined = await this.examine(handle, systoleYaml, how);
        this.planned = {
          key: this.keyOf(systoleYaml, how),
          untilMs: machine.clock.nowMs() + PLANNED_MS,
          examined,
        };
        return planOf(examined, configuration.written, handle, this.refusal() === undefined);
      },
      apply: async (systoleYaml, signal, how = {}) => {
        const reason = this.refusal();
        if (reason !== undefined) return { ok: false, reason };
        if (how.local === true) return (await shared()).load(await configuration.consider(systoleYaml), how);
        const examine = async (): Promise<Examined> => {
          const { key, untilMs = 0, examined } = this.planned ?? {};
          this.planned = undefined;
          const isPlanned = key === this.keyOf(systoleYaml, how) && machine.clock.nowMs() < untilMs;
          return (isPlanned ? examined : undefined) ?? this.examine(handle, systoleYaml, how);
        };
        return (await shared()).proposer.propose(examine, how, signal);
      },
      editNodes: (edit, signal) => nodes.edit(edit, signal),
      editFile: (edit, options) => configuration.editFile(edit, options),
      reload: () => this.all(handle),
      reloadKeys: async () => this.reloadKeys(handle, (await configuration.consider()).keys),
    };
  }

  /** A configuration names programs that run as root. The key in heartbeat's files never allowed a peer that, and crc is no key. */
  private refusal(): string | undefined {
    const { isWhole, model } = this.configuration;
    if (!isWhole) return IN_HA_CF;
    return model.placement === undefined && hasCrcKey(model) ? BY_CRC : undefined;
  }

  private isShared(handle: ClusterHandle): boolean {
    return this.refusal() === undefined && (this.started.stored ?? recordedIn(handle.status())) !== undefined;
  }

  private keyOf(systoleYaml: GivenFile | undefined, { overwrite, base }: ApplyHow): string {
    const { revision, text } = this.configuration;
    return JSON.stringify([systoleYaml, overwrite, base, revision?.id, text]);
  }

  /** Keeps the members and keys of this node in step with the cluster state, until the node has left. */
  private async upkeep(
    handle: ClusterHandle,
    nodes: NodeEdits,
    keys: MemberKeys,
    context: DaemonContext,
    signal: AbortSignal,
  ): Promise<void> {
    const follow = (): void => {
      nodes.followRecord();
      void keys.follow();
    };
    handle.onRecord(follow);
    while (!signal.aborted) {
      follow();
      await keys.record(signal);
      await roundsOf(context).pause(UPKEEP_MS, signal, true);
    }
  }

  /** Examines an operator's file, and adds its keys that the daemon does not use yet. `reload` takes them over, but `apply` does not. */
  private async examine(
    handle: ClusterHandle,
    systoleYaml: GivenFile | undefined,
    how: ApplyHow,
  ): Promise<Examined> {
    const history = await (await this.shared)?.historyFor(how);
    const examined = await this.configuration.consider(systoleYaml, { history });
    const { change, settingsPath } = examined;
    const pending = (await this.keyReload()).pending(handle, examined.keys);
    if (change === undefined || pending === undefined) return examined;
    const refused = new Problems(settingsPath);
    refused.error(WHOLE_FILE, "yaml.contradiction", `${pending}, ${NOT_BY_APPLY}`);
    const rules = change.rules === undefined ? pending : `${change.rules}; ${pending}`;
    return { ...examined, change: { ...change, rules, refusals: [...change.refusals, ...refused.found] } };
  }

  private async reloadKeys(handle: ClusterHandle, read: KeysRead): Promise<Answer> {
    const answer = await (await this.keyReload()).reload(handle, read);
    // Not awaited, because the caller may hold the files.
    if (answer.ok)
      this.configuration
        .keysReloaded()
        .catch((error: unknown) =>
          this.log.error("state.write-failed", { name: "systole.yaml.agreed", error }),
        );
    return answer;
  }

  private async keyReload(): Promise<KeyReload> {
    const { KeyReload: Reload } = await import("./reload-keys.js");
    return (this.keys ??= new Reload(this.log, this.started));
  }
}

const Crc = v.object({ method: v.literal("crc") });
const Keys = v.object({ keys: v.array(v.unknown()) });

function hasCrcKey({ plugins }: ClusterModel): boolean {
  const signing = plugins.find(({ use }) => use === "auth-classic")?.with;
  return v.is(Keys, signing) && signing.keys.some((key) => v.is(Crc, key));
}

const UNAPPLIED =
  "the files have changes of groups that this daemon does not use yet; apply them first with `systole reload` or `systole apply`, or undo them";
const NOT_BY_APPLY = `which \`systole apply\` does not take over; ${BY_KEYS}`;
const NOT_AGREED =
  "the configuration of this node differs from the one that all nodes share; `systole plan` shows the differences, and `systole apply` applies them on every node";
