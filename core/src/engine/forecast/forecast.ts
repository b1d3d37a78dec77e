// Answers one question: after these losses, would each group be served, and with every commit? It asks the code that would act, in this order:
//   survivors.ts   the count of the votes and the table of isolation: may each other node serve, start groups, and write the record?
//   the host       replication: which copies could be the primary with nothing lost?
//   a `Placer`     placement: where would each group run?
// A forecast changes nothing, and no step of the engine makes one.
import type {
  ClusterRecord,
  GroupView,
  PlacementRules,
  RecordChange,
  VotingRule,
} from "../../ports/index.js";
import { indexOf } from "../lookups.js";
import { cannotServe } from "../reason.js";
import { changedRecord } from "../record/change-record.js";
import { isMaintainedOn } from "../record/maintained.js";
import type { CopyForecast, CopyLoss } from "../replication/forecast.js";
import type { Work } from "../rules/allocation.js";
import { groupNames, type Obstacle } from "../rules/situation.js";
import type { Blocker, Loss, Outlook, Placer } from "./outlook.js";
import { goneAfter, prospectsOf, type Prospects, type QuorumRules, type LocalView } from "./survivors.js";

/** What only the host of the engine knows. */
export interface HostFacts {
  /** As in `QuorumRules`. Default: that of the record. */
  readonly votings?: readonly (VotingRule | undefined)[];
  /** Why a quorum did not answer its last check. */
  readonly silence?: string | undefined;
  /** By node: why the last test of its fence devices has failed. */
  readonly fenceFailures?: ReadonlyMap<string, string>;
}

/** The cluster at one moment, as one node sees it. */
export interface Picture {
  readonly quorum: QuorumRules;
  readonly localView: LocalView;
  /** The nodes that are present, and may not serve now. Placement does not count on them. */
  readonly apart: readonly string[];
  readonly rules: PlacementRules;
  readonly record: ClusterRecord;
  readonly placer: Placer;
  /** By group: the nodes that could take it over early. */
  readonly early: readonly (readonly [string, readonly string[]])[];
  readonly views: readonly GroupView[];
}

export interface GroupForecast extends Omit<Outlook, "needs"> {
  readonly group: string;
  /** The nodes that serve it now. */
  readonly servedBy: readonly string[];
  /** The commits that only the lost nodes may have. */
  readonly mayLose?: string | undefined;
  /** Its machine is the only loss, and the next node would not wait for deadtime. Absent: false. */
  readonly isEarly?: true;
}

export class Forecaster {
  /** The nodes and witnesses that could be lost. */
  readonly names: readonly string[];
  /** The nodes that serve each group now. */
  readonly served: ReadonlyMap<string, readonly string[]>;
  readonly localView: LocalView;
  /** A peer that reaches more nodes than this one. Only its forecast counts on them. */
  readonly betterPlaced: string | undefined;
  private readonly localViews: readonly LocalView[];
  private readonly copyObstacles: readonly Obstacle[];

  constructor(
    private readonly picture: Picture,
    /** As `ReplicaDesk.forecast`. */
    private readonly copies?: (resource: string, loss: CopyLoss) => CopyForecast | undefined,
    /** Those of peers. The others are taken to see what this node sees. */
    told: readonly LocalView[] = [],
  ) {
    const { quorum, localView, rules, views } = picture;
    const { present } = (this.localView = localView);
    const order = [...new Set([...rules.nodes.map(({ name }) => name), ...present])];
    this.localViews = order
      .filter((node) => present.includes(node))
      .map((node) => told.find((one) => one.node === node) ?? presumed(localView, node));
    const [widest = localView] = this.localViews.toSorted(
      (one, other) => other.present.length - one.present.length,
    );
    this.betterPlaced = widest.present.length > present.length ? widest.node : undefined;
    this.copyObstacles = views.flatMap(({ copyOf: group, obstacles = [] }) =>
      group === undefined ? [] : obstacles.map((one) => ({ ...one, group })),
    );
    const viewsOf = indexOf(views.filter(serves), ({ key, copyOf = key }) => [copyOf]);
    this.names = [...present.toSorted(), ...quorum.votings.flatMap((voting) => voting?.witnesses ?? [])];
    this.served = new Map(
      rules.groups.map(({ name }) => [name, viewsOf(name).flatMap(({ owner = [] }) => owner)]),
    );
  }

