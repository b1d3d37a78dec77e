// Malformed and hostile frames from a node that has the cluster's key: they must neither stop the state machine nor cause endless answers.
import { textField, textMessage, type MembershipOutput } from "@systole/sdk";
import * as fc from "fast-check";
import { expect, test } from "vitest";
import { swim } from "./swim.js";
import { CONTENT_KINDS } from "./frames.js";

const TIMINGS = {
  keepaliveMs: 100,
  warnMs: 300,
  deadMs: 1000,
  initialDeadMs: 2000,
  pingDeadMs: 1000,
  maxRetransmitDelayMs: 250,
};

function member(nodes = ["alpha", "bravo", "charlie"]) {
  return swim({ helpers: 3, patience: 3 }).create({
    self: "alpha",
    nodes,
    pingNodes: [],
    media: ["eth0"],
    timings: TIMINGS,
    hopFudge: 1,
    generation: 1,
    uuid: new Uint8Array(16),
    seed: 1,
    published: {},
  });
}

const name = fc.constantFrom("alpha", "bravo", "charlie", "nobody", "", "%", "__proto__");
const count = fc.oneof(
  fc.constantFrom("0", "1", "2", "zzzzzzzzzz", "-1", "x y", ""),
  fc.string({ maxLength: 12 }),
);
const entry = fc
  .tuple(name, fc.constantFrom("u", "a", "d", "l", "?"), count, count, count, count, name)
  .map((parts) => parts.join(":"));
const frame = fc.record({
  swim: fc.constantFrom(...CONTENT_KINDS, "nothing"),
  src: name,
  dest: name,
  life: count,
  frame: count,
  no: count,
  of: fc.oneof(name, entry),
  "of-life": count,
  only: name,
  sums: fc.oneof(count, entry),
  rumours: fc.array(entry, { maxLength: 5 }).map((entries) => entries.join(";")),
  "b.0.systole": fc.string(),
});

const sentMessages = (outputs: readonly MembershipOutput[]) =>
  outputs.filter(({ kind }) => kind === "message.send");

test("accepts any frame, and answers with a limited number of frames", async () => {
  const any = fc.property(fc.array(frame, { maxLength: 30 }), (frames) => {
    const machine = member();
    let nowMs = 0;
    machine.step({ kind: "tick" }, nowMs, 0);
    for (const fields of frames) {
      nowMs += 20;
      const message = textMessage({ t: "status", ...fields });
      const outputs = machine.step({ kind: "message.received", link: "eth0", message }, nowMs, nowMs);
      expect(sentMessages(outputs).length).toBeLessThan(60);
      expect(machine.view().map((node) => node.name)).toEqual(["alpha", "bravo", "charlie"]);
    }
    expect(machine.deadline()).toBeGreaterThan(nowMs - TIMINGS.keepaliveMs);
  });
  await expect(fc.assert(any, { numRuns: 300 })).resolves.toBeUndefined();
});

test("refuses more than 2000 nodes", () => {
  const nodes = Array.from({ length: 2001 }, (_, index) => `n${index}`);
  expect(() => member(nodes)).toThrow("2001 nodes are too many: swim supports up to 2000");
});

test("sends its own name in every frame, and reports a node with another protocol", () => {
  const machine = member();
  const outputs = machine.step({ kind: "tick" }, 0, 0);
  const sent = sentMessages(outputs).flatMap((output) => ("message" in output ? [output.message] : []));
  expect(new Set(sent.map((message) => textField(message, "src")))).toEqual(new Set(["alpha"]));
  const message = textMessage({ t: "status", src: "bravo", seq: "1", hg: "1", ts: "1" });
  machine.step({ kind: "message.received", link: "eth0", message }, 10, 10);
  expect(machine.problems?.()).toEqual([
    "bravo uses another membership protocol on eth0; set `membership: swim` on all nodes",
  ]);
});
