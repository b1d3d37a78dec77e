import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import { EMPTY_RECORD, textMessage, type EngineEvent, type PolicyOutput } from "../../ports/index.js";
import { RecordKeeper } from "./record-keeper.js";
import { stepAmong } from "./testkit/keepers.js";

class One {
  readonly outputs: PolicyOutput[] = [];
  readonly keeper: RecordKeeper;

  constructor(restored: unknown, self = "alpha") {
    const emit = (output: PolicyOutput): void => void this.outputs.push(output);
    this.keeper = new RecordKeeper({ self, restored, timeoutMs: 2000, emit, judge: (change) => change });
    stepAmong(this.keeper, undefined, [], 0);
  }

  events(): readonly EngineEvent[] {
    return this.outputs.flatMap((output) => (output.kind === "event" ? [output.event] : []));
  }
}

/** The saved state of a node that has recorded changes. */
function saved(): Record<string, unknown> {
  const { keeper } = new One(undefined);
  keeper.change({ kind: "mode", node: "bravo", mode: "standby" }, 1);
  keeper.change({ kind: "wish", wish: { kind: "move", group: "web", node: "bravo", forMs: 100 } }, 1);
  stepAmong(keeper, "alpha", [], 1);
  return JSON.parse(JSON.stringify(keeper.persisted())) as Record<string, unknown>;
}

describe("the saved cluster state", () => {
  it("is restored when it is complete, and not saved again", () => {
    const state = saved();
    const one = new One(state);
    expect(one.keeper.record()).toMatchObject({ version: 2, by: "alpha", modes: { bravo: "standby" } });
    expect(one.keeper.persisted()).toBe(state);
    expect(one.events()).toEqual([]);
  });

  it("is ignored when a part is damaged, which an event reports", () => {
    const whole = saved();
    for (const name of ["record", "line", "applied", "saidIn"]) {
      const one = new One({ ...whole, [name]: "torn" });
      expect(one.keeper.record()).toEqual(EMPTY_RECORD);
      expect(one.events()).toMatchObject([{ name: "record.unusable", level: "warn" }]);
    }
  });

  it("never causes an exception, whatever it contains", async () => {
    await fc.assert(
      fc.property(fc.jsonValue(), fc.constantFrom(...Object.keys(saved())), (value, name) => {
        for (const restored of [value, { ...saved(), [name]: value }]) {
          const { keeper } = new One(restored);
          expect([0, 2]).toContain(keeper.record().version);
        }
      }),
    );
  });

  it("may be missing, without an event", () => {
    expect(new One(undefined).outputs).toEqual([]);
  });

  it("is kept on the disk and not overwritten when a later version has written it", () => {
    const later = { schema: 2, version: 7, by: "bravo", something: "else" };
    const one = new One(later);
    const ticket = one.keeper.change({ kind: "mode", node: "bravo", mode: "standby" }, 1);
    stepAmong(one.keeper, "alpha", [], 1);
    expect(one.keeper.outcome(ticket)).toMatchObject({
      ok: false,
      reason: expect.stringMatching("must be updated"),
    });
    expect(one.keeper.persisted()).toBe(later);
    expect(one.events()).toMatchObject([{ name: "record.unusable" }]);
  });
});

describe("a cluster state from another node", () => {
  function received(record: string): One {
    const one = new One(undefined);
    const stamp = { version: 7, by: "bravo" };
    one.keeper.heard("bravo", { stamp, status: { saved: stamp, isFailing: false } });
    for (const nowMs of [10, 20])
      one.keeper.delivered("bravo", textMessage({ t: "systole_record", is: "record", record }), nowMs);
    return one;
  }

  it("is refused when a later version has written it, and not overwritten even if that node dies", () => {
    const one = received(JSON.stringify({ schema: 2, version: 7, by: "bravo" }));
    expect(one.events()).toMatchObject([
      {
        name: "record.refused",
        level: "error",
        fields: { from: "bravo", why: expect.stringMatching("updated") },
      },
    ]);
    const ticket = one.keeper.change({ kind: "mode", node: "bravo", mode: "standby" }, 30);
    stepAmong(one.keeper, "alpha", [], 30);
    expect(one.keeper.outcome(ticket)).toMatchObject({ ok: false });
    expect(one.keeper.stamp().version).toBe(0);
  });

  it("is ignored and overwritten when it is damaged", () => {
    const one = received('{"schema":1,"record":');
    expect(one.events()).toMatchObject([{ name: "record.refused" }]);
    one.keeper.change({ kind: "mode", node: "bravo", mode: "standby" }, 30);
    stepAmong(one.keeper, "alpha", [], 30);
    expect(one.keeper.stamp()).toEqual({ version: 8, by: "alpha" });
  });
});
