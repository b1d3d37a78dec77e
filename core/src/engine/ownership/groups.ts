// The groups of this node, each with its claim and its runner. After a change of the configuration a group keeps its claim and the state of the
// resources that stay the same. A group that was removed is stopped and then forgotten.
import { eventEffect } from "../../events/index.js";
import type {
  GroupSpec,
  OperationResult,
  PolicyInit,
  PolicyOutput,
  Reconfigured,
} from "../../ports/index.js";
import { type Index, indexOf } from "../lookups.js";
import { Elsewhere } from "../runner/elsewhere.js";
import type { OperationInit } from "../runner/operation.js";
import type { Runner } from "../runner/runner.js";
import { UNCLAIMED } from "./claim-report.js";
import { GroupClaim } from "./group-claim.js";

/** The policy's settings. All parts of the policy share this object, so a changed configuration replaces its contents. */
export type Configuration = Omit<PolicyInit, "groups" | "nodes" | "failback"> & {
  readonly groups: GroupSpec[];
  readonly nodes: string[];
  failback: PolicyInit["failback"];
};

export interface GroupsInit {
  readonly configuration: Configuration;
  readonly runnerOf: (init: OperationInit & { readonly group: GroupSpec }) => Runner;
  /** The highest epoch of each group that this node saved before it restarted. */
  readonly epochs: ReadonlyMap<string, number>;
  readonly nextId: () => number;
  readonly emit: (output: PolicyOutput) => void;
}

export class Groups {
  /** In the order of the configuration; groups that were removed from it come last. */
  readonly all: GroupClaim[];
  /** Caches, which are not part of the snapshot: the groups by key, and the key of the group that has asked for an operation, by its id. */
  #byKey: ReadonlyMap<string, GroupClaim> | undefined;
  readonly #askers = new Map<number, string>();

  constructor(private readonly init: GroupsInit) {
    const { configuration, epochs } = init;
    this.all = configuration.groups.map((spec) => this.claimOf(spec, epochs.get(spec.key) ?? 0));
  }

