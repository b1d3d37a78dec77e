// `systole apply`, in two phases as in two-phase commit: every living node checks the new systole.yaml and reserves itself for it, and only if all
// accept is it committed to the cluster record. Each node then applies what the record has, also one that was away.
import { isSameData, type ClusterModel, everyNodeBut, firstOnes, namesOfMembers } from "@systole/core";
import { errorText } from "@systole/core/errors";
import type { MemberChange, RecordChange } from "@systole/core/ports";
import * as v from "valibot";
import type { Machine } from "../../kit/machine.js";
import { unlessAborted } from "../../kit/time.js";
import { errorsAmong, sentenceOf } from "../config/problem.js";
import type { Answer } from "../control/cluster-handle.js";
import type { ClusterStatus } from "../status/status-document.js";
import type { Origin } from "./change-log.js";
import { obstaclesInCluster, type Change, changesSomething } from "./configuration-change.js";
import { type FollowerInit, ConfigurationFollower } from "./follow-configuration.js";
import { JointCheck, type JointCheckInit, type JointResult, type Trial } from "./joint-check.js";
import { decodeRecorded, encodeRecorded } from "./recorded-text.js";
import type { Checked, Proposal } from "./running-configuration.js";
import type { AskState } from "./node-addresses.js";

interface AgreementInit extends FollowerInit, Pick<JointCheckInit, "isTrying" | "accepted"> {
  readonly askState: AskState;
}

export interface Agreed extends Answer {
  /** Why a node has failed on the change. */
  readonly unusable?: string;
  /** Of an answer that was cut short: the cluster is still recording the change, or carrying it out. */
  readonly isPending?: () => boolean;
}

/** Stops the nodes that a change deletes, when all others have accepted it. Resolves to a refusal, or to more that is recorded. */
export type StopDeleted = () => Promise<Answer | MemberChange>;

const STATE_MS = 5000;
const BY_HAND = "copy the files to every node, and run `systole reload` on each";

const IN_HA_CF = "the configuration is in ha.cf, which the nodes cannot share";
const BY_CRC = "anybody can forge frames with crc, so no configuration is accepted from other nodes";

const OVERTAKEN: Answer = {
  ok: false,
  reason:
    "nothing was changed, because another configuration was applied meanwhile; run the command again, which keeps that change",
};

function notAtRest(answered: Promise<Answer>): Agreed {
  let isPending = true;
  void Promise.allSettled([answered]).then(() => (isPending = false));
  const reason = "the cluster has not come to rest with the change; see `systole status`";
  return { ok: false, reason, mayStillHappen: true, isPending: () => isPending };
}

const Crc = v.object({ method: v.literal("crc") });
const Keys = v.object({ keys: v.array(v.unknown()) });

function hasCrcKey({ plugins }: ClusterModel): boolean {
  const signing = plugins.find(({ use }) => use === "auth-classic")?.with;
  return v.is(Keys, signing) && signing.keys.some((key) => v.is(Crc, key));
}

/** A machine that joins brings its key itself; that of an arbiter is in the configuration. */
function memberChange(was: ClusterModel, is: ClusterModel, joining: string | undefined): MemberChange {
  const [before, after] = [namesOfMembers(was), namesOfMembers(is)];
  const add = after.filter((name) => !before.includes(name) && name !== joining);
  const gone = before.filter((name) => !after.includes(name));
  const arbiter = is.arbiter && add.includes(is.arbiter.name) ? is.arbiter : undefined;
  return {
    ...(add.length > 0 && { add }),
    ...(gone.length > 0 && { delete: gone }),
    ...(arbiter && { keys: { [arbiter.name]: [arbiter.publicKey] } }),
  };
}

export class Agreement {
  private readonly joint: JointCheck;
  readonly follower: ConfigurationFollower;

  constructor(
    private readonly machine: Machine,
    private readonly init: AgreementInit,
  ) {
    const { configuration } = init;
    const check = async (
      text: string,
      joining?: string,
      origin?: Origin,
      force = false,
    ): Promise<Checked> => {
      const refusal = this.refusal();
      return refusal === undefined
        ? configuration.check(text, joining, origin, (next) => this.tryOut(next, force))
        : { problems: [refusal] };
    };
    this.joint = new JointCheck(machine, { ...init, check });
    this.follower = new ConfigurationFollower(machine, init, () => this.isPossible);
  }

