import { EMPTY_RECORD, type ClusterRecord } from "@systole/core/ports";
import { afterEach, beforeEach, describe, expect, it, vi } from "vitest";
import type { ClusterHandle } from "../../node/control/cluster-handle.js";
import { statusDocument } from "../../node/status/status-document.js";
import { systole } from "../../testkit/command-line.js";
import { sampleStatus } from "../../testkit/sample-status.js";
import { TemporarySocket } from "../../testkit/temporary-socket.js";
import { recordLines } from "../status/status.js";
import { nodeMetrics } from "../../../../plugins/web/src/metrics.js";

let daemon: TemporarySocket;
let current = sampleStatus();
const request = vi.fn<ClusterHandle["request"]>(async () => ({ ok: true, reason: "done" }));

beforeEach(async () => {
  daemon = new TemporarySocket();
  request.mockClear();
  await daemon.open({ status: () => current, request });
});

afterEach(() => daemon.close());

const said = (line: string) => systole(...line.split(" "), "--run-dir", daemon.runDirectory);

describe("requests that last until an operator ends them", () => {
  it.each([
    ["ban", "wish"],
    ["unban", "revoke"],
  ])("%s --promotion concerns only that role", async (command, kind) => {
    expect(await said(`${command} nginx master --promotion`)).toEqual({
      exitCode: 0,
      out: "done\n",
      err: "",
    });
    const wish = { kind: "ban", group: "nginx", node: "master", role: "promoted" };
    expect(request.mock.calls.map(([one]) => one)).toEqual([{ kind: "record", change: { kind, wish } }]);
  });

  it("says that a policy has no attributes", async () => {
    const { exitCode, err } = await said("attributes");
    expect([exitCode, err]).toEqual([1, expect.stringContaining("has no attributes")]);
  });

  it("shows a disabled group and a ban on promotion, and neither is a problem", async () => {
    const status = sampleStatus({ owner: undefined });
    const groups = status.policy.groups.map((group) => ({
      ...group,
      state: "stopped" as const,
      disabledBy: "data",
    }));
    const wishes = [{ kind: "ban", group: "db", node: "master", role: "promoted" }] as const;
    const policy = {
      ...status.policy,
      groups,
      coordinator: "master",
      record: { ...EMPTY_RECORD, disabled: ["data"], wishes },
    };
    current = { ...status, policy };
    expect((await said("status --check")).exitCode).toBe(0);
    expect((await said("status")).out).toMatch(
      /data is disabled. Run `systole enable data`[^]*db must not be promoted on master/,
    );
    const metrics = nodeMetrics({
      status: { ...statusDocument(current), alerts: [] },
      version: "",
      pid: 1,
    });
    const values = (family: string): unknown =>
      metrics.find(({ name }) => name === family)?.samples.map(({ value }) => value);
    expect([values("systole_group_serving"), values("systole_group_disabled")]).toEqual([[], [1]]);
  });

  it("asks for the node of a ban when the group runs on no node, or on several", async () => {
    const status = sampleStatus({ owner: undefined });
    current = status;
    expect((await said("ban nginx")).err).toContain("nginx runs on no node, so name the node");
    const [group] = status.policy.groups;
    if (group === undefined) throw new Error("the sample has no group");
    const groups = ["master", "cluster1"].map((owner) => ({
      ...group,
      key: `x@${owner}`,
      copyOf: "x",
      owner,
    }));
    current = { ...status, policy: { ...status.policy, groups } };
    expect((await said("ban x")).err).toContain("x runs on master, cluster1, so name the node");
    expect(request).not.toHaveBeenCalled();
  });

  it.each([
    ["move nginx --for soon", "Write a duration above 0 with its unit"],
    ["ban", "missing required argument"],
    ["maintenance maybe", "on, off"],
    ["node attribute master", "missing required argument"],
  ])("refuses `%s`", async (line, words) => {
    const { exitCode, err } = await said(line);
    expect(exitCode).toBe(64);
    expect(err).toContain(words);
  });
});

describe("the status", () => {
  function lines(changes: Partial<ClusterRecord>): readonly string[] {
    const status = sampleStatus();
    return recordLines(
      statusDocument({ ...status, policy: { ...status.policy, record: { ...EMPTY_RECORD, ...changes } } }),
    );
  }

  it("lists moves, bans and attributes, each with the command that ends it", () => {
    expect(
      lines({
        wishes: [
          { kind: "move", group: "web", node: "alpha", forMs: 5_400_000 },
          { kind: "ban", group: "db", node: "alpha" },
        ],
        attributes: { alpha: { disk: "ssd" } },
      }),
    ).toEqual([
      "web is moved to alpha for 1 h 30 min. Run `systole clear web` to end that.",
      "db is banned from alpha. Run `systole clear db` to end that.",
      "Nodes have attributes. Run `systole attributes list` to see them.",
    ]);
  });

  it("lists nothing when no request is in force", () => {
    expect(lines({})).toEqual([]);
    expect(recordLines(statusDocument(sampleStatus()))).toEqual([]);
  });

  it("does not print the configuration in the record", () => {
    const status = sampleStatus();
    const kept = { ...EMPTY_RECORD, version: 3, by: "alpha", configuration: "secret: yes" };
    const document = statusDocument({ ...status, policy: { ...status.policy, record: kept } });
    expect(document.record).toMatchObject({ version: 3, by: "alpha", agreedConfiguration: true });
    expect(JSON.stringify(document)).not.toContain("secret");
  });
});
