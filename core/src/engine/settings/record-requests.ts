// Requests of operators that change the cluster state. Each is answered once, within a bounded time: when the cluster has reached the state that
// follows from the change, or with the reason why not.
//
// A move without a time limit takes two changes. The first gives it a time limit, so that it also ends if this node is lost. The second follows
// when the cluster is stable again:
//
//   the group                                        the second change
//   has arrived, and the rules leave it there        ends the move
//   has arrived, and the rules would move it back    lifts the time limit
//   has not arrived                                  ends the move
import {
  advised,
  type GroupView,
  type PolicyOutput,
  type PolicyView,
  type RecordChange,
  type RecordedWish,
  type RecordStamp,
} from "../../ports/index.js";
import { LIMITS } from "../limits.js";
import { type Answer, PendingRequests } from "../operator-requests.js";
import { cannotServe, everyNodeBut, firstOnes } from "../reason.js";
import type { RecordKeeper } from "../record/record-keeper.js";
import { sameData } from "../record/settings.js";
import type { PlacementState } from "../rules/situation.js";
import { viewsOf } from "./operator-settings.js";

/** A cluster also counts as stable while a group waits for news of another node. So a request has failed only if that lasts. */
const FAILED_AFTER_MS = 2000;

interface Wanted {
  change: RecordChange;
  ticket: number;
  /** The version of the record that contains the change. Undefined: not recorded yet. */
  stamp: RecordStamp | undefined;
  changed: boolean;
  /** Set while the cluster is stable, and not in the wanted state. */
  failsAtMs?: number | undefined;
  readonly move?: Move;
}

/** A move that an operator has given no time limit. */
interface Move {
  /** As it is recorded while the group is on its way. */
  readonly wish: RecordedWish;
  /** What the agents said before the move. */
  readonly ratings: PlacementState["promotion"];
  /** The moves and bans before. Undefined: the group was on another node. */
  readonly unchanged: readonly RecordedWish[] | undefined;
  /** Set when the second change is requested. */
  result?: Answer;
}

export interface Reached {
  /** The version of the record according to which all groups are claimed. */
  readonly settled: number;
  /** The version whose configuration every living node uses. */
  readonly followed: number;
  /** The version that every node has, apart from the `absent` ones. */
  readonly known: number;
  /** Nodes that this one does not reach. */
  readonly absent: readonly string[];
}

export interface RecordRequestsInit {
  readonly keeper: RecordKeeper;
  readonly timeoutMs: number;
  readonly emit: (output: PolicyOutput) => void;
  /** Whether the rules would move the group away again without this move. */
  readonly isNeeded: (move: RecordedWish, ratings: Move["ratings"]) => boolean;
}

export class RecordRequests {
  private readonly requests: PendingRequests<Wanted>;
  /** Moves that were answered as late, and still need their second change. */
  private readonly lateMoves = new PendingRequests<Wanted>(() => undefined);

  constructor(private readonly init: RecordRequestsInit) {
    this.requests = new PendingRequests(init.emit);
  }

  ask(id: number, change: RecordChange, nowMs: number, move?: Move): void {
    const full = this.requests.whyFull() ?? (move && this.lateMoves.whyFull());
    if (full !== undefined) return this.requests.refuse(id, full);
    const { keeper, timeoutMs } = this.init;
    const ticket = keeper.change(change, nowMs);
    const wanted = { change, ticket, stamp: undefined, changed: false, ...(move && { move }) };
    this.requests.add(id, wanted, nowMs + timeoutMs);
  }

  /** Requests a move that lasts only if it is needed. */
  move(
    id: number,
    asked: RecordedWish,
    before: Pick<Move, "ratings"> & Pick<PolicyView, "groups">,
    nowMs: number,
  ): void {
    const wish = { ...asked, forMs: LIMITS.moveMs };
    const change = { kind: "wish", wish } as const;
    const unchanged = outcomeOf(change, before.groups, []).ok ? this.wishesOf(wish.group) : undefined;
    this.ask(id, change, nowMs, { wish, ratings: before.ratings, unchanged });
  }

  /** Takes over a request whose change is recorded already. */
  follow(id: number, recorded: Omit<Wanted, "ticket">, untilMs: number): void {
    this.requests.add(id, { ...recorded, ticket: 0 }, untilMs);
  }

  refuse(id: number, reason: string): void {
    this.requests.refuse(id, reason);
  }

