// Today's program on what the releases left on disk: keys, configuration, the cluster state, lists of nodes and journals.
import { execFileSync } from "node:child_process";
import { cpSync, existsSync, mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync } from "node:fs";
import { basename, join } from "node:path";
import { afterAll, afterEach, beforeAll, expect, it } from "vitest";
import { askStatus } from "../lab-kit/daemon-status.js";
import { describeInLab } from "../lab-kit/in-lab.js";
import type { LabNode } from "../lab-kit/lab-node.js";
import { Lab } from "../lab-kit/lab.js";
import { LAUNCHER } from "../lab-kit/programs.js";
import { labParent } from "../lab-kit/requirements.js";
import { waitFor } from "../lab-kit/wait.js";
import { ROOT } from "./surface.js";

/** The host numbers that the stored configurations give to the nodes. */
const HOSTS: Readonly<Record<string, number>> = {
  master: 221,
  cluster1: 222,
  alpha: 221,
  bravo: 222,
  charlie: 223,
};
const RELEASES = ["0.1.0", "1.0.0", "ae89503", "1.1.0", "1.2.0"];
const STATE = "/var/lib/systole";
const PATIENCE_MS = 60_000;

/** The value in a file of the state directory, below its line with the checksum. */
function stored(directory: string, name: string): string {
  const text = readFileSync(join(directory, "state", name), "utf8");
  return text.slice(text.indexOf("\n") + 1);
}

interface Policy {
  readonly epochs: Readonly<Record<string, number>>;
  readonly record?: { readonly record: Readonly<Record<string, unknown>> };
}

interface Status {
  readonly stable: boolean;
  readonly nodes: readonly { readonly name: string; readonly state: string; readonly generation: number }[];
  readonly groups: readonly {
    readonly key: string;
    readonly owner: string | null;
    readonly epoch: number;
  }[];
  readonly record?: Readonly<Record<string, unknown>>;
}

let data: string;
let lab: Lab | undefined;

const run = (node: LabNode, ...args: readonly string[]): Promise<string> =>
  node.host.must([process.execPath, LAUNCHER, ...args]);

/** Hosts with the files of a stored cluster. No daemon runs yet. */
async function open(cluster: string): Promise<readonly LabNode[]> {
  const names = readdirSync(join(data, cluster));
  lab = await Lab.withFiles({
    nodes: Object.fromEntries(names.map((name) => [name, `10.10.180.${HOSTS[name]}`])),
  });
  // With its old times, a state counts as restored from a backup. One with consensus is to count as upgraded.
  const preserveTimestamps = !/^1\.[12]\.0\//.test(cluster);
  for (const node of lab.nodes) {
    const from = join(data, cluster, node.name);
    node.remove("/etc/ha.d");
    const copies = { "ha.d": "/etc/ha.d", state: STATE, "var-lib-heartbeat": "/var/lib/heartbeat" };
    for (const [part, to] of Object.entries(copies))
      if (existsSync(join(from, part)))
        cpSync(join(from, part), node.outside(to), { recursive: true, preserveTimestamps });
  }
  return lab.nodes;
}

async function settledStatus(node: LabNode, members: number): Promise<Status> {
  let status: Status | undefined;
  await waitFor(
    `${node.name} to hear ${members} nodes`,
    async () => {
      status = (await askStatus(node.host)) as Status | undefined;
      return status?.nodes.filter(({ state }) => state === "active").length === members;
    },
    { timeoutMs: PATIENCE_MS, everyMs: 200, describe: () => JSON.stringify(status) + node.logTail() },
  );
  return status as Status;
}

/** What operators have said of the cluster, as it is stored. Empty in clusters that keep no record. */
function storedWishes({ record }: Policy): object {
  const { maintenance, wishes, attributes, disabled } = record?.record ?? {};
  return record === undefined
    ? {}
    : { record: { maintenance, wishes, attributes, ...(disabled !== undefined && { disabled }) } };
}

