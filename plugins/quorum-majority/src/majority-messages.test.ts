// The format of messages and stored ballots: everything is read back unchanged, and invalid text is ignored.
import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import {
  type Ballot,
  type Electorate,
  parseBallot,
  parseMessage,
  textOf,
  type MajorityMessage,
} from "./majority-messages.js";

const name = fc.oneof(
  fc.constantFrom("alpha", "bravo", "__proto__", "näher"),
  fc.string({ minLength: 1, maxLength: 9 }),
);
const electorate: fc.Arbitrary<Electorate> = fc.record({
  number: fc.integer({ min: 1, max: 1_000_000 }),
  votes: fc.uniqueArray(fc.tuple(name, fc.nat(1000)), { minLength: 1, maxLength: 6, selector: ([key]) => key }).map((all) => new Map(all)), // prettier-ignore
});
const ballot: fc.Arbitrary<Ballot> = fc.record({
  settled: fc.option(electorate, { nil: undefined }),
  open: fc.array(electorate, { maxLength: 4 }),
});
const id = fc.uuid();
const believedForMs = fc.nat(60_000);
const message: fc.Arbitrary<MajorityMessage> = fc.oneof(
  fc.record({ op: fc.constant("ask" as const), id, side: fc.array(name, { maxLength: 5 }), believedForMs }),
  fc.record({ op: fc.constant("answer" as const), id, ballot, seenAll: fc.boolean(), life: id }),
  fc.record({
    op: fc.constant("try" as const),
    id,
    believedForMs,
    attempt: fc.record({ electorate, over: ballot, lives: fc.array(id, { maxLength: 5 }) }),
  }),
  fc.record({ op: fc.constant("accepted" as const), id }),
  fc.record({ op: fc.constant("settled" as const), electorate }),
);

describe("a message to another node", () => {
  it("is encoded in ASCII and read back unchanged", async () => {
    await fc.assert(
      fc.property(message, (sent) => {
        const text = textOf(sent);
        expect(text).toMatch(/^[\x20-\x7f]*$/);
        expect(parseMessage(text)).toEqual(sent);
      }),
      { numRuns: 300 },
    );
  });

  it("has ballots that are read back unchanged", async () => {
    await fc.assert(
      fc.property(ballot, (stored) => {
        expect(parseBallot(textOf(stored))).toEqual(stored);
      }),
      { numRuns: 100 },
    );
  });

  it("is ignored if it is any other text", async () => {
    await fc.assert(
      fc.property(fc.oneof(fc.string(), fc.json()), (text) => {
        expect(parseMessage(text)).toBeUndefined();
      }),
      { numRuns: 300 },
    );
  });

  it.each([
    `{"op":"ask","id":"","side":[],"believedForMs":1}`,
    `{"op":"ask","id":"a","side":["alpha"],"believedForMs":-1}`,
    `{"op":"ask","id":"a","side":[""],"believedForMs":1}`,
    `{"op":"answer","id":"a","ballot":{"open":[]}}`,
    `{"op":"answer","id":"a","ballot":{"open":[{"number":0,"votes":[["a",1]]}]},"seenAll":true}`,
    `{"op":"settled","electorate":{"number":1,"votes":[["a",1],["a",1]]}}`,
    `{"op":"settled","electorate":{"number":1,"votes":[["a",-1]]}}`,
    `{"op":"settled","electorate":{"number":1.5,"votes":[["a",1]]}}`,
    `{"op":"settled","electorate":{"number":1,"votes":[]}}`,
    `{"op":"try","id":"a","believedForMs":1,"attempt":{"electorate":{"number":1,"votes":[["a",1]]}}}`,
  ])("is ignored if it is invalid: %s", (text) => {
    expect(parseMessage(text)).toBeUndefined();
  });
});
