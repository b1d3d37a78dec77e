// `systole node add` and `systole node delete` on a running cluster: changes the cluster and the systole.yaml that all nodes agree on.
import { advised } from "@systole/core/command-lines";
import { namesOfMembers } from "@systole/core";
import {
  textField,
  textMessage,
  type Logger,
  type MemberChange,
  type NodeRequest,
  type RecordChange,
  type Clock,
} from "@systole/core/ports";
import { timeLimit, pause } from "../../kit/time.js";
import { errorsAmong, sentenceOf, type Problem } from "../config/problem.js";
import type { Answer, ClusterHandle, NodeEdit } from "../control/cluster-handle.js";
import { unheardNodes } from "../peers/living-peers.js";
import type { Examined } from "./configuration-change.js";
import type { NewcomerFile, NewcomerKind } from "./newcomer-file.js";
import type { ListedNodes } from "./edit-systole-yaml.js";
import type { StopDeleted } from "./propose.js";
import type { RunningConfiguration } from "./running-configuration.js";
import type { SharedConfiguration } from "./shared-configuration.js";

interface NodeEditsInit {
  readonly handle: ClusterHandle;
  readonly configuration: RunningConfiguration;
  /** Throws what `whyUnshareable` says. */
  readonly shared: () => Promise<SharedConfiguration>;
  readonly whyUnshareable: () => string | undefined;
  /** The nodes share a configuration already. */
  readonly isShared: () => boolean;
  readonly log: Logger;
  readonly newcomer: NewcomerFile;
}

/** The message that asks a daemon to stop its groups and end. */
const STOP_WORD = "systole_stop";
const LOOK_EVERY_MS = 200;
/** An election takes less. */
const LEADER_MS = 10_000;

export class NodeEdits {
  private isRetiring = false;
  /** The peers that this node has told to stop, while it waits for that. */
  private stopping: readonly string[] = [];
  private wasMember: boolean;

  constructor(
    private readonly clock: Clock,
    private readonly init: NodeEditsInit,
  ) {
    this.wasMember = !init.newcomer.exists();
    init.handle.access.watch((happening) => {
      if (happening.kind !== "message.heard" || textField(happening.message, "t") !== STOP_WORD) return;
      const { self, policy } = init.handle.status();
      // Of two nodes that delete each other, the first by name stays.
      if (this.stopping.includes(happening.from) && self < happening.from) return;
      void this.retire(happening.from, policy.agreement?.by === "consensus" ? "stopped voter" : "stopped");
    });
    init.handle.onExpelled(() => {
      // With a shared key the engine waits for the node to be added again. A key that is revoked stays so.
      const waits =
        init.handle.status().keys?.mode === "enforce" ? init.newcomer.awaitsPeers() : init.newcomer.exists();
      if (!waits) void this.retire("a peer");
      else if (init.newcomer.isInDoubt()) void this.mark("outsider");
    });
  }

  /** Ends this node if the record has deleted it, and forgets deleted nodes that a peer's older list has brought back. */
  followRecord(): void {
    const { handle, configuration } = this.init;
    const { self, nodes, policy } = handle.status();
    const deleted = Object.keys(policy.record?.deleted ?? {});
    // A machine that is added again may first see a record in which it is deleted.
    const { wasMember } = this;
    this.wasMember = Object.hasOwn(policy.record?.members ?? {}, self);
    if (!this.init.isShared()) return;
    if (wasMember && deleted.includes(self)) void this.retire("the cluster state");
    const stale = nodes.filter(
      ({ name }) => deleted.includes(name) && !namesOfMembers(configuration.model).includes(name),
    );
    if (stale.length > 0)
      void handle.editNodes({ kind: "delete", nodes: stale.map(({ name }) => name), isDecided: true });
  }

  async edit(request: NodeEdit, signal: AbortSignal): Promise<Answer> {
    const { edit } = request;
    if (edit.kind === "weight" || edit.kind === "site") return this.tell(edit);
    const names = [...new Set(edit.nodes.map((name) => name.toLowerCase()))];
    if (this.init.isShared()) await (await this.init.shared()).follower.wake();
    const before = this.listed();
    const answer = await (edit.kind === "add"
      ? this.add(names, request, signal)
      : this.delete(names, request, signal));
    return { ...answer, changed: this.listed() !== before };
  }

