// A group is stuck while the agent of one of its resources cannot be loaded on its node. It serves, but its stop would fail: no other node could start it,
// and the node would ask to be fenced. So an operator's request that would stop it is refused.
import * as v from "valibot";
import { checked } from "../../node/control/call-answers.js";
import type { ClusterHandle } from "../../node/control/cluster-handle.js";
import { policyRequest } from "../../node/control/policy-request.js";
import { isRecordOperation, isRoutine, type Operation } from "../../node/control/protocol.js";
import type { DaemonContext, Service } from "../../node/peers/service.js";

/** Longer than a node waits for an agent that is being loaded. */
const ASK_MS = 5000;

const Stuck = v.object({
  node: v.string(),
  /** Its key, and for a copy also the name of its group. */
  names: v.array(v.string()),
  resource: v.string(),
  plugin: v.string(),
  reason: v.string(),
});
type Stuck = v.InferOutput<typeof Stuck>;

/** Of a plan. `stops`: only these resources are stopped. */
interface PlannedStep {
  readonly kind: string;
  readonly node: string;
  readonly group?: string | undefined;
  readonly stops?: readonly string[] | undefined;
}

export const stuckGroupsService: Service = {
  input: v.unknown(),
  forReaders: () => false,
  answer: (_, { handle }) => stuckHere(handle),
};

async function stuckHere(handle: ClusterHandle): Promise<readonly Stuck[]> {
  const { self: node, policy } = handle.status();
  const served = policy.groups.filter(({ owner, state }) => owner === node && state === "started");
  const found = served.flatMap(({ key, copyOf, resources }) =>
    resources.map(async ({ name: resource, agent }): Promise<readonly Stuck[]> => {
      const plugin = handle.plugins?.find(({ supervisor }) => supervisor?.agents.includes(agent));
      const reason = await plugin?.supervisor?.whyUnusable(agent);
      if (plugin === undefined || reason === undefined) return [];
      return [{ node, names: [key, copyOf ?? []].flat(), resource, plugin: plugin.name, reason }];
    }),
  );
  return (await Promise.all(found)).flat();
}

/** Undefined: the operation stops no group that is stuck. A node that does not answer prevents nothing. */
export async function whyStuck(operation: Operation, context: DaemonContext): Promise<string | undefined> {
  const plan = plannerOf(operation, context);
  if (plan === undefined) return undefined;
  const agents = context.handle.plugins?.flatMap(({ supervisor }) => supervisor?.agents ?? []) ?? [];
  const owners = context.handle
    .status()
    .policy.groups.flatMap(({ owner = [], resources }) =>
      resources.some(({ agent }) => agents.includes(agent)) ? owner : [],
    );
  const answers = await Promise.all(
    [...new Set(owners)].map((node) => context.call(node, "stuck-groups", null, { timeoutMs: ASK_MS })),
  );
  const all = answers.map((one) => checked(one, v.array(Stuck))).flatMap((one) => (one.ok ? one.value : []));
  const steps = all.length === 0 ? [] : await plan();
  const stuck = all.find((one) => steps.some((step) => needsAgent(step, one)));
  if (stuck === undefined) return undefined;
  const { names, node, plugin, reason } = stuck;
  return `${names[0]} cannot be stopped on ${node}, because the plugin ${plugin} has failed there (${reason}); fix the cause, or install a corrected version with \`systole plugin add\``;
}

/** Undefined: such an operation stops no group. */
function plannerOf(
  operation: Operation,
  { handle, requests }: DaemonContext,
): (() => Promise<readonly PlannedStep[]>) | undefined {
  if (operation.command === "apply")
    return async () => (await requests.plan(operation.systoleYaml, operation)).steps;
  if (operation.command === "stop")
    return async () => {
      const { self: node, policy } = handle.status();
      return policy.groups.map(({ key: group }) => ({ kind: "stop", node, group }));
    };
  if (!isRecordOperation(operation) && !isRoutine(operation)) return undefined;
  return async () => {
    const request = policyRequest(operation, handle.status());
    const plan = "refused" in request ? undefined : handle.planRequest(request);
    return plan !== undefined && "actions" in plan ? plan.actions : [];
  };
}

function needsAgent({ kind, node, group = "", stops }: PlannedStep, stuck: Stuck): boolean {
  const isOfResource = stops?.includes(stuck.resource) ?? (kind === "stop" || kind === "demote");
  return isOfResource && node === stuck.node && stuck.names.includes(group);
}
