// Handles SIGHUP, and the requests that concern the configuration of a running daemon, such as `systole plan`, `apply` and `reload`.
import { namesOfMembers } from "@systole/core";
import { errorText } from "@systole/core/errors";
import { type Logger } from "@systole/core/ports";
import type { Machine } from "../../kit/machine.js";
import { randomUuid } from "../../kit/random.js";
import { timeLimit, pause, waitFor } from "../../kit/time.js";
import type { GivenFile } from "../config/config-file.js";
import { errorsAmong, Problems, WHOLE_FILE } from "../config/problem.js";
import type { GoodConfig } from "../config/read-config.js";
import type {
  Answer,
  ClusterHandle,
  DaemonRequests,
  Restart,
  ApplyHow,
  Amendment,
} from "../control/cluster-handle.js";
import { roundsOf } from "../peers/rounds.js";
import type { NewcomerFile } from "./newcomer-file.js";
import type { DaemonServices } from "../peers/daemon-services.js";
import { Agreement } from "./agree-on-configuration.js";
import { type SettingChange, reversed } from "./change-log.js";
import {
  BY_KEYS,
  changesSomething,
  type Examined,
  type KeysRead,
  nothingChanged,
} from "./configuration-change.js";
import { Deputy } from "./deputy.js";
import { NodeEdits } from "./edit-nodes.js";
import { type Accepted, mayPass } from "./joint-check.js";
import { MemberKeys } from "./member-keys.js";
import { decodeRecorded } from "./recorded-text.js";
import type { KeyReload } from "./reload-keys.js";
import { type Proposal, type RunningConfiguration } from "./running-configuration.js";
import { type ChangeOnTrial, groupsAtRisk, Watches } from "./undo-change.js";

/** How often a node looks for keys and merges that it must record, and its pause after a merge was refused. */
const UPKEEP_MS = 1000;
const REFUSED_MS = 15_000;
/** A disk that takes longer to write keys does not hold up a change. */
const DISK_MS = 5000;
/** How long an undo waits for the cluster to come to rest. */
const UNDO_MS = 150_000;

interface Parties {
  readonly handle: ClusterHandle;
  readonly agreement: Agreement;
  readonly deputy: Deputy;
}

/** What an undo needs to know of a change. */
interface Transition extends Pick<Proposal, "base" | "author"> {
  /** The systole.yaml by which this node ran. */
  readonly before: string;
  /** The one that all nodes share with the change. */
  readonly text: string | undefined;
  readonly settings: readonly SettingChange[];
}

export class Reloads {
  private keys: KeyReload | undefined;
  private agreement: Agreement | undefined;
  private readonly watches: Watches;

  /** `started`: the configuration that the daemon started with. */
  constructor(
    private readonly machine: Machine,
    private readonly log: Logger,
    private readonly started: GoodConfig,
    readonly configuration: RunningConfiguration,
  ) {
    this.watches = new Watches(machine.clock);
  }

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

  private async reloadGroups(
    handle: ClusterHandle,
    reloadKeys: (examined: Examined) => Promise<void>,
  ): Promise<Answer> {
    if (this.agreement?.agreed === undefined) return this.configuration.take(handle, reloadKeys);
    const examined = await this.configuration.consider();
    await reloadKeys(examined);
    return this.answerForShared(examined);
  }

  /** Returns a function that tells whether frames with crc are accepted at the moment. */
  async crcWatch(): Promise<() => boolean> {
    const keys = await this.keyReload();
    return () => keys.acceptsCrc;
  }

  /** Leaves the groups to the next daemon, when no change is on trial any more. */
  depart(handle: ClusterHandle, how: Restart): Promise<Answer> {
    return this.watches.beforeRestart(async () => {
      const reason = await this.obstacleToRestart(how.ignoresEdits).catch(errorText);
      if (reason !== undefined) return { ok: false, reason };
      await this.configuration.settled();
      return handle.depart(how);
    });
  }

  private beforeStop(handle: ClusterHandle): Promise<void> {
    return this.watches.beforeStop(() => handle.status().policy.trials !== undefined);
  }

  /** Why a new daemon with the present files could not adopt the running groups. Undefined: it could. */
  private async obstacleToRestart(ignoresEdits = false): Promise<string | undefined> {
    const { change } = await this.configuration.consider();
    if (change === undefined)
      return "the configuration has errors, so a new daemon would not start with it; `systole check` shows them";
    // A daemon starts with the agreed groups, whatever its file has.
    const isIgnored = ignoresEdits && this.configuration.agreed !== undefined;
    return changesSomething(change) && !isIgnored ? UNAPPLIED : undefined;
  }

