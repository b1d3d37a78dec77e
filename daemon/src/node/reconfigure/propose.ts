// The daemon's part of `systole apply`: has every living node check a file, and writes it to the record by compare-and-set. From then on the change
// needs neither the command nor this node.
import {
  type Answer,
  type ClusterModel,
  everyNodeBut,
  firstOnes,
  isSameData,
  namesOfMembers,
} from "@systole/core";
import type { MemberChange } from "@systole/core/ports";
import { pauseWhile, timeLimit } from "../../kit/time.js";
import { type Problem, errorsAmong, sentenceOf } from "../config/problem.js";
import type { NodeAnswer } from "../control/call-answers.js";
import type { ApplyAnswer, ApplyHow } from "../control/cluster-handle.js";
import { livingNodes, unheardNodes } from "../peers/living-peers.js";
import type { SettingChange } from "./change-log.js";
import type { RevisionCheck } from "./check-revision.js";
import { type Change, type Examined, changesSomething, obstaclesInCluster } from "./configuration-change.js";
import { UNREST_MS } from "./decide.js";
import { addressesIn } from "./edit-systole-yaml.js";
import type { Follower } from "./follower.js";
import { type Baseline, baselineOf } from "./lost-groups.js";
import { awaitHandovers } from "./moves-and-changes.js";
import { outcomeOf, ticketOf } from "./outcome.js";
import { Checked, InUse, type Ticket, ask, whyUnanswered } from "./questions.js";
import {
  type Candidate,
  type Recorded,
  type Revision,
  applyingText,
  newRevision,
  recordedIn,
  writeState,
} from "./revision.js";
import type { Digests } from "./secret-files.js";
import type { SharedContext } from "./shared-context.js";
import { fingerprintOf, withChanges } from "./start-settings.js";

/** Time limit for a node to examine the configuration with all its plugins. A timeout counts as a refusal. */
const CHECK_MS = 30_000;
/** A node gets one more second for so many characters, which must travel to it. */
const CHARACTERS_PER_SECOND = 100_000;
/** How long a node gets to hear this one at its new address, and the pause between two looks. */
const REACH = { withinMs: 15_000, everyMs: 100 } as const;
/** @limit Configuration: Time in which a change must be complete, or `--timeout` if that is longer. It is undone. */
const DEADLINE_MS = 180_000;
/** @limit Configuration: Further time for each node, if the change needs new daemons. It is undone. */
const RESTART_MS = 60_000;

/** Stops the nodes that a change deletes, when all others have accepted it. Resolves to a refusal, or to more that is recorded. */
export type StopDeleted = () => Promise<Answer | MemberChange>;

export interface ProposeHow extends ApplyHow {
  /** Recorded in the same change. */
  readonly members?: MemberChange;
  readonly stop?: StopDeleted | undefined;
}

const IF_IT_MENDS = "if the nodes need this change to reach each other, run `systole apply --local` on each";

const unchanged = (why: string): Answer => ({
  ok: false,
  reason: `nothing was changed: ${why}`,
  changed: false,
});

const collision = (why: string): ApplyAnswer => ({ ...unchanged(why), isCollision: true });

export class Proposer {
  constructor(
    private readonly context: SharedContext,
    private readonly follower: Follower,
    private readonly check: RevisionCheck,
  ) {}

  /** Resolves to the result, or to a ticket if daemons are replaced, because this one is among them. */
  async propose(
    examine: () => Promise<Examined>,
    how: ProposeHow,
    signal: AbortSignal,
  ): Promise<ApplyAnswer> {
    const { handle, model } = this.context;
    await this.follower.wake();
    const base = recordedIn(handle.status());
    const obstacle = this.obstacle(base, how);
    if (obstacle !== undefined) return obstacle;
    const examined = await examine();
    const { change, problems } = examined;
    const errors = change === undefined ? errorsAmong(problems) : this.errorsOf(examined, change, how);
    if (change === undefined || errors.length > 0) return unchanged(errors.map(sentenceOf).join("; "));
    const members = { ...memberChange(model(), change.next.model, how.members?.join?.node), ...how.members };
    if (Object.keys(members).length > 0 && change.startKeys.length > 0)
      return unchanged(
        `a change of the members is never undone, so it cannot have a new ${change.startKeys.join(", ")}; apply the two changes separately`,
      );
    const answer = await this.record({ examined, change, base, members, how }, signal);
    // Another change may be why a node has refused this one.
    if (
      "ok" in answer &&
      !answer.ok &&
      !answer.mayStillHappen &&
      recordedIn(handle.status())?.encoded !== base?.encoded
    )
      return collision(applyingText("another node"));
    if ("ok" in answer) return answer;
    const { ticket, remarks } = answer;
    if (ticket.what !== "" && how.members === undefined)
      return { ok: true, reason: "it is recorded", ticket };
    const outcome = await outcomeOf(this.context, this.follower, ticket, signal, members.join?.node);
    return outcome.ok ? { ...outcome, reason: [outcome.reason, ...firstOnes(remarks)].join("; ") } : outcome;
  }

