// The majority without a memory, and the configuration of the plugin.
import {
  ClusterAccess,
  Quorum,
  type QuorumAnswer,
  type QuorumQuestion,
  type Voting,
  type WitnessRegister,
} from "@systole/sdk";
import {
  contractFor,
  MemoryQuorum,
  MemoryWitness,
  runCase,
  service,
  TestHost,
  type QuorumSubject,
  type SubjectSource,
} from "@systole/sdk/testkit";
import { describe, expect, it } from "vitest";
import plugin from "./index.js";
import { Majority } from "./majority.js";

const THREE = ["master", "cluster1", "cluster2"];

function ask(nodes: readonly string[], alive: readonly string[]) {
  return new Majority().ask({ self: alive[0] ?? "", nodes, alive }, new AbortController().signal);
}

describe("a majority", () => {
  it.each<readonly [string, readonly string[], readonly string[], string]>([
    ["two of three", THREE, ["master", "cluster2"], "granted"],
    ["one of three", THREE, ["cluster1"], "denied"],
    ["one of two", ["master", "cluster1"], ["master"], "denied"],
    ["both of two", ["master", "cluster1"], ["master", "cluster1"], "granted"],
    ["half of four", [...THREE, "cluster3"], ["master", "cluster1"], "denied"],
    ["a single node", ["master"], ["master"], "granted"],
    ["an unknown node does not count", THREE, ["master", "joined-later"], "denied"],
    ["a repeated name counts once", THREE, ["master", "master"], "denied"],
  ])("%s", async (_name, nodes, alive, kind) => {
    expect((await ask(nodes, alive)).kind).toBe(kind);
  });
});

describe("with twoNodes", () => {
  const live = new AbortController().signal;
  const answers = async (twoNodes: unknown, isCutOff: boolean) => {
    const silent: Quorum = { ask: async () => ({ kind: "unreachable", reason: "no answer" }) };
    const services = [service(Quorum, silent), service(ClusterAccess, {} as ClusterAccess)];
    const host = await TestHost.boot(plugin, { config: { twoNodes, tieBreaker: "lowest" }, services });
    const alone = async (count: number) => {
      const nodes = ["z", "a", "b", "c"].slice(0, count);
      return (await host.get(Quorum, "majority").ask({ self: "z", nodes, alive: ["z"], isCutOff }, live))
        .kind;
    };
    return Promise.all([1, 2, 3, 4].map(alone));
  };

  it("one of two nodes may serve alone, and one of more may not", async () => {
    expect(await answers("serve", false)).toEqual(["granted", "granted", "denied", "denied"]);
  });

  it("one of two needs a link, or the answer of the other quorum", async () => {
    const expected = ["granted", "unreachable", "denied", "denied"];
    expect(await answers("serve", true)).toEqual(expected);
    expect(await answers({ quorum: "ping" }, false)).toEqual(expected);
  });
});

describe("the voters of the record", () => {
  const witnesses = [{ name: "witness one" } as WitnessRegister];
  const [any, tie, pair, only] = (["any", "tie", "pair", "only"] as const).map((witnessRole) => ({
    witnesses,
    witnessRole,
  }));
  const other = { quorum: "other" };

  it.each<readonly [object, Voting | undefined, Voting | undefined]>([
    [{}, undefined, {}],
    [{ weights: { a: 2 }, tieBreaker: ["b"] }, undefined, { weights: { a: 2 }, tieBreaker: ["b"] }],
    [{ lastManStanding: true, tieBreaker: "lowest" }, undefined, { shrinks: true, tieBreaker: "lowest" }],
    [{ tieBreaker: other }, undefined, {}],
    [{ tieBreaker: other }, any, tie],
    [{ tieBreaker: other }, only, only],
    [{ tieBreaker: other, waitForAll: true }, any, tie],
    [{ twoNodes: "serve", tieBreaker: "lowest" }, undefined, { splitsInTwo: true, tieBreaker: "lowest" }],
    [{ twoNodes: "serve", tieBreaker: other }, any, { ...tie, splitsInTwo: true }],
    [{ twoNodes: "serve", tieBreaker: other }, only, only],
    [{ twoNodes: other }, undefined, { splitsInTwo: true }],
    [{ twoNodes: other, tieBreaker: "lowest" }, any, { ...pair, tieBreaker: "lowest" }],
    [{ twoNodes: other, tieBreaker: other }, any, tie],
  ])("follow from %j, where the other quorum has %j", async (config, voting, expected) => {
    const quorum: Quorum = { ask: async () => ({ kind: "denied" }), ...(voting && { voting }) };
    const cluster = { watch: () => () => undefined } as unknown as ClusterAccess;
    const services = [service(Quorum, quorum), service(ClusterAccess, cluster)];
    const host = await TestHost.boot(plugin, { config, services });
    expect(host.get(Quorum, "majority").voting).toEqual(expected);
    await host.stop();
  });
});

