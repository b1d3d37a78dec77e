// An upgrade node by node, and back: a release and today's program in one cluster, each with each part in it.
import { afterEach, beforeAll, expect, it } from "vitest";
import type { NodeName } from "../lab-kit/cluster-files.js";
import { describeInLab, joined, settledOn, statusOf } from "../lab-kit/in-lab.js";
import type { Lab } from "../lab-kit/lab.js";
import { MARK_SCRIPT } from "../lab-kit/machine-files.js";
import { type PairOptions, peerOf, openPair } from "../lab-kit/pair.js";
import { PROGRAMS, type ClusterProgram } from "../lab-kit/programs.js";
import { programAt, releasedLauncher, RELEASES, type Release } from "./released-program.js";

const SYSTOLE_YAML = `cluster: released
timings: { keepalive: 100ms, deadtime: 1s, initdead: 4s }
nodes:
  master: { address: 10.10.180.221 }
  cluster1: { address: 10.10.180.222 }
media:
  - unicast: { interface: eth0 }
  - ping: 10.10.180.1
authentication: { method: sha1, key: { file: cluster.key } }
groups:
  web: { resources: [10.10.180.220/24/eth0, nginx], prefer: [master, cluster1], failback: auto }
`;
/** With them a report is longer than two datagrams. */
const MORE_GROUPS = Array.from({ length: 20 }, (_, index) => {
  const name = `site${index}-${"x".repeat(50)}`;
  return `  ${name}: { resources: ["mark::${index}"], prefer: [master, cluster1], failback: auto }\n`;
}).join("");

const CONFIGURATIONS: readonly (readonly [string, PairOptions])[] = [
  ["heartbeat's three files", {}],
  ["systole.yaml with rules of placement", { yaml: SYSTOLE_YAML }],
  ["21 groups", { yaml: SYSTOLE_YAML + MORE_GROUPS, files: [MARK_SCRIPT] }],
];
const TIMEOUT_MS = 400_000;

const command = (open: Lab, node: NodeName, program: ClusterProgram, ...args: readonly string[]) =>
  // The command line of the same program, up to `run`.
  open.node(node).host.must([...program.command(node).slice(0, 2), ...args]);

/** Gives the groups to the peer, replaces the program, and takes them back as failback asks. */
async function replace(open: Lab, node: NodeName, program: ClusterProgram): Promise<void> {
  await open.node(node).stop();
  expect(await settledOn(open, peerOf(node))).toBe(peerOf(node));
  open.node(node).become(program);
  await open.node(node).start();
  for (const one of [node, peerOf(node)]) await joined(open, one);
  expect(await settledOn(open, "master")).toBe("master");
}

for (const release of RELEASES)
  describeInLab(`release ${release} and today's program`, () => upgradesFrom(release));

function upgradesFrom(release: Release): void {
  let released: ClusterProgram;
  let lab: Lab | undefined;

  beforeAll(async () => {
    released = programAt(await releasedLauncher(release));
  }, 1_000_000);
  afterEach(async ({ task }) => {
    if (task.result?.state === "fail")
      for (const node of lab?.nodes ?? []) process.stderr.write(`${node.name}\n${node.logTail(300)}\n`);
    await lab?.close();
    lab = undefined;
  });

  for (const [name, options] of CONFIGURATIONS)
    it.each([["master", "cluster1"] as const, ["cluster1", "master"] as const])(
      `serve together with ${name}, %s upgraded first, and back`,
      async (first, second) => {
        const open = (lab = await openPair({ carriesFragments: true, ...options }));
        const runs = new Map<NodeName, ClusterProgram>();
        for (const node of [first, second]) {
          open.node(node).become(released);
          runs.set(node, released);
        }
        await Promise.all([first, second].map((node) => open.node(node).start()));
        expect(await settledOn(open, "master")).toBe("master");
        const steps = [
          [first, PROGRAMS.systole],
          [second, PROGRAMS.systole],
          [first, released],
          [second, released],
        ] as const;
        for (const [node, program] of steps) {
          await replace(open, node, program);
          runs.set(node, program);
          // Commands of each program reach both nodes.
          await command(open, "master", runs.get("master") ?? released, "standby");
          expect(await settledOn(open, "cluster1")).toBe("cluster1");
          await command(open, "master", runs.get("master") ?? released, "takeover", "local");
          expect(await settledOn(open, "master")).toBe("master");
          for (const one of [first, second]) {
            // Around a restart, a message can arrive before its sender's first status, or after its goodbye.
            const { stale: _stale, ...refused } = (await statusOf(open, one)).counters.framesRefused;
            expect(refused).toEqual({});
          }
        }
        expect(open.holders.timeWith((count) => count > 1, 0, Number.MAX_SAFE_INTEGER)).toBe(0);
      },
      TIMEOUT_MS,
    );
}
