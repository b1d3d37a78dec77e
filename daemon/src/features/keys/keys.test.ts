// Tests what `systole keys` says in rare states of a daemon. test/src/daemons/key-*.test.ts have the usual ones.
import type { KeyReport } from "@systole/core/ports";
import { describe, expect, it, onTestFinished } from "vitest";
import { systole } from "../../testkit/command-line.js";
import { sampleStatus } from "../../testkit/sample-status.js";
import { temporaryDirectory } from "../../testkit/temporary-directory.js";
import { TemporarySocket } from "../../testkit/temporary-socket.js";

const report = (changes: Partial<KeyReport> = {}): KeyReport => ({
  mode: "enforce",
  own: { node: "master", keys: ["aaaa"], step: "steady", waitsFor: [] },
  peers: [{ node: "cluster1", keys: ["bbbb"], sends: "sealed", mode: "enforce", trusts: [] }],
  revoked: [],
  ...changes,
});

/** Runs `systole keys` beside a daemon that has this report, and gives this answer to each change. */
async function keysCommand(line: string, keys: KeyReport, answer = { ok: true, reason: "done" }) {
  const daemon = new TemporarySocket();
  onTestFinished(() => daemon.close());
  const changeKeys = async () => answer;
  await daemon.open(
    { status: () => ({ ...sampleStatus(), keys }), changeKeys },
    { requests: { reloadKeys: changeKeys } },
  );
  return systole("keys", ...line.split(" "), "--run-dir", daemon.runDirectory);
}

it("systole keys revoke warns if signed packets are still accepted, and names the remaining steps", async () => {
  const haDir = temporaryDirectory();
  await systole("keys", "new", "--node", "third", "--ha-dir", haDir);
  const { exitCode, out } = await keysCommand(
    `revoke third --ha-dir ${haDir}`,
    report({ mode: "permissive" }),
  );
  expect(exitCode).toBe(0);
  expect(out).toContain("This node still accepts signed packets");
  expect(out).toContain("Run this on every other node too: systole keys revoke third");
});

describe("systole keys status", () => {
  it("shows the mode of each node, the progress of a rotation, and nodes that trust a revoked key", async () => {
    const { exitCode, out } = await keysCommand(
      "status",
      report({
        own: { node: "master", keys: ["aaaa", "cccc"], step: "add", waitsFor: ["third"] },
        peers: [
          { node: "cluster1", keys: ["bbbb"], sends: "sealed", mode: "permissive", trusts: ["old"] },
          { node: "third", keys: [], sends: "signed", trusts: [] },
        ],
        revoked: [{ node: "old", key: "dddd" }],
      }),
    );
    expect(exitCode).toBe(0);
    expect(out).toBe(`master is in mode enforce, with the key aaaa
  add: the other nodes receive cccc; waiting for third

  NODE      SENDS      MODE          KEYS
  cluster1  encrypted  permissive    bbbb
  third     signed     -             none: its NODE.pub is missing on this node
  ! cluster1 still trusts old: run \`systole keys revoke old\` on cluster1
  revoked: dddd of old
`);
  });

  it("prints JSON with --json", async () => {
    const { exitCode, out } = await keysCommand("status --json", report());
    expect([exitCode, JSON.parse(out)]).toEqual([0, { schemaVersion: 1, ...report() }]);
  });
});

it("systole keys rotate prints the reason of a refusal", async () => {
  const reason = "the key comes from a credential";
  const result = await keysCommand("rotate", report(), { ok: false, reason });
  expect(result).toMatchObject({ exitCode: 1, err: `systole keys rotate: ${reason}\n` });
});
