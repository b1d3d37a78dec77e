// Three nodes that `init` and `join` of ae89503 have made are upgraded one by one, change to consensus, and survive the downgrade of one.
import { symlinkSync } from "node:fs";
import { afterEach, beforeAll, expect, it } from "vitest";
import { describeInLab } from "../lab/in-lab.js";
import { PlacementLab } from "../lab/placement-lab.js";
import { LAUNCHER } from "../lab/programs.js";
import { PATIENTLY, recordOn, untilConsensus } from "../lab/record-commands.js";
import { releasedLauncher } from "./released-program.js";

const NODES = { alpha: "10.10.180.11", bravo: "10.10.180.12", charlie: "10.10.180.13" };
type Name = keyof typeof NODES;
const ALL = ["alpha", "bravo", "charlie"] as const;
const ADDRESS = "10.10.180.220";
const FILE = "/etc/ha.d/systole.yaml";
/** A link to the launcher, which an upgrade replaces. */
const INSTALLED = "/var/log/systole";
/** A join or an apply starts programs on every node, which takes long on a busy machine. */
const COMMAND_MS = 90_000;

let released: string;
let lab: PlacementLab<Name>;
/** The attributes that commands have confirmed. */
let confirmed: string[];

const systole = (name: Name, ...args: readonly string[]): Promise<string> =>
  lab.node(name).host.must([process.execPath, INSTALLED, ...args], "", COMMAND_MS);

function install(name: Name, launcher: string): void {
  lab.node(name).remove(INSTALLED);
  symlinkSync(launcher, lab.node(name).outside(INSTALLED));
}

async function createReleasedCluster(): Promise<void> {
  lab = await PlacementLab.open({ nodes: NODES, files: [], held: [ADDRESS] });
  confirmed = [];
  for (const name of ALL) install(name, released);
  await systole("alpha", "init", "--address", ADDRESS, "--preset", "vm");
  for (const name of ALL.slice(1)) {
    const { token } = JSON.parse(await systole("alpha", "invite", "--json")) as { token: string };
    await systole(name, "join", NODES.alpha, token);
  }
  await runCommands("alpha");
}

async function replaceDaemon(name: Name, launcher: string): Promise<void> {
  install(name, launcher);
  await systole(name, "restart-daemon");
  expect((await systole(name, "status", "--json")).includes('"agreement"')).toBe(launcher === LAUNCHER);
}

/** Writes on every node, applies a file on one, and expects all writes so far on every node. */
async function runCommands(applying: Name): Promise<void> {
  for (const name of ALL) {
    const attribute = `write-${confirmed.length}-on-${name}`;
    await systole(name, "attributes", "set", attribute, "done");
    confirmed.push(attribute);
  }
  const edit = `defaults: { failure-timeout: ${confirmed.length}m }\n`;
  lab.node(applying).write([
    {
      path: FILE,
      text:
        lab
          .node(applying)
          .read(FILE)
          .replace(/^defaults:.*\n/m, "") + edit,
    },
  ]);
  await systole(applying, "apply");
  for (const name of ALL) {
    const listed = await systole(name, "attributes", "list", "--json");
    expect(confirmed.filter((attribute) => !listed.includes(attribute))).toEqual([]);
    await expect.poll(() => lab.node(name).read(FILE), PATIENTLY).toContain(edit);
  }
}

const startsAndStops = () =>
  ALL.map((name) =>
    lab
      .node(name)
      .read("/var/lib/systole/journal/journal.jsonl")
      .match(/resource\.st\w+/g),
  );

describeInLab("three nodes of ae89503", () => {
  beforeAll(async () => {
    released = await releasedLauncher("ae89503");
  }, 1_000_000);
  afterEach(() => lab.close());

  // alpha serves and coordinates.
  it.each([ALL, ["charlie", "bravo", "alpha"] as const])(
    "are upgraded in the order %s, %s, %s without a move, and the first is downgraded",
    async (first, second, last) => {
      await createReleasedCluster();
      const before = startsAndStops();
      expect(before[0]).toContain("resource.started");
      for (const name of [first, second]) {
        await replaceDaemon(name, LAUNCHER);
        await runCommands(name);
      }
      expect((await recordOn(lab, first)).agreement).toMatchObject({
        by: "merge",
        why: expect.stringContaining(last),
      });
      await replaceDaemon(last, LAUNCHER);
      await runCommands(last);
      for (const name of ALL) await untilConsensus(lab, name, ALL);
      await runCommands(second);

      await replaceDaemon(first, released);
      await runCommands(first);
      expect((await recordOn(lab, last)).agreement).toMatchObject({
        by: "merge",
        why: expect.stringContaining(first),
      });
      await replaceDaemon(first, LAUNCHER);
      await untilConsensus(lab, first, ALL);
      await runCommands(first);
      expect((await recordOn(lab, last)).record.conflicts).toBeUndefined();
      expect(startsAndStops()).toEqual(before);
      expect(lab.holdersOf(ADDRESS)).toEqual(["alpha"]);
    },
    600_000,
  );
});