  /** Plain data, and quick to make. While it stays the same, so does the forecast for the loss of each of `names`. */
  basis(): unknown {
    const { quorum, rules, record, placer, early } = this.picture;
    const copies = this.names.map((name) => this.copiesAfter([{ how: "lost", name }], undefined));
    return [
      quorum,
      this.localViews.map(inFixedOrder),
      rules,
      record.modes,
      record.wishes,
      record.maintenance,
      placer.known,
      early,
      this.copyObstacles,
      [...this.served],
      copies,
    ];
  }

  *after(given: readonly Loss[]): Work<readonly GroupForecast[]> {
    const { quorum, rules, apart } = this.picture;
    const asked = given.map((loss) =>
      "group" in loss ? { ...loss, group: groupNames(rules.groups).get(loss.group) ?? loss.group } : loss,
    );
    const outcomes: (readonly GroupForecast[])[] = [];
    const possible = prospectsOf(quorum, this.localViews, asked);
    const gone = goneAfter(asked);
    const mayReturn = possible.some(
      ({ noService, outcasts }) => !noService && apart.some((name) => ![...gone, ...outcasts].includes(name)),
    );
    for (const prospects of possible) outcomes.push(yield* this.outcome(asked, prospects));
    const [first = []] = outcomes;
    if (outcomes.length === 1 && !mayReturn) return first;
    return first.map((forecast, index) => {
      const worst = outcomes.map((all) => all[index] ?? forecast).find(({ blocker }) => blocker);
      const why = `the nodes do not all reach each other, so perhaps ${worst?.blocker?.why}`;
      return worst === undefined ? forecast : { ...worst, blocker: { cause: "uncertain", why } };
    });
  }

  private *outcome(
    asked: readonly Loss[],
    { noService, noStarts, outcasts, whyNoRecord, lostHolder }: Prospects,
  ): Work<readonly GroupForecast[]> {
    const { record, placer } = this.picture;
    const losses = [...asked, ...outcasts.map((name) => ({ how: "stopped", name }) as const)];
    const noStartOn = new Map(noStarts);
    const copies = this.copiesAfter(losses, whyNoRecord);
    const placed = yield* placer.place({
      gone: goneAfter(losses),
      record: losses.flatMap(changesOf).reduce((last, change) => changedRecord(last, change), record),
      elections: copies.filter(({ group, nodes }) => nodes.join() !== this.served.get(group)?.join()),
    });
    const early = new Map(this.picture.early);
    const takesEarly = (group: string, [next = ""]: readonly string[]): boolean =>
      early.get(group)?.includes(next) === true;
    const forecasts = new Map<string, GroupForecast>();
    const forecastOf = (group: string): GroupForecast => {
      const known = forecasts.get(group);
      if (known !== undefined) return known;
      const servedBy = this.served.get(group) ?? [];
      const { nodes: all = [], blocker: unplaced, needs = [] } = placed.get(group) ?? {};
      // Without a quorum nothing is placed anew.
      const frozen = servedBy.filter((node) => noStartOn.get(node)?.cause === "quorum");
      const nodes =
        frozen.length > 0
          ? frozen
          : all.filter(
              (node) =>
                (!noStartOn.has(node) && !isMaintainedOn(node, group, record)) || servedBy.includes(node),
            );
      // The promotion of a group may need a group that starts after its copies.
      forecasts.set(group, { group, servedBy, nodes });
      const lost = copies.find((one) => one.group === group && one.nodes.length === 0);
      const blocker: Blocker | undefined =
        noService ??
        (lost && { cause: "copies", why: lost.why ?? "no replica could be promoted" }) ??
        unmet(
          needs.map(forecastOf),
          nodes.some((node) => servedBy.includes(node)),
        ) ??
        (nodes.length === 0
          ? (unplaced ?? noStartOn.get(all[0] ?? "") ?? inMaintenance(all))
          : (this.obstacleOn(nodes, group) ??
            this.unheard({ group, servedBy, nodes }, needs.map(forecastOf)) ??
            (nodes.every((node) => isMaintainedOn(node, group, record))
              ? notRestarted(lostHolder)
              : undefined)));
      const isEarly = blocker === undefined && isOnlyLoss(servedBy, losses) && takesEarly(group, nodes);
      const forecast = {
        group,
        servedBy,
        nodes: blocker ? [] : nodes,
        blocker,
        mayLose: lost?.mayLose,
        ...(isEarly && { isEarly }),
      };
      forecasts.set(group, forecast);
      return forecast;
    };
    return [...this.served.keys()].map(forecastOf);
  }

