// Tests `systole simulate`: requested faults, random lives, and refusals.
import { readFileSync } from "node:fs";
import { describe, expect, it } from "vitest";
import { runCommandLine } from "../../../daemon/src/testkit/command-line.js";
import { machine } from "../../../daemon/src/testkit/real-machine.js";
import { recordingTerminal } from "../../../daemon/src/testkit/recording-terminal.js";
import {
  makeHaDirectory,
  makeWholeDirectory,
  SEED_HA_CF,
  seedMachine,
} from "../../../daemon/src/testkit/seed-files.js";
import { parseStep } from "./commands.js";
import { simulate, type SimulateOptions } from "./simulate.js";

/** The ha.cf of the seed with short times. */
const QUICK = SEED_HA_CF.replace("keepalive 2", "keepalive 200ms")
  .replace("deadtime 30", "deadtime 2")
  .replace("warntime 10", "warntime 1")
  .replace("initdead 120", "initdead 4")
  .replace(/^respawn .*\n/m, "");
const WITHOUT_PING = QUICK.replace(/^ping .*\n/m, "");
const THREE = QUICK.replace("node cluster1\n", "node cluster1\nnode cluster2\n");
const WITNESS = `plugins:
  - use: quorum-witness
    with: { cluster: web, witnesses: [{ url: "https://witness.example.net/", key: { env: KEY } }] }
quorum: [witness]
isolation: release
`;
const PLACED = `nodes:
  master: { address: 192.0.2.1 }
  charlie: { address: 192.0.2.3 }
  bravo: { address: 192.0.2.2 }
media: [{ unicast: { interface: eth0 } }]
authentication: { method: sha1, key: { file: cluster.key } }
plugins: [{ use: quorum-majority }]
quorum: [majority]
groups:
  web: { resources: [192.0.2.9/24/eth0], prefer: [master, bravo, charlie] }
  proxy: { resources: [nginx], clone: {} }
`;
const FENCING = "plugins: [{ use: fence-meatware }]\nfence: [meatware]\n";

interface TestOptions extends Partial<Omit<SimulateOptions, "steps">> {
  /** Such as `kill master@30`. */
  readonly steps?: readonly string[];
  /** Interrupts the command when it shows its progress for the first time. */
  readonly isInterrupted?: boolean;
}

/** Runs the command with the seed's configuration, in which `files` replace some. */
async function simulated(files: Record<string, string | undefined>, given: TestOptions) {
  const made = makeHaDirectory({ "ha.cf": QUICK, ...files });
  const terminal = recordingTerminal();
  const { steps = [], isInterrupted = false, ...options } = given;
  const abort = new AbortController();
  const err = {
    ...terminal.err,
    isLive: isInterrupted,
    write(text: string) {
      terminal.err.write(text);
      if (isInterrupted) abort.abort();
    },
  };
  const parsed = steps.map((step) => {
    const [deed = "kill", target = ""] = step.split(" ");
    return parseStep(deed as Parameters<typeof parseStep>[0], target);
  });
  const allOptions = {
    haDir: made.path,
    runDir: `${made.path}/run`,
    agentsTake: 0.5,
    ...options,
    steps: parsed,
  };
  const exitCode = await simulate(
    machine,
    allOptions,
    { out: terminal.out, err },
    abort.signal,
    seedMachine(),
  );
  const readable = (text: string): string => text.replaceAll(made.path, "/etc/ha.d");
  return { exitCode, out: readable(terminal.written.out), err: readable(terminal.written.err) };
}

const json = async (files: Record<string, string | undefined>, given: TestOptions) =>
  JSON.parse((await simulated(files, { ...given, json: true })).out) as {
    acts: { settled: boolean; groups: { servedBy: string[]; unservedMs: number; twiceMs: number }[] }[];
    assumptions: string[];
  };

const page = (): string =>
  readFileSync(new URL("../../../plugins/simulate/README.md", import.meta.url), "utf8");

