// Tests calls between two daemons over a network that loses, repeats and replays messages.
import { randomBytes } from "node:crypto";
import type { Message, NodeView } from "@systole/core/ports";
import * as v from "valibot";
import { afterEach, expect, it, vi } from "vitest";
import { contextWith } from "../../testkit/real-machine.js";
import { sampleStatus } from "../../testkit/sample-status.js";
import type { ClusterStatus } from "../status/status-document.js";
import { Calls } from "./calls.js";
import { DaemonServices } from "../daemon-services.js";
import { MAX_BODY_BYTES, type Service } from "./service.js";
import { lazyService } from "./lazy-providers.js";
import { Providers } from "../plugins/daemon-providers.js";
import { register } from "../../kit/plugins.js";
import { peers } from "../../features/peers/index.js";

const opened: Calls[] = [];
afterEach(() => {
  for (const calls of opened.splice(0)) calls.close();
  vi.useRealTimers();
});

function statusWith(change: Partial<NodeView>): ClusterStatus {
  const status = sampleStatus();
  return { ...status, nodes: status.nodes.map((node) => ({ ...node, dialect: "systole", ...change })) };
}

/** `copies`: how often the message with that number arrives. `crcOn`: the node that accepts crc. */
function pair({ copies = (_number: number): number => 1, crcOn = "" } = {}) {
  const answer = vi.fn<Service["answer"]>((input) => input);
  const echo: Service = { input: v.string(), forReaders: (input) => input === "read", answer };
  const sent: (readonly [from: string, message: Message])[] = [];
  const daemon = (self: string, peer: () => Calls) => {
    const send = (message: Message): void => {
      for (let left = copies(sent.push([self, message])); left > 0; left--)
        queueMicrotask(() => peer().heard(self, message));
    };
    const handle = { status: () => statusWith({}), access: { send } };
    const context = contextWith({ handle, model: () => ({ self }), isSealed: () => false });
    const service = lazyService(async () => echo).create(context);
    const calls = new Calls(
      context,
      () => self === crcOn,
      (name) => (name === "echo" ? service : undefined),
    );
    opened.push(calls);
    return { calls, handle };
  };
  const { calls: caller, handle } = daemon("master", () => called);
  const called: Calls = daemon("cluster1", () => caller).calls;
  return {
    caller,
    called,
    handle,
    answer,
    sent,
    call: (input: unknown) => caller.call("cluster1", "echo", input),
  };
}

it("carries many pieces both ways and runs the service once, although messages are lost and doubled", async () => {
  const { call, answer } = pair({ copies: (number) => (number % 9 === 0 ? 0 : 2) });
  const value = `ü${randomBytes(30_000).toString("base64")}`;
  expect(await call(value)).toEqual({ node: "cluster1", ok: true, value });
  expect(answer).toHaveBeenCalledOnce();
});

it("does not run a recorded call again", async () => {
  const { call, called, answer, sent } = pair();
  await call("first");
  for (const [from, message] of sent.filter(([node]) => node === "master")) called.heard(from, message);
  await call("second");
  expect(answer.mock.calls.map(([input]) => input)).toEqual(["first", "second"]);
});

it.each([
  [{ state: "dead" }, "dead"],
  [{ dialect: "heartbeat" }, "unsupported"],
  [{ links: [{ name: "/dev/ttyS0", state: "up" }] }, "unsupported"],
  [{ name: "other" }, "unknown-node"],
] as const)("sends nothing to a node with %j", async (change, code) => {
  const { call, handle, sent } = pair();
  handle.status = () => statusWith(change);
  expect(await call("")).toMatchObject({ code });
  expect(sent).toEqual([]);
});

it.each(["master", "cluster1"])("refuses calls while %s accepts crc", async (crcOn) => {
  expect(await pair({ crcOn }).call("")).toMatchObject({ code: "insecure" });
});

it("gives up a node that ignores calls after two seconds", async () => {
  vi.useFakeTimers({ toFake: ["setTimeout", "clearTimeout", "performance"] });
  const { call, sent } = pair({ copies: () => 0 });
  const called = call("");
  await vi.waitUntil(() => sent.length > 0, { timeout: 30_000, interval: 5 });
  vi.advanceTimersByTime(2000);
  expect(await called).toMatchObject({ code: "silent" });
});

it("ends a call and aborts its service when the node counts as offline", async () => {
  const { call, caller, answer } = pair();
  answer.mockImplementation(() => new Promise(() => caller.nodeDied("cluster1")));
  expect(await call("")).toMatchObject({ code: "lost" });
  expect(answer.mock.calls[0]?.[1].signal.aborted).toBe(true);
});

it("names bad input, an unknown service, an error, and a body that is too large", async () => {
  const { call, caller, answer } = pair();
  const large = "x".repeat(MAX_BODY_BYTES + 2000);
  expect(await call(1)).toMatchObject({ code: "bad-input" });
  expect(await caller.call("cluster1", "constructor", "")).toMatchObject({
    code: "unsupported",
    lacksService: true,
  });
  expect(await call(large)).toMatchObject({ code: "too-large" });
  answer.mockReturnValueOnce(large).mockRejectedValueOnce(new Error("no disk"));
  expect(await call("")).toMatchObject({ code: "too-large" });
  expect(await call("")).toMatchObject({ code: "failed", reason: "no disk" });
});

it("lets readers make only the calls that the service permits", async () => {
  const { caller, answer } = pair();
  const asReader = (input: string) => caller.request({ command: "call", service: "echo", input }, true);
  expect(await asReader("write")).toMatchObject([{ code: "not-permitted" }, { code: "not-permitted" }]);
  expect(answer).not.toHaveBeenCalled();
  expect(await asReader("read")).toMatchObject([
    { node: "master", ok: true },
    { node: "cluster1", ok: true },
  ]);
});

it("cancels the first call of a daemon if it comes after the stop", async () => {
  const handle = { status: sampleStatus, access: { watch: () => () => undefined } };
  const daemon = contextWith({
    handle,
    model: () => ({ self: "master" }),
    directories: { state: "/nonexistent" },
  });
  const services = new DaemonServices(daemon, [new Providers(register(peers))], () =>
    Promise.resolve(() => false),
  );
  await services.close();
  const question = { command: "call", service: "status", nodes: ["master"] } as const;
  expect(await services.request(question, false)).toMatchObject([{ ok: false, code: "lost" }]);
});