  /** Placement ignores the obstacle of a copy, such as a failed check with a weight. Clients may get no answer there all the same. */
  private obstacleOn(nodes: readonly string[], group: string): Blocker | undefined {
    const found = this.copyObstacles.filter((one) => one.group === group && nodes.includes(one.node));
    const [first] = found;
    if (first === undefined || found.length < nodes.length) return undefined;
    return { cause: "obstacle", why: cannotServe(first.node, first.reason).text };
  }

  /** A node starts a group only when it learns that the groups before it run. */
  private unheard({ nodes, servedBy }: GroupForecast, needs: readonly GroupForecast[]): Blocker | undefined {
    const hears = (node: string, other: string): boolean =>
      this.localViews.find((one) => one.node === node)?.present.includes(other) !== false;
    const need = needs.find(
      (one) =>
        one.nodes.length > 0 &&
        !nodes.some((node) =>
          one.nodes.some(
            (other) => hears(node, other) || (servedBy.includes(node) && one.servedBy.includes(other)),
          ),
        ),
    );
    return (
      need && {
        cause: "uncertain",
        why: `${nodes.join(", ")} does not reach the node of ${need.group}, and may wait for it`,
      }
    );
  }

  /** For each replicated resource, the nodes that could have the primary. */
  private copiesAfter(losses: readonly Loss[], whyNoRecord: string | undefined) {
    const { rules, quorum } = this.picture;
    const promotable = rules.groups.filter((group) => group.promotable !== undefined);
    return promotable.flatMap(({ name: group, resources }) => {
      const ended = losses.filter((loss) => quorum.members.includes(loss.name) && endsCopy(loss, group));
      // After a stop in order the copies have time to go on without it, so a later loss is no double fault.
      const how =
        (["lost", "deleted"] as const).find((way) => ended.every((loss) => loss.how === way)) ?? "stopped";
      const nodes = ended.map(({ name }) => name);
      return resources.flatMap(({ name: resource }) => {
        const answer = this.copies?.(resource, { nodes, how, whyNoRecord });
        return answer === undefined ? [] : { ...answer, group, resource, nodes: answer.primaries };
      });
    });
  }
}

function isOnlyLoss([owner]: readonly string[], [loss, ...others]: readonly Loss[]): boolean {
  return loss?.how === "lost" && loss.name === owner && others.length === 0;
}

/** The local view of a peer that has told none: that of this node, but with a direct link to each peer. */
function presumed(own: LocalView, node: string): LocalView {
  return node === own.node ? own : { ...own, node, relayed: undefined };
}

/** The same for the local view that a peer is taken to have, and for one that it has told. */
function inFixedOrder(localView: LocalView): unknown {
  return Object.entries({ ...localView, present: localView.present.toSorted() })
    .filter(([, value]) => value !== undefined)
    .toSorted(([one], [other]) => (one < other ? -1 : 1));
}

function serves({ state, promotable, role, owner, copyOf, obstacles = [] }: GroupView): boolean {
  if (copyOf === undefined && obstacles.some(({ node }) => node === owner)) return false;
  return state === "started" && (promotable === undefined || role === "promoted");
}

/** `stays`: placement leaves the group where it runs. Maintenance may then keep it running without what it needs. */
function unmet(needs: readonly GroupForecast[], stays: boolean): Blocker | undefined {
  const { group, blocker } = needs.find((one) => one.blocker) ?? {};
  // With an obstacle a group still runs, as a last resort.
  return blocker?.cause === "obstacle" || (stays && blocker?.cause === "placement")
    ? { cause: "uncertain", why: `it needs ${group}, which would stop because ${blocker.why}` }
    : blocker;
}

function inMaintenance(nodes: readonly string[]): Blocker {
  return { cause: "placement", why: `nothing is started on ${nodes.join(", ")} in maintenance` };
}

function notRestarted(lostHolder: string | undefined): Blocker | undefined {
  const why = `it may stop until the lease of ${lostHolder} has ended, and nothing is started in maintenance`;
  return lostHolder === undefined ? undefined : { cause: "uncertain", why };
}

function endsCopy(loss: Loss, group: string): boolean {
  return "group" in loss ? loss.how === "ban" && loss.group === group : loss.how !== "maintenance";
}

function changesOf(loss: Loss): readonly RecordChange[] {
  const { how, name: node } = loss;
  const role = how === "ban-promotion" && ({ role: "promoted" } as const);
  if ("group" in loss) return [{ kind: "wish", wish: { kind: "ban", group: loss.group, node, ...role } }];
  return how === "standby" || how === "maintenance" ? [{ kind: "mode", node, mode: how }] : [];
}
