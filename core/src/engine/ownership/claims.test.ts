import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import { EMPTY_RECORD, type RunState } from "../../ports/index.js";
import { HomeDirector } from "../home/home-director.js";
import { type Claim, compareClaims, sameClaim } from "./claim-report.js";
import { decideGroup as decide } from "./decide.js";
import type { GroupFacts } from "./group-claim.js";
import type { Peer, World } from "./world.js";

const anyClaim: fc.Arbitrary<Claim> = fc.record({
  epoch: fc.integer({ min: 0, max: 5 }),
  owner: fc.constantFrom("a", "b", "c"),
});

describe("the order of claims", () => {
  it("is total: all nodes agree on the winner", async () => {
    await fc.assert(
      fc.property(anyClaim, anyClaim, anyClaim, fc.constantFrom("a", "b", "c"), (x, y, z, home) => {
        const [xy, yx, yz, xz] = [
          compareClaims(x, y, home),
          compareClaims(y, x, home),
          compareClaims(y, z, home),
          compareClaims(x, z, home),
        ];
        expect(Math.sign(xy) + Math.sign(yx)).toBe(0);
        expect(xy > 0 && yz > 0 && xz <= 0).toBe(false);
        expect(xy === 0).toBe(sameClaim(x, y));
      }),
    );
  });
});

/** Compares only the sentence of each reason. */
function decideGroup(group: GroupFacts, around: World) {
  const director = new HomeDirector({
    record: () => EMPTY_RECORD,
    lacksRecord: () => false,
    follows: () => true,
  });
  const { claim, waiting, ...rest } = decide(group, around, director);
  return {
    ...rest,
    ...(claim !== undefined && { claim: { owner: claim.owner, why: claim.why.text } }),
    ...(waiting !== undefined && { waiting: waiting.text }),
  };
}

const WELL = { failed: false, exhausted: false, down: false, fence: false, failures: [] } as const;

const MINE: Claim = { epoch: 3, owner: "master" };
const THEIRS: Claim = { epoch: 3, owner: "cluster1" };

function facts(changes: Partial<GroupFacts> = {}): GroupFacts {
  return {
    key: "ip",
    home: "master",
    claim: MINE,
    isOld: false,
    conflict: undefined,
    secondHandAtMs: undefined,
    holders: new Set(),
    cannotStopOn: new Set(),
    failedAtMs: undefined,
    failbackDue: false,
    runningHere: false,
    reasonToMove: undefined,
    exhausted: false,
    down: undefined,
    elsewhere: undefined,
    ...changes,
  };
}

interface PeerOptions {
  readonly state?: Peer["state"];
  readonly claim?: Claim;
  readonly run?: RunState;
  readonly ready?: boolean;
  readonly failed?: boolean;
  readonly exhausted?: boolean;
  readonly pings?: number;
}

function peer({
  state = "active",
  claim = MINE,
  run = "stopped",
  ready = true,
  failed = false,
  exhausted = false,
  pings = 0,
}: PeerOptions = {}): Peer {
  const groups = new Map([["ip", { claim, state: run, ...WELL, failed, exhausted, why: undefined }]]);
  return { name: "cluster1", state, report: state === "dead" ? undefined : { ready, pings, groups } };
}

function world(changes: Partial<World> = {}): World {
  return {
    self: "master",
    order: ["master", "cluster1"],
    failback: "on",
    ipfail: true,
    active: true,
    leaving: false,
    pings: 0,
    behindSinceMs: undefined,
    keepaliveMs: 100,
    hasHeardNoPeer: false,
    elsewhereAgainMs: 3000,
    peers: [peer()],
    rivals: new Set<string>(),
    mustBeFenced: new Set(),
    standing: { rule: "in-company", serves: true, take: "yes", why: "", missing: [] },
    nowMs: 10_000,
    ...changes,
  };
}

