// Tests how heartbeat's three files become the model of the cluster, and the problems that need more than one file.
import { chmodSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, it } from "vitest";
import { machine } from "../../testkit/real-machine.js";
import { loadedFrom, makeHaDirectory, SEED_HA_CF, seedMachine } from "../../testkit/seed-files.js";
import { DEFAULT_CLIENT_ACCESS } from "./build-model.js";
import { loadConfig } from "../../testkit/load-config.js";
import type { MachineFacts } from "./machine-facts.js";

function load(
  overrides: Readonly<Record<string, string | undefined>> = {},
  facts: Partial<MachineFacts> = {},
) {
  return loadedFrom(makeHaDirectory(overrides), facts);
}

function codes(
  overrides: Readonly<Record<string, string | undefined>>,
  facts: Partial<MachineFacts> = {},
): string[] {
  return load(overrides, facts).problems.map(({ severity, code, line }) => `${line} ${severity} ${code}`);
}

describe("the seed's three files", () => {
  it("become the complete model, without problems", () => {
    const { model, problems, resources, logging } = load();
    expect(problems).toEqual([]);
    expect(model).toEqual({
      self: "master",
      nodes: ["master", "cluster1"],
      nodeAddresses: {},
      pingNodes: [{ name: "10.10.180.1", group: false }],
      timings: {
        keepaliveMs: 2000,
        warnMs: 10_000,
        deadMs: 30_000,
        initialDeadMs: 120_000,
        pingDeadMs: 30_000,
        maxRetransmitDelayMs: 250,
      },
      hopFudge: 1,
      innerSignature: true,
      compression: { traditional: false, thresholdBytes: 2048 },
      groups: [
        {
          key: "10.10.180.220/24/eth0:0",
          home: "master",
          resources: [
            { name: "10.10.180.220/24/eth0:0", agent: "ipaddr" },
            { name: "nginx", agent: "nginx" },
          ],
        },
      ],
      resources: [
        { name: "10.10.180.220/24/eth0:0", args: ["10.10.180.220/24/eth0:0"], parameters: {} },
        { name: "nginx", args: [], parameters: {} },
      ],
      failback: "on",
      ipfail: true,
      isolation: "release",
      operationTimeoutMs: expect.objectContaining({ start: 60_000, stop: 60_000, elsewhere: 5000 }),
      requestTimeoutMs: 120_000,
      clientAccess: DEFAULT_CLIENT_ACCESS,
      plugins: [
        { use: "net-linux" },
        {
          use: "transport-udp",
          with: {
            media: [
              {
                name: "ucast:eth0:10.10.180.222",
                kind: "ucast",
                interface: "eth0",
                address: "10.10.180.222",
                port: 694,
              },
            ],
          },
        },
        {
          use: "transport-ping",
          with: { nodes: [{ name: "10.10.180.1", group: false, hosts: ["10.10.180.1"] }] },
        },
        { use: "auth-classic", with: { sign: 3, keys: [{ index: 3, method: "md5", key: "Hello!" }] } },
        { use: "agent-ipaddr", with: { deadMs: 30_000, leaseMs: 26_000, guardMs: 27_800 } },
        { use: "agent-nginx" },
        { use: "api-heartbeat", with: expect.objectContaining({ builtIn: ["ipfail"], deadMs: 30_000 }) },
        { use: "auth-sealed", with: expect.objectContaining({ self: "master", mode: "off" }) },
      ],
      providers: {
        membership: "heartbeat",
        policy: "haresources",
        authenticator: "classic",
        transports: ["ucast:eth0:10.10.180.222", "ping:10.10.180.1"],
        companions: ["api-heartbeat"],
        sealer: "sealed",
        services: { network: "linux" },
      },
    });
    expect(resources).toEqual([
      { text: "10.10.180.220/24/eth0:0", resolvesTo: "native:ipaddr" },
      { text: "nginx", resolvesTo: "native:nginx" },
    ]);
    expect(logging).toEqual({
      logFile: "/var/log/ha-log",
      debugFile: "/var/log/ha-debug",
      logFacility: "local0",
      debugLevel: 0,
    });
  });

  it("are also valid on cluster1, whose own address is in the `ucast` line", () => {
    const { model, problems } = load({}, { hostname: () => "CLUSTER1" });
    expect(problems).toEqual([]);
    expect(model?.self).toBe("cluster1");
  });
});

