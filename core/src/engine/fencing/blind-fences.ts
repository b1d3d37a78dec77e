// Restrains fences of a peer that this node has not heard since it started. That peer may be dead, as after a power failure, or it may be serving
// behind a cut or a firewall. If it has fenced this node, and this node fences it in turn, the two go on for ever.
//
// | this node knows                                       | the peer is fenced                        |
// |-------------------------------------------------------|-------------------------------------------|
// | a host answers for an address of the cluster          | not, while that lasts                     |
// | from its disk, that the peer has probably fenced it   | only when a device says that it is off    |
// | neither                                               | as usual                                  |
//
// The disk names a peer for as long as a sudden end of this node would probably be that peer's work: after the peer has fallen silent, until this node
// has fenced it or `LIMITS.fenceRaceMs` have passed; and for `LIMITS.fenceRevengeMs` after a fence without having heard it, in which it may boot.
// A majority, and an operator, are never restrained.
import { advised, isRecord, type NodeView, type PolicyInit } from "../../ports/index.js";
import { LIMITS } from "../limits.js";
import { textsIn } from "../read-json.js";
import { answerOfOtherGroups, Elsewhere } from "../runner/elsewhere.js";

export interface Restraint {
  /** What the fence waits for, as a sentence. */
  readonly waitsFor: string;
  readonly againAtMs: number;
  /** The devices may be asked now, on that condition. */
  readonly onlyIfOff?: true;
}

/** Both are shared with the policy, and always current. */
interface BlindFencesInit {
  readonly policy: PolicyInit;
  readonly groups: readonly { readonly elsewhere: Elsewhere }[];
}

/** Pause while the network is being asked. */
const ANSWER_MS = 100;

export class BlindFences {
  /** Peers that the disk named when this node started, and that it has neither heard nor fenced since. */
  private readonly suspected: Set<string>;
  /** By peer: until when it may be about to fence this node. An entry that is over stays until the peer is heard. */
  private readonly dangerUntilMs = new Map<string, number>();
  private readonly heard = new Set<string>();
  private mayBeFencedBy: readonly string[];

  constructor(private readonly init: BlindFencesInit) {
    const { restored } = init.policy;
    this.mayBeFencedBy = isRecord(restored) ? textsIn(restored["mayBeFencedBy"]) : [];
    this.suspected = new Set(this.mayBeFencedBy);
  }

  /** Called in each step. `missing`: the peers that are silent, or will be dead soon; they see this node so too, and may fence it the next moment. */
  watch(nodes: readonly NodeView[], missing: readonly string[], nowMs: number): void {
    for (const { name, kind, heardAtMs } of nodes) {
      if (heardAtMs === undefined || kind === "arbiter") continue;
      this.heard.add(name);
      this.suspected.delete(name);
      if (!missing.includes(name)) this.dangerUntilMs.delete(name);
      else if (!this.dangerUntilMs.has(name)) this.dangerUntilMs.set(name, nowMs + LIMITS.fenceRaceMs);
    }
    const feared = [...this.dangerUntilMs].flatMap(([name, untilMs]) => (nowMs < untilMs ? name : []));
    const names = [...this.suspected, ...feared];
    if (names.join() !== this.mayBeFencedBy.join()) this.mayBeFencedBy = names;
  }

  /** The peer is known to be off. `byThisNode`: a device of this node has seen to that. */
  fenced(node: string, byThisNode: boolean, nowMs: number): void {
    this.suspected.delete(node);
    this.dangerUntilMs.set(node, byThisNode && !this.heard.has(node) ? nowMs + LIMITS.fenceRevengeMs : 0);
  }

  /** Called when a fence of an unreachable node is due. `living`: the nodes of this side. Undefined: it may begin. */
  restraint(node: string, living: readonly string[], nowMs: number): Restraint | undefined {
    const { self, nodes } = this.init.policy;
    if (this.heard.has(node) || living.length * 2 > nodes.length) return undefined;
    const byHand = `only ${advised`systole fence ${node} --yes`} fences it`;
    const all = this.init.groups.map(({ elsewhere }) => elsewhere);
    for (const addresses of all) addresses.ask(nowMs);
    const answer = all.some((one) => one.isAsking()) ? undefined : answerOfOtherGroups(all, nowMs);
    if (answer === undefined)
      return { waitsFor: "this node asks the network whether a host serves", againAtMs: nowMs + ANSWER_MS };
    if (answer.held !== undefined) {
      const againAtMs = nowMs + LIMITS.elsewhereAgainMs + LIMITS.elsewhereTurnMs * nodes.indexOf(self);
      return { waitsFor: `${answer.held}, so ${node} may be serving, and ${byHand}`, againAtMs };
    }
    if (!this.suspected.has(node)) return undefined;
    const waitsFor = `${node} has probably fenced this node and is serving, so ${byHand} while it is unreachable`;
    return { waitsFor, againAtMs: nowMs + LIMITS.powerAgainMs, onlyIfOff: true };
  }

  /** The list is another object whenever it has changed. */
  persisted(): { readonly mayBeFencedBy: readonly string[] } {
    return { mayBeFencedBy: this.mayBeFencedBy };
  }

  deadline(nowMs: number): number {
    return Math.min(...[...this.dangerUntilMs.values()].filter((untilMs) => untilMs > nowMs));
  }
}
