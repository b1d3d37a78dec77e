// A medium whose interface is missing, unusable or changing. Uses the loopback interface only.
import { createSocket } from "node:dgram";
import { once } from "node:events";
import { fstatSync, openSync } from "node:fs";
import { SystoleError, type FrameReceiver, type Plugin, type Transport } from "@systole/sdk";
import { type MemoryNetwork, RecordingLogger } from "@systole/sdk/testkit";
import { expect, test, vi } from "vitest";
import type { Medium } from "./media-config.js";
import plugin from "./index.js";
import { SharedParts, UdpTransport } from "./udp-transport.js";
import { loopback, freePort, held, link } from "./testing/loopback.js";

const never = new AbortController().signal;
const ucast = (port: number, address = "127.0.0.1"): Medium => ({
  name: `ucast ${address}`,
  kind: "ucast",
  interface: "lo",
  address,
  port,
});

function recorder(): FrameReceiver & { readonly frames: string[]; readonly failures: Error[] } {
  const frames: string[] = [];
  const failures: Error[] = [];
  return {
    frames,
    failures,
    frame: (bytes) => frames.push(Buffer.from(bytes).toString()),
    failed: (error) => failures.push(error),
  };
}

/** A medium on the loopback interface that receives its own frames. */
function loopbackMedium(
  network: MemoryNetwork,
  medium: Medium,
  shared = new SharedParts(network, { firstMs: 10_000, lastMs: 10_000 }),
): { transport: UdpTransport; heard: ReturnType<typeof recorder>; log: RecordingLogger } {
  const log = new RecordingLogger();
  const transport = new UdpTransport(medium, shared, log);
  const heard = recorder();
  transport.attach(heard);
  return { transport, heard, log };
}

async function hears(
  { transport, heard }: { transport: Transport; heard: ReturnType<typeof recorder> },
  text: string,
): Promise<void> {
  await vi.waitFor(async () => {
    await transport.send(Buffer.from(text));
    expect(heard.frames).toContain(text);
  });
}

function resources(kind: RegExp): number {
  return process.getActiveResourcesInfo().filter((one) => kind.test(one)).length;
}

const openSockets = (): number => resources(/^UDP/);

test("a medium starts without its interface, reports this, and works once the interface exists", async () => {
  const network = loopback("127.0.0.1");
  network.interfaces = [];
  const medium = loopbackMedium(network, ucast(await freePort()));
  await medium.transport.start(never);
  expect(medium.heard.failures[0]?.message).toContain("interface lo does not exist");
  network.interfaces = [link("lo")];
  network.setLink("lo", { up: true });
  await vi.waitFor(() => expect(medium.log.entries.at(-1)?.event).toBe("medium.ready"));
  await hears(medium, "at last");
  await medium.transport.stop();
});

test("starting on a port that is in use fails and leaves no socket open", async () => {
  const other = createSocket("udp4").bind(0, "127.0.0.1");
  await once(other, "listening");
  const { transport } = loopbackMedium(loopback("127.0.0.1"), ucast(other.address().port));
  await expect(transport.start(never)).rejects.toMatchObject({ code: "TRANSPORT_START_FAILED" });
  other.close();
  await vi.waitFor(() => expect(openSockets()).toBe(0));
});

test("starting with a file descriptor that is no UDP socket fails and closes the descriptor", async () => {
  const network = loopback("127.0.0.1");
  const given: number[] = [];
  network.sockets.boundUdp = () => {
    const fd = openSync("/dev/null", "r");
    given.push(fd);
    return fd;
  };
  const { transport } = loopbackMedium(network, ucast(await freePort()));
  await expect(transport.start(never)).rejects.toMatchObject({ code: "TRANSPORT_START_FAILED" });
  expect(given).toHaveLength(2);
  for (const fd of given) expect(() => fstatSync(fd)).toThrow("EBADF");
});

test("a medium starts without an address, reports this once, fails to send, and works once the address exists", async () => {
  const network = loopback("127.0.0.1");
  network.held = [];
  const medium = loopbackMedium(network, ucast(await freePort()));
  await medium.transport.start(never);
  const look = vi.spyOn(network.addresses, "list");
  for (let count = 0; count < 3; count += 1) {
    network.setLink("lo", { up: true });
    const refusal = await medium.transport.send(Buffer.from("x")).catch((error: unknown) => error);
    expect(refusal).toMatchObject({ code: "TRANSPORT_SEND_FAILED", retryable: true });
    expect(String(refusal)).toContain("no IPv4 address");
  }
  await vi.waitFor(() => expect(look).toHaveBeenCalled());
  expect(medium.heard.failures).toHaveLength(1);
  expect(medium.heard.failures[0]).toMatchObject({ retryable: true });
  await network.addresses.add(held("127.0.0.1"));
  await vi.waitFor(() => expect(medium.log.entries.at(-1)?.event).toBe("medium.ready"));
  await hears(medium, "at last");
  expect(medium.log.entries.map(({ event }) => event)).toEqual(["medium.waiting", "medium.ready"]);
  await medium.transport.stop();
});