  /** What only the running daemon can try. */
  private async tryOut(next: ClusterModel, force: boolean): Promise<readonly string[]> {
    const [
      {
        handle,
        configuration: { model },
        askState,
      },
      { machine },
    ] = [this.init, this];
    const monitors =
      next.requests === undefined
        ? []
        : await (
            await import("./new-monitors.js")
          ).failingMonitors(machine, model, next, handle.status().policy.groups);
    if (force || isSameData(model.nodeAddresses, next.nodeAddresses)) return monitors;
    return [
      ...monitors,
      ...(await (
        await import("./node-addresses.js")
      )
        .unreachedNodes(machine, model, next, handle, askState, this.joint.redirected)
        .catch((error: unknown) => [errorText(error)])),
    ];
  }

  /** What all nodes have agreed on; undefined: nothing yet. */
  get agreed(): string | undefined {
    if (!this.isPossible) return undefined;
    const recorded = this.follower.recorded();
    return recorded === undefined ? this.init.configuration.agreed : decodeRecorded(recorded.text).text;
  }

  /** This node accepts a configuration from its peers. */
  get isPossible(): boolean {
    return this.refusal() === undefined;
  }

  /** The nodes share one systole.yaml. Under the home rule they do so only from the first `apply` on. */
  get isWhole(): boolean {
    const { handle, configuration } = this.init;
    const isShared = configuration.model.placement !== undefined || this.agreed !== undefined;
    return isShared && handle.status().policy.record !== undefined && configuration.isWhole;
  }

  caughtUp(): Promise<void> {
    return this.follower.caughtUp();
  }

  /** Each node runs with the merge of two configurations as soon as they meet. The leader records it, unless they conflict. */
  async recordUnited(signal: AbortSignal): Promise<Answer | undefined> {
    const { united, followed } = this.follower;
    if (united === undefined || followed === undefined) return undefined;
    const { self, policy } = this.init.handle.status();
    if (policy.agreement?.leader !== self) return undefined;
    const text = encodeRecorded(united);
    const change: RecordChange =
      text === followed.text
        ? { kind: "choose", setting: "configuration", side: "kept" }
        : { kind: "configuration", text, base: followed.text, members: {} };
    const answer = await this.joint.agreed(united.text, async () =>
      followed === this.follower.followed
        ? this.init.handle.request({ kind: "record", change, recordOnly: true }, signal)
        : OVERTAKEN,
    );
    return "ok" in answer ? answer : { ok: false, reason: answer.join("; ") };
  }

  /** A configuration names programs that run as root. The key in heartbeat's files never allowed a peer that, and crc is no key. */
  private refusal(): string | undefined {
    const { isWhole, model } = this.init.configuration;
    if (!isWhole) return IN_HA_CF;
    return model.placement === undefined && hasCrcKey(model) ? BY_CRC : undefined;
  }

  /** Resolves when every living node has applied it, or with the reason why no node was changed. `more`: recorded in the same change. */
  async apply(
    examined: Proposal & { readonly trial?: Trial | undefined },
    signal: AbortSignal,
    more: MemberChange = {},
    stop?: StopDeleted,
  ): Promise<Agreed> {
    const { handle, configuration } = this.init;
    const { record, suspended } = handle.status().policy;
    const unshared =
      record === undefined ? (suspended?.why ?? "the policy has no cluster record") : undefined;
    const refusal = this.refusal() ?? unshared;
    if (refusal !== undefined)
      return { ok: false, reason: this.agreed === undefined ? `${refusal}; ${BY_HAND}` : refusal };
    const { problems, change } = examined;
    const errors =
      change === undefined
        ? errorsAmong(problems)
        : [
            ...change.needsRestart,
            ...obstaclesInCluster(examined, configuration.model, handle, stop !== undefined),
          ];
    if (change === undefined || errors.length > 0)
      return { ok: false, reason: `nothing was changed: ${errors.map(sentenceOf).join("; ")}` };
    const { systoleYamlText: text } = change.next;
    if (text === undefined || !change.next.isWhole) return { ok: false, reason: `${IN_HA_CF}; ${BY_HAND}` };
    const { failure } = this.follower;
    if (failure?.isFormer === true && examined.overwrite !== true)
      return {
        ok: false,
        reason: `nothing was changed, because this node lacks the last change (${failure.reason}); run the command on another node, or \`systole config rollback\``,
      };
    const members = { ...memberChange(configuration.model, change.next.model, more.join?.node), ...more };
    const base = failure?.isFormer === true ? (record?.configuration ?? "") : examined.base;
    const { recorded = { text }, author, force, trial } = examined;
    const commit = async (checked: JointResult): Promise<Agreed> => {
      const { awaitHandovers } = await import("./moves-and-changes.js");
      const waiting = force === true ? [] : change.groups;
      const moving = await awaitHandovers(this.machine.clock, waiting, () => handle.status().policy, signal);
      if (moving !== undefined)
        return {
          ok: false,
          reason: `nothing was changed, because ${moving} is still being moved; try again`,
        };
      if (stop !== undefined && base !== (this.follower.recorded()?.text ?? "")) return OVERTAKEN;
      const stopped = (await stop?.()) ?? {};
      if ("ok" in stopped) return stopped;
      return this.commit(
        { ...examined, change, recorded, base },
        { ...members, ...stopped },
        checked,
        signal,
      );
    };
    const answer = await this.joint.agreed(recorded.text, commit, members, { author, force, trial });
    return "ok" in answer
      ? answer
      : { ok: false, reason: `nothing was changed on any node: ${answer.join("; ")}` };
  }