describe("compression in ha.cf", () => {
  it("is converted to bytes", () => {
    const { model, problems } = load({
      "ha.cf": `${SEED_HA_CF}traditional_compression on\ncompression_threshold 5\ncompression zlib\n`,
    });
    expect(problems).toEqual([]);
    expect(model?.compression).toEqual({ traditional: true, thresholdBytes: 5120 });
  });
});

describe("the plugins of the model", () => {
  it("are those that the settings and resources need", () => {
    const made = makeHaDirectory({
      "ha.cf":
        "bcast eth0\nmcast eth0 239.0.0.1 694 1 0\nnode master\nnode other\nauto_failback off\nenv site=a\n",
      haresources: "master Dummy::one lsb:web\n",
    });
    made.write("resource.d/Dummy", "");
    chmodSync(join(made.path, "resource.d/Dummy"), 0o755);
    const facts = seedMachine();
    const { model, problems } = loadConfig(machine, {
      haDirectory: made.path,
      facts: {
        ...facts,
        isExecutableFile: (path) => path === "/nowhere/init.d/web" || facts.isExecutableFile(path),
      },
    });
    expect(problems).toEqual([]);
    expect(model?.plugins.map((plugin) => plugin.use)).toEqual([
      "net-linux",
      "transport-udp",
      "auth-classic",
      "agent-lsb",
      "api-heartbeat",
      "auth-sealed",
    ]);
    expect(model?.plugins[3]?.with).toMatchObject({
      resourceDirectory: join(made.path, "resource.d"),
      initDirectory: "/nowhere/init.d",
      environment: { HA_CURHOST: "master", HA_NICEFAILBACK: "yes", HA_site: "a", HA_auto_failback: "off" },
    });
    expect(model?.providers.transports).toEqual(["bcast:eth0", "mcast:eth0:239.0.0.1"]);
    expect(model?.resources).toEqual([
      { name: "Dummy::one", args: ["Dummy", "one"], parameters: {} },
      { name: "lsb:web", args: ["web"], parameters: {} },
    ]);
  });

  it("have the port in the name of a medium if two would have the same name", () => {
    const text =
      "mcast eth0 239.0.0.1 694 1 0\nmcast eth0 239.0.0.1 695 1 0\nnode master\nnode b\nauto_failback on\n";
    expect(load({ "ha.cf": text }).model?.providers.transports).toEqual([
      "mcast:eth0:239.0.0.1",
      "mcast:eth0:239.0.0.1:695",
    ]);
  });
});

