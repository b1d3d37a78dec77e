// Tests that `plan`, `apply` and `reload` do not report success for a change that the daemon does not take over.
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { EMPTY_RECORD } from "@systole/core/ports";
import { expect, it, onTestFinished } from "vitest";
import { machine } from "../../testkit/real-machine.js";
import { recordingLogger } from "../../testkit/recording-logger.js";
import { sampleStatus } from "../../testkit/sample-status.js";
import { makeWholeDirectory, runningIn, seedMachine, makeHaDirectory } from "../../testkit/seed-files.js";
import { stub } from "../../testkit/stub.js";
import { loadConfig } from "../../testkit/load-config.js";
import { isGood } from "../config/read-config.js";
import type { ClusterHandle } from "../control/cluster-handle.js";
import { NewcomerFile } from "./newcomer-file.js";
import { Reloads } from "./reload.js";
import { Rounds } from "../peers/rounds.js";
import { background } from "../../kit/time.js";

const FILE = `policy: placement
nodes: { master: {}, cluster1: {} }
media: [{ broadcast: { interface: eth0 } }]
authentication: { method: sha1, key: { file: cluster.key } }
groups:
  web: { resources: [10.10.180.220/24/eth0] }
`;

/** A daemon that runs with `FILE`, and whose file is then edited. */
function edited(
  name: string,
  text: string,
  made = makeWholeDirectory(FILE),
): ReturnType<Reloads["requests"]> {
  const loaded = loadConfig(machine, { haDirectory: made.path, node: "master", facts: seedMachine() });
  if (!isGood(loaded)) throw new Error("the configuration has errors");
  const current = { ...sampleStatus(), policy: { ...sampleStatus().policy, record: EMPTY_RECORD } };
  const ended = Promise.withResolvers<{ exitCode: number; reason: string }>();
  const cluster = stub<ClusterHandle>({
    status: () => current,
    access: { watch: () => () => undefined, send: () => undefined },
    problemSources: new Set(),
    beforeMoves: new Set(),
    beforeHandovers: new Set(),
    portProbes: new Set(),
    reviews: new Set(),
    onRecord: () => undefined,
    onExpelled: () => undefined,
    renewKeys: async () => undefined,
    changeKeys: async () => ({ ok: true, reason: "done" }),
    preview: () => undefined,
    reconfigure: async () => undefined,
    done: ended.promise,
  });
  const rounds = new Rounds(background(machine.clock), 500);
  const directories = { ha: made.path, state: made.path, run: made.path };
  const [log, configuration] = [recordingLogger(), runningIn(made.path)];
  const context = {
    machine,
    handle: cluster,
    log,
    directories,
    model: () => configuration.model,
    parts: { get: () => rounds },
  } as never;
  const requests = new Reloads(machine, log, loaded, configuration).requests(
    cluster,
    new NewcomerFile(machine.files, "/nonexistent"),
    made.path,
    () => context,
  );
  onTestFinished(() => ended.resolve({ exitCode: 0, reason: "" }));
  writeFileSync(join(made.path, name), text);
  return requests;
}

it.each([
  ["logging: { file: /var/log/systole.log }", ":7: logging has changed"],
  ["security: { insecure: true }", ":7: security.insecure has changed"],
  ["timings: { deadtime: 9s }", ":7: timings.deadtime changed"],
])("does not reload %s, and names the key", async (line, words) => {
  const { reload } = edited("systole.yaml", `${FILE}${line}\n`);
  const refusal = { ok: false, reason: expect.stringContaining(words) };
  expect(await reload()).toEqual(refusal);
});

it("refuses to apply new keys until they are reloaded", async () => {
  const { plan, apply, reload } = edited("cluster.key", "another-key-of-this-test\n");
  expect((await plan(undefined)).needsRestart).toHaveLength(1);
  expect((await apply(undefined, new AbortController().signal)).reason).toContain("systole keys reload");
  expect(await reload()).toEqual({ ok: true, reason: expect.stringContaining("signs packets with key") });
  expect((await plan(undefined)).needsRestart).toEqual([]);
});

it.each([
  ["heartbeat's files", () => makeHaDirectory()],
  [
    "the home rule and crc",
    () =>
      makeWholeDirectory(
        FILE.replace("policy: placement", "security: { insecure: true }").replace(/sha1.*/, "crc }"),
      ),
  ],
])("accepts no configuration with %s, because peers must not run programs there", async (_what, make) => {
  const { shared, apply } = edited("unused", "", make());
  await expect(shared?.answer({ ask: "report" }, "cluster1")).rejects.toThrow("systole reload");
  expect(await apply(undefined, new AbortController().signal)).toMatchObject({ ok: false });
});