  private obstacle(
    base: Recorded | undefined,
    { overwrite, base: basis, members }: ProposeHow,
  ): ApplyAnswer | undefined {
    const { policy } = this.context.handle.status();
    if (policy.record === undefined)
      return unchanged(policy.suspended?.why ?? "the policy keeps no cluster state");
    const { candidate } = base?.state ?? {};
    // Without a majority no candidate can be decided.
    if (candidate !== undefined && members?.force !== true)
      return collision(applyingText(candidate.revision.by?.node ?? "a node"));
    if (basis !== undefined && basis !== (this.follower.state()?.current.id ?? ""))
      return collision("another configuration was applied meanwhile; run the command again");
    const { failure, isRestartDue } = this.follower;
    if (isRestartDue && members === undefined) return collision(applyingText(this.context.model().self));
    if (
      failure !== undefined &&
      this.context.configuration.revision?.id !== failure.revision &&
      (overwrite ?? basis) === undefined
    )
      return unchanged(
        `this node lacks the last change (${failure.reason}); run the command on another node, or \`systole config rollback\``,
      );
    return undefined;
  }

  private errorsOf(examined: Examined, change: Change, { stop }: ProposeHow): readonly Problem[] {
    const { handle, configuration } = this.context;
    const inCluster = obstaclesInCluster(examined, configuration.written, handle, stop !== undefined);
    return [...change.blockers, ...change.refusals, ...inCluster];
  }

  private async record(
    proposal: Proposal,
    signal: AbortSignal,
  ): Promise<ApplyAnswer | { ticket: Ticket; remarks: string[] }> {
    const { machine, handle, model, configuration } = this.context;
    const { change, base, members, how } = proposal;
    const revisions = await this.revisionsOf(proposal);
    if (typeof revisions === "string") return unchanged(revisions);
    const { current, steps } = revisions;
    const [goal = current] = steps.slice(-1);
    if (
      base?.state.current.text === goal.text &&
      isSameData(current.files, goal.files) &&
      this.isIdle(proposal)
    )
      return {
        ok: true,
        reason: `${everyNodeBut(unheardNodes(handle.status(), model().nodes))} uses this configuration already`,
        changed: false,
      };

    if (goal.text === change.next.systoleYamlText) configuration.remember(proposal.examined, goal.files);
    await this.reachNewAddresses(goal.text);
    const living = livingNodes(handle.status()).filter(
      (name) => ![members.join?.node, ...(members.delete ?? [])].includes(name),
    );
    const absent = model().nodes.filter((name) => !living.includes(name));
    if (change.mixing?.needsAll === true && absent.length > 0)
      return unchanged(
        `this needs nodes that are unreachable (${absent.join(", ")}); start them, or restore the connection`,
      );
    const { problems, remarks } = await this.checkOn(living, steps, proposal);
    if (problems.length > 0)
      return { ok: false, reason: `nothing was changed on any node: ${problems.join("; ")}`, changed: false };
    const moving = await awaitHandovers(
      machine.clock,
      how.force ? [] : change.groups,
      () => handle.status().policy,
      signal,
    );
    if (moving !== undefined) return unchanged(`${moving} is still being moved; try again`);
    if (how.stop !== undefined && recordedIn(handle.status())?.encoded !== base?.encoded)
      return collision(applyingText("another node"));
    const stopped = (await how.stop?.()) ?? {};
    if ("ok" in stopped) return stopped;

    const { policy } = handle.status();
    const baseline = baselineOf(policy.groups, configuration.written, change);
    const state = this.isTried(proposal)
      ? { current, candidate: this.candidateOf(steps, how.undo === false ? undefined : baseline, proposal) }
      : { current: goal, candidate: undefined };
    // A change that moves nothing does not wait for unrest that has another cause. For a candidate, the coordinator waits a short while.
    const isRestDue = changesSomething(change) || (policy.stable && state.candidate === undefined);
    // A joining node starts only after the answer.
    const awaitsRest = isRestDue && members.join === undefined && !this.cutsOff(proposal);
    const answer = await writeState(handle, { ...base?.state, ...state }, base, signal, {
      ...members,
      ...stopped,
    });
    if (!answer.ok)
      return answer.mayStillHappen !== true && (await this.isCoordinatorAhead(base))
        ? collision(applyingText("another node"))
        : answer;
    const ticket = {
      ...ticketOf(goal.id, proposal.examined),
      awaitsRest,
      ...(how.undo === false && { baseline }),
    };
    return { ticket, remarks };
  }

