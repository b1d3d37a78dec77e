import { type Clock, loggerOf, type Network, type NetworkSockets } from "@systole/sdk";
import { expect, it } from "vitest";
import { Tickles } from "./tickles.js";

const PLACE = { address: "10.0.0.100", prefixLength: 24, interface: "eth0" };
const clock: Clock = {
  nowMs: () => 0,
  wallMs: () => 0,
  wakeAt: (_, wake) => (setImmediate(wake), () => undefined),
};

async function send({ contestedFrom = 9, hasRules = false, fails = false }) {
  const [rounds, events]: [number[], string[]] = [[], []];
  const tickle: NetworkSockets["tickle"] = async (_place, _connections, round) => {
    if (fails) throw new Error("not permitted");
    rounds.push(round);
  };
  const forgetStale: NetworkSockets["forgetStale"] = async () => void events.push("forgotten");
  const tickles = new Tickles({
    network: { sockets: { tickle, forgetStale } } as Network,
    keeper: { placeOf: () => PLACE, soleOwnerSinceMs: () => (rounds.length < contestedFrom ? 0 : undefined) },
    moves: { hasRules: () => hasRules },
    clock,
    log: loggerOf((_, event) => events.push(event)),
  });
  const isDone = await tickles.send(PLACE.address, ["10.0.0.7 40000 80"], new AbortController().signal);
  return { isDone, rounds, events };
}

it.each([
  ["sends four rounds", {}, { isDone: true, rounds: [0, 1, 2, 3], events: ["forgotten", "address.tickled"] }],
  ["holds back in a switchover", { hasRules: true }, { isDone: false, rounds: [], events: [] }],
  ["stops when another host claims the address", { contestedFrom: 1 }, { isDone: false, rounds: [0] }],
  [
    "gives up without permission",
    { fails: true },
    { isDone: true, events: ["forgotten", "address.not-tickled"] },
  ],
])("%s", async (_, situation, expected) => {
  expect(await send(situation)).toMatchObject(expected);
});