  /** The operations of the control socket that concern the configuration. */
  requests(
    handle: ClusterHandle,
    newcomer: NewcomerFile,
    stateDirectory: string,
    services: () => DaemonServices,
  ): Omit<DaemonRequests, "restart"> {
    const { configuration, log } = this;
    const keys = new MemberKeys(this.machine, {
      handle,
      model: () => configuration.model,
      stateDirectory,
      log,
    });
    const deputy = new Deputy(this.machine.clock, handle);
    const agreement = this.agreementOf(handle, keys, deputy, services);
    const nodes = new NodeEdits(this.machine.clock, { handle, configuration, agreement, log, newcomer });
    this.agreement = agreement;
    handle.beforeMoves.add(async ({ kind }) => (kind === "stop" ? this.beforeStop(handle) : undefined));
    if (agreement.isPossible) void this.upkeep(handle, agreement, nodes, keys, services);
    return {
      acceptsApply: () => agreement.isPossible,
      shared: {
        text: () => configuration.text,
        unapplied: () => configuration.unapplied(),
        failure: () => agreement.follower.failure?.reason,
        merged: async (file) =>
          (await configuration.consider(file, { onConflict: "overwrite" })).change?.next.systoleYamlText,
        followed: async () => void (await Promise.all([keys.follow(), agreement.caughtUp()])),
      },
      plan: async (systoleYaml, overwrite) => {
        const { planOf } = await import("./plan-document.js");
        return planOf(
          await this.withPendingKeys(handle, systoleYaml, { overwrite }),
          configuration.model,
          handle,
        );
      },
      apply: async (systoleYaml, signal, how = {}) => {
        const proposal = await this.withPendingKeys(
          handle,
          systoleYaml,
          { ...how, isShared: agreement.isPossible },
          how,
        );
        configuration.propose(proposal);
        const { overwrite, undo, force, author } = how;
        return this.applyOnTrial(
          { handle, agreement, deputy },
          { ...proposal, overwrite, undo, force, author },
          how.settings ?? [],
          signal,
        );
      },
      editNodes: (edit, signal) => nodes.edit(edit, signal),
      editFile: (edit, options) => configuration.editFile(edit, options),
      reload: () => this.all(handle),
      reloadKeys: async () => this.reloadKeys(handle, (await configuration.consider()).keys),
    };
  }

  private agreementOf(
    handle: ClusterHandle,
    keys: MemberKeys,
    deputy: Deputy,
    services: () => DaemonServices,
  ): Agreement {
    const { configuration, log } = this;
    const beforeFollowing = async (text: string): Promise<void> => {
      await waitFor(this.machine.clock, keys.follow(), { limitMs: DISK_MS });
      await services().prepare(text, text === configuration.agreed ? "same" : "new");
    };

    const agreement: Agreement = new Agreement(this.machine, {
      handle,
      configuration,
      log,
      beforeFollowing,
      repair: (text) => services().prepare(text, "refused"),
      askState: (node, timeoutMs) => services().context.call(node, "configuration", {}, { timeoutMs }),
      isTrying: (text) => deputy.isTrying(text),
      accepted: (accepted) => this.standBy({ handle, agreement, deputy }, accepted),
    });
    return agreement;
  }

  /** A change of the members is never undone, because a node that was deleted has to join again. */
  private async applyOnTrial(
    { handle, agreement, deputy }: Parties,
    proposal: Proposal,
    settings: readonly SettingChange[],
    signal: AbortSignal,
  ): Promise<Answer> {
    const { text: before, model } = this.configuration;
    const { change, recorded, base, undo: mayUndo = true, author } = proposal;
    if (
      before === undefined ||
      change === undefined ||
      namesOfMembers(change.next.model).join() !== namesOfMembers(model).join()
    )
      return agreement.apply(proposal, signal);
    const groups = groupsAtRisk(model, change);
    // New daemons are the work of a job, which another node continues.
    const trial =
      mayUndo && settings.length === 0 ? { id: randomUuid(this.machine.system), groups } : undefined;
    const text = recorded?.text ?? change.next.systoleYamlText;
    const watch = this.watchOf(handle, agreement, { before, base, text, settings, author });
    const apply = (until: AbortSignal): Promise<Answer> => agreement.apply({ ...proposal, trial }, until);
    const undo = mayUndo ? watch.undo : undefined;
    const run = (): Promise<Answer> => this.watches.applyOrUndo({ ...watch, apply, groups, undo }, signal);
    const answer = await (trial === undefined ? run() : deputy.during(trial.id, run));
    // A peer may report the failure first. The operator's correction must begin with a file that has the change.
    if (!mayUndo && !signal.aborted) await agreement.caughtUp();
    return answer;
  }

  private standBy({ handle, agreement, deputy }: Parties, accepted: Accepted): void {
    const { trial, text, author, by } = accepted;
    const { text: before, model } = this.configuration;
    deputy.forgetUnrecorded();
    if (trial === undefined || before === undefined || by === model.self) return;
    const base = agreement.follower.recorded()?.text ?? "";
    const watch = this.watchOf(handle, agreement, { before, base, text, settings: [], author });
    deputy
      .standBy(trial.id, accepted, { ...watch, groups: trial.groups })
      .catch((error: unknown) =>
        this.log.error("daemon.service.failed", { service: "undo", reason: errorText(error) }),
      );
  }

