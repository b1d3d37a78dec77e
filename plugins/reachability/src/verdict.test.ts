import { once } from "node:events";
import { type AddressInfo, createServer } from "node:net";
import { readFileSync } from "node:fs";
import { expect, it, onTestFinished } from "vitest";
import type { ProbeResult } from "../../../daemon/src/kit/machine.js";
import { machine } from "../../../daemon/src/testkit/real-machine.js";
import { hasUnixSocket, Listeners } from "./listeners.js";
import { probe } from "../../../daemon/src/linux/syn-probe.js";
import { type Observation, verdictOf } from "./verdict.js";

const tcp = (address: string, port = 80) => ({ protocol: "tcp", address, port }) as const;
const got = (...results: ProbeResult[]) =>
  new Map(results.map((one, at) => [`peer${at}`, [{ results: [one], isDirect: true }]]));
const SEEN: Observation = {
  node: "alpha",
  addresses: ["192.0.2.10"],
  listeners: [tcp("0.0.0.0")],
  probed: got("open"),
  former: undefined,
  isInCloud: false,
};
const former = { node: "bravo", ports: ["443/tcp"] };

it.each<[string, string, Partial<Observation>]>([
  ["reached", "one of two peers has an answer", { probed: got("silent", "open") }],
  ["reached", "the service listens on all addresses of both families", { listeners: [tcp("::")] }],
  [
    "reached",
    "a closed port refuses, and the service has only UDP",
    { listeners: [{ ...tcp("0.0.0.0"), protocol: "udp" }], probed: got("refused") },
  ],
  [
    "reached",
    "the sockets are not known, whatever they were before",
    { listeners: undefined, probed: got("refused"), former },
  ],
  [
    "unreachable",
    "the service listens on loopback",
    { listeners: [tcp("127.0.0.1")], probed: got("refused") },
  ],
  ["unreachable", "it listens on the node's own address", { listeners: [tcp("192.0.2.1")], probed: got() }],
  ["unreachable", "it listens on IPv4, and the address is IPv6", { addresses: ["2001:db8::10"] }],
  ["unreachable", "it listens on none of its former ports", { former }],
  ["unreachable", "its port is silent", { probed: got("silent") }],
  ["unreachable", "its port is refused", { probed: got("unknown", "refused") }],
  ["unreachable", "ARP has no answer", { listeners: undefined, probed: got("absent") }],
  ["starting", "it has no socket yet", { listeners: [], former }],
  ["unknown", "a closed port is silent", { listeners: undefined, probed: got("silent") }],
  ["unknown", "no peer can ask", { probed: got("unknown") }],
  [
    "unknown",
    "the peer is in another network",
    { probed: new Map([["far", [{ results: ["silent"], isDirect: false }]]]) },
  ],
])("is %s if %s", (state, _what, seen) => {
  expect(verdictOf({ ...SEEN, ...seen }).state).toBe(state);
});

it.each(["silent", "absent"] as const)("advises to check at the provider only in a cloud: %s", (result) => {
  const adviceOf = (isInCloud: boolean) => verdictOf({ ...SEEN, probed: got(result), isInCloud }).advice;
  expect(adviceOf(true)).toMatch(/assigned 192\.0\.2\.10 to alpha.*firewalls/);
  expect(adviceOf(false)).not.toContain("provider");
});

it("finds the socket of a process, and tells it from a closed port", async () => {
  const server = createServer((socket) => socket.destroy()).listen(0, "127.0.0.1");
  onTestFinished(() => void server.close());
  await once(server, "listening");
  const { port } = server.address() as AddressInfo;
  const name = readFileSync("/proc/self/comm", "utf8").trim();
  expect((await new Listeners(machine.files).of([{ unit: undefined, name }]))[0]).toContainEqual(
    expect.objectContaining(tcp("127.0.0.1", port)),
  );
  expect(await new Listeners(machine.files).of([{ unit: "nothing.service", name }])).toEqual([undefined]);
  const local = createServer().listen(`\0systole-test-${process.pid}`).unref();
  onTestFinished(() => void local.close());
  expect(await hasUnixSocket(machine.files, { unit: undefined, name, pid: process.pid })).toBe(true);
  expect([await probe("127.0.0.1", port), await probe("127.0.0.2", port)]).toEqual(["open", "refused"]);
});
