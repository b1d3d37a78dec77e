// Whether the cluster has a node whose release is too old for this one.
import { unsupportedRelease } from "@systole/core";

interface Status {
  readonly nodes: readonly { readonly name: string }[];
  readonly problems?: readonly string[] | undefined;
}

/** The status's sentence about the first such node. Undefined: there is none. */
export function unsupportedPeer({ nodes, problems = [] }: Status): string | undefined {
  return nodes.map(({ name }) => unsupportedRelease(name)).find((sentence) => problems.includes(sentence));
}

/** The same for a command, which may be newer than the daemon of its own machine. `version`: of that daemon. */
export function unsupportedNode(
  status: Status & { readonly node: string },
  version: string,
): string | undefined {
  return /^(?:0|1\.[01])\./.test(version) ? unsupportedRelease(status.node) : unsupportedPeer(status);
}