test("a medium that waits for an address can be stopped", async () => {
  const network = loopback("127.0.0.1");
  network.held = [];
  const { transport } = loopbackMedium(network, ucast(694));
  const timers = resources(/Timeout/);
  await transport.start(never);
  expect(resources(/Timeout/)).toBe(timers + 1);
  await transport.stop();
  expect(resources(/Timeout/)).toBe(timers);
  expect(network.watchers).toBe(0);
});

test("a medium finds a new address although the kernel has not reported it", async () => {
  const network = loopback("127.0.0.1");
  network.held = [];
  const shared = new SharedParts(network, { firstMs: 5, lastMs: 20 });
  const medium = loopbackMedium(network, ucast(await freePort()), shared);
  await medium.transport.start(never);
  network.held = [held("127.0.0.1")];
  await vi.waitFor(() => expect(medium.log.entries.at(-1)?.event).toBe("medium.ready"));
  await hears(medium, "without a word");
  await medium.transport.stop();
});

test("the sockets are bound again when the interface's address changes", async () => {
  const network = loopback("127.0.0.1");
  const medium = loopbackMedium(network, ucast(await freePort(), "127.0.0.2"));
  await medium.transport.start(never);
  network.held = [held("127.0.0.2")];
  network.notify({ kind: "address", change: "added", held: held("127.0.0.2") });
  await hears(medium, "from the new address");
  expect(medium.heard.failures).toEqual([]);
  await medium.transport.stop();
});

test("changes of other interfaces are ignored", async () => {
  const network = loopback("127.0.0.1");
  const { transport } = loopbackMedium(network, ucast(await freePort()));
  await transport.start(never);
  expect(openSockets()).toBeGreaterThan(0);
  const look = vi.spyOn(network.addresses, "list");
  network.notify({ kind: "link", interface: link("eth9") });
  network.notify({ kind: "address", change: "added", held: held("10.0.0.1", { interface: "eth9" }) });
  await new Promise((resolve) => setImmediate(resolve));
  expect(look).not.toHaveBeenCalled();
  await transport.stop();
});

test("of two media on one interface and port, the first receives each frame, and the second does after the first has stopped", async () => {
  const network = loopback("127.0.0.1");
  const shared = new SharedParts(network);
  const port = await freePort();
  const [first, second] = [ucast(port), ucast(port, "127.0.0.9")].map((one) =>
    loopbackMedium(network, one, shared),
  );
  if (first === undefined || second === undefined) throw new Error("two media were made");
  await first.transport.start(never);
  await second.transport.start(never);
  await first.transport.send(Buffer.from("one"));
  await first.transport.send(Buffer.from("two"));
  await vi.waitFor(() => expect(first.heard.frames).toEqual(["one", "two"]));
  expect(second.heard.frames).toEqual([]);
  const peer = createSocket("udp4");
  await first.transport.stop();
  peer.send("three", port, "127.0.0.1");
  await vi.waitFor(() => expect(second.heard.frames).toEqual(["three"]));
  peer.close();
  await second.transport.stop();
  expect(network.watchers).toBe(0);
});

test("frames from unknown addresses are delivered, because signatures decide which are accepted", async () => {
  const port = await freePort();
  const { transport, heard } = loopbackMedium(loopback("127.0.0.1"), ucast(port, "127.0.0.9"));
  await transport.start(never);
  const stranger = createSocket("udp4");
  stranger.send("hello", port, "127.0.0.1");
  await vi.waitFor(() => expect(heard.frames).toEqual(["hello"]));
  stranger.close();
  await transport.stop();
});

test("aborting the signal ends a start that is stuck reading the interface", async () => {
  const network = loopback("127.0.0.1");
  network.links.list = () => new Promise(() => undefined);
  const { transport } = loopbackMedium(network, ucast(await freePort()));
  const stopper = new AbortController();
  const starting = transport.start(stopper.signal);
  stopper.abort();
  await expect(starting).rejects.toMatchObject({ code: "TRANSPORT_START_FAILED" });
  expect(network.watchers).toBe(0);
});

test("no socket is left open after many starts and stops during sends", async () => {
  const network = loopback("127.0.0.1");
  const port = await freePort();
  const outcomes: unknown[] = [];
  for (let count = 0; count < 20; count += 1) {
    const { transport } = loopbackMedium(network, ucast(port));
    const starting = transport.start(never);
    if (count % 2 === 0) await starting;
    const sends = [1, 2, 3].map((byte) =>
      transport.send(Uint8Array.of(byte)).then(
        () => "sent",
        (error: unknown) => error,
      ),
    );
    await transport.stop();
    await starting.catch(() => undefined);
    outcomes.push(...(await Promise.all(sends)));
  }
  expect(outcomes.filter((one) => one !== "sent" && !(one instanceof SystoleError))).toEqual([]);
  await vi.waitFor(() => expect(openSockets()).toBe(0));
});

test("the plugin provides one transport for each medium, under the medium's name", () => {
  const offered: string[] = [];
  const host = { provide: (port: { port: string }, name: string) => offered.push(`${port.port} ${name}`) };
  const media = [ucast(694), { ...ucast(694, "127.0.0.2"), name: "second" }];
  (plugin satisfies Plugin).register(host as never, { media } as never);
  expect(offered).toEqual(["transport ucast 127.0.0.1", "transport second"]);
});
