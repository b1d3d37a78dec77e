import { expect, it, vi } from "vitest";
import { Forecaster, type Picture } from "./forecast.js";

const members = ["alpha", "bravo", "charlie"];
const roll = { voters: {}, troubles: {}, silent: [] };
const localView = { present: members, gaveWay: [], roll, unfenced: [], fenceFailures: [] };

function forecaster(voting: object, ...seenByBravo: readonly string[][]): Forecaster {
  const picture = {
    quorum: { members, isolation: "release", votings: [voting] },
    localView: { ...localView, silence: undefined, node: "alpha" },
    rules: { nodes: [], groups: [] },
    record: {},
    placer: {},
    views: [],
  };
  const told = seenByBravo.map((present) => ({ node: "bravo", ...localView, present }));
  return new Forecaster(picture as unknown as Picture, undefined, told);
}

it("counts no votes for its basis, which a daemon makes in one piece every few seconds", () => {
  const get = vi.fn<() => void>();
  forecaster(Object.defineProperty({}, "weights", { get })).basis();
  expect(get).not.toHaveBeenCalled();
});

it("has another basis only if a peer sees something else", () => {
  const basis = (...seen: string[][]) => JSON.stringify(forecaster({}, ...seen).basis());
  expect(basis(members.toReversed())).toBe(basis());
  expect(basis(["bravo", "alpha"])).not.toBe(basis());
});