  /** Whether a change of the nodes changes the systole.yaml of all. Under the home rule it does so only from the first `apply` on. */
  private editsFile(): boolean {
    const { handle, configuration, isShared } = this.init;
    const hasRecord = handle.status().policy.record !== undefined;
    return (configuration.model.placement !== undefined || isShared()) && hasRecord && configuration.isWhole;
  }

  /** The nodes, and where frames are sent. */
  private listed(): string {
    const { handle, configuration } = this.init;
    const { nodes, providers } = configuration.model;
    return JSON.stringify([handle.status().nodes.map(({ name }) => name), nodes, providers.transports]);
  }

  /** Stops this node. `kind` decides how it starts the next time. */
  private async retire(by: string, kind: NewcomerKind = "outsider"): Promise<void> {
    const { handle, log } = this.init;
    if (this.isRetiring) return;
    this.isRetiring = true;
    const advice =
      "this node was deleted from the cluster, or its key was revoked; to add it again, run `systole invite` on a node";
    log.warn("daemon.deleted", { by, advice });
    await this.mark(kind);
    await handle.stop();
  }

  private mark(kind: NewcomerKind): Promise<void> {
    const { log, newcomer } = this.init;
    return newcomer
      .write(kind)
      .catch((error: unknown) => log.error("state.write-failed", { name: "newcomer", error }));
  }

  /** Changes the list of nodes here. The peers are told, and do not confirm it. */
  private async tell(edit: NodeRequest): Promise<Answer> {
    const { handle } = this.init;
    const status = handle.status();
    const members = status.nodes.filter(({ kind }) => kind === "normal").map(({ name }) => name);
    const absent = unheardNodes(
      status,
      members.filter((name) => !("nodes" in edit && edit.nodes.includes(name))),
    );
    const answer = await handle.editNodes(edit);
    if (!answer.ok || absent.length === 0) return answer;
    return { ok: true, reason: `${answer.reason}, except ${absent.join(", ")} (unreachable)` };
  }

  private async add(
    names: readonly string[],
    { addresses = {}, members, author, overrides }: NodeEdit,
    signal: AbortSignal,
  ): Promise<Answer> {
    const { configuration } = this.init;
    if (!this.editsFile() && members === undefined) {
      const { deleted = {} } = this.init.handle.status().policy.record ?? {};
      const again = names.filter((name) => Object.hasOwn(deleted, name));
      const recorded =
        again.length > 0
          ? await this.record({ kind: "members", members: { add: again } }, signal)
          : undefined;
      if (recorded?.ok === false) return recorded;
      return withAdvice(
        await this.tell({ kind: "add", nodes: names }),
        "also add it to the configuration files of every node",
      );
    }
    const add = Object.fromEntries(names.map((name) => [name, addresses[name] ?? []]));
    const next = `copy ${configuration.path} and the key to the new node, start its daemon, and see in \`systole status\` whether it joins`;
    return withAdvice(await this.agreeOn({ add, more: overrides }, members ?? {}, signal, author), next);
  }

  private async delete(names: readonly string[], request: NodeEdit, signal: AbortSignal): Promise<Answer> {
    const { self } = this.init.handle.status();
    if (names.includes(self))
      return { ok: false, reason: `${self} is this node; run the command on another node` };
    const all = this.members();
    const unknown = names.filter((name) => !all.includes(name));
    if (unknown.length > 0) {
      const answer = await this.tell({ kind: "delete", nodes: unknown });
      if (!answer.ok || unknown.length === names.length) return answer;
    }
    const gone = names.filter((name) => all.includes(name));
    const running = this.running(gone);
    if (running.length > 0 && request.stop !== true)
      return { ok: false, reason: `${running[0]} is still running; stop it first` };
    if (
      request.force !== true &&
      this.init.handle.status().policy.record?.conflicts?.["configuration"] !== undefined
    )
      return {
        ok: false,
        reason: "the configuration has a conflict; end it first, as `systole record` shows",
      };
    const needed = await this.whyNeeded(gone);
    if (needed !== undefined) return { ok: false, reason: needed };
    // Running nodes go one at a time, so that the others never lose their majority.
    const [first = [], ...others] = [
      gone.filter((name) => !running.includes(name)),
      ...running.map((name) => [name]),
    ].filter(({ length }) => length > 0);
    let answer = await this.deleteTogether(first, request, signal);
    for (const next of answer.ok ? others : []) {
      const { ok, reason } = await this.deleteTogether(next, request, signal);
      if (!ok)
        return { ok, reason: `${answer.reason}; but for ${next.join()} ${reason}`, mayStillHappen: true };
      answer = { ok, reason: `${answer.reason}; ${next.join()} is deleted too` };
    }
    return answer;
  }

