import { describe, expect, it } from "vitest";
import { ROWS, rowFor, type Situation } from "./table.js";

const ALONE: Situation = {
  self: "present",
  sight: "none",
  quorum: "none",
  carrier: "up",
  isolation: "hold",
};

type Expected = readonly [rule: string, serve: string, take: string];

const CASES: readonly (readonly [string, Partial<Situation>, Expected])[] = [
  ["this node was suspended", { self: "returned" }, ["returned", "no", "no"]],
  [
    "this node was suspended, whatever the quorum answers",
    { self: "returned", quorum: "granted" },
    ["returned", "no", "no"],
  ],
  [
    "this node has given way, even if the quorum is granted",
    { self: "gave-way", quorum: "granted" },
    ["gave-way", "no", "no"],
  ],
  [
    "the lease has ended, although all peers are heard",
    { self: "lapsed", sight: "all" },
    ["lapsed", "no", "no"],
  ],
  [
    "all peers have given way to this node",
    { sight: "left", quorum: "unreachable", isolation: "release" },
    ["left-behind", "yes", "yes"],
  ],
  [
    "this node was suspended, and hears all peers again",
    { self: "returned", sight: "all" },
    ["in-company", "yes", "yes"],
  ],
  ["all peers are heard, denied", { sight: "all", quorum: "denied" }, ["in-company", "yes", "yes"]],
  [
    "all peers are heard, the quorum does not answer",
    { sight: "all", quorum: "unreachable", isolation: "release" },
    ["in-company", "yes", "yes"],
  ],
  ["some peers are heard, denied", { sight: "some", quorum: "denied" }, ["outvoted", "no", "no"]],
  ["some peers are heard, granted", { sight: "some", quorum: "granted" }, ["in-part", "yes", "yes"]],
  [
    "some peers are heard, no quorum configured",
    { sight: "some", isolation: "release" },
    ["in-part", "yes", "yes"],
  ],
  [
    "some peers are heard, no answer yet",
    { sight: "some", quorum: "asked", isolation: "release" },
    ["in-part-asked", "unchanged", "no"],
  ],
  [
    "some peers are heard, the quorum does not answer, release",
    { sight: "some", quorum: "unreachable", isolation: "release" },
    ["in-part-released", "no", "no"],
  ],
  [
    "some peers are heard, the quorum does not answer, fence",
    { sight: "some", quorum: "unreachable", isolation: "fence" },
    ["in-part-fencing", "yes", "after a fence"],
  ],
  [
    "some peers are heard, the quorum does not answer, hold",
    { sight: "some", quorum: "unreachable" },
    ["in-part", "yes", "yes"],
  ],
  [
    "some peers are heard, denied, freeze",
    { sight: "some", quorum: "denied", isolation: "freeze" },
    ["frozen", "yes", "no"],
  ],
  [
    "no peer is heard, the quorum does not answer, freeze",
    { quorum: "unreachable", isolation: "freeze" },
    ["frozen", "yes", "no"],
  ],
  ["no peer is heard, denied, hold", { quorum: "denied" }, ["denied", "no", "no"]],
  ["no peer is heard, denied, fence", { quorum: "denied", isolation: "fence" }, ["denied", "no", "no"]],
  ["no peer is heard, granted", { quorum: "granted", isolation: "release" }, ["granted", "yes", "yes"]],
  [
    "no peer is heard, granted, no network link",
    { quorum: "granted", isolation: "release", carrier: "lost" },
    ["granted", "yes", "yes"],
  ],
  [
    "no peer is heard, granted, fence",
    { quorum: "granted", isolation: "fence" },
    ["granted-fence", "yes", "after a fence"],
  ],
  ["no network link, release", { carrier: "lost", isolation: "release" }, ["cut-off", "no", "no"]],
  [
    "no network link, release, no answer yet",
    { carrier: "lost", isolation: "release", quorum: "asked" },
    ["cut-off", "no", "no"],
  ],
  ["no network link, hold", { carrier: "lost" }, ["cut-off-held", "yes", "no"]],
  ["no network link, fence", { carrier: "lost", isolation: "fence" }, ["cut-off-held", "yes", "no"]],
  [
    "no peer is heard, no answer yet",
    { quorum: "asked", isolation: "release" },
    ["asked", "unchanged", "no"],
  ],
  [
    "no peer is heard, the quorum does not answer, release",
    { quorum: "unreachable", isolation: "release" },
    ["released", "no", "no"],
  ],
  ["no peer is heard, no quorum configured, release", { isolation: "release" }, ["released", "no", "no"]],
  [
    "no peer is heard, the quorum does not answer, fence",
    { quorum: "unreachable", isolation: "fence" },
    ["fencing", "yes", "after a fence"],
  ],
  ["no peer is heard, the quorum does not answer, hold", { quorum: "unreachable" }, ["held", "yes", "yes"]],
  ["no peer is heard, no quorum configured, hold", {}, ["held", "yes", "yes"]],
];

const every: readonly Situation[] = (["present", "returned"] as const).flatMap((self) =>
  (["all", "some", "none"] as const).flatMap((sight) =>
    (["none", "asked", "granted", "denied", "unreachable"] as const).flatMap((quorum) =>
      (["up", "lost"] as const).flatMap((carrier) =>
        (["hold", "release", "fence", "freeze"] as const).map((isolation) => ({
          self,
          sight,
          quorum,
          carrier,
          isolation,
        })),
      ),
    ),
  ),
);

describe("the table of isolation", () => {
  it.each(CASES)("%s", (_name, changes, [rule, serve, take]) => {
    expect(rowFor({ ...ALONE, ...changes })).toMatchObject({ id: rule, serve, take });
  });

  it("has a case for each of its rows", () => {
    const tested = CASES.map(([, , [rule]]) => rule);
    expect(ROWS.map(({ id }) => id).filter((id) => !tested.includes(id))).toEqual([]);
  });

  it("has a row for every situation", () => {
    expect(every).toHaveLength(2 * 3 * 5 * 2 * 4);
    for (const situation of every) expect(rowFor(situation).why).not.toBe("");
  });

  it.each<readonly [string, (situation: Situation) => boolean, Partial<Record<"serve" | "take", string>>]>([
    ["takes nothing over while it runs no groups", (one) => rowFor(one).serve === "no", { take: "no" }],
    [
      "takes nothing over without a network link, unless the quorum is granted",
      ({ sight, carrier, quorum }) => sight === "none" && carrier === "lost" && quorum !== "granted",
      { take: "no" },
    ],
    ["runs groups if all peers are heard", ({ sight }) => sight === "all", { serve: "yes" }],
    [
      "runs no groups if no peer is heard and the quorum is denied, except with freeze",
      ({ sight, quorum, isolation }) => sight === "none" && quorum === "denied" && isolation !== "freeze",
      { serve: "no" },
    ],
  ])("%s", (_name, concerns, expected) => {
    const rows = every.filter(concerns).map(rowFor);
    expect(rows.length).toBeGreaterThan(0);
    expect(
      rows.filter((row) => Object.entries(expected).some(([key, value]) => row[key as "take"] !== value)),
    ).toEqual([]);
  });
});
