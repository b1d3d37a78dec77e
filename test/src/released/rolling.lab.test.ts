// A rolling upgrade from the last release and a rollback, on the cluster that its `init` and `join` have made.
import { expect, it, onTestFinished } from "vitest";
import { describeInLab } from "../lab-kit/in-lab.js";
import { parse } from "yaml";
import { editConfiguration } from "../lab-kit/init-and-join.js";
import { Lab } from "../lab-kit/lab.js";
import { WEB, YAML_FILE } from "../lab-kit/machine-files.js";
import { type ClusterProgram, PROGRAMS } from "../lab-kit/programs.js";
import { programAt, releasedLauncher } from "./released-program.js";

describeInLab("a cluster of the last release", () => {
  it("is upgraded node by node, and can go back", { timeout: 1_000_000 }, async () => {
    const launcher = await releasedLauncher("1.2.0");
    const released = programAt(launcher);
    const lab = await Lab.open({ launcher, programs: [released] });
    onTestFinished(() => lab.close());
    const holders = lab.watch(WEB, 20);
    const programs = new Map(lab.names.map((name) => [name, released]));
    /** Runs the command of the release that the node has. */
    const systole = (name: string, ...args: readonly string[]): Promise<string> =>
      lab
        .node(name)
        .host.must([...(programs.get(name) ?? released).command(name).slice(0, 2), ...args], "", 120_000);
    const replace = async (name: string, program: ClusterProgram): Promise<void> => {
      await lab.inject({ kind: "stop", node: name });
      lab.node(name).become(program);
      programs.set(name, program);
      await lab.start([name]);
    };
    const other = "10.10.180.218";
    /** Applies another file, so that the node's own one has no edits after a refusal. */
    const applyOn = (name: string, yaml: string): Promise<string> => {
      editConfiguration(lab.node(name), yaml, "/etc/ha.d/next.yaml");
      return systole(name, "apply", "/etc/ha.d/next.yaml");
    };
    const addGroupOn = (name: string): Promise<string> =>
      applyOn(name, `groups: { web: { resources: [${WEB}/24] }, other: { resources: [${other}/24] } }`);
    const overridesOf = (name: string): unknown => parse(lab.node(name).read(YAML_FILE)).overrides;

    /** Around a restart, a message can arrive before its sender's first status, or after its goodbye. That one is `stale`. */
    const expectHealthy = async (...usual: readonly string[]): Promise<void> => {
      for (const name of lab.names) {
        const status = await lab.status(name);
        expect(status).toMatchObject({ problems: [], agreement: { by: "consensus" } });
        const refusals = Object.keys(status?.counters.framesRefused ?? {});
        expect(refusals.filter((one) => one !== "stale" && !usual.includes(one))).toEqual([]);
      }
    };

    editConfiguration(lab.node("charlie"), "logging: { level: 1 }");
    await replace("charlie", released);
    await systole("alpha", "move", "web", "bravo");
    await replace("alpha", PROGRAMS.systole);
    await lab.servedBy("bravo");
    await systole("alpha", "move", "web", "alpha");
    await lab.servedBy("alpha");
    await expect(addGroupOn("alpha")).rejects.toThrow(/bravo still runs Systole 1.2/);
    await expect(addGroupOn("bravo")).rejects.toThrow(/alpha/);
    expect(lab.holdersOf(other)).toEqual([]);
    await systole("bravo", "move", "web", "charlie");
    await replace("bravo", PROGRAMS.systole);
    await lab.servedBy("charlie");

    // The node that serves goes last, and the move brings its group back.
    await replace("charlie", PROGRAMS.systole);
    await lab.servedBy("charlie");
    const overrides = { charlie: { settings: { logging: { level: 1 } } } };
    await expect
      .poll(() => lab.names.map(overridesOf), { timeout: 90_000 })
      .toEqual(lab.names.map(() => overrides));
    await addGroupOn("alpha");
    expect(lab.holdersOf(other)).toHaveLength(1);
    await expectHealthy();
    // 1.2 does not know that key.
    await applyOn("alpha", "overrides: {}");
    await replace("alpha", released);
    await lab.servedBy("charlie");
    await systole("alpha", "move", "web", "alpha");
    await lab.servedBy("alpha");

    // The change of `overrides` has replaced charlie's daemon. The new one asks for the messages in between, and these are repeated to all nodes.
    await expectHealthy("duplicate");
    expect(holders.timeWith((count) => count > 1, 0, Number.MAX_SAFE_INTEGER)).toBe(0);
  });
});
