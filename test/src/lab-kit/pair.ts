// The lab of the walk-through: master and cluster1 with heartbeat's files, under Systole, heartbeat or keepalived, in front of a client.
import { type NodeName, type Variant, MASTER, CLUSTER1, THIRD, NODE_NAMES } from "./cluster-files.js";
import type { ViewFile } from "./host-view.js";
import { type LabOptions, Lab } from "./lab.js";
import { yamlFiles } from "./machine-files.js";
import { type Implementation, PROGRAMS } from "./programs.js";

export interface PairOptions extends Pick<
  LabOptions,
  "carriesFragments" | "hasSecondNetwork" | "clientIntervalMs"
> {
  /** Default: Systole. */
  readonly implementation?: Implementation;
  /** The first program of single nodes, for a mixed cluster. Every node then has the files that all programs need. */
  readonly implementations?: Partial<Readonly<Record<NodeName, Implementation>>>;
  readonly variant?: Variant;
  /** A systole.yaml in place of heartbeat's files, such as an example of the manual. */
  readonly yaml?: string;
  /** Further files, for both nodes or by node. */
  readonly files?: readonly ViewFile[] | Readonly<Record<NodeName, readonly ViewFile[]>>;
  /** The files of a third node, `cluster2`. */
  readonly third?: readonly ViewFile[];
}

/** No daemon runs yet. The client already sends requests, by default every 5 ms. */
export async function openPair(options: PairOptions = {}): Promise<Lab> {
  const { implementation = "systole", implementations = {}, variant = {}, yaml, files = [], third } = options;
  // heartbeat comes after Systole, so that its files replace Systole's, which can read them too.
  const programs = Object.values(PROGRAMS).filter(({ name }) =>
    [implementation, ...Object.values(implementations)].includes(name),
  );
  const filesOf = (name: NodeName): readonly ViewFile[] => [
    ...(yaml === undefined ? programs.flatMap((one) => one.files(name, variant)) : yamlFiles(yaml)),
    ...("master" in files ? files[name] : files),
  ];
  const lab = await Lab.withFiles({
    clientIntervalMs: 5,
    ...options,
    programs,
    nodes: { master: MASTER, cluster1: CLUSTER1, ...(third && { [THIRD.name]: THIRD.address }) },
    files: (name) => (name === "master" || name === "cluster1" ? filesOf(name) : (third ?? [])),
  });
  for (const name of NODE_NAMES) lab.node(name).become(implementations[name] ?? implementation);
  return lab;
}

export function peerOf(name: NodeName): NodeName {
  return name === "master" ? "cluster1" : "master";
}

/** The nodes that have the cluster's address and that users can reach. */
export function reachableHolders(lab: Lab): readonly NodeName[] {
  const holders = lab.holders.now();
  return NODE_NAMES.filter((name) => holders.includes(name) && lab.isReachable(name));
}
