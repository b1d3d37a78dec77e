// Random inputs in random order cause no exception, and the number of outputs stays bounded.
import * as fc from "fast-check";
import { expect, test } from "vitest";
import { textMessage, type NodeState, type NodeView } from "../../ports/index.js";
import { writeState } from "../whole-state.js";
import { R1Machine } from "./protocol.js";
import type { R1Input } from "./state.js";
import { group } from "./testkit/heartbeat-peer.js";

const groups = [group("web", "alpha"), group("db", "bravo"), group("__proto__", "alpha")];
const word = fc.constantFrom(
  "none",
  "local",
  "foreign",
  "all",
  "me",
  "other",
  "done",
  "shutdown",
  "standby",
  "1",
  "0",
);
const hex = fc.integer({ min: 0, max: 30 }).map((value) => value.toString(16));
const state: fc.Arbitrary<NodeState> = fc.constantFrom("init", "up", "active", "dead", "ping");

const message = fc
  .record(
    {
      t: fc.constantFrom(
        "starting",
        "resource",
        "ask_resources",
        "hb_takeover",
        "shutdone",
        "ip-request",
        "ip-request-resp",
        "stonith",
        "num_ping_nodes",
        "you_are_dead",
        "abort_giveup",
        "hbapi-clstat",
        "status",
      ),
      rsc_hold: word,
      rtype: fc.constantFrom("full", "half"),
      isstable: word,
      info: word,
      ipaddr: fc.constantFrom("web", "db", "__proto__", "nothing"),
      ok: fc.constantFrom("OK", "bad"),
      num_ping: fc.constantFrom("0", "1", "-1", "9".repeat(30)),
      from_id: fc.constantFrom("ipfail", "ccm"),
      st: fc.constantFrom("join", "dead"),
      seq: hex,
      hg: hex,
    },
    { requiredKeys: ["t"] },
  )
  .map((fields) => textMessage(fields));

const input: fc.Arbitrary<R1Input> = fc.oneof(
  fc.constant<R1Input>({ kind: "tick" }),
  fc.constant<R1Input>({ kind: "self.active" }),
  fc.record({
    kind: fc.constant("node.changed" as const),
    node: fc.constantFrom("bravo", "gateway"),
    from: state,
    to: state,
    reason: fc.constantFrom("silent", "partition-healed", "started"),
  }),
  fc.record({ kind: fc.constant("message.delivered" as const), from: fc.constant("bravo"), message }),
  fc.record({
    kind: fc.constant("group.reported" as const),
    key: fc.constantFrom("web", "db", "__proto__", "nothing"),
    state: fc.constantFrom("started" as const, "stopped" as const, "failed" as const),
  }),
  fc.record({
    kind: fc.constant("fence.reported" as const),
    node: fc.constantFrom("bravo", "nobody"),
    ok: fc.boolean(),
    reason: fc.constant(""),
  }),
  fc.record({
    kind: fc.constant("operator.requested" as const),
    id: fc.nat(1000),
    request: fc.oneof(
      fc.record({
        kind: fc.constantFrom("standby" as const, "takeover" as const),
        set: fc.constantFrom("all" as const, "local" as const, "foreign" as const),
      }),
      fc.constant({ kind: "stop" as const }),
    ),
  }),
);

function views(bravo: NodeState): readonly NodeView[] {
  return (["alpha", "bravo"] as const).map((name) => ({
    name,
    kind: "normal",
    state: name === "alpha" ? "active" : bravo,
    reason: "",
    generation: 1,
    dialect: "heartbeat",
    links: [],
    heardAtMs: undefined,
  }));
}

test("random inputs cause no exception and a bounded number of outputs", async () => {
  const step = fc.record({ input, afterMs: fc.constantFrom(0, 20, 1000, 5000, 40_000), bravo: state });
  const init = fc.record({
    failback: fc.constantFrom("on" as const, "off" as const, "legacy" as const),
    ipfail: fc.boolean(),
    fencing: fc.boolean(),
    stable: fc.boolean(),
    holding: fc.subarray(["web", "db", "nothing"]),
  });
  const property = fc.property(init, fc.array(step, { maxLength: 60 }), (chosen, steps) => {
    const nodes = ["alpha", "bravo"];
    const machine = new R1Machine({ self: "alpha", nodes, groups, keepaliveMs: 1000, ...chosen });
    let nowMs = 0;
    let unanswered: string | undefined;
    for (const { input, afterMs, bravo } of steps) {
      nowMs += afterMs;
      if (input.kind === "group.reported" && input.key === unanswered) unanswered = undefined;
      const outputs = machine.step(input, views(bravo), nowMs);
      expect(outputs.length).toBeLessThan(40);
      for (const output of outputs) {
        if (output.kind !== "group.start" && output.kind !== "group.stop") continue;
        expect(unanswered).toBeUndefined();
        expect(groups.map(({ key }) => key)).toContain(output.key);
        unanswered = output.key;
      }
      expect(machine.deadline()).toBeGreaterThan(nowMs);
      expect(JSON.stringify(writeState(machine, [])).length).toBeLessThan(5000);
      expect(machine.view().groups).toHaveLength(groups.length);
    }
  });
  await fc.assert(property, { numRuns: 400 });
});