describe("starting a group", () => {
  it("requires this node's claim, confirmed by every living node, and that all of them have stopped the group", () => {
    expect(decideGroup(facts(), world())).toEqual({ wish: "run" });
    const waits = (options: PeerOptions) => decideGroup(facts(), world({ peers: [peer(options)] }));
    expect(waits({ run: "stopping" })).toMatchObject({
      wish: "stop",
      waiting: expect.stringContaining("has not stopped it"),
    });
    expect(waits({ run: "unknown" })).toMatchObject({ wish: "stop" });
    expect(waits({ claim: { epoch: 2, owner: "cluster1" } })).toMatchObject({
      waiting: expect.stringContaining("new owner"),
    });
    expect(
      decideGroup(facts(), world({ peers: [{ name: "cluster1", state: "active", report: undefined }] })),
    ).toMatchObject({
      wish: "stop",
    });
  });

  it("does not wait for dead nodes, unless they must be fenced", () => {
    const peers = [peer({ state: "dead" })];
    expect(decideGroup(facts(), world({ peers }))).toEqual({ wish: "run" });
    expect(decideGroup(facts(), world({ peers, mustBeFenced: new Set(["cluster1"]) }))).toMatchObject({
      wish: "stop",
    });
  });

  it("waits for the fence of every silent node if the claim is older than this node's restart", () => {
    const peers = [peer({ state: "dead" })];
    const start = (isOld: boolean) =>
      decideGroup(facts({ isOld }), world({ peers, rivals: new Set(["cluster1"]) }));
    expect(start(false)).toEqual({ wish: "run" });
    expect(start(true)).toEqual({
      wish: "stop",
      waiting: "cluster1 must be fenced first, because it may have started the group meanwhile",
    });
  });

  it("renews an old claim first, because the confirmation of a peer may be as old as the claim", () => {
    expect(decideGroup(facts({ isOld: true }), world())).toEqual({ renews: true, wish: "stop" });
    expect(decideGroup(facts({ isOld: true, runningHere: true }), world())).toEqual({ wish: "run" });
  });

  it("renews after a partition only when the reports that were held up on their way have arrived", () => {
    const peers = [{ ...peer(), currentFromMs: 5200 }];
    const at = (nowMs: number) => decideGroup(facts({ isOld: true }), world({ peers, nowMs }));
    expect(at(5000)).toEqual({
      wish: "stop",
      waiting: "cluster1 is reachable again, and may have taken it over",
      againAtMs: 5200,
    });
    expect(at(5200)).toEqual({ renews: true, wish: "stop" });
  });

  it("does not renew a claim while a peer runs the group", () => {
    const peers = [peer({ run: "started" })];
    expect(decideGroup(facts({ isOld: true }), world({ peers })).renews).toBeUndefined();
  });

  it("is refused after an operator's move if the silent owner may still run it and this node may not take over", () => {
    const standing = {
      rule: "frozen",
      serves: true,
      take: "no",
      why: "it takes nothing",
      missing: [],
    } as const;
    const peers = [peer({ state: "dead" })];
    const start = (holders: readonly string[]) =>
      decideGroup(facts({ holders: new Set(holders) }), world({ peers, standing }));
    expect(start(["cluster1"])).toEqual({
      wish: "stop",
      waiting: "cluster1 may still run it, and it takes nothing",
    });
    expect(start([])).toEqual({ wish: "run" });
  });

  it("is refused until the node is active", () => {
    expect(decideGroup(facts(), world({ active: false }))).toMatchObject({ wish: "stop" });
  });
});

describe("a group that fails repeatedly on its node", () => {
  const failing = facts({
    runningHere: true,
    reasonToMove: "nginx failed 3 times on this node",
    exhausted: true,
  });

  it("moves to a node on which it has not reached its failure limit", () => {
    expect(decideGroup(failing, world()).claim).toEqual({ owner: "cluster1", why: failing.reasonToMove });
  });

  it("stays when it has reached the limit on every node, and says so", () => {
    const decision = decideGroup(failing, world({ peers: [peer({ exhausted: true })] }));
    expect(decision).toEqual({ wish: "run", waiting: "it failed too often on cluster1 too" });
  });

  it("does not return to its home node while it has reached the limit there", () => {
    const homesick = facts({ home: "cluster1", runningHere: true, failbackDue: true });
    expect(decideGroup(homesick, world()).claim?.owner).toBe("cluster1");
    expect(decideGroup(homesick, world({ peers: [peer({ exhausted: true })] })).claim).toBeUndefined();
  });

  it("is taken over from a dead owner even if it has reached the limit here, when there is no better node", () => {
    const orphan = facts({ claim: THEIRS, exhausted: true });
    expect(decideGroup(orphan, world({ peers: [peer({ state: "dead" })] })).claim?.owner).toBe("master");
  });

  it("stays stopped on every node when its on-fail is stop, even if its owner dies", () => {
    const down = facts({ claim: THEIRS, down: "its on-fail is stop" });
    expect(decideGroup(down, world({ peers: [peer({ state: "dead" })] }))).toEqual({
      wish: "stop",
      waiting: "its on-fail is stop",
    });
  });
});

