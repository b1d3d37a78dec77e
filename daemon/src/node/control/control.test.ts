// Tests the answers of the control socket.
import { setTimeout as delay } from "node:timers/promises";
import { afterEach, beforeEach, describe, expect, it, vi } from "vitest";
import { machine } from "../../testkit/real-machine.js";
import { sampleStatus } from "../../testkit/sample-status.js";
import { TemporarySocket } from "../../testkit/temporary-socket.js";
import { statusDocument } from "../status/status-document.js";
import type { ClusterHandle } from "./cluster-handle.js";
import { askDaemon } from "./control-client.js";

let daemon: TemporarySocket;
const request = vi.fn<ClusterHandle["request"]>(async () => ({ ok: true, reason: "done" }));
const handle = { status: sampleStatus, request };
const ASK = { timeoutMs: 5000 };

beforeEach(() => {
  daemon = new TemporarySocket();
  request.mockReset();
});

afterEach(() => daemon.close());

describe("the control socket", () => {
  it("answers `ping` with the process id and version", async () => {
    await daemon.open(handle);
    expect(await askDaemon(machine, daemon.path, { command: "ping" }, ASK)).toEqual({
      ok: true,
      pid: process.pid,
      version: "1.2.3",
    });
  });

  it("answers `status` with the status document", async () => {
    await daemon.open(handle);
    const answer = await askDaemon(machine, daemon.path, { command: "status" }, ASK);
    expect(answer.ok && answer.status).toEqual(statusDocument(sampleStatus()));
  });

  it.each([
    [{ kind: "add", nodes: [] }, "edit.nodes"],
    [{ kind: "add", nodes: [7] }, "edit.nodes.0"],
    [{ kind: "weight", node: "a", weight: -1 }, "edit.weight"],
    [{ kind: "site", node: "a", site: "x".repeat(256) }, "edit.site"],
    [{ kind: "rename", node: "a" }, "edit.kind"],
  ])("refuses the invalid change %j", async (edit, where) => {
    await daemon.open(handle);
    const answer = JSON.parse(await daemon.talk(`${JSON.stringify({ command: "node", edit })}\n`)) as unknown;
    expect(answer).toMatchObject({ ok: false, code: "bad-request", reason: expect.stringContaining(where) });
    expect(daemon.log.events.map(({ event }) => event)).not.toContain("operator.requested");
  });

  it("returns the reason of a refusal", async () => {
    await daemon.open(handle);
    request.mockImplementation(() => Promise.resolve({ ok: false, reason: "cluster1 is offline" }));
    const answer = await askDaemon(machine, daemon.path, { command: "standby", set: "all" }, ASK);
    expect(answer).toEqual({ ok: false, code: "refused", reason: "cluster1 is offline" });
  });

  it("answers at the time limit, and signals that to the cluster", async () => {
    await daemon.open(handle);
    request.mockImplementation(() => new Promise(() => undefined));
    const answer = await askDaemon(
      machine,
      daemon.path,
      { command: "standby", set: "all", timeoutMs: 20 },
      ASK,
    );
    expect(answer).toMatchObject({ ok: false, code: "timeout" });
    expect(request.mock.calls[0]?.[1].aborted).toBe(true);
  });

  it("says at the time limit what the cluster waits for", async () => {
    const sample = sampleStatus();
    const why = "web is stopping on master";
    const resources = [{ name: "disk", agent: "ocf", state: "failed", reason: "target is busy" }] as const;
    const groups = sample.policy.groups.map((group) => ({
      ...group,
      state: "stopping" as const,
      resources,
    }));
    const policy = { ...sample.policy, stable: false, why, groups };
    await daemon.open({ request, status: () => ({ ...sample, policy }) });
    request.mockImplementation(() => new Promise(() => undefined));
    const { reason } = await askDaemon(
      machine,
      daemon.path,
      { command: "move", group: "web", timeoutMs: 20 },
      ASK,
    );
    expect(reason).toContain(`not done within 0.02 s: ${why}, and disk has failed: target is busy;`);
  });

  it("answers with an error if the cluster throws, and continues", async () => {
    await daemon.open(handle);
    request.mockImplementation(() => Promise.reject(new Error("boom")));
    expect(await askDaemon(machine, daemon.path, { command: "stop" }, ASK)).toMatchObject({
      ok: false,
      code: "internal",
    });
    expect(daemon.log.events.at(-1)).toMatchObject({ level: "error", event: "control.answer.failed" });
    expect(await askDaemon(machine, daemon.path, { command: "ping" }, ASK)).toMatchObject({ ok: true });
  });

  it("answers that it is starting until the cluster runs", async () => {
    await daemon.open();
    expect(await askDaemon(machine, daemon.path, { command: "status" }, ASK)).toMatchObject({
      ok: false,
      code: "starting",
    });
  });

  it("answers several requests of one connection in order, even after the client has closed its side", async () => {
    await daemon.open(handle);
    const text = await daemon.talk(
      '{"command":"ping"}\n\n{"command":"standby","set":"all"}\n{"command":"status"}\n',
    );
    const answers = text
      .trim()
      .split("\n")
      .map((line) => JSON.parse(line) as Record<string, unknown>);
    expect(answers.map((answer) => [answer["ok"], answer["reason"], "status" in answer])).toEqual([
      [true, undefined, false],
      [true, "done", false],
      [true, undefined, true],
    ]);
  });

  it("answers `stop` when the daemon has ended", async () => {
    const server = await daemon.open(handle);
    let isClosed = false;
    const stopped = askDaemon(machine, daemon.path, { command: "stop" }, { ...ASK, untilClosed: true }).then(
      (answer) => {
        expect(isClosed).toBe(true);
        return answer;
      },
    );
    await vi.waitUntil(() => request.mock.calls.length > 0, ASK.timeoutMs);
    await delay(20);
    isClosed = true;
    await server.close();
    expect(await stopped).toMatchObject({ ok: true });
  });

  it("answers `stop` with what could not be stopped", async () => {
    const server = await daemon.open(handle);
    const stopped = askDaemon(machine, daemon.path, { command: "stop" }, { ...ASK, untilClosed: true });
    await vi.waitUntil(() => request.mock.calls.length > 0, ASK.timeoutMs);
    await delay(20);
    await server.close({ ok: false, reason: "web cannot be stopped" });
    expect(await stopped).toEqual({ ok: false, code: "refused", reason: "web cannot be stopped" });
  });

  it("answers pending requests when the daemon stops", async () => {
    const server = await daemon.open(handle);
    request.mockImplementation(() => new Promise(() => undefined));
    const answer = askDaemon(machine, daemon.path, { command: "standby", set: "all" }, ASK);
    await vi.waitUntil(() => request.mock.calls.length > 0, ASK.timeoutMs);
    await server.close();
    expect(await answer).toMatchObject({ ok: false, code: "stopping" });
  });
});