describe("problems of several files", () => {
  const HA_CF = "bcast eth0\nnode master\nnode cluster1\nauto_failback on\n";
  it.each<[string, Record<string, string | undefined>, Partial<MachineFacts>, string[]]>([
    [
      "a node of haresources that is not in ha.cf",
      { haresources: "mastr nginx\n" },
      {},
      ["1 error haresources.node-unknown"],
    ],
    [
      "a resource without an agent",
      { haresources: "master 10.0.0.1 postfix\n" },
      {},
      ["1 error resource.not-found"],
    ],
    [
      "a missing interface of a medium",
      { "ha.cf": HA_CF.replace("eth0", "eth7") },
      {},
      ["1 warning interface.missing"],
    ],
    ["a missing serial port", { "ha.cf": `serial /dev/ttyS7\n${HA_CF}` }, {}, ["1 warning device.missing"]],
    [
      "a missing interface of an address",
      { haresources: "master 10.0.0.1/24/eth7:0\n" },
      {},
      ["1 warning interface.missing"],
    ],
    [
      "an address that belongs to this machine",
      { haresources: "master 10.0.0.1\n" },
      { isOwnAddress: (address) => address === "10.0.0.1" },
      ["1 warning address.own"],
    ],
    [
      "the address of a peer",
      {
        "ha.cf": "node master cluster1\nauto_failback on\nucast eth0 10.0.0.2\n",
        haresources: "master 10.0.0.2\n",
      },
      {},
      ["1 warning address.own"],
    ],
    [
      "an address that is there twice, written differently",
      { haresources: "master 10.0.0.1\ncluster1 IPaddr::10.0.0.1/24\n" },
      {},
      ["2 error haresources.address-repeated"],
    ],
    ["a machine that is not a node", {}, { hostname: () => "www" }, ["11 error node.self-missing"]],
    [
      "a cluster with only one node",
      { "ha.cf": HA_CF.replace("node cluster1\n", "") },
      {},
      ["2 warning node.alone"],
    ],
    [
      "a missing auto_failback",
      { "ha.cf": HA_CF.replace("auto_failback on\n", "") },
      {},
      ["0 warning failback.unset"],
    ],
    [
      "ipfail without ping nodes",
      { "ha.cf": `${HA_CF}respawn u /x/ipfail\n` },
      {},
      ["5 warning ipfail.no-ping"],
    ],
    [
      "ipfail with auto_failback legacy",
      { "ha.cf": SEED_HA_CF.replace("failback on", "failback legacy") },
      {},
      ["14 warning ipfail.legacy"],
    ],
    ["a ping node that is a node", { "ha.cf": `${HA_CF}ping cluster1\n` }, {}, ["5 error ping.is-node"]],
    ["contradictory times", { "ha.cf": `${HA_CF}deadtime 1\n` }, {}, ["5 error deadtime.too-short"]],
    ["a missing ha.cf", { "ha.cf": undefined }, {}, ["0 error file.missing"]],
    ["a missing authkeys", { authkeys: undefined }, {}, ["0 error file.missing"]],
    ["a missing haresources", { haresources: undefined }, {}, ["0 error file.missing"]],
  ])("reports %s", (_name, overrides, facts, expected) => {
    expect(codes(overrides, facts)).toEqual(expected);
  });

  it("are all reported, and errors prevent a model", () => {
    const { model, problems } = load({
      "ha.cf": "keepalve 1\n",
      authkeys: "auth 1\n",
      haresources: "master nothing-here\n",
    });
    expect(model).toBeUndefined();
    expect(problems.map((problem) => problem.code)).toEqual(
      [
        "medium.none",
        "node.none",
        "failback.unset",
        "directive.unknown",
        "authkeys.signer-missing",
        "resource.not-found",
      ].toSorted(
        (one, other) =>
          problems.findIndex((p) => p.code === one) - problems.findIndex((p) => p.code === other),
      ),
    );
  });

  it("do not prevent a model if they are warnings", () => {
    expect(load({ "ha.cf": HA_CF.replace("auto_failback on\n", "") }).model?.failback).toBe("legacy");
  });
});

describe("serial ports", () => {
  it("are media, named after their devices", () => {
    const { model, problems } = load({ "ha.cf": `baud 9600\nserial /dev/ttyS0\n${SEED_HA_CF}` });
    expect(problems).toEqual([]);
    expect(model?.plugins).toContainEqual({
      use: "transport-serial",
      with: { ports: [{ name: "serial:/dev/ttyS0", device: "/dev/ttyS0", baud: 9600 }] },
    });
    expect(model?.providers.transports).toEqual([
      "ucast:eth0:10.10.180.222",
      "serial:/dev/ttyS0",
      "ping:10.10.180.1",
    ]);
  });
});
