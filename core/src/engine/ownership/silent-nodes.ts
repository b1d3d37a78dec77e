// Collects nodes that fell silent until this node may fence them. A node that is isolated or has no quorum must not fence; once it may again, it
// passes on the deaths of nodes that have not come back.
import type { NodeView, PolicyInit } from "../../ports/index.js";
import { FencingCases } from "../fencing/fencing.js";
import { doubtMs, livingOf, type Race } from "../fencing/race.js";
import type { Standing } from "../isolation/isolation.js";
import type { NodeReport } from "./claim-report.js";
import type { GroupClaim } from "./group-claim.js";
import { SecondHand, type World } from "./world.js";

export class SilentNodes {
  private readonly secondHand = new SecondHand();
  /** Per dead node, what it may have left behind. Undefined: nothing that requires a fence or a warning. */
  private readonly waiting = new Map<string, Race | undefined>();
  /** Nodes that were passed to fencing while they were only missing, not dead. Membership will not report their return. */
  private readonly feared = new Set<string>();

  constructor(
    private readonly fences: FencingCases,
    private readonly raceAgainst: (node: string, nodes: readonly NodeView[]) => Race | undefined,
  ) {}

  /** The node fell silent. Its last report is the basis for judging what it may still run. */
  died(node: string, nodes: readonly NodeView[]): void {
    this.waiting.set(node, this.raceAgainst(node, nodes));
  }

  /** The node is not passed on to fencing yet. */
  has(node: string): boolean {
    return this.waiting.has(node);
  }

  returned(node: string): void {
    this.waiting.delete(node);
  }

  /** Compares a peer's report with its previous one: the peer may hear a node again that this node does not. */
  heard(before: NodeReport | undefined, report: NodeReport, nodes: readonly NodeView[]): void {
    for (const node of this.secondHand.hear(before, report, nodes)) this.fences.returnedElsewhere(node);
  }

  /** Nodes that are dead here, and that a peer has started to hear again. */
  heardAgain(): ReadonlySet<string> {
    return this.secondHand.returned;
  }

  /** Nodes that only other nodes heard are treated as dead once those no longer hear them. `world` is computed only when there is such a node. */
  addUnheard(world: () => World, nodes: readonly NodeView[], isDeleted: (node: string) => boolean): void {
    if (this.heardAgain().size === 0) return;
    // A peer that has deleted a node no longer reports it as unheard, which looks as if it heard it again.
    for (const node of this.secondHand.lost(world())) if (!isDeleted(node)) this.died(node, nodes);
  }

  /** `wanting`: there are groups that this node does not own. */
  advance(standing: Standing, wanting: boolean, nodes: readonly NodeView[], nowMs: number): void {
    this.cancelFences(standing);
    if (standing.take === "no") return;
    for (const race of this.waiting.values()) if (race !== undefined) this.fences.died(race, nowMs);
    this.waiting.clear();
    if (standing.take !== "after a fence" || !wanting) return;
    for (const node of standing.missing) {
      const race = this.raceAgainst(node, nodes);
      // A node that was never reachable owns nothing that could be taken. For a node that is only missing, its last report does not prove that it runs
      // nothing.
      if (race === undefined) continue;
      this.fences.died({ ...race, idle: false }, nowMs);
      this.feared.add(node);
    }
  }

  /** A missing node that is reachable again before it counts as offline is not fenced. */
  private cancelFences({ missing }: Standing): void {
    for (const node of this.feared) {
      if (missing.includes(node)) continue;
      this.feared.delete(node);
      this.fences.returned(node);
    }
  }
}

/**
 * Describes what a node that fell silent may still run, and how many groups each side has. Undefined when it was not seen to own a group and there
 * are no fence devices: then there is neither anything to fence nor to warn about.
 */
export function raceAgainst(
  victim: string,
  groups: readonly GroupClaim[],
  report: NodeReport | undefined,
  nodes: readonly NodeView[],
  init: PolicyInit,
): Race | undefined {
  const { self, nodes: order, fencing } = init;
  const { kind = "normal", heardAtMs } = nodes.find(({ name }) => name === victim) ?? {};
  // A ping node runs nothing.
  if (kind !== "normal") return undefined;
  const owned = groups.filter(({ claim }) => claim.owner === victim);
  if (owned.length === 0 && !fencing) return undefined;
  const isStopped = groups.every(({ spec }) => report?.groups.get(spec.key)?.state === "stopped");
  const living = livingOf(nodes, order, self);
  // The other side must come to the same numbers, so a group without an owner counts for neither.
  const owners = groups.flatMap(({ claim }) => claim.owner ?? []);
  const groupsHere = owners.filter((owner) => living.includes(owner)).length;
  // A daemon that has replaced another has no reports at first, but knows the claims, and which nodes were heard.
  const wasHeard = heardAtMs !== undefined || owned.length > 0;
  const groupsThere = wasHeard ? owners.length - groupsHere : undefined;
  const idle = owned.length === 0 && isStopped;
  return { victim, order, living, groupsHere, groupsThere, idle, doubtMs: doubtMs(victim, nodes, init) };
}
