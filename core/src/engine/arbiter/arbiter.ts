// The policy of an arbiter: a member that only votes, beside nodes with the policy `placement`. It has no configuration, runs nothing, and neither
// coordinates nor leads. It tells the nodes which of them it hears, confirms their claims (confirmations.ts), and is a voter of the cluster state.
import {
  type Message,
  type NodeView,
  type PolicyInit,
  type PolicyInput,
  type PolicyMachine,
  type PolicyOutput,
  type PolicyView,
  type ResourcePolicy,
} from "../../ports/index.js";
import { numberField } from "../membership/outbox.js";
import { isLive, peersIn } from "../nodes.js";
import {
  decodeReport,
  decodeUnheard,
  encodeBrief,
  encodeReport,
  type NodeReport,
  relayedStops,
  REPORT_FIELD,
} from "../ownership/claim-report.js";
import { RecordKeeper } from "../record/record-keeper.js";
import {
  encodePlacementStatus,
  type PlacementStatus,
  readPlacementStatus,
} from "../replicas/placement-status.js";
import { PLACEMENT_FIELD } from "../scores/scored-strategy.js";
import { readState, stateIn, writeState } from "../whole-state.js";
import { confirmedGroups } from "./confirmations.js";

export const arbiterPolicy: ResourcePolicy = { create: (init) => new Arbiter(init) };

/**
 * A node is reported as unheard after this share of its deadtime. With any keepalive it has missed the arbiter's vote by then, as `patienceOf` has it.
 */
const SILENT_SHARE = 0.75;
/** The keeper of the record needs a step to accept, one to save, and one to say so. */
const KEEPER_STEPS = 4;

/** What a node has said last. */
interface Peer {
  readonly deadMs: number;
  readonly unheard: readonly string[];
  readonly report: NodeReport | undefined;
  readonly placed: PlacementStatus | undefined;
}

class Arbiter implements PolicyMachine {
  private readonly keeper: RecordKeeper;
  private readonly peers = new Map<string, Peer>();
  private readonly outputs: PolicyOutput[] = [];
  private groups: NodeReport["groups"] = new Map();
  private published = "";
  private publishedAtMs = -Infinity;
  private persisted: unknown;
  private silentAtMs = Infinity;

  constructor(private readonly init: PolicyInit) {
    this.keeper = new RecordKeeper({
      ...init,
      restored: init.restored,
      voting: {},
      timeoutMs: init.requestTimeoutMs,
      emit: (output) => this.outputs.push(output),
      judge: () => ({ refused: "an arbiter does not write the record" }),
    });
    this.persisted = this.keeper.persisted();
  }

  step(input: PolicyInput, nodes: readonly NodeView[], nowMs: number): readonly PolicyOutput[] {
    const { keeper, peers } = this;
    if (input.kind === "status.heard") this.hear(input.from, input.message);
    if (input.kind === "message.delivered") keeper.delivered(input.from, input.message, nowMs);
    if (input.kind === "state.saved") keeper.saved(input.receipt, nowMs);
    if (input.kind === "node.changed" && input.to === "dead") {
      peers.delete(input.node);
      keeper.heard(input.node, undefined);
    }
    const reached = this.reachedAmong(nodes, nowMs);
    const isActive = nodes[0]?.state === "active";
    const leader = this.followRecord(reached, isActive, nowMs);
    const reports = [...reached].flatMap(([name, { report }]) => (report ? [[name, report] as const] : []));
    // Until every node is heard or given up, one of them may run a group without the arbiter's knowledge.
    const isInformed = isActive && reports.length === reached.size;
    if (isInformed && reports.length > 0) this.groups = confirmedGroups(this.groups, new Map(reports));
    const unheard = peersIn(nodes).flatMap(({ name }) => (reached.has(name) ? [] : name));
    const report = {
      ready: isActive,
      pings: 0,
      unheard,
      quorum: "answers",
      prepared: [],
      serves: [],
      relayed: relayedStops(this.groups, new Map(reports)),
    } as const;
    // A function acts only when it is called, so each call with a sign of life is answered with one.
    const isAnswer = input.kind === "status.heard" && nowMs > this.publishedAtMs;
    const publish = this.publish({ ...report, groups: this.groups }, leader, isAnswer);
    if (publish.length > 0) this.publishedAtMs = nowMs;
    return [...this.persist(), ...publish, ...this.outputs.splice(0)];
  }

