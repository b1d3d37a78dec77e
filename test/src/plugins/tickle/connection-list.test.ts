import { MAX_LISTED_CONNECTIONS } from "@systole/core/ports";
import { describe, expect, it } from "vitest";
import { machine } from "../../../../daemon/src/testkit/real-machine.js";
import {
  changesBetween,
  type ConnectionList,
  KEPT_AFTER_STOP_MS,
  LastingConnections,
  withChanges,
} from "../../../../plugins/tickle/src/connection-list.js";
import { CONFIRM_EVERY_MS, ListSender, type Update } from "../../../../plugins/tickle/src/list-sender.js";

type Written = Record<string, readonly string[]>;

const listOf = (written: Written): ConnectionList =>
  new Map(Object.entries(written).map(([resource, all]) => [resource, new Set(all)]));
const many = (count: number): string[] => Array.from({ length: count }, (_, index) => String(index));

async function listAfter(looks: readonly Written[], everyMs = 2000): Promise<ConnectionList> {
  const lasting = new LastingConnections(machine);
  for (const [index, found] of looks.entries())
    await lasting.look(new Map(Object.entries(found)), index * everyMs);
  return lasting.list;
}

describe("the list", () => {
  it("has a connection from its second look until it has ended", async () => {
    const looks = [{ ip: ["a", "b"] }, { ip: ["a", "c"] }, { ip: ["c", "d"] }, { ip: ["e"] }];
    expect(await Promise.all([1, 2, 3, 4].map((count) => listAfter(looks.slice(0, count))))).toEqual(
      [{}, { ip: ["a"] }, { ip: ["c"] }, {}].map((one) => listOf(one as Written)),
    );
  });

  it("keeps those of a resource that has stopped for a while", async () => {
    const looks = [{ ip: ["a"] }, { ip: ["a"] }, {}];
    expect(await listAfter([...looks, {}], KEPT_AFTER_STOP_MS / 2 - 1)).toEqual(listOf({ ip: ["a"] }));
    expect((await listAfter(looks, KEPT_AFTER_STOP_MS)).size).toBe(0);
  });

  it("has one limit for all resources, which a copy enforces too", async () => {
    const found = { one: many(MAX_LISTED_CONNECTIONS - 1), two: many(5) };
    const list = await listAfter([found, found]);
    expect([...list.values()].map(({ size }) => size)).toEqual([MAX_LISTED_CONNECTIONS - 1, 1]);
    expect(() => withChanges(list, [{ resource: "two", added: ["x"], removed: [] }])).toThrow(/at most/);
  });

  it("is copied by its changes", () => {
    const [before, after] = [
      listOf({ a: ["1", "2"], b: ["3"], c: ["4"] }),
      listOf({ a: ["2", "5"], c: ["4"], d: ["6"] }),
    ];
    expect(withChanges(before, changesBetween(before, after))).toEqual(after);
  });
});

/** Offers each list a second after the last. Returns what was sent, and in which second. */
async function sentFor(
  lists: readonly Written[],
  answer: (second: number) => boolean | "fails" = () => true,
) {
  const sent: (Update & { second: number })[] = [];
  let second = 0;
  const sender = new ListSender(machine.system, async (update) => {
    sent.push({ ...update, second });
    const value = answer(second);
    return value === "fails"
      ? { node: "b", ok: false, code: "silent", reason: "" }
      : { node: "b", ok: true, value };
  });
  for (; second < lists.length; second += 1) await sender.offer(listOf(lists[second] ?? {}), second * 1000);
  return sent;
}

describe("a peer gets", () => {
  const always = (seconds: number, list: Written): Written[] => Array.from({ length: seconds }, () => list);

  it("nothing from a node without connections", async () => {
    expect(await sentFor(always(60, {}))).toEqual([]);
  });

  it("only changes, and now and then a confirmation", async () => {
    const sent = await sentFor([{ ip: ["a", "b"] }, ...always(15, { ip: ["b", "c"] })]);
    expect(sent).toMatchObject([
      { second: 0, base: undefined, changes: [{ added: ["a", "b"], removed: [] }] },
      { second: 1, base: sent[0]?.version, changes: [{ added: ["c"], removed: ["a"] }] },
      { second: 1 + CONFIRM_EVERY_MS / 1000, base: sent[1]?.version, changes: [] },
    ]);
  });

  it("the whole list when it has lost its copy", async () => {
    const sent = await sentFor([{ ip: ["a"] }, ...always(2, { ip: ["a", "b"] })], (second) => second !== 1);
    expect(sent[2]).toMatchObject({ base: undefined, changes: [{ added: ["a", "b"] }] });
  });

  it("ever fewer calls if it lacks the plugin", async () => {
    const sent = await sentFor(always(200, { ip: ["a"] }), () => "fails");
    expect(sent.map(({ second }) => second)).toEqual([0, 1, 3, 7, 15, 31, 63, 123, 183]);
  });
});
