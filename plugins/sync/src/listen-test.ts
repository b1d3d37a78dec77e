// A proxy whose sites were all deleted passes its own test. So does one that binds an address which no other node has.

/** By resource: as `ResourceAgent.listensOn`. */
export type Listens = Readonly<Record<string, readonly string[]>>;

const LOCAL = /^(?:\/|(?:unix|abns|sockpair)[:@]|(?:\w+@)?(?:127\.|\[?::1\]?:|\[::1\]$|localhost\b))/;

/** 0: nobody can connect. 1: only programs on the node can. 2: clients can. */
function reachOf(addresses: readonly string[]): number {
  return addresses.some((one) => !LOCAL.test(one)) ? 2 : Math.min(1, addresses.length);
}

/** `ofMachine`: the addresses that this machine has, and that no other node gets. The result is a sentence. */
export function listenProblem(
  before: Listens = {},
  after: Listens,
  ofMachine: readonly string[],
): string | undefined {
  for (const [resource, addresses] of Object.entries(after)) {
    const former = before[resource];
    if (former === undefined) continue;
    if (reachOf(addresses) < reachOf(former))
      return `${resource} would listen ${addresses.length === 0 ? "nowhere" : `only on ${addresses.join(", ")}`}`;
    const own = addresses.find((one) => !former.includes(one) && ofMachine.includes(hostOf(one)));
    if (own !== undefined) return `${resource} would listen on ${own}, which only this node has`;
  }
  return undefined;
}

function hostOf(address: string): string {
  return address.replaceAll(/^\w+@|:[\d-]+$|[[\]]/g, "");
}