describe("exactly half of the votes", () => {
  const TWO = ["master", "cluster1"];
  const question = (alive: readonly string[], self = alive[0] ?? ""): QuorumQuestion => ({
    self,
    nodes: TWO,
    alive,
  });
  const live = new AbortController().signal;

  it("win only with the node that breaks the tie", async () => {
    const host = await TestHost.boot(plugin, { config: { tieBreaker: ["cluster1"] } });
    const quorum = host.get(Quorum, "majority");
    expect(await quorum.ask(question(["cluster1"]), live)).toEqual({ kind: "granted" });
    expect(await quorum.ask(question(["master"]), live)).toEqual({ kind: "denied" });
  });

  it("are decided by another quorum, which is asked again when all nodes are back", async () => {
    const witness = new MemoryWitness();
    const device = new MemoryQuorum(witness);
    const nodes = await Promise.all(
      [1, 2].map(async () => {
        const config = { tieBreaker: { quorum: "witness" } };
        return TestHost.boot(plugin, { config, services: [service(Quorum, device)] });
      }),
    );
    const [one, other] = nodes.map((host) => host.get(Quorum, "majority"));
    expect(await one?.ask(question(["master"]), live)).toMatchObject({ kind: "granted" });
    expect(await other?.ask(question(["cluster1"]), live)).toEqual({ kind: "denied", holder: "master" });
    const asked = witness.questions.length;
    expect(await other?.ask(question(TWO, "cluster1"), live)).toEqual({ kind: "granted" });
    expect(witness.questions.length).toBe(asked);
    expect(await one?.ask(question(TWO), live)).toEqual({ kind: "granted" });
    expect(witness.questions.length).toBe(asked + 1);
  });

  it("are not enough if the other quorum cannot be reached", async () => {
    const device = { ask: async (): Promise<QuorumAnswer> => ({ kind: "unreachable", reason: "no route" }) };
    const majority = new Majority({ device });
    expect(await majority.ask(question(["master"]), live)).toEqual({
      kind: "unreachable",
      reason: "no route",
    });
  });

  it("pass the check of the other quorum on", async () => {
    const device = { ask: async (): Promise<QuorumAnswer> => ({ kind: "granted" }) };
    expect(await new Majority().check(live)).toBeUndefined();
    const silent = { ...device, check: async () => "no route" };
    expect(await new Majority({ device: silent }).check(live)).toBe("its tie-breaker fails: no route");
  });
});

describe("the quorum contract", () => {
  const contract = contractFor("quorum");
  const source: SubjectSource<QuorumSubject> = {
    open: async () => {
      const host = await TestHost.boot(plugin);
      return {
        quorum: host.get(Quorum, "majority"),
        question: { self: "master", nodes: THREE, alive: ["master", "cluster2"] },
        rival: {
          quorum: host.get(Quorum, "majority"),
          question: { self: "cluster1", nodes: THREE, alive: ["cluster1"] },
        },
      };
    },
  };
  it.each(contract.cases)("$id: $name", async (one) => {
    expect((await runCase(contract, one, source)).outcome).not.toBe("failed");
  });

  it.each([
    { tie: "master" },
    { weights: { master: -1 } },
    { weights: { master: 1.5 } },
    { tieBreaker: "highest" },
    { tieBreaker: [] },
    { tieBreaker: ["master", "master"] },
    { tieBreaker: { quorum: "majority" } },
    { tieBreaker: { quorum: "witness" }, lastManStanding: true },
    { lastManStanding: true, windowMs: 10 },
  ])("refuses %j", async (config) => {
    await expect(TestHost.boot(plugin, { config })).rejects.toMatchObject({ code: "PLUGIN_CONFIG_INVALID" });
  });
});