  /** Without consensus, the coordinator's refusal can arrive before the change that has caused it. */
  private async isCoordinatorAhead(base: Recorded | undefined): Promise<boolean> {
    const { coordinator, agreement } = this.context.handle.status().policy;
    if (coordinator === undefined || agreement?.by !== "merge") return false;
    const answer = await ask(this.context, coordinator, { ask: "in-use" }, InUse);
    return answer.ok && (answer.value.isChanging || answer.value.revision !== (base?.state.current.id ?? ""));
  }

  private isIdle({ change, members, how }: Proposal): boolean {
    return Object.keys(members).length === 0 && !changesSomething(change) && !change.mixing && !how.stop;
  }

  /** `current`: the one to return to. `steps`: one revision, or two. */
  private async revisionsOf({
    examined,
    change,
    base,
    members,
    how,
  }: Proposal): Promise<{ current: Revision; steps: Revision[] } | string> {
    const { machine, configuration, model } = this.context;
    let [current, overrides] = [base?.state.current, [] as readonly SettingChange[]];
    if (current === undefined || current.isPartial) {
      const nodes = model().nodes.filter(
        (name) => ![members.join?.node, ...(members.delete ?? [])].includes(name),
      );
      const { firstRevision, keptOverrides } = await import("./first-revision.js");
      const first = await firstRevision(
        this.context,
        { id: current?.id, text: configuration.text ?? "" },
        nodes,
      );
      if (typeof first === "string") return first;
      [current, overrides] = [
        first.revision,
        keptOverrides(first.overrides, examined.settings ?? [], how.overwrite === true),
      ];
    }
    const { systoleYamlText: text = "" } = change.next;
    const ofFile = how.members === undefined;
    const common = {
      files: ofFile ? { ...keptFiles(current.files, examined.named), ...examined.files } : current.files,
      source: ofFile ? fingerprintOf(text) : undefined,
      overwrites: how.overwrite,
    };
    const steps: Revision[] = [];
    for (const one of [change.firstStep ?? [], text].flat()) {
      const parent = (steps.at(-1) ?? current).id;
      const content = { ...common, parent, text: withChanges(one, overrides) };
      // Both steps are one change in `systole config history`.
      steps.push(newRevision(machine, content, model().self, steps[0]?.by ?? how.author));
    }
    return { current, steps };
  }

  private async checkOn(
    nodes: readonly string[],
    steps: readonly Revision[],
    { change, members, how }: Proposal,
  ): Promise<Checked> {
    const { self, nodeAddresses } = this.context.model();
    // This node cannot reach a peer while it tries that peer's new address.
    const last = isSameData(nodeAddresses, change.next.model.nodeAddresses) ? undefined : self;
    const found: Checked = { problems: [], remarks: [] };
    for (const revision of steps) {
      const timeoutMs = CHECK_MS + 1000 * Math.floor(revision.text.length / CHARACTERS_PER_SECOND);
      const question = {
        ask: "check",
        revision,
        joining: members.join?.node,
        force: how.force === true,
      } as const;
      const askAll = (some: readonly string[]): Promise<NodeAnswer<Checked>[]> =>
        Promise.all(
          some.map((node) =>
            ask(this.context, node, { ...question, probes: node === nodes[0] }, Checked, { timeoutMs }),
          ),
        );
      const answers = [
        ...(await askAll(nodes.filter((node) => node !== last))),
        ...(await askAll(last ? [last] : [])),
      ];
      const named = (kind: keyof Checked): string[] =>
        answers.flatMap((one) => (one.ok ? one.value[kind].map((text) => `${one.node}: ${text}`) : []));
      const silent = answers.flatMap((one) => (one.ok ? [] : whyUnanswered(one)));
      const mayMend = silent.length > 0 && change.mixing !== undefined;
      found.problems.push(...silent, ...(mayMend ? [IF_IT_MENDS] : []), ...named("problems"));
      found.remarks = named("remarks");
      if (found.problems.length > 0) break;
    }
    return found;
  }