  /** `view` returns the state of the cluster as this node sees it, and is called only when needed. */
  advance(reached: Reached, view: () => PolicyView, nowMs: number): void {
    this.lateMoves.advance((wanted, isLate) => this.judge(wanted, reached, view, isLate, nowMs), nowMs);
    this.requests.advance((wanted, isLate) => {
      const answer = this.judge(wanted, reached, view, isLate, nowMs);
      const isUnderWay = wanted.move !== undefined && wanted.move.result === undefined;
      if (answer?.mayStillHappen === true && isUnderWay && wanted.stamp !== undefined)
        this.lateMoves.add(0, wanted, nowMs + LIMITS.moveMs);
      return answer;
    }, nowMs);
  }

  isEmpty(): boolean {
    return this.requests.isEmpty() && this.lateMoves.isEmpty();
  }

  deadline(): number {
    const { requests, lateMoves } = this;
    const failuresMs = [...requests.items(), ...lateMoves.items()].map(
      ({ failsAtMs = Infinity }) => failsAtMs,
    );
    return Math.min(requests.deadline(), lateMoves.deadline(), ...failuresMs);
  }

  private judge(
    wanted: Wanted,
    reached: Reached,
    view: () => PolicyView,
    isLate: boolean,
    nowMs: number,
  ): Answer | undefined {
    const { change, move } = wanted;
    if (wanted.stamp === undefined) {
      const outcome = this.init.keeper.outcome(wanted.ticket);
      if (outcome === undefined) return isLate && move?.result ? this.answerTo(move, move.result) : undefined;
      if (outcome.stamp === undefined) return move?.result ? this.answerTo(move, move.result) : outcome;
      wanted.stamp = outcome.stamp;
      wanted.changed = outcome.changed === true;
    }
    const followed = change.kind === "configuration" ? reached.followed : reached.known;
    const isKnown = Math.min(reached.settled, followed) >= wanted.stamp.version;
    if (move?.result !== undefined) return isKnown || isLate ? this.answerTo(move, move.result) : undefined;
    const seen = isKnown ? view() : undefined;
    const rests = seen?.stable === true || (seen !== undefined && beginsMaintenance(change));
    const outcome = rests ? outcomeOf(change, seen.groups, reached.absent) : undefined;
    if (outcome?.ok === true) {
      if (move !== undefined) return this.close(wanted, move, outcome, isLate, nowMs);
      const reason = [outcome.reason, ...remarksOn(change, seen?.groups ?? [])].join("; ");
      return { ok: true, reason, changed: wanted.changed };
    }
    wanted.failsAtMs = outcome && (wanted.failsAtMs ?? nowMs + FAILED_AFTER_MS);
    if (nowMs < (wanted.failsAtMs ?? Infinity) && !isLate) return undefined;
    if (move !== undefined && outcome !== undefined) return this.close(wanted, move, outcome, isLate, nowMs);
    const why = outcome?.reason ?? seen?.why ?? "not all nodes have confirmed it";
    const inTime = outcome === undefined ? " in time" : "";
    const reason = `the change is stored, but was not carried out${inTime} (${why}). It takes effect as soon as possible${howToRevoke(change)}`;
    return { ok: false, reason, mayStillHappen: true };
  }

  /** Requests the second change of a move, unless another request has replaced or ended the move. */
  private close(
    wanted: Wanted,
    move: Move,
    result: Answer,
    isLate: boolean,
    nowMs: number,
  ): Answer | undefined {
    move.result = result;
    if (!this.wishesOf(move.wish.group).some((one) => sameData(one, move.wish)))
      return this.answerTo(move, result);
    const { forMs: _, ...wish } = move.wish;
    const change = {
      kind: result.ok && this.init.isNeeded(wish, move.ratings) ? "wish" : "revoke",
      wish,
    } as const;
    Object.assign(wanted, {
      change,
      ticket: this.init.keeper.change(change, nowMs),
      stamp: undefined,
      failsAtMs: undefined,
    });
    return isLate ? this.answerTo(move, result) : undefined;
  }

  /** Adds what the record has left of the move. */
  private answerTo({ wish: { group, node }, unchanged }: Move, { ok, reason }: Answer): Answer {
    const wishes = this.wishesOf(group);
    const left = wishes.find((one) => one.kind === "move" && one.node === node);
    const clear = advised`systole clear ${group}`;
    if (!ok && left === undefined) return { ok, reason: `the move was called off, because ${reason}` };
    if (!ok)
      return {
        ok,
        reason: `${reason}; it may still move, unless ${clear} ends the move`,
        mayStillHappen: true,
      };
    const changed = !sameData(wishes, unchanged);
    if (left === undefined) return { ok, reason, changed };
    const remark =
      left.forMs === undefined
        ? `the rules would move it back, so ${node} stays preferred until you run ${clear}`
        : `${node} stays preferred for a while, unless you run ${clear}`;
    return { ok, reason: `${reason}; ${remark}`, changed };
  }

