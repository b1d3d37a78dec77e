// The two halves of a probe: the node that serves a group asks peers, and a peer asks the addresses.
import { isIP } from "node:net";
import { type ClusterModel, specOf } from "@systole/core";
import { type GroupView } from "@systole/core/ports";
import * as v from "valibot";
import {
  checked,
  isInNetworkOf,
  livingPeers,
  type Machine,
  oncePerProcess,
  PROBE_MS,
  SERVICE_AGENTS,
  writtenMembers,
} from "@systole/daemon/internal/host";
import type { DaemonContext } from "@systole/daemon/internal";
import { plainAddress } from "./listeners.js";
import { isProbed } from "./settings.js";

import { GroupTarget, MAX_PROBED, type Observation, Probed, Target } from "./verdict.js";

const PEERS = 2;
/** @limit Resources: Virtual IPs of a node that its peers probe every 3 s. The others follow in turn. */
export const TARGETS_AT_ONCE = 128;

/** Answered with a `Probed` for each target. */
export const ProbeQuestion = v.variant("ask", [
  v.object({
    ask: v.literal("probe"),
    group: v.string(),
    targets: v.pipe(v.array(Target), v.maxLength(MAX_PROBED)),
  }),
  /** The result is `unknown` for a group whose clients the peer may not reach itself. */
  v.object({
    ask: v.literal("probe-groups"),
    targets: v.pipe(v.array(GroupTarget), v.maxLength(TARGETS_AT_ONCE)),
  }),
]);
type ProbeQuestion = v.InferOutput<typeof ProbeQuestion>;

/** The addresses from which this node has had an answer. */
const reached = oncePerProcess(() => new Set<string>());

/** Empty: the group is not probed. Link-local addresses are not, because the same one may be on several links. */
export function addressesOf(group: string, model: ClusterModel): readonly string[] {
  const members = isProbed(group, model)
    ? (model.groups.find(({ key }) => key === group)?.resources ?? [])
    : [];
  return members
    .filter(({ agent }) => agent === "ipaddr")
    .slice(0, MAX_PROBED)
    .flatMap(({ name }) => specOf(model, name)?.args[0]?.split(/[/%]/)[0] ?? [])
    .filter((address) => isIP(address) !== 0 && !/^(?:fe80:|127\.)/i.test(address))
    .map(plainAddress);
}

/** Whether the start of the group returns only when all its sockets are open. */
export function opensAtStart(group: string, model: ClusterModel): boolean {
  const agents = writtenMembers(model, group).flatMap(({ agent }) => (agent === "ipaddr" ? [] : agent));
  return agents.length > 0 && agents.every((agent) => SERVICE_AGENTS.includes(agent));
}

const hasObstacle = ({ obstacles = [] }: GroupView, peer: string): boolean =>
  obstacles.some(({ node }) => node === peer);

/** The peers to ask about a group, the best first. One with an obstacle may have lost its link to the clients. */
export function peersFor(group: GroupView, living: readonly string[], first?: string): readonly string[] {
  const rank = (peer: string): number => (hasObstacle(group, peer) ? 2 : Number(peer !== first));
  return living.toSorted((one, other) => rank(one) - rank(other)).slice(0, PEERS);
}

/** One entry for each target. Undefined: the peer does not say. */
export async function probedBy(
  peer: string,
  question: ProbeQuestion,
  { call }: DaemonContext,
): Promise<readonly Probed[] | undefined> {
  const answer = await call(peer, "reachability", question, { timeoutMs: PROBE_MS + 1500 });
  const probed = checked(answer, v.array(Probed));
  return probed.ok ? probed.value : undefined;
}

/** By peer: one entry for each target. `first`: the peer to ask before the others. */
export async function probedByPeers(
  group: GroupView,
  targets: readonly Target[],
  context: DaemonContext,
  first?: string,
): Promise<Observation["probed"]> {
  const answers = await Promise.all(
    peersFor(group, livingPeers(context.handle.status()), first).map(async (peer) => {
      // Version 1.2 knows only `probe`, and answers it whatever its obstacle is.
      const question: ProbeQuestion = hasObstacle(group, peer)
        ? { ask: "probe-groups", targets: targets.map((one) => ({ ...one, group: group.key })) }
        : { ask: "probe", group: group.key, targets: [...targets] };
      const probed = await probedBy(peer, question, context);
      return probed === undefined ? [] : [[peer, probed] as const];
    }),
  );
  return new Map(answers.flat());
}

/**
 * Asks only the addresses that the groups and the nodes have in this node's configuration. One that this node has itself, as while it drains, would answer
 * from here. `unfit`: the groups about which this node cannot tell.
 */
export function probeAll(
  machine: Machine,
  targets: readonly GroupTarget[],
  model: ClusterModel,
  unfit: readonly string[] = [],
): Promise<Probed[]> {
  const own = Object.values(machine.system.interfaces()).flatMap((held = []) => held);
  const ofNodes = Object.values(model.nodeAddresses ?? {}).flat();
  return Promise.all(
    targets.map(async ({ group, address, ports }): Promise<Probed> => {
      const isConfigured = ofNodes.includes(address) || addressesOf(group, model).includes(address);
      if (!isConfigured || unfit.includes(group) || own.some((one) => one.address === address))
        return { results: ["unknown"], isDirect: false };
      const isDirect = reached(machine).has(address) || isInNetworkOf(own, address);
      const pending = ports.map((port) => machine.sockets.probe(address, port));
      // Other ports may be behind a firewall, and take all the time.
      const anyOpen = Promise.any(
        pending.map(async (one) => ((await one) === "open" ? one : Promise.reject(new Error("closed")))),
      );
      const results = await anyOpen.then(
        (open) => [open],
        () => Promise.all(pending),
      );
      if (results.includes("open")) reached(machine).add(address);
      // Version 1.2 does not know `rejected`, and no verdict depends on the difference.
      return { results: results.map((one) => (one === "rejected" ? "refused" : one)), isDirect };
    }),
  );
}