  /** All living nodes are reserved meanwhile. */
  private async commit(
    { change, recorded, base, wasMerged }: Proposal & Required<Pick<Proposal, "change" | "recorded">>,
    members: MemberChange,
    { remarks, asked }: JointResult,
    signal: AbortSignal,
  ): Promise<Agreed> {
    const {
      handle,
      configuration: { model },
    } = this.init;
    const text = encodeRecorded(recorded);
    const present = this.follower.recorded()?.text ?? "";
    if (![base, text].includes(present)) return OVERTAKEN;
    // Only one node asks, because each would take the question of another for an owner.
    const taken =
      change.groups.length === 0 || present === text
        ? []
        : await (
            await import("./new-addresses.js")
          ).takenAddresses(this.machine.clock, model, change.next.model, handle);
    if (taken.length > 0) return { ok: false, reason: `nothing was changed: ${firstOnes(taken).join("; ")}` };
    // A change that moves nothing does not wait for the end of an unrest that has another cause.
    const isUnrelated = text !== base && !changesSomething(change) && !handle.status().policy.stable;
    // A joining node starts only after the answer, so the cluster does not come to rest before.
    const answered = handle.request(
      {
        kind: "record",
        change: { kind: "configuration", text, base, members },
        ...((members.join || isUnrelated) && { recordOnly: true }),
      },
      signal,
    );
    // The reserved nodes would refuse a correction of a change that never comes to rest.
    const answer = (await (members.join ? answered : unlessAborted(answered, signal))) ?? notAtRest(answered);
    if (!answer.ok) return answer;
    // The file is brought up to date even if the record stays as it is.
    if (text === base && wasMerged === true) this.follower.followed = undefined;
    await unlessAborted(this.caughtUp(), signal);
    const unusable = await this.failuresAmong(asked);
    if (unusable !== "") return { ok: false, reason: unusable, unusable, mayStillHappen: true };
    const staying = model.nodes.filter((name) => change.next.model.nodes.includes(name));
    const outcome = this.outcome(change, staying);
    return { ...answer, ...outcome, reason: [outcome.reason, ...firstOnes(remarks)].join("; ") };
  }

  /** Why some of these nodes cannot use the configuration. Each answers when it has written its files, or has waited for its disk. */
  async failuresAmong(nodes: readonly string[]): Promise<string> {
    const answers = await Promise.all(nodes.map((node) => this.init.askState(node, STATE_MS)));
    return answers
      .flatMap((one) =>
        one.ok && typeof one.value === "string" ? `${one.node} cannot use it (${one.value})` : [],
      )
      .join(", ");
  }

  /** The result when the cluster is stable again: a group that does not run now will not start by itself. */
  private outcome({ groups, rules }: Change, members: readonly string[]): Answer {
    const changed = groups.filter(({ kind }) => kind !== "removed").map(({ group }) => group);
    const status = this.init.handle.status();
    const uses = `${everyNodeBut(unheardNodes(status, members))} uses the new configuration`;
    const down = status.policy.groups.filter(
      ({ key, copyOf, state, disabledBy }) =>
        (copyOf ?? disabledBy) === undefined && changed.includes(key) && state !== "started",
    );
    if (down.length > 0) {
      const why = firstOnes(down.map(({ key, why: reason }) => `${key} does not run: ${reason}`)).join("; ");
      return { ok: false, reason: `${uses}, but ${why}; see \`systole status\``, mayStillHappen: true };
    }
    const told = groups.map(({ group, kind }) => `${group} ${kind}`);
    const what = [...firstOnes(told), ...(rules === undefined ? [] : [rules])].join(", ");
    return { ok: true, reason: `${uses}${what === "" ? "" : `: ${what}`}` };
  }
}

/** Those of `names` that this node does not hear. */
export function unheardNodes({ nodes }: ClusterStatus, names: readonly string[]): readonly string[] {
  const heard = nodes.filter(({ state }) => state === "up" || state === "active").map(({ name }) => name);
  return names.filter((name) => !heard.includes(name));
}
