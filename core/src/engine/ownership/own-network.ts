// Whether this node's own network works, without which the silence of an owner proves nothing.
//
//   the cluster has         the network works while this node hears   an owner's silence is confirmed when
//   three nodes or more     a majority on time                        all of these nodes report that the owner is late
//   two, and ping nodes     a ping node on time                       a ping node has answered since the heartbeat was due
//   two, and a quorum       the gateway or the witness, if asked      that host has answered a check since then
//   two, and nothing else   it cannot tell                            never
import type {
  NamedQuorumAnswer,
  NodeView,
  PolicyInit,
  PolicyOutput,
  SelfJudgement,
} from "../../ports/index.js";
import { LIMITS } from "../limits.js";
import { isLive, peersIn } from "../nodes.js";
import type { PeerReports } from "./world.js";

interface OwnNetworkInit {
  readonly policy: PolicyInit;
  readonly reports: PeerReports;
  readonly nextId: () => number;
  readonly emit: (output: PolicyOutput) => void;
}

export class OwnNetwork {
  /** When this node last stood still, or last found its network down. Silence counts only from then on. */
  worksSinceMs = Number.NEGATIVE_INFINITY;
  private isDown = false;
  private isCutOff = false;
  private check: { readonly id: number; readonly atMs: number } | undefined;
  /** When the last check began, and whether it was answered. */
  private lastCheck = { atMs: Number.NEGATIVE_INFINITY, isAnswered: true };

  constructor(private readonly init: OwnNetworkInit) {}

  /** This node was late, or has lost or regained its links. */
  judged({ cutOff }: SelfJudgement, nowMs: number): void {
    this.isCutOff = cutOff;
    this.worksSinceMs = nowMs;
  }

  checked(id: number, answers: readonly NamedQuorumAnswer[], nowMs: number): void {
    if (this.check?.id !== id) return;
    const isAnswered = answers.some(({ answer }) => answer.kind === "granted");
    if (!isAnswered || !this.lastCheck.isAnswered) this.worksSinceMs = nowMs;
    this.lastCheck = { atMs: this.check.atMs, isAnswered };
    this.check = undefined;
  }

  /** Called in each full step. */
  step(nodes: readonly NodeView[], nowMs: number): void {
    const wasDown = this.isDown;
    const pings = nodes.filter(({ kind }) => kind === "ping");
    const isHeard = isPair(nodes)
      ? pings.length === 0 || pings.some((ping) => this.isOnTime(ping, nowMs))
      : isMajority(this.onTime(nodes, nowMs).length + 1, nodes);
    this.isDown = this.isCutOff || !isHeard;
    if (this.isDown || wasDown) this.worksSinceMs = nowMs;
    // No check may follow one that has failed long ago.
    if (isPair(nodes) && this.onTime(nodes, nowMs).length > 0) this.lastCheck.isAnswered = true;
  }

  /** Whether the silence of one more node could be confirmed. */
  canConfirm(nodes: readonly NodeView[]): boolean {
    if (!isPair(nodes)) return isMajority(peersIn(nodes).filter(isLive).length, nodes);
    return this.init.policy.checksOutside === true || nodes.some(({ state }) => state === "ping");
  }

  /** Whether others have been reached since `dueMs`, and do not reach `owner` either. Begins a check if that takes one, and `mayCheck`. */
  confirms(
    owner: string,
    dueMs: number,
    nodes: readonly NodeView[],
    mayCheck: boolean,
    nowMs: number,
  ): boolean {
    const { policy, reports, nextId, emit } = this.init;
    if (this.isDown) return false;
    if (!isPair(nodes))
      return this.onTime(nodes, nowMs).every(({ name }) => reports.byName().get(name)?.late?.includes(owner));
    if (nodes.some(({ kind, heardAtMs = -Infinity }) => kind === "ping" && heardAtMs > dueMs)) return true;
    if (this.lastCheck.isAnswered && this.lastCheck.atMs > dueMs) return true;
    if (mayCheck && policy.checksOutside === true && this.check === undefined) {
      this.check = { id: nextId(), atMs: nowMs };
      emit({ kind: "quorum.check", id: this.check.id });
    }
    return false;
  }

  private onTime(nodes: readonly NodeView[], nowMs: number): readonly NodeView[] {
    return peersIn(nodes).filter((peer) => isLive(peer) && this.isOnTime(peer, nowMs));
  }

  private isOnTime({ heardAtMs = -Infinity }: NodeView, nowMs: number): boolean {
    return nowMs < heardAtMs + this.init.policy.keepaliveMs + LIMITS.lateMs;
  }
}

export function isPair(nodes: readonly NodeView[]): boolean {
  return peersIn(nodes).length === 1;
}

function isMajority(count: number, nodes: readonly NodeView[]): boolean {
  return 2 * count > peersIn(nodes).length + 1;
}
