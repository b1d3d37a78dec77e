// Three nodes that `init` and `join` of ae89503 have made are upgraded one by one, change to consensus, and survive the downgrade of one.
import { symlinkSync } from "node:fs";
import { afterEach, beforeAll, expect, it } from "vitest";
import { describeInLab } from "../lab-kit/in-lab.js";
import { Lab } from "../lab-kit/lab.js";
import { THREE, YAML_FILE } from "../lab-kit/machine-files.js";
import { LAUNCHER } from "../lab-kit/programs.js";
import { PATIENTLY, recordOn, untilConsensus } from "../lab-kit/record-commands.js";
import { releasedLauncher } from "./released-program.js";

const ADDRESS = "10.10.180.220";
/** A link to the launcher, which an upgrade replaces. */
const INSTALLED = "/var/log/systole";
/** A join or an apply starts programs on every node, which takes long on a busy machine. */
const COMMAND_MS = 90_000;

let released: string;
let lab: Lab;
/** The attributes that commands have confirmed. */
let confirmed: string[];

const systole = (name: string, ...args: readonly string[]): Promise<string> =>
  lab.node(name).host.must([process.execPath, INSTALLED, ...args], "", COMMAND_MS);

function install(name: string, launcher: string): void {
  lab.node(name).remove(INSTALLED);
  symlinkSync(launcher, lab.node(name).outside(INSTALLED));
}

async function createReleasedCluster(): Promise<void> {
  lab = await Lab.withFiles({ hasGateway: false });
  confirmed = [];
  for (const name of THREE) install(name, released);
  await systole("alpha", "init", "--address", ADDRESS, "--preset", "vm");
  for (const name of THREE.slice(1)) {
    const { token } = JSON.parse(await systole("alpha", "invite", "--json")) as { token: string };
    await systole(name, "join", lab.node("alpha").address, token);
  }
  await runCommands("alpha");
}

async function replaceDaemon(name: string, launcher: string): Promise<void> {
  install(name, launcher);
  await systole(name, "restart-daemon");
  expect((await systole(name, "status", "--json")).includes('"agreement"')).toBe(launcher === LAUNCHER);
}

/** Writes on every node, applies a file on one, and expects all writes so far on every node. */
async function runCommands(applying: string): Promise<void> {
  for (const name of THREE) {
    const attribute = `write-${confirmed.length}-on-${name}`;
    await systole(name, "attributes", "set", attribute, "done");
    confirmed.push(attribute);
  }
  const edit = `defaults: { failure-timeout: ${confirmed.length}m }\n`;
  lab.node(applying).write([
    {
      path: YAML_FILE,
      text:
        lab
          .node(applying)
          .read(YAML_FILE)
          .replace(/^defaults:.*\n/m, "") + edit,
    },
  ]);
  await systole(applying, "apply");
  for (const name of THREE) {
    const listed = await systole(name, "attributes", "list", "--json");
    expect(confirmed.filter((attribute) => !listed.includes(attribute))).toEqual([]);
    await expect.poll(() => lab.node(name).read(YAML_FILE), PATIENTLY).toContain(edit);
  }
}

const startsAndStops = () =>
  THREE.map((name) =>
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
  it.each([THREE, ["charlie", "bravo", "alpha"] as const])(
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
      for (const name of THREE) await untilConsensus(lab, name, THREE);
      await runCommands(second);

      await replaceDaemon(first, released);
      await runCommands(first);
      expect((await recordOn(lab, last)).agreement).toMatchObject({
        by: "merge",
        why: expect.stringContaining(first),
      });
      await replaceDaemon(first, LAUNCHER);
      await untilConsensus(lab, first, THREE);
      await runCommands(first);
      expect((await recordOn(lab, last)).record.conflicts).toBeUndefined();
      expect(startsAndStops()).toEqual(before);
      expect(lab.holdersOf(ADDRESS)).toEqual(["alpha"]);
    },
    600_000,
  );
});
