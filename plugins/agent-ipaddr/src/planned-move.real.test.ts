// Planned moves between two hosts with the network of Linux, in front of a client with a download, a kept connection and new connections. Needs root,
// and the built programs.
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import type { Answers } from "./testing/move-programs.js";
import { canMakeSegment, type HostProgram, Segment } from "./testing/segment.js";

const GUARD_MS = 700;
/** Longer than a busy machine delays a node that owns the address. */
const PATIENT_GUARD_MS = 5000;
/** For tests without connections. */
const SHORT_DRAIN_MS = 1000;
/** Longer than two moves take on a busy machine. */
const LONG_DRAIN_MS = 60_000;
/** SYSTOLE_MOVES changes the number. */
const MOVES = Number(process.env["SYSTOLE_MOVES"] ?? 3);
const stopped = { ok: true, state: "stopped" };
const running = { ok: true, state: "running" };
const pause = (ms: number): Promise<void> => new Promise((resolve) => setTimeout(resolve, ms));

describe.skipIf(!canMakeSegment).each([
  { family: "IPv4", address: "10.77.0.10", resource: "10.77.0.10/24/eth0" },
  { family: "IPv6", address: "fd77::10", resource: "fd77::10/64/eth0" },
])("a planned move of an $family address", ({ address, resource }) => {
  const segment = new Segment();
  let nodes: Record<"a" | "b", HostProgram>;

  beforeAll(async () => {
    await segment.build();
    await segment.start("a", "serve", "a");
    await segment.start("b", "serve", "b");
    nodes = {
      a: await segment.start("a", "node", String(PATIENT_GUARD_MS)),
      b: await segment.start("b", "node", String(PATIENT_GUARD_MS)),
    };
  });
  afterAll(() => segment.remove());

  it(
    "loses no request and cuts no connection",
    async () => {
      expect(await nodes.a.ask(`start ${resource}`)).toEqual(running);
      for (let move = 0; move < MOVES; move += 1) {
        const [from, to] = move % 2 === 0 ? (["a", "b"] as const) : (["b", "a"] as const);
        const client = await segment.start("c", "ask", address);
        expect(await nodes[to].ask(`warm ${resource}`)).toEqual({ ...stopped, idle: true });
        expect(await nodes[from].ask(`warm ${resource}`)).toEqual({ ...stopped, idle: true });
        expect(await nodes[to].ask(`start ${resource}`)).toEqual(running);
        const drained = nodes[from].ask(`stop ${resource}`);
        const answers = (await client.ask("end")) as Answers;
        expect(answers).toMatchObject({ missing: 0, kept: { lost: 0 }, fresh: { lost: 0 } });
        // The kept connection stays with its node, new ones go to the new owner, and never do both answer for the address.
        expect(Object.keys(answers.kept.by)).toEqual([from]);
        expect(Object.keys(answers.fresh.by)).toEqual([from, to]);
        expect(answers.owners).toEqual([segment.mac(from), segment.mac(to)]);
        expect(await drained).toEqual(stopped);
        expect(segment.rules(from)).toBe("");
        expect(segment.ip(from, "address show eth0")).not.toContain(`${address}/`);
      }
    },
    MOVES * 20_000,
  );
});

const ADDRESS = "10.77.0.10";
const RESOURCE = `${ADDRESS}/24/eth0`;
/** The steps of a planned move from `a` to `b`. */
const STEPS = [
  ["b", "warm"],
  ["a", "warm"],
  ["b", "start"],
] as const;