  private wishesOf(group: string): readonly RecordedWish[] {
    return this.init.keeper.record().wishes.filter((one) => one.group === group);
  }
}

/** Setting maintenance does not stop a group from failing repeatedly, so it does not have to wait for a stable cluster. */
function beginsMaintenance(change: RecordChange): boolean {
  return change.kind === "maintenance" ? change.on : change.kind === "mode" && change.mode === "maintenance";
}

/** How an operator can revoke the change. */
function howToRevoke(change: RecordChange): string {
  if (change.kind === "wish") return `, unless ${advised`systole clear ${change.wish.group}`} ends it`;
  if (change.kind === "disable" && change.on)
    return `, unless ${advised`systole enable ${change.group}`} ends it`;
  if (change.kind === "mode" && change.mode !== "online")
    return `, unless ${advised`systole node online ${change.node}`} ends it`;
  return "";
}

/** The result of a change once the cluster is stable. */
function outcomeOf(change: RecordChange, groups: readonly GroupView[], absent: readonly string[]): Answer {
  switch (change.kind) {
    case "mode":
      if (!absent.includes(change.node)) return modeOutcome(change.node, change.mode, groups);
      return {
        ok: true,
        reason: `${change.node} is unreachable; it will be ${MODES[change.mode]} when it returns`,
      };
    case "maintenance": {
      const what = change.group ?? "the whole cluster";
      return {
        ok: true,
        reason: change.on ? `${what} is in maintenance` : `${what} is no longer in maintenance`,
      };
    }
    case "wish": {
      const { kind, group: name, node, role: banned } = change.wish;
      const named = viewsOf(name, groups);
      const promotes =
        (kind === "move" || banned !== undefined) && named.some(({ promotable }) => promotable);
      const meant = promotes ? named.filter(({ role }) => role === "promoted") : named;
      const owners = meant.flatMap(({ owner }) => owner ?? []);
      const where = owners.length === 0 ? "nowhere" : `on ${owners.join(", ")}`;
      const ok = kind === "ban" || meant.some(({ owner, state }) => owner === node && state === "started");
      const obstacle = meant[0]?.obstacles?.find((one) => one.node === node);
      const why = obstacle === undefined ? meant[0]?.why : cannotServe(node, obstacle.reason).text;
      return {
        ok,
        reason: `${name} ${promotes ? "is promoted" : "runs"} ${where}${ok ? "" : `: ${why ?? "it is not known why"}`}`,
      };
    }
    case "clear":
      return {
        ok: true,
        reason: `no \`move\` or \`ban\` of ${change.group ?? "any group"} is in force any more`,
      };
    case "disable": {
      const named = viewsOf(change.group, groups);
      const owners = named.flatMap(({ owner, state }) => (state === "stopped" ? [] : (owner ?? [])));
      const where = owners.length === 0 ? "nowhere" : `on ${owners.join(", ")}`;
      const ok = named.length === 0 || change.on === (owners.length === 0);
      const why = ok ? "" : `: ${named[0]?.why ?? "it is not known why"}`;
      return {
        ok,
        reason: `${change.group} is ${change.on ? "disabled" : "enabled"}, and runs ${where}${why}`,
      };
    }
    case "revoke":
    case "attribute":
    case "cluster-attribute":
    case "failures":
    case "members":
    case "choose":
    case "value":
    case "barrier":
    case "configuration":
      return { ok: true, reason: `it is recorded on ${everyNodeBut(absent)}` };
  }
}

/** The groups that are down after a change that was meant to move or release groups. */
function remarksOn(change: RecordChange, groups: readonly GroupView[]): readonly string[] {
  if (!["mode", "maintenance", "clear"].includes(change.kind) || beginsMaintenance(change)) return [];
  const down = groups.filter(
    ({ owner, copyOf, disabledBy }) => (owner ?? copyOf ?? disabledBy) === undefined,
  );
  if (down.length === 0) return [];
  return [
    `no node runs ${firstOnes(down.map(({ key }) => key)).join(", ")}, and \`systole status\` shows why`,
  ];
}

const MODES = { online: "online", standby: "in standby", maintenance: "in maintenance" } as const;

function modeOutcome(
  node: string,
  mode: "online" | "standby" | "maintenance",
  groups: readonly GroupView[],
): Answer {
  if (mode === "maintenance") return { ok: true, reason: `${node} is in maintenance` };
  const here = groups.filter(({ owner }) => owner === node).map(({ key }) => key);
  const runs = here.length === 0 ? "nothing" : firstOnes(here).join(", ");
  return {
    ok: mode === "online" || here.length === 0,
    reason: `${node} is ${MODES[mode]}, and runs ${runs}`,
  };
}