  private async deleteTogether(
    gone: readonly string[],
    request: NodeEdit,
    signal: AbortSignal,
  ): Promise<Answer> {
    const { handle, configuration } = this.init;
    const { policy } = handle.status();
    const isShared =
      this.editsFile() && gone.some((name) => namesOfMembers(configuration.model).includes(name));
    const isRecorded = isShared || gone.some((name) => Object.hasOwn(policy.record?.members ?? {}, name));
    const running = this.running(gone);
    const refusal =
      (policy.record !== undefined && request.force !== true ? await this.whyNoLeader(signal) : undefined) ??
      this.whyTooFew(gone, isShared);
    if (refusal !== undefined) return { ok: false, reason: refusal };
    const members = (): MemberChange => ({
      ...request.members,
      ...(this.isForced(gone, running, request) && { force: true }),
    });
    const stop: StopDeleted = async () => (await this.stopPeers(running, signal)) ?? members();
    const answer = isShared
      ? await this.agreeOn(
          { delete: gone },
          members(),
          signal,
          request.author,
          running.length > 0 ? stop : undefined,
        )
      : ((await this.stopPeers(running, signal)) ??
        (await this.deleteUnshared(gone, isRecorded ? members() : undefined, signal)));
    if (answer.ok || this.heard(running).length === running.length) return answer;
    return {
      ...answer,
      reason: `${answer.reason}; ${running.join(", ")} was told to stop, so start its daemon if it is to stay`,
    };
  }

  /** Resolves to undefined when they have stopped. */
  private async stopPeers(names: readonly string[], signal: AbortSignal): Promise<Answer | undefined> {
    this.stopping = this.isRetiring ? [] : names;
    for (const name of this.stopping) this.init.handle.access.send(textMessage({ t: STOP_WORD }), name);
    const isInTime = await until(this.clock, () => this.isRetiring || this.heard(names).length === 0, signal);
    this.stopping = [];
    if (this.isRetiring) return { ok: false, reason: "the deleting node is being deleted itself" };
    const reason = `${names.join(", ")} has not stopped in time; stop its daemon, and run the command again`;
    return isInTime ? undefined : { ok: false, reason };
  }

  /** `members`: absent if the record does not have these nodes. */
  private async deleteUnshared(
    nodes: readonly string[],
    members: MemberChange | undefined,
    signal: AbortSignal,
  ): Promise<Answer> {
    const isDecided = members !== undefined;
    if (isDecided) {
      const change = { kind: "members", members: { ...members, delete: nodes } } as const;
      const recorded = await this.record(change, signal);
      if (!recorded.ok) return recorded;
    }
    return withAdvice(
      await this.tell({ kind: "delete", nodes, ...(isDecided && { isDecided }) }),
      "also delete it from the configuration files of every node",
    );
  }

  private record(change: RecordChange, signal: AbortSignal): Promise<Answer> {
    return this.init.handle.request({ kind: "record", change, recordOnly: true }, signal);
  }

  private members(): readonly string[] {
    const { handle, configuration } = this.init;
    const { nodes, policy } = handle.status();
    const listed = nodes.flatMap(({ kind, name }) => (kind === "normal" ? name : []));
    const configured = this.editsFile() ? configuration.model.nodes : [];
    return [...new Set([...listed, ...configured, ...Object.keys(policy.record?.members ?? {})])];
  }

  private heard(names: readonly string[]): readonly string[] {
    const unheard = unheardNodes(this.init.handle.status(), names);
    return names.filter((name) => !unheard.includes(name));
  }