  /** A change of the members is current at once and never undone, because a node that was deleted has to join again. */
  private isTried(proposal: Proposal): boolean {
    const { examined, change, members, how } = proposal;
    if (Object.keys(members).length > 0 || how.members !== undefined) return false;
    return change.mixing !== undefined || (examined.settings?.length !== 0 && !this.cutsOff(proposal));
  }

  /** A node whose new address was not tried is cut off until its machine has that address. It must not go back by itself meanwhile. */
  private cutsOff({ change, how }: Proposal): boolean {
    const {
      handle,
      configuration: { written },
    } = this.context;
    const { modes = {} } = handle.status().policy.record ?? {};
    return (
      how.members === undefined &&
      written.nodes.some(
        (node) =>
          (how.force === true || modes[node] === "standby") &&
          !isSameData(written.nodeAddresses?.[node], change.next.model.nodeAddresses?.[node]),
      )
    );
  }

  /** Without `baseline` no loss of a group undoes it. */
  private candidateOf(
    steps: readonly Revision[],
    baseline: Baseline | undefined,
    { change, how }: Proposal,
  ): Candidate {
    const { handle, model } = this.context;
    const [revision, next] = steps as [Revision, Revision?];
    const changed = change.next.model.groups.filter(({ key }) =>
      change.groups.some(({ group }) => group === key),
    );
    const limits = changed.flatMap(({ resources }) =>
      resources.map(({ rules }) => rules?.operationTimeoutMs ?? {}),
    );
    const slowestMs = limits.reduce((most, { start = 0, stop = 0 }) => Math.max(most, start + stop), 0);
    const restartsMs = change.mixing === undefined ? 0 : RESTART_MS * model().nodes.length;
    const groupsMs = Math.max(DEADLINE_MS, how.timeoutMs ?? 0) + slowestMs;
    return {
      revision,
      next,
      withinMs: groupsMs + restartsMs,
      restWithinMs:
        baseline === undefined ? 0 : handle.status().policy.stable ? groupsMs - UNREST_MS : UNREST_MS,
      ...(baseline ?? { served: [], failures: {} }),
      needsAll: change.mixing?.needsAll === true,
      force: how.force === true,
    };
  }

  /**
   * A node whose address `text` corrects is heard, but hears no question. The source of a frame can be forged, so frames go there only now that an
   * operator has named it too.
   */
  private async reachNewAddresses(text: string): Promise<void> {
    const { machine, handle } = this.context;
    const unreached = (): readonly (readonly [string, string])[] =>
      [...(handle.status().sendsFrom ?? [])].filter(([node, address]) =>
        addressesIn(text).get(node)?.includes(address),
      );
    for (const [node, address] of unreached()) {
      handle.sendAlsoTo?.(node, address);
      this.check.redirected.add(address);
    }
    if (unreached().length > 0)
      await pauseWhile(
        machine.clock,
        () => unreached().length > 0,
        REACH.everyMs,
        timeLimit(machine.clock, REACH.withinMs),
      );
  }
}

interface Proposal {
  readonly examined: Examined;
  readonly change: Change;
  readonly base: Recorded | undefined;
  readonly members: MemberChange;
  readonly how: ProposeHow;
}

/** A file that this node lacks, or has of its own, keeps its content for the others. */
const keptFiles = (files: Digests, named: readonly string[] = []): Digests =>
  Object.fromEntries(Object.entries(files).filter(([name]) => named.includes(name)));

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
