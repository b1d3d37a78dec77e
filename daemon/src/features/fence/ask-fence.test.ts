// Tests `systole fence` and its subcommands: their output, exit codes, and requests to the daemon.
import * as v from "valibot";
import { afterEach, beforeEach, describe, expect, it, vi } from "vitest";
import { FenceDocument } from "../../node/control/answer-schema.js";
import type { ClusterHandle } from "../../node/control/cluster-handle.js";
import { ControlRequest, onlyReads } from "../../node/control/protocol.js";
import { systole } from "../../testkit/command-line.js";
import { sampleFencing, sampleStatus } from "../../testkit/sample-status.js";
import { TemporarySocket } from "../../testkit/temporary-socket.js";

let daemon: TemporarySocket;
let current = sampleStatus();
let desk = { ...sampleFencing() };
const request = vi.fn<ClusterHandle["request"]>(async () => ({ ok: true, reason: "done" }));
const requests = () => request.mock.calls.map(([one]) => one);

beforeEach(async () => {
  daemon = new TemporarySocket();
  [current, desk] = [sampleStatus(), sampleFencing()];
  request.mockReset();
  await daemon.open({ status: () => current, fencing: desk, request });
});

afterEach(() => daemon.close());

const fence = (...args: readonly string[]) => systole("fence", ...args, "--run-dir", daemon.runDirectory);

describe("systole fence list", () => {
  it("shows the devices, the nodes that they can fence, and their order", async () => {
    const { exitCode, out } = await fence("list");
    expect(exitCode).toBe(0);
    expect(`\n${out}`).toBe(`
  DEVICE             CAN FENCE
  rack               master, cluster1
  left               the list of its nodes took longer than 10000 ms

  NODE               HOW
  cluster1           reset by rack, then left and right; after 3 s
`);
  });

  it("explains the risk without a device", async () => {
    desk.devices = () => Promise.resolve([]);
    expect((await fence("list")).out).toContain("an unreachable node are taken over without fencing");
  });
});

describe("systole fence status", () => {
  it("shows each node to be fenced, the reason for the delay, and the nodes that need a confirmation", async () => {
    const fencing = {
      node: "cluster1",
      why: "cluster1 is offline, and may still run its groups",
      phase: "retrying",
      waitsFor: "attempt 3 begins in 8 s; the last attempt failed: rack: no answer",
      failures: 2,
      nextInMs: 7600,
    } as const;
    const sample = sampleStatus();
    current = { ...sample, policy: { ...sample.policy, fencing: [fencing] } };
    const { out } = await fence("status");
    expect(out).toContain("waits: attempt 3 begins in 8 s");
    expect(out).toContain("systole fence confirm cluster1 --yes");
    const { out: json } = await fence("status", "--json");
    expect(JSON.parse(json)).toMatchObject({ kind: "status", cases: [fencing], questions: ["cluster1"] });
  });

  it("says that no node is to be fenced", async () => {
    desk.questions = () => [];
    expect((await fence("status")).out).toBe("No node is to be fenced.\n");
  });
});

describe("systole fence test", () => {
  it("shows the answer of each device, and that the node can be fenced", async () => {
    const { exitCode, out } = await fence("test", "cluster1");
    expect(exitCode).toBe(0);
    expect(out).toBe(
      "  level 1: rack knows it, status on\n  level 2: left failed (no route)\ncluster1 can be fenced.\n",
    );
    expect(requests()).toEqual([]);
  });

  it("says that a device which reports no state was not really tested", async () => {
    const devices = [{ device: "rack", level: 1, lists: true, status: "unknown" }] as const;
    desk.test = async (node) => ({ node, ok: true, devices });
    const { exitCode, out } = await fence("test", "cluster1");
    expect([exitCode, out]).toEqual([0, expect.stringContaining("does not report the state of cluster1")]);
  });

  it("ends with 1 if no level can fence the node", async () => {
    desk.test = (node) => Promise.resolve({ node, ok: false, devices: [] });
    expect((await fence("test", "cluster1")).exitCode).toBe(1);
  });

  it("refuses an unknown node, and names the known ones", async () => {
    const { exitCode, err } = await fence("test", "nobody");
    expect(exitCode).toBe(1);
    expect(err).toContain("its peers are cluster1");
  });
});

describe("systole fence history", () => {
  it("shows the time, the nodes, the device and the reason of each fencing", async () => {
    expect((await fence("history")).out).toBe(
      `2026-01-02T03:04:05.000Z cluster1 fenced by master in 2.3 s
  off by rack, whose status says so
  why: cluster1 is offline, and may still run its groups
`,
    );
  });
});

describe("systole fence NODE and confirm", () => {
  it("do nothing without --yes, and name the risk", async () => {
    for (const args of [["cluster1"], ["confirm", "cluster1"]]) {
      const { exitCode, err } = await fence(...args);
      expect(exitCode).toBe(64);
      expect(err).toContain("Add --yes");
    }
    expect(requests()).toEqual([]);
  });

  it("send the request to the cluster, and print the result", async () => {
    request.mockImplementation(async ({ kind }) => ({ ok: kind === "fence", reason: `answer to ${kind}` }));
    expect(await fence("cluster1", "--yes")).toMatchObject({ exitCode: 0, out: "answer to fence\n" });
    expect(await fence("confirm", "cluster1", "--yes")).toMatchObject({
      exitCode: 1,
      err: "systole fence confirm: answer to fence-confirm\n",
    });
    expect(requests()).toEqual([
      { kind: "fence", node: "cluster1" },
      { kind: "fence-confirm", node: "cluster1" },
    ]);
    expect(daemon.log.events).toContainEqual({
      level: "info",
      event: "operator.requested",
      fields: { kind: "fence", node: "cluster1", user: expect.any(String) },
    });
  });

  it("need a node", async () => {
    expect((await fence()).exitCode).toBe(64);
    expect((await fence("confirm", "--yes")).exitCode).toBe(64);
  });
});

describe("--json", () => {
  it.each([["list"], ["status"], ["history"], ["test", "cluster1"]])(
    "prints the document of fence %s",
    async (...args) => {
      const { out } = await fence(...args, "--json");
      expect(v.safeParse(FenceDocument, JSON.parse(out)).issues).toBeUndefined();
      expect(out).toContain('"schemaVersion": 1');
    },
  );
});

it("counts every question as reading, except a test, which uses the devices", () => {
  const known = ControlRequest.options.map((option) => option.entries.command.literal);
  for (const command of ["fence-list", "fence-status", "fence-history"] as const) {
    expect(known).toContain(command);
    expect(onlyReads({ command })).toBe(true);
  }
  expect(onlyReads({ command: "fence-test", node: "cluster1" })).toBe(false);
});
