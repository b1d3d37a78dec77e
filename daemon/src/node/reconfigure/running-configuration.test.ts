// Tests which changes of the configuration a running daemon applies, and what they restart.
import { chmodSync, statSync } from "node:fs";
import { loggerOf } from "@systole/core/ports";
import { beforeEach, describe, expect, it, onTestFinished, vi } from "vitest";
import { Parser } from "yaml";
import { machine } from "../../testkit/real-machine.js";
import { sampleStatus } from "../../testkit/sample-status.js";
import { makeWholeDirectory, runningIn, type HaDirectory } from "../../testkit/seed-files.js";
import { stub } from "../../testkit/stub.js";
import { readYaml } from "../config/systole-yaml/reader.js";
import type { ClusterHandle } from "../control/cluster-handle.js";
import { examine } from "./examine.js";
import { replaceConfiguration } from "./replace-configuration.js";
import type { RunningConfiguration } from "./running-configuration.js";
import { fingerprintOf } from "./start-settings.js";

const FILE = `nodes: { master: {}, cluster1: {} }
media: [{ broadcast: { interface: eth0 } }]
authentication: { method: sha1, key: { file: cluster.key } }
timings: { deadtime: 6s }
resources:
  nginx: { parameters: { drain: 5s }, monitor: { every: 5s } }
groups:
  web: { resources: [10.10.180.220/24/eth0, nginx], prefer: [master] }
  other: { resources: [10.10.180.221/24/eth0], prefer: [cluster1] }
`;

let made: HaDirectory;
const reconfigure = vi.fn<ClusterHandle["reconfigure"]>(async () => undefined);
const cluster = stub<ClusterHandle>({ status: sampleStatus, reconfigure });
let running: RunningConfiguration;
let logged: string[];

beforeEach(() => {
  made = makeWholeDirectory(FILE);
  reconfigure.mockClear();
  logged = [];
  running = runningIn(
    made.path,
    loggerOf((level, name) => void logged.push(`${level} ${name}`)),
  );
});

async function changes(from: string | RegExp, to: string) {
  const { change, problems } = await running.consider({ path: "new.yaml", text: FILE.replace(from, to) });
  const errors = [...problems, ...(change?.needsRestart ?? [])].filter(
    ({ severity }) => severity === "error",
  );
  return {
    groups: change?.groups.map(({ group, kind, stops, starts }) => [
      group,
      kind,
      stops.join(),
      starts.join(),
    ]),
    why: change?.groups.map(({ why }) => why),
    errors: errors.map(({ file, line, message }) => `${file}:${line}: ${message}`),
  };
}

describe("a changed configuration", () => {
  it("does not touch groups that are the same", async () => {
    expect(await changes("timings:", "# as they were\ntimings:")).toMatchObject({ groups: [], errors: [] });
  });

  it("restarts what depends on the change, and nothing because of an address", async () => {
    expect(await changes("drain: 5s", "drain: 9s")).toMatchObject({
      groups: [["web", "changed", "nginx", "nginx"]],
      why: ["drain of nginx changed"],
    });
    expect(await changes("10.10.180.220/24", "10.10.180.222/24")).toMatchObject({
      groups: [["web", "changed", "10.10.180.220/24/eth0", "10.10.180.222/24/eth0"]],
    });
    expect(await changes("eth0, nginx]", "eth0, nginx, 10.10.180.223/24/eth0]")).toMatchObject({
      groups: [["web", "changed", "", "10.10.180.223/24/eth0"]],
    });
  });

  it("restarts nothing if only rules have changed", async () => {
    expect(await changes("every: 5s", "every: 1s")).toMatchObject({ groups: [["web", "changed", "", ""]] });
  });

  it("adds and removes groups", async () => {
    const { groups } = await changes(/ {2}other.*/, "  third: { resources: [10.10.180.224/24/eth0] }");
    expect(groups).toEqual([
      ["third", "added", "", "10.10.180.224/24/eth0"],
      ["other", "removed", "10.10.180.221/24/eth0", ""],
    ]);
  });

  it("is refused with its line if the change needs a restart", async () => {
    const { errors } = await changes("deadtime: 6s", "deadtime: 9s");
    expect(errors).toEqual([
      expect.stringMatching(/^new.yaml:4: timings.deadtime changed from 6s to 9s, which needs a restart/),
    ]);
    expect((await changes("interface: eth0 }", "interface: eth0, port: 700 }")).errors[0]).toMatch(
      /^new.yaml:2: media/,
    );
  });

  it("can add nodes and change failback without a restart", async () => {
    const text = FILE.replace("cluster1: {}", "cluster1: {}, third: {}").replaceAll(
      "}\n  other",
      ", failback: manual }\n  other",
    );
    const { change } = await running.consider({ path: "new.yaml", text });
    expect(change).toMatchObject({ needsRestart: [], rules: expect.stringContaining("new nodes: third") });
  });

  it("is refused if a resource moves to another group, because two nodes could run it for a moment", async () => {
    const text = FILE.replace(", nginx]", "]").replace("180.221/24/eth0]", "180.221/24/eth0, nginx]");
    const { change } = await running.consider({ path: "new.yaml", text });
    expect(change?.blockers.at(-1)?.message).toMatch(
      /^nginx moves from group web to group other.*remove it from web/,
    );
  });
});

