// A ping node as a medium in a simulated network: the transport contract, and the replies that count.
import type { EchoReply, FrameReceiver, Plugin } from "@systole/sdk";
import {
  MemoryNetwork,
  RecordingLogger,
  transportCasesFor,
  type TransportSubject,
  VirtualClock,
} from "@systole/sdk/testkit";
import { describe, expect, test, vi } from "vitest";
import { type PingNode, PingTransport } from "./ping-transport.js";
import plugin from "./index.js";

const never = new AbortController().signal;
const gateway: PingNode = { name: "gw", group: false, hosts: ["10.0.0.1"] };
const routers: PingNode = { name: "routers", group: true, hosts: ["10.0.0.1", "10.0.0.2", "FD00::1"] };
const text = (bytes: Uint8Array): string => Buffer.from(bytes).toString();
const turn = (): Promise<void> => new Promise((resolve) => setImmediate(resolve));

function setUp(node: PingNode, names: Readonly<Record<string, readonly string[]>> = {}) {
  const network = new MemoryNetwork();
  const { echoes } = network;
  const pinged: string[] = [];
  echoes.answer = (correct) => (pinged.push(`${correct.sequence} ${correct.from}`), [correct]);
  const clock = new VirtualClock({ nowMs: 1000 });
  const log = new RecordingLogger();
  const resolve = async (host: string): Promise<readonly string[]> => {
    const found = names[host];
    if (found === undefined) throw new Error("ENOTFOUND");
    return found;
  };
  const transport = new PingTransport(node, network, log, clock, resolve);
  const frames: string[] = [];
  const failures: Error[] = [];
  const receiver: FrameReceiver = {
    frame: (bytes, from) => frames.push(`${from} ${text(bytes)}`),
    failed: (error) => failures.push(error),
  };
  const attach = (): void => transport.attach(receiver);
  return { network, echoes, pinged, clock, log, transport, frames, failures, attach };
}

async function started(node: PingNode, names: Readonly<Record<string, readonly string[]>> = {}) {
  const all = setUp(node, names);
  all.attach();
  await all.transport.start(never);
  return all;
}

for (const node of [gateway, routers]) {
  describe(`transport contract: ${node.name}`, () => {
    const subject: TransportSubject = {
      offers: [],
      open: async () => {
        const { transport, echoes } = setUp(node);
        return {
          sender: transport,
          receiver: transport,
          close: async () => expect(echoes.openSockets).toBe(0),
        };
      },
    };
    for (const one of transportCasesFor(subject)) {
      test(`${one.id}: ${one.name}`, () => expect(one.run(subject)).resolves.toBeUndefined());
    }
  });
}

test("has the name of the ping node", () => {
  const { transport } = setUp(routers);
  expect(transport.medium).toBe("routers");
  expect(transport.supports).toEqual({ maxFrameBytes: 65507, probe: "routers" });
});

test("a group pings every member with one sequence, and delivers one echo", async () => {
  const { transport, echoes, pinged, frames } = await started(routers);
  await transport.send(Buffer.from("one"));
  await transport.send(Buffer.from("two"));
  expect(pinged).toEqual(["0 10.0.0.1", "0 10.0.0.2", "0 FD00::1", "1 10.0.0.1", "1 10.0.0.2", "1 FD00::1"]);
  await vi.waitFor(() => expect(frames).toHaveLength(2));
  await turn();
  expect(frames).toEqual(["10.0.0.1 one", "10.0.0.1 two"]);
  await transport.stop();
  expect(echoes.openSockets).toBe(0);
});

test("accepts the answer of any host in a group", async () => {
  const { transport, echoes, frames } = await started(routers);
  echoes.answer = (correct) => (correct.from === "FD00::1" ? [{ ...correct, from: "fd00::1" }] : []);
  await transport.send(Buffer.from("one"));
  await vi.waitFor(() => expect(frames).toEqual(["fd00::1 one"]));
  await transport.stop();
});

