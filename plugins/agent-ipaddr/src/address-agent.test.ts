import { defineAgent, type HeldAddress, type Logger, type ResourceSpec, SystoleError } from "@systole/sdk";
import { beforeEach, describe, expect, it } from "vitest";
import { AddressAgent } from "./address-agent.js";
import agentIpaddr from "./index.js";
import { fakeInterface, RecordingNetwork, idleKeeper } from "./testing/recording-network.js";

const signal = new AbortController().signal;
const resource = (text: string): ResourceSpec => ({ name: text, args: [text], parameters: {} });
const VIP = resource("10.0.0.100/24/eth0:0");
const held = (change: Partial<HeldAddress> = {}): HeldAddress => ({
  address: "10.0.0.100",
  family: 4,
  prefixLength: 24,
  interface: "eth0",
  owner: "systole",
  ...change,
});
const running = { ok: true, state: "running" };
const stopped = { ok: true, state: "stopped" };
const broken = (reason: unknown) => ({ ok: true, state: "failed", reason });

describe("the address agent", () => {
  let network: RecordingNetwork;
  let agent: AddressAgent;
  let logged: string[];

  beforeEach(() => {
    logged = [];
    const record = (event: string): void => void logged.push(event);
    const log: Logger = { debug: record, info: record, warn: record, error: record, child: () => log };
    network = new RecordingNetwork();
    agent = defineAgent(new AddressAgent(network, idleKeeper(network, log), log)) as AddressAgent;
  });

  it("is provided by the plugin", () => {
    expect(agentIpaddr()).toMatchObject({ kind: "systole.plugin", name: "agent-ipaddr" });
    expect(agent.supports).toEqual({ announce: true, elsewhere: false, probe: false, handover: false });
  });

  describe("start", () => {
    it("adds the address with its alias and broadcast address, then announces it", async () => {
      expect(await agent.start(VIP, signal)).toEqual(running);
      expect(network.held).toEqual([held({ label: "eth0:0", broadcast: "10.0.0.255" })]);
      expect(network.calls).toEqual(["add 10.0.0.100 eth0", "announce 10.0.0.100 eth0"]);
    });

    it("ends connections of this node to the address that another node had", async () => {
      await agent.start(VIP, signal);
      expect(network.connectionsEnded).toEqual(["10.0.0.100"]);
      await agent.start(VIP, signal);
      expect(network.connectionsEnded).toHaveLength(1);
      expect(logged).toContain("address.connections-ended");
    });

    it("succeeds if the address is already there, and announces it again", async () => {
      network.held = [held()];
      expect(await agent.start(VIP, signal)).toEqual(running);
      expect(network.held).toEqual([held()]);
      expect(network.calls).toEqual(["add 10.0.0.100 eth0", "announce 10.0.0.100 eth0"]);
    });

    it("takes a missing interface and prefix length from the route", async () => {
      network.setRoute("10.0.0.100", { interface: "eth1", onLinkPrefixLength: 22 });
      expect(await agent.start(resource("10.0.0.100"), signal)).toEqual(running);
      expect(network.held).toEqual([held({ interface: "eth1", prefixLength: 22, broadcast: "10.0.3.255" })]);
    });

    it("prefers the configured prefix length and broadcast address to those of the route", async () => {
      network.setRoute("10.0.0.100", { interface: "eth1", onLinkPrefixLength: 22 });
      expect(await agent.start(resource("10.0.0.100/25/10.0.0.9"), signal)).toEqual(running);
      expect(network.held).toEqual([held({ interface: "eth1", prefixLength: 25, broadcast: "10.0.0.9" })]);
    });

    it("adds an IPv6 address without label and broadcast address", async () => {
      expect(await agent.start(resource("2001:DB8::1/64/eth0:0"), signal)).toEqual(running);
      expect(network.held).toEqual([
        { address: "2001:db8::1", family: 6, prefixLength: 64, interface: "eth0", owner: "systole" },
      ]);
    });

    it("does not announce an address on a loopback interface", async () => {
      expect(await agent.start(resource("10.0.0.100/32/lo"), signal)).toEqual(running);
      expect(network.calls).toEqual(["add 10.0.0.100 lo"]);
    });

    it.each([
      ["reached through a gateway", { interface: "eth0", source: "10.9.0.1" }],
      ["without a route", undefined],
    ])("cannot run on this node if the address is %s", async (_, route) => {
      if (route !== undefined) network.setRoute("10.0.0.100", route);
      expect(await agent.start(resource("10.0.0.100/24"), signal)).toEqual({
        ok: false,
        kind: "not-here",
        reason: expect.stringMatching(
          /no interface of this node is in the network of 10\.0\.0\.100; .*10\.0\.0\.100\/24\/eth0/u,
        ),
      });
      expect(network.calls).toEqual([]);
    });

    it("cannot run on this node if the interface is missing or down", async () => {
      network.interfaces = [fakeInterface("eth1")];
      expect(await agent.start(VIP, signal)).toMatchObject({
        kind: "not-here",
        reason: expect.stringMatching(/no interface eth0/u),
      });
      network.interfaces = [fakeInterface("eth0", { up: false })];
      expect(await agent.start(VIP, signal)).toMatchObject({
        kind: "not-here",
        reason: expect.stringMatching(/eth0 is down/u),
      });
      network.held = [held()];
      expect(await agent.start(VIP, signal)).toMatchObject({
        kind: "not-here",
        reason: expect.stringMatching(/eth0 is down/u),
      });
      expect(network.calls).toEqual([]);
    });

    it("fails if the address is on another interface of this node", async () => {
      network.held = [held({ interface: "eth1" })];
      expect(await agent.start(VIP, signal)).toEqual({
        ok: false,
        kind: "error",
        reason: expect.stringMatching(
          /already on eth1 of this node instead of eth0; .*del 10\.0\.0\.100\/24 dev eth1/u,
        ),
      });
      expect(network.calls).toEqual([]);
    });

    it("fails if another host uses the address", async () => {
      network.held = [held({ duplicate: true })];
      expect(await agent.start(VIP, signal)).toMatchObject({
        ok: false,
        kind: "error",
        reason: expect.stringMatching(/another host/u),
      });
    });

    it("reports the kernel's reason if the address cannot be added", async () => {
      network.failing = { operation: "add", error: new SystoleError("ADDRESS_FAILED", "EPERM") };
      expect(await agent.start(VIP, signal)).toEqual({ ok: false, kind: "error", reason: "EPERM" });
      network.failing = { operation: "add", error: new SystoleError("INTERFACE_NOT_FOUND", "gone") };
      expect(await agent.start(VIP, signal)).toEqual({ ok: false, kind: "not-here", reason: "gone" });
    });

    it("keeps an address that cannot be announced, and logs this", async () => {
      network.failing = {
        operation: "announce",
        error: new SystoleError("ADDRESS_FAILED", "no packet socket"),
      };
      expect(await agent.start(VIP, signal)).toEqual(running);
      expect(logged).toContain("address.announce-failed");
    });

    it("does nothing after an abort, and removes an address that was added during one", async () => {
      const abort = new AbortController();
      network.afterChange = () => abort.abort();
      expect(await agent.start(VIP, abort.signal)).toMatchObject({ ok: false, kind: "timeout" });
      expect(network.held).toEqual([]);
      network.calls.length = 0;
      expect(await agent.start(VIP, abort.signal)).toMatchObject({ ok: false, kind: "timeout" });
      expect(network.calls).toEqual([]);
    });

    it("reports an address that cannot be parsed", async () => {
      expect(await agent.start(resource("10.0.0/24"), signal)).toMatchObject({
        kind: "error",
        reason: expect.stringMatching(/not an IPv4/u),
      });
    });
  });

  describe("stop", () => {
    it("removes the address with any prefix length, and no other address", async () => {
      const other = held({ address: "10.0.0.101" });
      const onLoopback = held({ interface: "lo" });
      network.held = [held(), other, held({ prefixLength: 32 }), onLoopback];
      expect(await agent.stop(VIP, signal)).toEqual(stopped);
      expect(network.held).toEqual([other, onLoopback]);
    });

    it("removes the address from an interface to which another program has moved it", async () => {
      network.held = [held({ interface: "eth1" })];
      expect(await agent.stop(VIP, signal)).toEqual(stopped);
      expect(network.held).toEqual([]);
    });

    it("finds the address if no interface is configured", async () => {
      network.held = [held({ interface: "eth1" })];
      expect(await agent.stop(resource("10.0.0.100/24"), signal)).toEqual(stopped);
      expect(network.held).toEqual([]);
    });

    it("succeeds if the address is not there", async () => {
      expect(await agent.stop(VIP, signal)).toEqual(stopped);
      expect(await agent.stop(resource("10.0.0.100/24/eth9"), signal)).toEqual(stopped);
      expect(await agent.stop(resource("nonsense"), signal)).toEqual(stopped);
      expect(network.calls).toEqual([]);
    });

    it("fails if the address is still there or was added again", async () => {
      network.held = [held()];
      network.afterChange = () => {
        network.held = [held()];
      };
      expect(await agent.stop(VIP, signal)).toMatchObject({
        ok: false,
        kind: "error",
        reason: expect.stringMatching(/added it again/u),
      });
      network.failing = { operation: "remove", error: new SystoleError("ADDRESS_FAILED", "EPERM") };
      expect(await agent.stop(VIP, signal)).toEqual({ ok: false, kind: "error", reason: "EPERM" });
    });

    it("succeeds if the interface disappears meanwhile", async () => {
      network.held = [held()];
      network.failing = {
        operation: "remove",
        get error() {
          network.held = [];
          return new SystoleError("INTERFACE_NOT_FOUND", "gone");
        },
      };
      expect(await agent.stop(VIP, signal)).toEqual(stopped);
    });
  });

  describe("status", () => {
    it("reports running while the address is on its interface", async () => {
      expect(await agent.status(VIP, signal)).toEqual(stopped);
      network.held = [held({ interface: "eth1" })];
      expect(await agent.status(resource("10.0.0.100"), signal)).toEqual(running);
      network.held = [held()];
      expect(await agent.status(VIP, signal)).toEqual(running);
    });

    it("reports a failure if the address was moved to another interface, except loopback", async () => {
      network.held = [held({ interface: "eth1" })];
      const reason = expect.stringMatching(/moved 10\.0\.0\.100 from eth0 to eth1/u);
      expect(await agent.status(VIP, signal)).toEqual(broken(reason));
      network.held = [held({ interface: "lo" })];
      expect(await agent.status(VIP, signal)).toEqual(stopped);
    });

    it("reports a failure if the interface is down or another host has the address", async () => {
      network.held = [held()];
      network.interfaces = [fakeInterface("eth0", { up: false })];
      expect(await agent.status(VIP, signal)).toEqual(
        broken("interface eth0 is down; enable it with `ip link set eth0 up`"),
      );
      network.interfaces = [fakeInterface("eth0")];
      network.held = [held({ duplicate: true })];
      expect(await agent.status(VIP, signal)).toEqual(broken(expect.stringMatching(/another host uses/u)));
    });
  });

  describe("announce", () => {
    it("announces the address again", async () => {
      network.held = [held()];
      expect(await agent.announce(VIP, signal)).toEqual(running);
      expect(network.calls).toEqual(["announce 10.0.0.100 eth0"]);
    });

    it("does not announce an address that this node does not hold", async () => {
      expect(await agent.announce(VIP, signal)).toMatchObject({
        ok: false,
        kind: "error",
        reason: expect.stringMatching(/does not hold it/u),
      });
      expect(network.calls).toEqual([]);
    });

    it("reports the reason of a failed announcement", async () => {
      network.held = [held()];
      network.failing = { operation: "announce", error: new SystoleError("ADDRESS_FAILED", "ENETDOWN") };
      expect(await agent.announce(VIP, signal)).toEqual({ ok: false, kind: "error", reason: "ENETDOWN" });
    });
  });

  describe("validate", () => {
    it("reports no problem for an address that this node can hold", async () => {
      expect(await agent.validate(VIP, signal)).toEqual([]);
      network.setRoute("10.0.0.100", { interface: "eth0", onLinkPrefixLength: 24 });
      expect(await agent.validate(resource("10.0.0.100"), signal)).toEqual([]);
      network.setRoute("10.0.0.100", undefined);
      network.held = [held()];
      expect(await agent.validate(resource("10.0.0.100"), signal)).toEqual([]);
    });

    it.each([
      ["10.0.0.100/24/eth9", /no interface eth9/u],
      ["10.0.0.100/33", /prefix length/u],
      ["10.0.0.100", /is in the network/u],
    ])("names the problem of %s", async (text, problem) => {
      expect(await agent.validate(resource(text), signal)).toEqual([expect.stringMatching(problem)]);
    });

    it("asks for the prefix length if it does not follow from the interface", async () => {
      const parameters = { ip: "10.0.0.100", nic: "eth0" };
      network.setRoute("10.0.0.100", { interface: "eth1", onLinkPrefixLength: 24 });
      expect(await agent.validate({ name: "r", args: [], parameters }, signal)).toEqual([
        expect.stringMatching(/eth0 is not in the network of 10\.0\.0\.100/u),
      ]);
    });
  });
});
