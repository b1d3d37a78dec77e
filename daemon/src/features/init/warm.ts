// Decides whether `init` and `add` write `warm: true`. A cold start needs DNS and more, just when other things fail too.
import { type ClusterModel, specOf } from "@systole/core";
import type { Machine } from "../../kit/machine.js";
import { timeLimit } from "../../kit/time.js";
import { SERVICE_AGENTS } from "../../node/config/known-services.js";
import { agentsOf } from "../../node/plugins/standalone-providers.js";

export const WARM_LINE =
  "warm: true # the next node runs the services already, and lacks only the virtual IP";

const ASK_MS = 10_000;

/** The group has addresses, and besides them only nginx or HAProxy, whose files on this machine name none of the addresses. */
export async function canStayWarm(machine: Machine, model: ClusterModel, group: string): Promise<boolean> {
  const members = model.groups.find(({ key }) => key === group)?.resources ?? [];
  const specs = members.flatMap(({ name, agent }) => {
    const spec = specOf(model, name);
    return spec === undefined ? [] : { agent, spec };
  });
  const addresses = specs.flatMap(({ agent, spec }) =>
    agent === "ipaddr" ? (spec.args[0]?.split("/")[0] ?? []) : [],
  );
  const services = specs.filter(({ agent }) => agent !== "ipaddr");
  const isConstrained = model.placement?.constraints.some((one) =>
    (one.kind === "start-after" ? [one.start, one.after] : one.names).includes(group),
  );
  if (addresses.length === 0 || services.length === 0 || isConstrained) return false;
  if (!services.every(({ agent }) => SERVICE_AGENTS.includes(agent))) return false;
  if (members.some(({ canHandOver }) => canHandOver === false)) return false;
  // The check of the configuration says why an agent cannot be loaded.
  const agents = await agentsOf(
    machine,
    model,
    services.map(({ agent }) => agent),
  ).catch(() => undefined);
  const signal = timeLimit(machine.clock, ASK_MS);
  const places = await Promise.all(
    services.map(async ({ agent, spec }) => agents?.get(agent)?.listensOn?.(spec, signal)),
  );
  return places.every((listens) =>
    listens?.every((place) => !addresses.some((one) => namesAddress(place, one))),
  );
}

/** `place`: such as `80`, `192.0.2.10:443`, `[2001:db8::10]:80` or `ipv4@192.0.2.10:80`. */
export function namesAddress(place: string, address: string): boolean {
  const host = place.toLowerCase().replace(/^.*@/, "").replaceAll(/[[\]]/g, "");
  return host === address.toLowerCase() || host.startsWith(`${address.toLowerCase()}:`);
}
