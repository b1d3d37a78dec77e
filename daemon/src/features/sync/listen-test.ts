// A proxy whose sites were all deleted passes its own test. So a change must also leave it listening.
import { advised } from "@systole/core/command-lines";

/** By resource: as `ResourceAgent.listensOn`. */
export type Listens = Readonly<Record<string, readonly string[]>>;

const LOCAL = /^(?:\/|(?:unix|abns|sockpair)[:@]|(?:\w+@)?(?:127\.|\[?::1\]?:|\[::1\]$|localhost\b))/;

/** 0: nobody can connect. 1: only programs on the node can. 2: clients can. */
function reachOf(addresses: readonly string[]): number {
  return addresses.some((one) => !LOCAL.test(one)) ? 2 : Math.min(1, addresses.length);
}

export function listenProblem(
  before: Listens = {},
  after: Listens,
  group: string,
  node: string,
): string | undefined {
  const [resource, left = []] =
    Object.entries(after).find(([name, addresses]) => reachOf(addresses) < reachOf(before[name] ?? [])) ?? [];
  return (
    resource &&
    `${resource} would listen ${left.length === 0 ? "nowhere" : `only on ${left.join(", ")}`}; if that is intended, run ${advised`systole sync ${group} --from ${node}`}`
  );
}