describe("a claim for this node", () => {
  const theirs = facts({ claim: THEIRS });

  it.each<readonly [string, GroupFacts, Partial<World>, string | undefined]>([
    ["the owner lives", theirs, { peers: [peer({ claim: THEIRS, run: "started" })] }, undefined],
    ["the owner is dead", theirs, { peers: [peer({ state: "dead" })] }, "cluster1 is offline"],
    [
      "the owner is dead and not fenced",
      theirs,
      { peers: [peer({ state: "dead" })], mustBeFenced: new Set(["cluster1"]) },
      undefined,
    ],
    ["it failed there", theirs, { peers: [peer({ claim: THEIRS, failed: true })] }, "it failed on cluster1"],
    [
      "the owner is leaving and hands the group over itself",
      theirs,
      { peers: [peer({ claim: THEIRS, ready: false })] },
      undefined,
    ],
    [
      "the owner has restarted",
      theirs,
      { peers: [peer({ claim: { epoch: 0, owner: undefined }, ready: false, state: "up" })] },
      "cluster1 has restarted",
    ],
    ["the group was never claimed", facts({ claim: { epoch: 0, owner: undefined } }), {}, "first start"],
    ["this node is leaving", theirs, { peers: [peer({ state: "dead" })], leaving: true }, undefined],
    [
      "the start failed here a moment ago",
      facts({ claim: THEIRS, failedAtMs: 9_000 }),
      { peers: [peer({ state: "dead" })] },
      undefined,
    ],
  ])("%s", (_name, group, changes, why) => {
    const expected = why === undefined ? undefined : { owner: "master", why };
    expect(decideGroup(group, world(changes)).claim).toEqual(expected);
  });
});

describe("a claim for another node", () => {
  const running = facts({ runningHere: true });

  it.each<readonly [string, GroupFacts, Partial<World>, boolean]>([
    ["the group runs here without problems", running, {}, false],
    ["this node is leaving", running, { leaving: true }, true],
    [
      "this node is leaving and there is no other node",
      running,
      { leaving: true, peers: [peer({ state: "dead" })] },
      false,
    ],
    ["the start failed here", facts({ failedAtMs: 9_999 }), {}, true],
    [
      "the other node has reached more ping nodes for two keepalives",
      running,
      { behindSinceMs: 9_000, peers: [peer({ pings: 1 })] },
      true,
    ],
    [
      "the other node has reached more ping nodes for a moment only",
      running,
      { behindSinceMs: 9_900, peers: [peer({ pings: 1 })] },
      false,
    ],
    [
      "the other node reaches more ping nodes, but ipfail is off",
      running,
      { behindSinceMs: 9_000, peers: [peer({ pings: 1 })], ipfail: false },
      false,
    ],
    ["failback is due", facts({ home: "cluster1", failbackDue: true, runningHere: true }), {}, true],
    [
      "failback is due, but the home node reaches fewer ping nodes",
      facts({ home: "cluster1", failbackDue: true, runningHere: true }),
      { pings: 1 },
      false,
    ],
  ])("%s", (_name, group, changes, hands) => {
    expect(decideGroup(group, world(changes)).claim?.owner).toBe(hands ? "cluster1" : undefined);
  });
});

describe("a group that runs on two nodes after a partition", () => {
  const conflict = { claim: { epoch: 4, owner: "cluster1" }, sinceMs: 9_900 };
  const both = facts({ runningHere: true, conflict });

  it("stays with the higher claim, unless this is its home node and failback is on", () => {
    expect(decideGroup(both, world({ failback: "off" })).yieldTo).toEqual(conflict.claim);
    expect(decideGroup(both, world()).claim?.owner).toBe("master");
    expect(decideGroup(facts({ ...both, home: "cluster1" }), world()).yieldTo).toEqual(conflict.claim);
  });

  it("waits a bounded time for this node's ping nodes to answer again", () => {
    expect(decideGroup(both, world({ behindSinceMs: 9_900 }))).toMatchObject({
      wish: "run",
      againAtMs: 10_400,
    });
    expect(decideGroup(both, world({ behindSinceMs: 9_900, nowMs: 10_400 })).yieldTo).toEqual(conflict.claim);
  });
});

it("a higher claim for another node stops the group here", () => {
  expect(
    decideGroup(facts({ claim: THEIRS, runningHere: true }), world({ peers: [peer({ claim: THEIRS })] })),
  ).toMatchObject({
    wish: "stop",
  });
});