test("ignores replies from other hosts, with other bytes, with unknown sequences, and repeated ones", async () => {
  const { transport, echoes, frames } = await started(gateway);
  const data = Buffer.from("alive");
  echoes.answer = ({ from: address, sequence }) => [
    { from: "10.0.0.66", sequence, data },
    { from: address, sequence, data: Buffer.from("forged") },
    { from: address, sequence: sequence + 1, data },
    { from: address, sequence, data },
    { from: address, sequence, data },
  ];
  await transport.send(data);
  await turn();
  await turn();
  expect(frames).toEqual(["10.0.0.1 alive"]);
  await transport.stop();
});

test("uses a host name that can be resolved only after the start", async () => {
  const names: Record<string, readonly string[]> = {};
  const { transport, echoes, clock, frames } = await started({ ...gateway, hosts: ["gw.example"] }, names);
  await expect(transport.send(Buffer.from("x"))).rejects.toMatchObject({
    code: "TRANSPORT_SEND_FAILED",
    retryable: true,
  });
  expect(echoes.openSockets).toBe(0);
  names["gw.example"] = ["10.0.0.9"];
  await vi.waitFor(async () => {
    clock.advance(2000);
    await transport.send(Buffer.from("found")).catch(() => undefined);
    expect(frames).toContain("10.0.0.9 found");
  });
  await transport.stop();
  expect(echoes.openSockets).toBe(0);
});

test("starts after 2 s if the resolver does not answer", async () => {
  vi.useFakeTimers();
  try {
    const hanging = new PingTransport(
      { ...gateway, hosts: ["gw.example"] },
      new MemoryNetwork(),
      new RecordingLogger(),
      new VirtualClock(),
      () => new Promise(() => undefined),
    );
    const starting = hanging.start(never);
    await vi.advanceTimersByTimeAsync(2000);
    await expect(starting).resolves.toBeUndefined();
    await hanging.stop();
    expect(vi.getTimerCount()).toBe(0);
  } finally {
    vi.useRealTimers();
  }
});

test("pings the other hosts if one cannot be reached", async () => {
  const { transport, network, echoes, pinged, failures } = setUp(routers);
  network.sockets.openEcho = async (family, signal) =>
    family === 4 ? echoes.open(signal) : Promise.reject(new Error("EAFNOSUPPORT"));
  transport.attach({ frame: () => undefined, failed: (error) => failures.push(error) });
  await transport.start(never);
  expect(failures).toHaveLength(1);
  await transport.send(Buffer.from("one"));
  await transport.send(Buffer.from("two"));
  expect(failures).toHaveLength(1);
  expect(pinged).toHaveLength(4);
  await transport.stop();
});

test("does not start if the process may not open ICMP sockets", async () => {
  const { transport, echoes } = setUp(gateway);
  echoes.permitted = false;
  await expect(transport.start(never)).rejects.toMatchObject({ code: "NETWORK_UNSUPPORTED" });
});

test("continues after a send that the kernel refuses", async () => {
  const { transport, echoes, frames, failures } = await started(gateway);
  echoes.answer = () => {
    throw new Error("ENETUNREACH");
  };
  await expect(transport.send(Buffer.from("x"))).rejects.toMatchObject({ code: "TRANSPORT_SEND_FAILED" });
  echoes.answer = (correct) => [correct];
  await transport.send(Buffer.from("y"));
  await vi.waitFor(() => expect(frames).toEqual(["10.0.0.1 y"]));
  expect(failures).toEqual([]);
  await transport.stop();
});

test("delivers no replies after it was stopped", async () => {
  const { transport, network, echoes, frames, attach } = setUp(gateway);
  const onReply = vi.fn<(listener: (reply: EchoReply) => void) => void>();
  network.sockets.openEcho = async (_family, signal) => ({ ...echoes.open(signal), onReply });
  attach();
  await transport.start(never);
  await transport.send(Buffer.from("late"));
  await transport.stop();
  expect(onReply).toHaveBeenCalledOnce();
  onReply.mock.lastCall?.[0]({ from: "10.0.0.1", sequence: 0, data: Buffer.from("late") });
  expect(frames).toEqual([]);
});

test("the plugin offers one Transport for each node, as ping:<name>", () => {
  const offered: string[] = [];
  const host = { provide: (port: { port: string }, name: string) => offered.push(`${port.port} ${name}`) };
  (plugin satisfies Plugin).register(host as never, { nodes: [gateway, routers] } as never);
  expect(offered).toEqual(["transport ping:gw", "transport ping:routers"]);
});
