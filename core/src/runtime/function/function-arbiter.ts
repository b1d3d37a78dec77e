// What an arbiter learns from the cluster, so that no change needs another deployment: the members and their keys from the cluster state, and deadtime
// from the heartbeats. Both arrive only in encrypted packets. The key of the calls, which a deleted node still has, changes neither.
import type { Engine, EngineInput } from "../../engine/index.js";
import { numberField } from "../../engine/membership/outbox.js";
import { type MembershipTimings, type NodeRequest, textField } from "../../ports/index.js";
import type { ClusterModel } from "../cluster-model.js";

export interface Learned {
  /** By member: its public keys. */
  readonly keys: Readonly<Record<string, readonly string[]>>;
  readonly deadMs: number;
}

/** An arbiter answers each status message, so it needs no keepalive. This one is at least as long as that of the nodes, so that it is not late. */
export function arbiterTimings(deadMs: number): MembershipTimings {
  const keepaliveMs = deadMs / 2;
  const maxRetransmitDelayMs = deadMs / 20;
  return {
    keepaliveMs,
    warnMs: deadMs,
    deadMs,
    initialDeadMs: deadMs,
    pingDeadMs: deadMs,
    maxRetransmitDelayMs,
  };
}

export function modelWith(model: ClusterModel, { keys, deadMs }: Learned): ClusterModel {
  const nodes = [...new Set([...Object.keys(keys), model.self])];
  return { ...model, nodes, timings: arbiterTimings(deadMs) };
}

/** What is known after these inputs, and the inputs that bring the engine's list of nodes up to date. */
export function learn(
  before: Learned,
  engine: Engine,
  inputs: readonly EngineInput[],
): { readonly learned: Learned; readonly edits: readonly EngineInput[] } {
  const { node: self, nodes, record } = engine.view();
  const deadtimes = inputs.flatMap((input) =>
    input.kind === "frame.received" && textField(input.message, "t") === "status"
      ? (numberField(input.message, "dt", 16) ?? [])
      : [],
  );
  const recorded = Object.entries(record?.members ?? {}).map(
    ([name, { keys }]) => [name, keys ?? before.keys[name] ?? []] as const,
  );
  const keys = recorded.length === 0 ? before.keys : Object.fromEntries(recorded);
  // Only a change of the record counts, because the nodes announce a change of the list before the record has arrived.
  const [was, is] = [Object.keys(before.keys), Object.keys(keys)];
  const isListed = (name: string): boolean => nodes.some((node) => node.name === name);
  const requests = [
    { kind: "add", nodes: is.filter((name) => !was.includes(name) && !isListed(name)) },
    {
      kind: "delete",
      nodes: was.filter((name) => !is.includes(name) && name !== self && isListed(name)),
      isDecided: true,
    },
  ] satisfies readonly NodeRequest[];
  return {
    learned: { keys, deadMs: deadtimes.at(-1) ?? before.deadMs },
    edits: requests.flatMap((request) =>
      request.nodes.length === 0 ? [] : { kind: "nodes.edit", id: -1, request },
    ),
  };
}