/** What the release has answered about its record and its drills. Empty if the data has no answers. */
function knownThen(directory: string): object {
  if (!existsSync(join(directory, "says"))) return {};
  const said = (name: string): Status =>
    JSON.parse(readFileSync(join(directory, "says", name), "utf8")) as Status;
  const { maintenance, attributes, agreedConfiguration } = said("status.json").record ?? {};
  return {
    record: { maintenance, attributes, agreedConfiguration },
    drills: existsSync(join(directory, "says/drills.json"))
      ? drillsIn(said("drills.json"), basename(directory))
      : [],
  };
}

/** The drills of this node. A stored plan becomes a report when its time has passed, which only that node lists. */
function drillsIn(answer: object, self: string): readonly string[] {
  const { planned, reports } = answer as Record<"planned" | "reports", Record<string, string>[]>;
  const own = [...reports, ...planned.filter(({ node }) => node === self)];
  return own.map(({ at, beganAt, fault, group }) => `${at ?? beganAt} ${fault} ${group}`);
}

async function knownNow(node: LabNode, directory: string): Promise<object> {
  if (!existsSync(join(directory, "says"))) return {};
  const record = (await askStatus(node.host))?.record;
  return {
    record,
    drills: existsSync(join(directory, "says/drills.json"))
      ? drillsIn(JSON.parse(await run(node, "drill", "--list", "--json")) as object, node.name)
      : [],
  };
}

describeInLab("data of the releases", () => {
  beforeAll(() => {
    data = mkdtempSync(join(labParent(), "systole-released-"));
    for (const release of RELEASES) {
      mkdirSync(join(data, release));
      execFileSync("tar", [
        "-xzf",
        join(ROOT, `test/released/data-${release}.tar.gz`),
        "-C",
        join(data, release),
      ]);
    }
  });
  afterEach(async () => {
    await lab?.close();
    lab = undefined;
  });
  afterAll(() => rmSync(data, { recursive: true, force: true }));

  it.each([
    "0.1.0/two-nodes",
    "0.1.0/three-nodes",
    "0.1.0/autojoin",
    "1.0.0/three-nodes",
    "ae89503/two-nodes",
    "ae89503/three-nodes",
    "1.1.0/two-nodes",
    "1.1.0/three-nodes",
    "1.2.0/two-nodes",
    "1.2.0/three-nodes",
  ])(
    "of %s is read and carried on",
    async (cluster) => {
      const nodes = await open(cluster);
      await lab?.start();
      const [first] = nodes as [LabNode];
      const journal = readFileSync(join(data, cluster, first.name, "state/journal/journal.jsonl"), "utf8");
      const entries = (journal.match(/^\{"seq":.*\}$/gm) ?? []).map((line) => JSON.parse(line) as object);
      const events = (await run(first, "events", "--json", "--node", first.name)).trimEnd().split("\n");
      expect(events.slice(0, entries.length).map((line) => JSON.parse(line) as object)).toMatchObject(
        entries,
      );
      for (const node of nodes) {
        const from = join(data, cluster, node.name);
        const status = await settledStatus(node, nodes.length);
        const policy = JSON.parse(stored(from, "policy")) as Policy;
        expect(status).toMatchObject(storedWishes(policy));
        // A group that nobody has claimed since the start has no epoch yet.
        for (const { key, epoch } of status.groups.filter(({ owner }) => owner !== null))
          expect(epoch).toBeGreaterThanOrEqual(policy.epochs[key] ?? 0);
        const generation = status.nodes.find(({ name }) => name === node.name)?.generation;
        expect(generation).toBeGreaterThan(Number(stored(from, "generation")));
        expect(node.read(`${STATE}/uuid`)).toBe(readFileSync(join(from, "state/uuid"), "utf8"));
        expect(node.read(`${STATE}/format`)).toBe("1\n");
        await expect.poll(() => knownNow(node, from)).toMatchObject(knownThen(from));
      }
    },
    300_000,
  );
});