  deadline(): number {
    return Math.min(this.keeper.deadline(), this.silentAtMs);
  }

  view(): PolicyView {
    const { keeper } = this;
    return {
      stable: true,
      why: "this node only votes",
      groups: [],
      record: keeper.record(),
      agreement: keeper.view(),
    };
  }

  violations(): readonly string[] {
    return [];
  }

  snapshot(): unknown {
    return { version: 1, state: writeState(this, []) };
  }

  resume(snapshot: unknown): void {
    readState(this, stateIn(snapshot, 1), []);
  }

  private hear(from: string, status: Message): void {
    const before = this.peers.get(from);
    const [report, placed] = [decodeReport(status), readPlacementStatus(status, PLACEMENT_FIELD)];
    this.peers.set(from, {
      deadMs: numberField(status, "dt", 16) ?? Infinity,
      unheard: (report === undefined ? (decodeUnheard(status) ?? before?.unheard) : report.unheard) ?? [],
      report: report ?? before?.report,
      placed: placed ?? before?.placed,
    });
    if (placed !== undefined) this.keeper.heard(from, { stamp: placed.stamp, status: placed.status });
  }

  /** Hearing is mutual: a node that does not get the answers does not count on the arbiter's vote, and must not hold up the others. */
  private reachedAmong(nodes: readonly NodeView[], nowMs: number): ReadonlyMap<string, Peer> {
    const reached = new Map<string, Peer>();
    this.silentAtMs = Infinity;
    for (const { name, heardAtMs = 0 } of peersIn(nodes).filter(isLive)) {
      const peer = this.peers.get(name);
      const silentAtMs = heardAtMs + SILENT_SHARE * (peer?.deadMs ?? 0);
      if (peer === undefined || nowMs >= silentAtMs || peer.unheard.includes(this.init.self)) continue;
      reached.set(name, peer);
      this.silentAtMs = Math.min(this.silentAtMs, silentAtMs);
    }
    return reached;
  }

  /** Supports the node that most nodes support, and returns what that one has said. */
  private followRecord(
    reached: ReadonlyMap<string, Peer>,
    isActive: boolean,
    nowMs: number,
  ): Peer | undefined {
    const { keeper } = this;
    const wishes = [...reached.values()].map(({ placed }) => placed?.status?.supports);
    const votesFor = (name: string): number => wishes.filter((wish) => wish === name).length;
    const names = [...reached.keys()].toSorted();
    const [coordinator] = names
      .filter((name) => reached.get(name)?.placed?.status?.supports === name)
      .toSorted((one, other) => votesFor(other) - votesFor(one));
    // It cannot tell whether its side has the quorum, so it never vouches that its record is the latest.
    const fixed = { isApart: true, awaitsFence: false, follows: -1 };
    keeper.observe({ ...fixed, coordinator, nodes: names, reached: names, isActive });
    for (let step = 0; step < KEEPER_STEPS; step += 1) keeper.step(nowMs);
    return reached.get(coordinator ?? names[0] ?? "");
  }

  private persist(): readonly PolicyOutput[] {
    const [state, receipt] = [this.keeper.persisted(), this.keeper.receipt()];
    if (state === this.persisted) return [];
    this.persisted = state;
    return [{ kind: "state.persist", state, ...(receipt !== undefined && { receipt }) }];
  }

  /** Having no configuration, it agrees with that of the leader. */
  private publish(report: NodeReport, leader: Peer | undefined, isAnswer: boolean): readonly PolicyOutput[] {
    const stamp = this.keeper.stamp();
    const status = { ...this.keeper.status(), configured: leader?.placed?.status?.configured ?? "" };
    const placed = {
      stamp,
      status,
      settled: 0,
      scores: {},
      follows: stamp.version,
      agents: { attributes: {}, roles: [], calls: [], answers: [] },
    };
    const fields = { [REPORT_FIELD]: encodeReport(report), [PLACEMENT_FIELD]: encodePlacementStatus(placed) };
    const text = JSON.stringify(fields);
    if (text === this.published && !isAnswer) return [];
    this.published = text;
    return [{ kind: "publish", fields, brief: { [REPORT_FIELD]: encodeBrief(report) } }];
  }
}
