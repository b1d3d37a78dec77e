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

import { MAX_PROBED, NOT_REACHED, type Observation, Probed, type Target } from "./verdict.js";

const PEERS = 2;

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

/** By peer: one entry for each target. `first`: the peer to ask before the others. */
export async function probedByPeers(
  { key: group, obstacles = [] }: GroupView,
  targets: readonly Target[],
  context: DaemonContext,
  first?: string,
): Promise<Observation["probed"]> {
  // A peer that could not serve the group may have lost its link to the clients.
  const fit = livingPeers(context.handle.status())
    .filter((name) => !obstacles.some(({ node, reason }) => node === name && !reason.startsWith(NOT_REACHED)))
    .toSorted((one, other) => Number(other === first) - Number(one === first));
  const question = { ask: "probe", group, targets };
  const answers = await Promise.all(
    fit
      .slice(0, PEERS)
      .map((peer) => context.call(peer, "reachability", question, { timeoutMs: PROBE_MS + 1500 })),
  );
  const valid = answers.map((one) => checked(one, v.array(Probed)));
  return new Map(valid.flatMap((one) => (one.ok ? [[one.node, one.value]] : [])));
}

/** Asks only the addresses that the group and the nodes have in this node's configuration. One that this node has itself, as while it drains, would answer from here. */
export function probeAll(
  machine: Machine,
  group: string,
  targets: readonly Target[],
  model: ClusterModel,
): Promise<Probed[]> {
  const own = Object.values(machine.system.interfaces()).flatMap((held = []) => held);
  const configured = [...addressesOf(group, model), ...Object.values(model.nodeAddresses ?? {}).flat()];
  const allowed = configured.filter((address) => !own.some((one) => one.address === address));
  return Promise.all(
    targets.map(async ({ address, ports }): Promise<Probed> => {
      if (!allowed.includes(address)) return { results: ["unknown"], isDirect: false };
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
      return { results, isDirect };
    }),
  );
}
