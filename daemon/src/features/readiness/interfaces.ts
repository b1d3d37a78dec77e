// Finds a network interface that has a link and carries nothing, or carries frames in one direction only. That can be known if the nodes also talk over
// another network, and it takes a third party to tell whose fault it is: two peers that hear each other there, or a ping node.
import { specOf } from "@systole/core";
import type { System } from "../../kit/machine.js";
import { isInNetworkOf } from "../../kit/subnets.js";
import { parseAddressResource } from "../../node/config/resolve-resource.js";
import { checked } from "../../node/control/call-answers.js";
import { Hearing, hearingOf } from "../../node/peers/cluster-status.js";
import type { DaemonContext } from "../../node/peers/service.js";
import type { Obstacle, Source } from "./source.js";

const EVERY_MS = 2000;

export function interfaces(context: DaemonContext): Source {
  const { handle, model, call } = context;
  /** A fault counts when it is found twice in a row, because the nodes notice a change of a link at different moments. */
  let suspected: ReadonlySet<string> = new Set();
  return {
    everyMs: EVERY_MS,
    async examine(signal) {
      if (model().providers.transports.length < 2) return { awaitsEvent: true };
      const { self, nodes, health, policy } = handle.status();
      const media = health?.carriers.flatMap((one) => (one.state === "up" ? one.interface : [])) ?? [];
      const peers = nodes.filter(
        ({ name, kind, state }) => kind === "normal" && name !== self && state === "active",
      );
      const hasOtherNetwork = peers.some(({ links }) => new Set(links.map(({ name }) => name)).size > 1);
      const hearing = new Map([[self, hearingOf(nodes)]]);
      const isConfirmed = (medium: string): boolean =>
        [...hearing.keys()].some(
          (peer) => hears(hearing, self, peer, medium) && hears(hearing, peer, self, medium),
        );
      for (const { name } of hasOtherNetwork ? peers : []) {
        if (media.every(isConfirmed)) break;
        const answer = checked(
          await call(name, "status", { part: "hearing" }, { signal, timeoutMs: EVERY_MS }),
          Hearing,
        );
        if (answer.ok) hearing.set(name, answer.value);
      }
      const broken = media.filter((medium) =>
        isBroken(
          self,
          medium,
          hearing,
          (host) => isOn(context.machine.system, medium, host),
          policy.unheardBy,
        ),
      );
      const confirmed = broken.filter((medium) => suspected.has(medium));
      suspected = new Set(broken);
      return { obstacles: confirmed.flatMap(addressesOn), awaitsEvent: !hasOtherNetwork };
    },
  };

  function addressesOn(medium: string): readonly Obstacle[] {
    const reason = `${medium} has a link, but does not carry frames in both directions`;
    return model()
      .groups.flatMap(({ resources }) => resources)
      .flatMap(({ name, agent }) => {
        const parsed = agent === "ipaddr" && parseAddressResource(specOf(model(), name)?.args[0] ?? "");
        if (parsed === false || !parsed.ok) return [];
        const isHere =
          parsed.interface === undefined
            ? isOn(context.machine.system, medium, parsed.address)
            : parsed.interface === medium;
        return isHere ? { resource: name, reason } : [];
      });
  }
}

function hears(hearing: ReadonlyMap<string, Hearing>, node: string, other: string, medium: string): boolean {
  return hearing.get(node)?.[other]?.includes(medium) === true;
}

/** `hearing`: of the nodes that could be asked. `isNeighbour`: the ping node is in the network of the medium. `unheardBy`: peers that do not reach this node at all. */
export function isBroken(
  self: string,
  medium: string,
  hearing: ReadonlyMap<string, Hearing>,
  isNeighbour: (pingNode: string) => boolean,
  unheardBy: readonly string[] = [],
): boolean {
  const isHeard = (node: string, by: string): boolean =>
    hearing.has(by) ? hears(hearing, by, node, medium) : node !== self || !unheardBy.includes(by);
  const works = (node: string): boolean =>
    Object.entries(hearing.get(node) ?? {}).some(([other, links]) =>
      // The only link of a ping node has the name of that node.
      links.includes(other) ? isNeighbour(other) : links.includes(medium) && isHeard(node, other),
    );
  return !works(self) && [...hearing.keys()].some(works);
}

/** The address is in a network of the interface. */
function isOn(system: System, name: string, address: string): boolean {
  return isInNetworkOf(system.interfaces()[name] ?? [], address);
}