  /** Those that must stop before they are deleted. An arbiter runs nothing, and its vote may be needed for the change. */
  private running(names: readonly string[]): readonly string[] {
    return this.heard(names).filter((name) => name !== this.init.configuration.model.arbiter?.name);
  }

  /** Nodes that have confirmed their stop need no operator to vouch for it, and may have taken the majority with them. */
  private isForced(gone: readonly string[], told: readonly string[], { force }: NodeEdit): boolean {
    const rest = this.members().filter((name) => !gone.includes(name));
    if (this.heard(rest).length < rest.length) return false;
    const { nodes } = this.init.handle.status();
    const hasStopped = (name: string): boolean =>
      nodes.some((node) => node.name === name && node.reason === "stopped");
    return force === true || (rest.length <= gone.length && told.length > 0 && told.every(hasStopped));
  }

  private async whyNoLeader(signal: AbortSignal): Promise<string | undefined> {
    const { handle } = this.init;
    const view = () => handle.status().policy.agreement;
    // A node that was cut off a moment ago still names its leader.
    const hasLeader =
      view()?.by === "consensus"
        ? (await this.record({ kind: "barrier" }, signal)).ok
        : await until(
            this.clock,
            () => view() === undefined || view()?.leader !== undefined,
            timeLimit(this.clock, LEADER_MS, signal),
          );
    if (hasLeader) return undefined;
    const unheard = unheardNodes(handle.status(), this.members()).join(", ");
    return unheard === ""
      ? "nothing was changed, because the cluster state cannot be written now; `systole status` shows why"
      : `nothing was changed, because this node has no majority. It cannot reach ${unheard}, which may still run and serve. Restore the connection, or run the command there`;
  }

  /** A node that is away learns of the change from the record, if there is consensus and the configuration is in it. */
  private whyTooFew(gone: readonly string[], isShared: boolean): string | undefined {
    const status = this.init.handle.status();
    const all = this.members();
    const absent = unheardNodes(status, all).filter((name) => !gone.includes(name));
    const isMajority = 2 * (all.length - gone.length - absent.length) > all.length;
    if (absent.length === 0 || (isShared && isMajority && status.policy.agreement?.by === "consensus"))
      return undefined;
    return `nothing was changed, because this needs nodes that are unreachable (${absent.join(", ")}); start them, or restore the connection`;
  }

  private async agreeOn(
    nodes: ListedNodes,
    members: MemberChange,
    signal: AbortSignal,
    author: NodeEdit["author"],
    stop?: StopDeleted,
  ): Promise<Answer> {
    const { configuration, shared, whyUnshareable } = this.init;
    const reason = whyUnshareable();
    if (reason !== undefined) return { ok: false, reason };
    let lacking: Problem | undefined;
    const examine = async (): Promise<Examined> => {
      const examined = await configuration.consider(undefined, { nodes, joining: members.join?.node });
      lacking = errorsAmong(examined.problems).find(({ code }) => code === "medium.incomplete");
      return examined;
    };
    const answer = await (await shared()).proposer.propose(examine, { author, members, stop }, signal);
    if (lacking === undefined) return answer;
    const [name = "NODE"] = Object.keys(nodes.add ?? {});
    return {
      ok: false,
      reason: `unicast needs the address of ${name}; run ${advised`systole node add ${name}=ADDRESS`} (${sentenceOf(lacking)})`,
    };
  }

  /** Why the shared configuration could not do without these nodes. Asked before they are stopped. */
  private async whyNeeded(names: readonly string[]): Promise<string | undefined> {
    const { configuration } = this.init;
    if (!this.editsFile()) return undefined;
    const { change, problems } = await configuration.consider(undefined, { nodes: { delete: names } });
    const errors = change?.blockers ?? errorsAmong(problems);
    return errors.length === 0 ? undefined : `nothing was changed: ${errors.map(sentenceOf).join("; ")}`;
  }
}

/** Resolves to false if the signal aborts first. */
async function until(clock: Clock, isDone: () => boolean, signal: AbortSignal): Promise<boolean> {
  while (!isDone() && !signal.aborted) await pause(clock, LOOK_EVERY_MS);
  return isDone();
}

function withAdvice(answer: Answer, advice: string): Answer {
  return answer.ok ? { ok: true, reason: `${answer.reason}; ${advice}` } : answer;
}
