// Two nodes that have changed from heartbeat to Systole use Systole's own protocol, and move a group as fast as any two Systole nodes. When one of them
// goes back to heartbeat, both use heartbeat's protocol again.
import type { Act } from "../lab-kit/acts.js";
import { NODE_NAMES, type NodeName } from "../lab-kit/cluster-files.js";
import { statusOf } from "../lab-kit/in-lab.js";
import type { Lab } from "../lab-kit/lab.js";
import { LabError, monotonicMs, waitFor } from "../lab-kit/wait.js";
import { COLD_START, replace, start, stop } from "./acts.js";
import { HEARTBEAT_ALONE } from "./chain-run.js";
import { describeChain } from "./describe-chain.js";
import { systoleNodes, unharmed } from "./unharmed.js";

/** Half of what heartbeat's protocol needs at best, and several times what Systole's needs. */
const FAST_MS = 800;

/** The protocol since the daemon's last start, by its log: it starts with `claims` and logs each change. */
function protocolOf(lab: Lab, node: NodeName): string {
  const log = lab.node(node).read("/var/log/ha-log");
  const life = log.slice(Math.max(0, log.lastIndexOf(" daemon.starting ")));
  return [...life.matchAll(/ protocol\.chosen protocol=(\w+)/g)].at(-1)?.[1] ?? "claims";
}

/** Every Systole node uses `protocol`, and shows the dialect of each node. */
function speaks(protocol: "claims" | "r1", dialects: Readonly<Record<NodeName, string>>): Act {
  return unharmed(`speaks-${protocol}`, `the protocol is ${protocol}`, async (lab) => {
    for (const name of systoleNodes(lab)) {
      let seen: unknown;
      await waitFor(
        `${name} to speak ${protocol}`,
        async () => {
          const { nodes } = await statusOf(lab, name);
          const dialectOf = (wanted: NodeName): string | undefined =>
            nodes.find((one) => one.name === wanted)?.dialect;
          seen = [protocolOf(lab, name), ...NODE_NAMES.map(dialectOf)];
          return (
            protocolOf(lab, name) === protocol && NODE_NAMES.every((one) => dialectOf(one) === dialects[one])
          );
        },
        { timeoutMs: 20_000, everyMs: 200, describe: () => JSON.stringify(seen) },
      );
    }
  });
}

/** The client may be without answers only as long as Systole's own protocol needs. */
function fast(one: Act): Act {
  return {
    ...one,
    title: `${one.title}, fast`,
    perform: async (lab) => {
      const sinceMs = monotonicMs();
      const expected = one.expected(lab);
      await one.perform(lab);
      await waitFor(
        `${expected} to answer`,
        () => lab.answers.since(monotonicMs() - 200).some(({ answeredBy }) => answeredBy === expected),
        { timeoutMs: 20_000 },
      );
      const gapMs = Math.round(lab.answers.longestGap(sinceMs, monotonicMs()));
      if (gapMs > FAST_MS) throw new LabError(`the client was without answers for ${String(gapMs)} ms`);
    },
  };
}

const BOTH = { master: "systole", cluster1: "systole" } as const;

describeChain(
  {
    name: "protocols",
    acts: [
      COLD_START,
      replace("cluster1", "systole", "master"),
      speaks("r1", { master: "heartbeat", cluster1: "systole" }),
      replace("master", "systole", "master"),
      speaks("claims", BOTH),
      fast(stop("master", "cluster1")),
      fast(start("master", "master")),
      replace("cluster1", "heartbeat", "master"),
      speaks("r1", { master: "systole", cluster1: "heartbeat" }),
      replace("master", "heartbeat", "master"),
    ],
  },
  [HEARTBEAT_ALONE],
);