  private watchOf(
    handle: ClusterHandle,
    agreement: Agreement,
    { before, base, text, settings, author }: Transition,
  ): Omit<ChangeOnTrial, "apply"> {
    const { configuration } = this;
    const { path, model } = configuration;
    const isInForce = (): boolean => agreement.agreed === text;
    const undo = async (why: string): Promise<Answer> => {
      this.log.warn("daemon.configuration.undone", { reason: why });
      const limit = timeLimit(this.machine.clock, UNDO_MS);
      for (;;) {
        const former = await this.withPendingKeys(
          handle,
          { path: `${path}.former`, text: before },
          { overwrite: true, isUndo: true, isShared: true },
          { settings: reversed(settings), files: decodeRecorded(base).digests?.files },
        );
        configuration.propose(former);
        const answer = await agreement.apply({ ...former, overwrite: true, force: true, author }, limit);
        if (!mayPass(answer) || limit.aborted) return answer;
        await pause(this.machine.clock, UPKEEP_MS);
        if (!isInForce()) return answer;
      }
    };
    const unusable = (): Promise<string> => agreement.failuresAmong(model.nodes);
    return { view: () => handle.status().policy, isInForce, unusable, undo };
  }

  /** Keeps this node and the cluster record in step, until the node has left. */
  private async upkeep(
    handle: ClusterHandle,
    agreement: Agreement,
    nodes: NodeEdits,
    keys: MemberKeys,
    services: () => DaemonServices,
  ): Promise<void> {
    const ended = new AbortController();
    const { signal } = ended;
    void Promise.allSettled([handle.done]).then(() => ended.abort());
    const follow = (): void => {
      nodes.followRecord();
      void keys.follow();
    };
    handle.onRecord(follow);
    while (!signal.aborted) {
      follow();
      await keys.record(signal);
      const { ok = true, reason } =
        (await agreement
          .recordUnited(signal)
          .catch((error: unknown) => ({ ok: false, reason: errorText(error) }))) ?? {};
      if (!ok) this.log.warn("daemon.configuration.not-merged", { reason });
      await roundsOf(services().context).pause(ok ? UPKEEP_MS : REFUSED_MS, signal, ok);
    }
  }

  /** Examines a configuration, and adds its keys that the daemon does not use yet. `reload` takes them over, but `apply` does not. */
  private async withPendingKeys(
    handle: ClusterHandle,
    systoleYaml: GivenFile | undefined,
    {
      overwrite = false,
      isUndo = false,
      isShared = this.agreement?.agreed !== undefined,
    }: ApplyHow & { isUndo?: boolean; isShared?: boolean } = {},
    amendment?: Amendment,
  ): Promise<Proposal> {
    await this.agreement?.caughtUp();
    const examined = await this.configuration.consider(systoleYaml, {
      onConflict: overwrite ? "overwrite" : "refuse",
      ...(isUndo && { isUndo }),
      amendment: amendment && { settings: amendment.settings, files: amendment.files },
    });
    const { change, settingsPath } = examined;
    const pending = (await this.keyReload()).pending(handle, examined.keys);
    if (change === undefined || pending === undefined) return examined;
    if (change.next.model.placement === undefined && !isShared) {
      const rules = change.rules === undefined ? pending : `${change.rules}; ${pending}`;
      return { ...examined, change: { ...change, rules } };
    }
    const refused = new Problems(settingsPath);
    refused.error(WHOLE_FILE, "yaml.contradiction", `${pending}, ${NOT_BY_APPLY}`);
    return { ...examined, change: { ...change, needsRestart: [...change.needsRestart, ...refused.found] } };
  }

  private async reloadKeys(handle: ClusterHandle, read: KeysRead): Promise<Answer> {
    const answer = await (await this.keyReload()).reload(handle, read);
    // Not awaited, because the caller may hold the files.
    if (answer.ok)
      this.configuration
        .keysReloaded()
        .catch((error: unknown) => this.log.error("state.write-failed", { name: "configurations", error }));
    return answer;
  }

  private async keyReload(): Promise<KeyReload> {
    const { KeyReload: Keys } = await import("./reload-keys.js");
    return (this.keys ??= new Keys(this.log, this.started));
  }

  /** Nodes that share their configuration change it only by `systole apply`. */
  private answerForShared({ change, problems }: Examined): Answer {
    const errors = change?.needsRestart ?? errorsAmong(problems);
    if (errors.length > 0) return this.configuration.kept(errors);
    if (!changesSomething(change)) return { ok: true, reason: nothingChanged({ problems }) };
    this.log.warn("daemon.configuration.kept", { reason: NOT_AGREED });
    return { ok: false, reason: NOT_AGREED };
  }
}

const UNAPPLIED =
  "the files have changes of groups that this daemon does not use yet; apply them first with `systole reload` or `systole apply`, or undo them";
const NOT_BY_APPLY = `which \`systole apply\` does not take over; ${BY_KEYS}`;
const NOT_AGREED =
  "the configuration of this node differs from the one that all nodes share; `systole plan` shows the differences, and `systole apply` applies them on every node";