  find(key: string): GroupClaim | undefined {
    return (this.#byKey ??= new Map(this.all.map((claim) => [claim.spec.key, claim]))).get(key);
  }

  /** The group that has asked for an operation. Undefined: unknown. */
  askerOf(id: number): GroupClaim | undefined {
    return this.find(this.#askers.get(id) ?? "");
  }

  /** Passes the result of an operation to the group that has asked for it. */
  report(id: number, result: OperationResult, nowMs: number): void {
    const takes = ({ runner, elsewhere }: GroupClaim): boolean =>
      runner.report(id, result, nowMs) || elsewhere.report(id, result, nowMs);
    const asker = this.askerOf(id);
    this.#askers.delete(id);
    if (asker === undefined) this.all.some(takes);
    else takes(asker);
  }

  /** Must be called before the groups are decided, which starts and stops what the change requires. */
  change(
    { groups, former, reloads = [] }: Pick<Reconfigured, "groups" | "former" | "reloads">,
    nowMs: number,
  ): void {
    for (const { runner } of this.all) runner.reload(reloads);
    const before = new Map(this.all.map((claim) => [claim.spec, claim]));
    const origins = predecessors([...before.keys()], groups);
    const present = groups.map((spec) => {
      const origin = origins.get(spec.key);
      const claim = origin === undefined ? undefined : before.get(origin);
      if (origin !== undefined) before.delete(origin);
      if (claim !== undefined) return this.changed(claim, spec, former, nowMs);
      this.init.emit(eventEffect("group.added", { group: spec.key }));
      return this.claimOf(spec, 0);
    });
    const retired = [...before.values()].map((claim) => this.retired(claim));
    this.all.splice(0, this.all.length, ...present, ...retired);
    this.#byKey = undefined;
    // A group can have another key now.
    this.#askers.clear();
    this.init.configuration.groups.splice(0, this.init.configuration.groups.length, ...groups);
  }

  /** Forgets groups that were removed from the configuration and have stopped. Returns whether there was one. */
  forgetStopped(nowMs: number): boolean {
    const before = this.all.length;
    for (const claim of this.all.filter(({ isRetired }) => isRetired)) {
      // With heartbeat's protocol no claim stops the group.
      claim.runner.want("stop", nowMs);
      const hasStopped = claim.runner.wanted() === "stop" && claim.runner.hasStoppedEverything();
      if (!hasStopped) continue;
      this.all.splice(this.all.indexOf(claim), 1);
      this.#byKey = undefined;
    }
    return this.all.length < before;
  }

  private claimOf(spec: GroupSpec, epoch: number): GroupClaim {
    const { emit, configuration, runnerOf } = this.init;
    const nextId = (): number => this.idFor(runner.key);
    const runner: Runner = runnerOf({
      group: spec,
      timeoutMs: configuration.operationTimeoutMs,
      canFence: configuration.fencing,
      nextId,
      emit,
    });
    return new GroupClaim(spec, runner, this.elsewhereOf(spec), epoch);
  }

  private changed(
    claim: GroupClaim,
    spec: GroupSpec,
    former: Reconfigured["former"],
    nowMs: number,
  ): GroupClaim {
    const isOther =
      !consistsOfTheSame(claim.spec, spec) || spec.resources.some(({ name }) => Object.hasOwn(former, name));
    if (isOther) this.init.emit(eventEffect("group.changed", { group: spec.key }));
    claim.runner.change(spec, former, nowMs);
    // The group was removed and is configured again: its old claim no longer counts.
    if (claim.isRetired) return new GroupClaim(spec, claim.runner, this.elsewhereOf(spec), claim.epoch());
    const { home } = claim.spec;
    claim.spec = spec;
    if (isOther) claim.elsewhere = this.elsewhereOf(spec);
    if (home !== spec.home) claim.goHome(this.init.configuration, nowMs);
    return claim;
  }

  private retired(claim: GroupClaim): GroupClaim {
    if (claim.isRetired) return claim;
    this.init.emit(eventEffect("group.removed", { group: claim.spec.key }));
    const retired = claim.retire();
    // The answer to a pending request of an operator for this group.
    claim.accept(UNCLAIMED, retired.why);
    return retired;
  }

  private elsewhereOf(group: GroupSpec): Elsewhere {
    const { emit, configuration } = this.init;
    const nextId = (): number => this.idFor(group.key);
    return new Elsewhere({ group, timeoutMs: configuration.operationTimeoutMs.elsewhere, nextId, emit });
  }

  private idFor(key: string): number {
    const id = this.init.nextId();
    this.#askers.set(id, key);
    return id;
  }
}

/** Same key, and the same resources in the same order. */
function consistsOfTheSame(one: GroupSpec, other: GroupSpec): boolean {
  const made = ({ key, resources }: GroupSpec): string =>
    JSON.stringify([key, resources.map(({ name, agent }) => [name, agent])]);
  return made(one) === made(other);
}

/**
 * Finds for each group, by its new key, the group that it was before the configuration changed. Groups in haresources have no names: a group's key is
 * its first resource, and changes with it. Copies are matched by key only.
 */
export function predecessors(
  before: readonly GroupSpec[],
  after: readonly GroupSpec[],
): ReadonlyMap<string, GroupSpec> {
  const found = new Map<string, GroupSpec>();
  const keys = new Set(after.map(({ key }) => key));
  const gone = new Set(before.filter(({ key, copyOf }) => !keys.has(key) && copyOf === undefined));
  const byKey = new Map(before.map((group) => [group.key, group]));
  const owners = ownersIn([...gone]);
  const places = new Map(before.map((group, index) => [group, index]));
  const sharing = ({ resources }: GroupSpec): GroupSpec | undefined =>
    resources
      .flatMap(({ name }) => owners(name))
      .filter((one) => gone.has(one))
      .toSorted((one, other) => (places.get(one) ?? 0) - (places.get(other) ?? 0))[0];
  for (const group of after) {
    const former = byKey.get(group.key) ?? (group.copyOf === undefined ? sharing(group) : undefined);
    if (former === undefined) continue;
    gone.delete(former);
    found.set(group.key, former);
  }
  return found;
}

/** Resources that moved from one group to another. While only some nodes have the new configuration, two nodes could run such a resource. */
export function strays(
  before: readonly GroupSpec[],
  after: readonly GroupSpec[],
): readonly { readonly resource: string; readonly from: string; readonly to: string }[] {
  const former = predecessors(before, after);
  const owners = ownersIn(before);
  return after.flatMap((group) =>
    group.resources.flatMap(({ name }) => {
      const from = owners(name)[0];
      return from === undefined || from === former.get(group.key)
        ? []
        : [{ resource: name, from: from.key, to: group.key }];
    }),
  );
}

/** The groups that have a resource, by its name. */
function ownersIn(groups: readonly GroupSpec[]): Index<GroupSpec> {
  return indexOf(groups, ({ resources }) => resources.map(({ name }) => name));
}