describe("systole simulate with requested faults", () => {
  it("has the options that plugins/simulate/README.md names", async () => {
    const terminal = recordingTerminal();
    await runCommandLine(machine, ["simulate", "--help"], terminal);
    const options = new Set(terminal.written.out.match(/--[a-z][a-z-]+/g));
    const explained = new Set(page().match(/--[a-z][a-z-]+/g));
    expect(explained.size).toBeGreaterThan(4);
    expect([...explained].filter((option) => !options.has(option))).toEqual([]);
  });

  it("prints for a killed daemon what plugins/simulate/README.md shows", async () => {
    const readme = readFileSync(new URL("../../../README.md", import.meta.url), "utf8");
    // The simulator signs its frames, so it needs no keys of nodes.
    const yaml = /```yaml\n([^]*?)sync:/
      .exec(readme)?.[1]
      ?.replace(/security: .*/, "authentication: { method: sha1, key: { file: cluster.key } }");
    const { exitCode, out, err } = await simulated(
      {},
      { haDir: makeWholeDirectory(yaml ?? "").path, node: "alpha", steps: ["kill alpha"] },
    );
    expect([exitCode, err]).toEqual([0, ""]);
    const [, shown] = /```text\n\$ systole simulate --kill alpha\n([\s\S]*?)```/.exec(page()) ?? [];
    expect(out.split("\nWhen everything is put back")).toEqual([
      shown,
      expect.stringContaining("Stable after"),
    ]);
  });

  it("moves the group to the third node when two of three nodes fail", async () => {
    const { acts } = await json({ "ha.cf": THREE }, { steps: ["kill master", "power-off cluster1@30"] });
    expect(acts.map(({ settled }) => settled)).toEqual([true, true]);
    expect(acts.map(({ groups }) => groups[0]?.servedBy)).toEqual([["cluster2"], ["master"]]);
    expect(acts[0]?.groups[0]?.unservedMs).toBeGreaterThan(2000);
    expect(acts[0]?.groups[0]?.unservedMs).toBeLessThan(20_000);
  });

  it.each([
    ["rules of placement", PLACED],
    ["the home rule", PLACED.replace(/^ {2}proxy:.*\n/m, "").replace(", bravo, charlie]", "]")],
    ["swim", PLACED.replace("plugins: [", "membership: swim\nplugins: [{ use: membership-swim }, ")],
  ])("fails over groups with names in any script, with %s", async (_, yaml) => {
    const names = ["größe", "płatności", "shop–db", "支付".repeat(60), "🚀", "\ud800"];
    const groups = names.map(
      (name, index) =>
        `  ${JSON.stringify(name)}: { resources: [192.0.2.${20 + index}/24/eth0], prefer: [master] }\n`,
    );
    const files = { "ha.cf": undefined, haresources: undefined, authkeys: undefined, "cluster.key": "key\n" };
    const { acts } = await json(
      { ...files, "systole.yaml": yaml + groups.join("") },
      { steps: ["power-off master"] },
    );
    expect(acts.map(({ settled }) => settled)).toEqual([true, true]);
    const served = acts[0]?.groups.filter(
      ({ servedBy }) => servedBy.length === 1 && servedBy[0] !== "master",
    );
    expect(served?.length).toBeGreaterThan(names.length);
  });

  it("assumes the attributes that are given", async () => {
    const yaml = PLACED.replace("prefer: [master, bravo, charlie]", "rules: [{ score: up }]");
    const whole = { "ha.cf": undefined, authkeys: undefined, haresources: undefined, "cluster.key": "key\n" };
    const given = { steps: ["standby master"], attribute: ["up=-1", "charlie:up=1"] };
    const { acts } = await json({ ...whole, "systole.yaml": yaml }, given);
    expect(acts[0]?.groups[0]?.servedBy).toEqual(["charlie"]);
  });

  it("simulates twelve nodes", async () => {
    const names = ["master", ...Array.from({ length: 11 }, (_, index) => `node${index + 2}`)];
    const yaml = `nodes:
${names.map((name, index) => `  ${name}: { address: 192.0.2.${index + 1} }\n`).join("")}media: [{ unicast: { interface: eth0 } }]
authentication: { method: sha1, key: { file: cluster.key } }
groups: { web: { resources: [192.0.2.99/24/eth0], prefer: [master, node2], failback: auto } }
`;
    const whole = { "ha.cf": undefined, authkeys: undefined, haresources: undefined, "cluster.key": "key\n" };
    const { acts } = await json({ ...whole, "systole.yaml": yaml }, { steps: ["kill master"] });
    expect(acts.map(({ groups }) => groups[0]?.servedBy)).toEqual([["node2"], ["master"]]);
  });

  it("shows a split brain during a partition without quorum, and one owner after it has healed", async () => {
    const { acts } = await json({ "ha.cf": WITHOUT_PING }, { steps: ["cut master,cluster1"] });
    expect(acts[0]?.groups[0]).toMatchObject({ servedBy: ["master", "cluster1"], unservedMs: 0 });
    expect(acts[0]?.groups[0]?.twiceMs).toBeGreaterThan(1000);
    expect(acts[1]?.groups[0]?.servedBy).toEqual(["master"]);
  });

  it.each(["cut master,cluster1", "isolate master"])(
    "never has two owners with a witness: %s",
    async (step) => {
      const { acts } = await json({ "ha.cf": WITHOUT_PING, "systole.yaml": WITNESS }, { steps: [step] });
      expect(acts.map(({ groups }) => groups[0]?.twiceMs)).toEqual([0, 0]);
      expect(acts[0]?.groups[0]?.servedBy).toEqual([step.startsWith("cut") ? "master" : "cluster1"]);
    },
  );

  it.each([
    ["", "power-off master", [], false],
    ["twoNodes: serve", "power-off master", ["cluster1"], false],
    ["twoNodes: serve", "cut master,cluster1", ["master", "cluster1"], true],
    ["twoNodes: { quorum: ping }", "isolate master", ["cluster1"], false],
    ["tieBreaker: lowest", "power-off master", ["cluster1"], false],
    ["weights: { master: 2 }", "cut master,cluster1", ["master"], false],
    ["tieBreaker: { quorum: witness }", "power-off master", ["cluster1"], false],
    ["tieBreaker: { quorum: witness }", "isolate master", ["cluster1"], false],
  ])("counts the votes of two nodes with { %s }: %s", async (options, step, servers, isTwice) => {
    const others = `  - { use: quorum-ping, with: { targets: [192.0.2.254] } }\n  - { use: quorum-majority, with: { ${options} } }\n`;
    const file = WITNESS.replace("quorum: [witness]", `${others}quorum: [majority]`);
    const { acts } = await json({ "ha.cf": WITHOUT_PING, "systole.yaml": file }, { steps: [step] });
    const { servedBy = [], twiceMs = 0 } = acts[0]?.groups[0] ?? {};
    expect([servedBy.toSorted(), twiceMs > 0]).toEqual([servers.toSorted(), isTwice]);
  });

  it("fences an unreachable node before its groups start elsewhere", async () => {
    const { out } = await simulated({ "systole.yaml": FENCING }, { steps: ["freeze master"] });
    expect(out).toContain("assumed: meatware: simulated as one switch that works");
    expect(out.indexOf("counts master as fenced")).toBeGreaterThan(0);
    expect(out.indexOf("has started nginx")).toBeGreaterThan(out.indexOf("counts master as fenced"));
    expect(out).not.toContain("served by two");
  });

  it("follows the placement rules: the next preferred node takes a group, and a clone runs on every node", async () => {
    const whole = { "ha.cf": undefined, authkeys: undefined, haresources: undefined, "cluster.key": "key\n" };
    const { acts } = await json({ ...whole, "systole.yaml": PLACED }, { steps: ["power-off master"] });
    const servers = acts.map(({ groups }) => groups.map(({ servedBy }) => servedBy.join(" ")));
    expect(servers).toEqual([
      ["bravo", "charlie bravo"],
      ["bravo", "master charlie bravo"],
    ]);
    expect(acts.map(({ settled, groups }) => [settled, groups[1]?.twiceMs])).toEqual([
      [true, 0],
      [true, 0],
    ]);
  });

  it("moves the groups within two seconds after standby and stop", async () => {
    for (const step of ["standby master", "stop master"]) {
      const { acts } = await json({}, { steps: [step] });
      expect(acts.map(({ groups }) => groups[0]?.servedBy)).toEqual([["cluster1"], ["master"]]);
      expect(acts[0]?.groups[0]?.unservedMs).toBeLessThan(2000);
    }
  });
});

describe("systole simulate with random lives", () => {
  it("gives the same result for the same seed, and prints the command that repeats the worst life", async () => {
    const given = { lives: 2, seed: 4 };
    const [first, second] = [await simulated({}, given), await simulated({}, given)];
    expect(first).toEqual(second);
    expect(first.exitCode).toBe(0);
    expect(first.out).toMatch(/^2 runs, .* of cluster time, \d+ faults$/m);
    const [command = "", seed = "", options = ""] =
      /to repeat it: systole simulate --seed (\d+) --lives 1 --verbose(.*)$/m.exec(first.out) ?? [];
    expect([command, options]).not.toContain("");
    const repeated = await simulated({}, { lives: 1, seed: Number(seed), verbose: true });
    const longest = /^Longest outage .*?: (\S+ for [^,]*)/m.exec(first.out)?.[1] ?? "no outage found";
    expect(repeated.out).toContain(longest);
    expect(repeated.out).toContain("no node serves it");
  });

  it("finds two owners in a cluster without quorum and fencing, and names the remedies", async () => {
    const { exitCode, out } = await simulated({ "ha.cf": WITHOUT_PING }, { lives: 5, seed: 1 });
    expect(exitCode).toBe(0);
    expect(out).toMatch(/Split brain in \d+ of 5 runs; the longest: \S+ for/);
    expect(out).toContain("docs/guides/two-nodes.md");
  });

  it("simulates at least the hours given by --hours", async () => {
    const { out } = await simulated({}, { hours: 0.1, seed: 1, json: true });
    const { lives, simulatedMs } = JSON.parse(out) as { lives: number; simulatedMs: number };
    expect(lives).toBeGreaterThan(0);
    expect(simulatedMs).toBeGreaterThanOrEqual(360_000);
  });

  it("shows its progress, and prints the result so far when it is interrupted", async () => {
    const { exitCode, out, err } = await simulated({}, { lives: 100_000, seed: 1, isInterrupted: true });
    expect(exitCode).toBe(0);
    expect(out).toMatch(/Interrupted; so far:\n\d+ (run|runs), /);
    expect(err).toMatch(/\r0 %: 1 runs, .*Ctrl-C ends it/);
  });
});

describe("systole simulate refuses", () => {
  it.each<readonly [TestOptions, string]>([
    [{ steps: ["kill mastre"] }, "unknown name; write one of master, cluster1\n"],
    [{ steps: ["cut master,10.10.180.2"] }, "write one of master, cluster1, 10.10.180.1, users\n"],
    [{ steps: ["kill master"], lives: 3 }, "--lives is for random faults; remove it, or remove --kill\n"],
    [{ steps: ["kill master", "stop master"] }, "after --kill nothing runs on master"],
  ])("the options %j", async (given, sentence) => {
    const { exitCode, out, err } = await simulated({}, given);
    expect([exitCode, out]).toEqual([64, ""]);
    expect(err).toContain(sentence);
  });

  it("a configuration with errors, and shows them as `systole check` does", async () => {
    const { exitCode, out, err } = await simulated({ "ha.cf": QUICK.replace("keepalive", "keepalve") }, {});
    expect([exitCode, out]).toEqual([6, ""]);
    expect(err).toContain('ha.cf:4:1: error: there is no directive "keepalve"; did you mean "keepalive"?');
    expect(err).toContain("systole: nothing is simulated, the configuration has ");
  });

  it("a cluster without groups", async () => {
    const { exitCode, err } = await simulated({ haresources: "# nothing yet\n" }, {});
    expect(exitCode).toBe(6);
    expect(err).toContain("there is no group, and so nothing to simulate");
  });
});
