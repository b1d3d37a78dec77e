// Placement of groups that have a home node (haresources): heartbeat's rule decides where they run (home-director.ts), and operators can move them
// (home-moves.ts). The cluster state is suspended while a living peer does not have one, because nodes that apply different rules would wait for
// each other.
import {
  type ClusterRecord,
  EMPTY_RECORD,
  type GroupSpec,
  type NodeView,
  type OperatorRequest,
  type PolicyInit,
  type PolicyInput,
  type PolicyOutput,
  type PolicyView,
  type RecordChange,
  type RecoveryRules,
  type RequestPlan,
  textField,
} from "../../ports/index.js";
import type { Placer } from "../forecast/outlook.js";
import { decodeReport } from "../ownership/claim-report.js";
import { isReady, type World } from "../ownership/world.js";
import { restartPlan } from "../placement/request-plan.js";
import { type Configured, type Owned, PlacementStrategy } from "../placement/strategy.js";
import { changedRecord } from "../record/change-record.js";
import type { OperationInit } from "../runner/operation.js";
import { Runner } from "../runner/runner.js";
import { judgeChange, noSuccessor, recordedBy, type Successor } from "../settings/operator-settings.js";
import { firstInLine, HomeDirector } from "./home-director.js";
import {
  type AskedMove,
  type MoveRequest,
  obstacleToChange,
  OperatorMoves,
  planOfChange,
  planOfMoves,
} from "./home-moves.js";
import { placerByHome } from "./home-outlook.js";

const NAMES = { field: "systole-record", saved: "homeRecord" };

/** A request is a change of the record, moves that happen once, or the one and then the other. */
interface Parts {
  readonly change?: ReturnType<typeof judgeChange> | undefined;
  readonly moves?: MoveRequest;
}

export class HomeStrategy extends PlacementStrategy {
  readonly speaksR1 = true;
  readonly director: HomeDirector;
  private readonly moves: OperatorMoves;
  /** Moves that follow a change of the record, by the id of their request. They are due once they have its answer. */
  private readonly sequels = new Map<number, AskedMove>();
  /** Living peers that report claims, but no record. */
  private readonly withoutRecord = new Set<string>();
  /** Why the record is not in force, as a sentence. Undefined: it is. */
  private suspension: string | undefined;

  constructor(init: PolicyInit, emit: (output: PolicyOutput) => void) {
    super({ ...init, emit, names: NAMES });
    this.moves = new OperatorMoves(emit);
    this.director = new HomeDirector({
      record: () => this.record(),
      lacksRecord: (world, isStateless) =>
        this.suspension === undefined && this.lacksRecord(world, isStateless),
      follows: (node) =>
        node === init.self
          ? !this.agreed.isBehind()
          : (this.told.get(node)?.follows ?? 0) >= this.record().version,
    });
  }

  configure(configured: Configured): Configured {
    this.configureRecord(configured);
    return configured;
  }

  runnerOf(init: OperationInit & { readonly group: GroupSpec }): Runner {
    return new Runner({ ...init, movesAfter });
  }

  override handle(input: PolicyInput, owned: Owned, nowMs: number): PolicyInput {
    this.noteSuspension(input, owned);
    // Such a peer may have the record of another policy.
    if (input.kind === "message.delivered" && this.withoutRecord.has(input.from)) return input;
    return super.handle(input, owned, nowMs);
  }

  override prepare(owned: Owned, nodes: readonly NodeView[], nowMs: number): void {
    super.prepare(owned, nodes, nowMs);
    for (const sequel of this.sequels.values())
      if (sequel.earlier !== undefined && this.sequels.delete(sequel.id))
        this.moves.ask(sequel, owned, this.record());
  }

  override conclude(owned: Owned, nowMs: number): void {
    super.conclude(owned, nowMs);
    if (this.moves.areUnderWay()) this.moves.advance(owned.world(), nowMs);
  }

  override isMoving(): boolean {
    return super.isMoving() || this.moves.areUnderWay() || this.sequels.size > 0;
  }

  view(seen: PolicyView): PolicyView {
    const {
      suspension: why,
      director: { coordinator },
    } = this;
    const { record, ...view } = this.withRecord({ ...seen, byHome: true });
    if (why !== undefined) return { ...view, suspended: { record, why } };
    return { ...view, record, ...(coordinator !== undefined && { coordinator }) };
  }

  override deadline(): number {
    for (const { earlier } of this.sequels.values()) if (earlier !== undefined) return 0;
    return Math.min(super.deadline(), this.moves.deadline());
  }

