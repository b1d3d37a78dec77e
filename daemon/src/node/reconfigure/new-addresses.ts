// Asks the network whether another host has an address that a change brings. A typing error would otherwise cut that host off.
import { type ClusterModel, specOf } from "@systole/core";
import type { ResourceSpec, Clock } from "@systole/core/ports";
import { timeLimit } from "../../kit/time.js";
import type { ClusterHandle } from "../control/cluster-handle.js";

const MAX_ASKED = 16;
const ASK_MS = 5000;

/** A sentence for each address that is in use. */
export async function takenAddresses(
  clock: Clock,
  before: ClusterModel,
  after: ClusterModel,
  handle: Pick<ClusterHandle, "agent">,
): Promise<readonly string[]> {
  const [known, wanted] = [addressesOf(before), addressesOf(after)];
  // Only an agent that a group uses is there.
  const agent = known.size > 0 ? handle.agent?.("ipaddr") : undefined;
  const added = [...wanted].filter(([address]) => !known.has(address)).slice(0, MAX_ASKED);
  const asked = added.map(async ([, spec]) => {
    const result = await agent?.elsewhere?.(spec, timeLimit(clock, ASK_MS));
    return result?.ok === true && result.state === "running"
      ? `${result.reason}; correct the virtual IP, or take it off that host first`
      : [];
  });
  return (await Promise.all(asked)).flat();
}

function addressesOf(model: ClusterModel): ReadonlyMap<string, ResourceSpec> {
  const members = model.groups
    .flatMap(({ resources }) => resources)
    .filter(({ agent }) => agent === "ipaddr");
  const specs = members.flatMap(({ name }) => specOf(model, name) ?? []);
  return new Map(specs.map((spec) => [spec.args[0]?.split("/")[0]?.toLowerCase() ?? "", spec]));
}