describe("the running configuration", () => {
  it("is replaced by an applied one, and kept if the new one has errors", async () => {
    made.write("systole.yaml", FILE.replace("drain: 5s", "drain: 9s"));
    expect(await running.take(cluster)).toEqual({ ok: true, reason: "web changed" });
    expect(await running.take(cluster)).toMatchObject({
      ok: true,
      reason: "no group has changed",
    });
    made.write("systole.yaml", FILE.replace("drain: 5s", "drain: 9s").replace("[master]", "[nobody]"));
    expect(await running.take(cluster)).toMatchObject({
      ok: false,
      reason: expect.stringMatching(/systole.yaml:8: `nodes` has no node/),
    });
    expect(reconfigure).toHaveBeenCalledTimes(2);
    expect(logged).toEqual(["info daemon.reconfigured", "error daemon.configuration.kept"]);
  });
});

describe("a file that every user can read", () => {
  const withHook = (name: string) => `${FILE}alerts: [{ webhook: "http://127.0.0.1/${name}" }]\n`;
  const shorter = (text: string) => text.replace("drain: 5s", "drain: 4s");
  const modeOf = (suffix: string) => statSync(running.path + suffix).mode & 0o777;

  describe.each([
    ["keeps its mode", FILE, shorter(FILE), 0o644, 0o644],
    ["becomes private when it gets a secret", FILE, withHook("one"), 0o600, 0o644],
    ["becomes private when it gets another secret", withHook("one"), withHook("two"), 0o600, 0o600],
    ["keeps its mode with an old secret", withHook("one"), shorter(withHook("one")), 0o644, 0o600],
  ])("%s", (_, before, text, mode, formerMode) => {
    beforeEach(() => {
      running = runningIn(makeWholeDirectory(before).path);
      chmodSync(running.path, 0o644);
    });

    it("by a revision", async () => {
      await replaceConfiguration(machine.files, running.path, text, before);
      expect([modeOf(""), modeOf(".former")]).toEqual([mode, formerMode]);
    });

    it("by an edit", async () => {
      await running.editFile(() => text);
      expect(modeOf("")).toBe(mode);
    });
  });

  it.each([
    ["port: 5432", 0o644],
    ["passwd: Hunter2", 0o600],
  ])("gets the mode that the parameter `%s` needs", async (parameter, mode) => {
    chmodSync(running.path, 0o644);
    await running.editFile((text) => text.replace("drain: 5s", parameter));
    expect(modeOf("")).toBe(mode);
  });
});

it("leaves the parsing of a long agreed text to the process that examines it", async () => {
  const parse = vi.spyOn(Parser.prototype, "parse");
  onTestFinished(() => parse.mockRestore());
  running = runningIn(made.path, undefined, async (request, facts) => {
    const examined = await examine(machine, request, facts);
    // Displaces the texts that the reader remembers, which a daemon would not have.
    readYaml("#".repeat(1_000_000));
    expect(parse).toHaveBeenCalled();
    parse.mockClear();
    return examined;
  });
  const text = `${FILE.replace("drain: 5s", "drain: 4s")}${"#".repeat(40_000)}\n`;
  const answer = await running.adopt(cluster, { id: "2", text, files: {} }, { isWanted: () => true });
  expect([answer.ok, running.text, fingerprintOf(text)]).toEqual([true, text, expect.any(String)]);
  expect(await running.differences(FILE, text)).toHaveLength(1);
  expect(parse).toHaveBeenCalledTimes(0);
});