describe.skipIf(!canMakeSegment)("a move back while the former owner still has connections", () => {
  const segment = new Segment();
  beforeAll(() => segment.build());
  afterAll(() => segment.remove());

  it("cuts none, also if the first questions for the owner are lost", async () => {
    await segment.start("a", "serve", "a");
    await segment.start("b", "serve", "b");
    const a = await segment.start("a", "node", String(PATIENT_GUARD_MS), String(LONG_DRAIN_MS));
    const b = await segment.start("b", "node", String(PATIENT_GUARD_MS), String(LONG_DRAIN_MS));
    expect(await a.ask(`start ${RESOURCE}`)).toEqual(running);
    const first = await segment.start("c", "ask", ADDRESS);
    for (const [node, action] of [
      [b, "warm"],
      [a, "warm"],
      [b, "start"],
    ] as const)
      await node.ask(`${action} ${RESOURCE}`);
    const second = await segment.start("c", "ask", ADDRESS);
    segment.loseQuestions("b", "a");
    for (const [node, action] of [
      [a, "warm"],
      [b, "warm"],
      [a, "start"],
    ] as const)
      await node.ask(`${action} ${RESOURCE}`);
    const answers = (await Promise.all([first.ask("end"), second.ask("end")])) as Answers[];
    expect(answers.map(({ kept }) => Object.keys(kept.by))).toEqual([["a"], ["b"]]);
    for (const one of answers)
      expect(one).toMatchObject({ missing: 0, kept: { lost: 0 }, fresh: { lost: 0 } });
  });
});

describe.skipIf(!canMakeSegment)("a former owner that is frozen for longer than its guard waits", () => {
  const segment = new Segment();
  beforeAll(() => segment.build());
  afterAll(() => segment.remove());

  it("keeps the connections that it still serves", async () => {
    await segment.start("a", "serve", "a");
    await segment.start("b", "serve", "b");
    const a = await segment.start("a", "node", String(GUARD_MS));
    const b = await segment.start("b", "node", String(PATIENT_GUARD_MS));
    expect(await a.ask(`start ${RESOURCE}`)).toEqual(running);
    const client = await segment.start("c", "ask", ADDRESS);
    await b.ask(`warm ${RESOURCE}`);
    await a.ask(`warm ${RESOURCE}`);
    a.child.kill("SIGSTOP");
    await b.ask(`start ${RESOURCE}`);
    await pause(1.5 * GUARD_MS);
    a.child.kill("SIGCONT");
    expect(await client.ask("end")).toMatchObject({ missing: 0, kept: { lost: 0 }, fresh: { lost: 0 } });
    expect(await a.ask(`stop ${RESOURCE}`)).toEqual(stopped);
  });
});

describe.skipIf(!canMakeSegment)("a planned move in which a node crashes", () => {
  const segment = new Segment();
  beforeAll(() => segment.build());
  afterAll(() => segment.remove());

  it.each(STEPS.flatMap((_, index) => (["a", "b"] as const).map((dead) => ({ after: index + 1, dead }))))(
    "leaves one owner and no rules if $dead is killed after step $after",
    async ({ after, dead }) => {
      const nodes = {
        a: await segment.start("a", "node", String(GUARD_MS), String(SHORT_DRAIN_MS)),
        b: await segment.start("b", "node", String(GUARD_MS), String(SHORT_DRAIN_MS)),
      };
      const survivor = dead === "a" ? "b" : "a";
      expect(await nodes.a.ask(`start ${RESOURCE}`)).toEqual(running);
      for (const [name, action] of STEPS.slice(0, after)) await nodes[name].ask(`${action} ${RESOURCE}`);
      nodes[dead].child.kill("SIGKILL");
      const isClean = (name: "a" | "b"): boolean =>
        segment.rules(name) === "" && !segment.ip(name, "address show eth0").includes(`${ADDRESS}/`);
      await expect.poll(() => isClean(dead)).toBe(true);
      expect(await nodes[survivor].ask(`start ${RESOURCE}`)).toEqual(running);
      expect(await segment.owner(ADDRESS)).toBe(segment.mac(survivor));
      // The rules that pass connections on end by themselves.
      await expect.poll(() => segment.rules(survivor)).toBe("");
      expect(await nodes[survivor].ask(`stop ${RESOURCE}`)).toEqual(stopped);
      expect(isClean(survivor)).toBe(true);
      nodes[survivor].child.stdin?.end();
    },
  );
});