  plan(request: OperatorRequest, owned: Owned): RequestPlan | undefined {
    if (owned.heartbeat !== undefined) return undefined;
    if (request.kind === "restart") return restartPlan(request.name, owned.view().groups, []);
    const record = this.record();
    const { change, moves } = this.partsOf(request, owned);
    if (change === undefined) return moves && planOfMoves(moves, owned, record);
    const judged = "refused" in change ? change : judgeChange(change, this.rules, record);
    if ("refused" in judged) return judged;
    const next = changedRecord(record, judged);
    const refused = obstacleToChange(judged, next, owned);
    if (refused !== undefined) return { refused };
    if (moves?.kind === "takeover") return planOfMoves(moves, owned, next);
    return planOfChange(record, next, owned, moves?.kind === "node online" ? moves.to : undefined);
  }

  /** Moves and bans count until the coordinator has ended them, so that they end on all nodes with the same version. */
  protected override record(): ClusterRecord {
    return this.suspension === undefined ? this.keeper.written() : EMPTY_RECORD;
  }

  protected placer(groups: Owned["groups"], world: World): Placer {
    return placerByHome(
      groups.map((group) => group.facts(world.nowMs)),
      world,
      this.record(),
    );
  }

  protected writer(): string | undefined {
    return this.suspension === undefined ? this.director.writer : undefined;
  }

  /** An owner moves a group only to a node that follows the record, so its claims are complete when all nodes do. */
  protected settledVersions(world: World): { readonly here: number; readonly everywhere: number } {
    const { version } = this.record();
    if (version === 0) return { here: 0, everywhere: 0 };
    const peers = this.toldBy(world);
    const lags =
      this.director.lacksRecord || this.agreed.isBehind() || peers.some(({ follows }) => follows < version);
    const here = lags ? 0 : version;
    return { here, everywhere: Math.min(here, ...peers.map(({ settled }) => settled)) };
  }

  protected obstacleTo(change: RecordChange, next: ClusterRecord, owned: Owned): string | undefined {
    return obstacleToChange(change, next, owned);
  }

  protected requested(id: number, request: OperatorRequest, owned: Owned, nowMs: number): boolean {
    const { change, moves } = this.partsOf(request, owned);
    const asked = moves && { id, request: moves, untilMs: nowMs + this.init.requestTimeoutMs };
    if (change !== undefined) {
      if (asked !== undefined) this.sequels.set(id, asked);
      this.ask(id, request, change, nowMs);
      return true;
    }
    if (asked === undefined || owned.heartbeat !== undefined) return false;
    this.moves.ask(asked, owned, this.record());
    return true;
  }

  protected override answer(output: PolicyOutput): void {
    if (output.kind !== "operator.answered") return super.answer(output);
    const { kind: _, id, ...earlier } = output;
    const sequel = this.sequels.get(id);
    this.sequels.delete(id);
    if (sequel === undefined || !earlier.ok || this.suspension !== undefined) return super.answer(output);
    this.sequels.set(id, { ...sequel, earlier });
  }

  private partsOf(request: OperatorRequest, { groups, view, world }: Owned): Parts {
    const { self } = this.init;
    const { modes } = this.record();
    if (request.kind === "standby" || (request.kind === "move" && request.forMs === undefined))
      return { moves: request };
    if (request.kind === "takeover")
      return {
        moves: request,
        ...(modes[self] !== undefined && { change: { kind: "mode", node: self, mode: "online" } }),
      };
    const successorOf: Successor = (key, from) => {
      const known = world();
      const facts = groups.find(({ spec }) => spec.key === key)?.facts(known.nowMs);
      return (facts && firstInLine(facts, known, this.record(), from)) ?? noSuccessor(key, from);
    };
    const change = recordedBy(request, self, () => view().groups, successorOf);
    if (change !== undefined && this.suspension !== undefined)
      return {
        change: {
          refused: `${this.suspension}; this needs Systole with the same policy on every living node`,
        },
      };
    if (request.kind !== "record" || request.recordOnly === true) return { change };
    const asked = request.change;
    if (asked.kind !== "mode" || asked.mode !== "online") return { change };
    const isThere =
      asked.node === self || world().peers.some((peer) => peer.name === asked.node && isReady(peer));
    return { change, ...(isThere && { moves: { kind: "node online", to: asked.node } }) };
  }

  private noteSuspension(input: PolicyInput, { heartbeat }: Owned): void {
    const { withoutRecord } = this;
    if (input.kind === "node.changed" && input.to === "dead") withoutRecord.delete(input.node);
    if (input.kind === "status.heard") {
      const { from, message } = input;
      if (textField(message, NAMES.field) !== undefined) withoutRecord.delete(from);
      // A brief report comes without the other fields.
      else if (!withoutRecord.has(from) && decodeReport(message) !== undefined) withoutRecord.add(from);
    }
    const [other] = withoutRecord;
    if (heartbeat !== undefined) this.suspension = `${heartbeat} runs heartbeat, which has no cluster state`;
    else this.suspension = other && `${other} does not share the cluster state`;
  }
}

function movesAfter({ migrationThreshold }: RecoveryRules): number {
  return migrationThreshold === 0 ? Number.POSITIVE_INFINITY : migrationThreshold;
}
