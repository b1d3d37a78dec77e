// What a source of problems is, and the resources that it examines.
import { type ClusterModel, specOf } from "@systole/core";
import type { GroupMember, ResourceAgent, ResourceSpec, Clock } from "@systole/core/ports";
import { within } from "../../kit/time.js";
import type { DaemonContext } from "../../node/peers/service.js";
import type { Alert } from "../../node/status/status-schema.js";

const PATHS_MS = 10_000;

/** Why this node cannot serve a resource. */
export interface Obstacle {
  readonly resource: string;
  readonly reason: string;
  /** It only prevents a start, so it ends when the resource starts all the same. */
  readonly ofStart?: boolean;
}

export interface Findings {
  /** Another examination would find the same, unless an event or a change of the configuration comes first. */
  readonly awaitsEvent?: boolean;
  readonly alerts?: readonly Alert[];
  readonly obstacles?: readonly Obstacle[];
}

/** Something that is examined again and again. Its findings hold until the next examination has ended. */
export interface Source {
  /** The shortest pause between two examinations. */
  readonly everyMs: number;
  /** Its work grows with the configuration, so the pause grows with the time that it takes. */
  readonly isCostly?: boolean;
  /** `isInDoubt`: earlier results must not be used again, because a start has just failed, or an operator may have repaired something. */
  examine(signal: AbortSignal, isInDoubt?: boolean): Promise<Findings>;
}

export interface LocalResource {
  readonly member: GroupMember;
  readonly spec: ResourceSpec;
  readonly agent: ResourceAgent;
  /** Its group runs here, or begins or ends to. */
  readonly isActive: boolean;
  /** Its group has failures on this node. */
  readonly hasFailed: boolean;
  /** It can start before any other service runs, so what it lacks now it will lack then too. */
  readonly isFirst: boolean;
}

/** The resources that this node monitors when it runs them. Addresses are left out: their agent watches the machine itself. */
export function localResources({ handle, model }: DaemonContext): readonly LocalResource[] {
  const { self, groups, placement } = model();
  // A status takes long with hundreds of addresses.
  if (groups.every(({ resources }) => resources.every(({ agent }) => agent === "ipaddr"))) return [];
  const views = handle.status().policy.groups;
  const active = new Set(views.flatMap(({ key, copyOf = key, owner }) => (owner === self ? copyOf : [])));
  const failed = new Set(
    views.flatMap(({ key, copyOf = key, failures = [] }) =>
      failures.some(({ node }) => node === self) ? copyOf : [],
    ),
  );
  const forbidden = new Set(
    placement?.groups.flatMap(({ name, never }) => (never?.includes(self) ? name : [])),
  );
  const followers = followersIn(model());
  return groups.flatMap(({ key: group, resources }) => {
    const services = forbidden.has(group) ? [] : resources.filter(({ agent }) => agent !== "ipaddr");
    const isFollower = [group, ...resources.map(({ name }) => name)].some((name) => followers.has(name));
    return services.flatMap((member, position) => {
      const [spec, agent] = [specOf(model(), member.name), handle.agent?.(member.agent)];
      if (spec === undefined || agent === undefined || member.rules?.monitorEveryMs === 0) return [];
      const [isActive, hasFailed] = [active.has(group), failed.has(group)];
      return { member, spec, agent, isActive, hasFailed, isFirst: position === 0 && !isFollower };
    });
  });
}

/** Empty if the agent does not name them, fails, or does not answer in time. */
export async function pathsOf(
  clock: Clock,
  kind: "files" | "directories",
  { agent, spec }: LocalResource,
  stopping: AbortSignal,
): Promise<readonly string[]> {
  if (agent[kind] === undefined) return [];
  const asked = within(clock, PATHS_MS, stopping, async (signal) => agent[kind]?.(spec, signal));
  return (await asked.catch(() => undefined)) ?? [];
}

/** The names of the groups and resources that start after others. */
function followersIn({ placement }: ClusterModel): ReadonlySet<string> {
  return new Set(placement?.constraints.flatMap((one) => (one.kind === "start-after" ? one.start : [])));
}
