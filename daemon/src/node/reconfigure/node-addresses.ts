// Tries the new addresses of living nodes before the commit. Afterwards a node that is cut off could not be told to go back.
import { isIPv4 } from "node:net";
import type { ClusterModel } from "@systole/core";
import type { Machine } from "../../kit/machine.js";
import type { ClusterHandle } from "../control/cluster-handle.js";
import { livingPeers } from "../peers/living-peers.js";
import { mediaRenewal } from "./configuration-change.js";
import type { NodeAnswer } from "../control/call-answers.js";

/** Asks a node anything. */
export type AskState = (node: string, timeoutMs: number) => Promise<NodeAnswer>;

const ADVICE = "correct the address, give it to the machine first, or add --force if it gets it later";

/** A refusal is an answer too. */
const isSilent = (answer: NodeAnswer): boolean =>
  !answer.ok && (answer.code === "timeout" || answer.code === "silent");

/** A sentence for each node that would not be reached. For a part of deadtime, frames go to the new addresses instead of the present ones. */
export async function unreachedNodes(
  machine: Machine,
  before: ClusterModel,
  after: ClusterModel,
  handle: ClusterHandle,
  ask: AskState,
  proven: ReadonlySet<string>,
): Promise<readonly string[]> {
  const addressesOf = (name: string, { nodeAddresses }: ClusterModel): readonly string[] =>
    nodeAddresses?.[name] ?? [];
  const status = handle.status();
  // An operator has prepared a node in standby for being cut off.
  const newOf = (name: string): readonly string[] =>
    status.policy.record?.modes[name] === "standby"
      ? []
      : addressesOf(name, after).filter((one) => !addressesOf(name, before).includes(one));
  const held = Object.values(machine.system.interfaces()).flatMap((some = []) =>
    some.map(({ address }) => address),
  );
  const isOwn = (address: string): boolean => held.includes(address);
  // Behind a NAT no listed address is the machine's own.
  const foreign = addressesOf(before.self, before).some(isOwn)
    ? newOf(before.self).filter((one) => isIPv4(one) && !isOwn(one))
    : [];
  if (foreign.length > 0) return [`this machine does not have ${foreign.join(", ")}; ${ADVICE}`];

  const moved = livingPeers(status).filter(
    (name) => newOf(name).length > 0 && status.policy.unheardBy?.includes(name) !== true,
  );
  const [forth, back] = [mediaRenewal(before, after), mediaRenewal(after, before)];
  // Frames go to a proven address already, which a renewal would end.
  if (
    moved.length === 0 ||
    moved.flatMap(newOf).some((one) => proven.has(one)) ||
    forth === undefined ||
    back === undefined
  )
    return [];
  await handle.renewTransports(forth);
  const answers = await Promise.all(
    moved.map((name) => ask(name, Math.round(before.timings.deadMs / 3))),
  ).finally(() => handle.renewTransports(back));

  return answers.flatMap((one) =>
    isSilent(one)
      ? `${one.node} does not answer at ${newOf(one.node).join(", ")}; check the firewall, ${ADVICE}`
      : [],
  );
}
