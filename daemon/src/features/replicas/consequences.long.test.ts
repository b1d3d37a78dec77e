import { describe, expect, it } from "vitest";
import { statusDocument } from "../../node/status/status-document.js";
import { replicatedStatus, type Scene } from "../../testkit/replicated-status.js";
import { lossesOf, mayLoseOf, type Target, targetOf, whyNotCopied, whyNotPromoted } from "./consequences.js";

const LOST: Scene = {
  hasPrimary: false,
  view: { why: "only alpha may have the latest writes", mayLose: "the last writes of alpha" },
  copies: {
    alpha: { state: "unknown" },
    bravo: { state: "waiting", position: 1024 },
    charlie: { state: "waiting", position: 4096 },
  },
};

function on(node: string, scene?: Scene) {
  const status = statusDocument(replicatedStatus(scene));
  return [targetOf("sql", node, status) as Target, status] as const;
}

describe("an order for a copy", () => {
  it("needs a replicated resource, and a node that is heard", () => {
    expect(targetOf("web", "alpha", on("alpha")[1])).toContain("those are: db");
    expect(on("delta")[0]).toContain("there is no node delta");
    expect(on("alpha", LOST)[0]).toBe("the copy of db on alpha is unreachable");
  });

  it("promotes only without a primary, on a node that may serve", () => {
    expect(whyNotPromoted(...on("bravo"))).toContain("`systole move db bravo`");
    expect(whyNotPromoted(...on("bravo", { ...LOST, record: { modes: { bravo: "standby" } } }))).toContain(
      "in standby",
    );
    expect(whyNotPromoted(...on("bravo", LOST))).toBeUndefined();
  });

  it("says what a promotion may lose, which copy is better, and which machine must be off", () => {
    expect(lossesOf(on("bravo", LOST)[0]).join("\n")).toMatch(
      /may lose the last writes of alpha\.\n.*charlie is furthest ahead, by 3 KiB.*\nMake sure that alpha is powered off/,
    );
    expect(mayLoseOf({ ...on("bravo", LOST)[0], isDisabled: true })).toBe(
      "every write that the data on bravo lacks",
    );
  });

  it("recommends no copy while one cannot be compared", () => {
    const scene: Scene = { ...LOST, copies: { ...LOST.copies, alpha: { state: "blocked" } } };
    const text = lossesOf(on("bravo", scene)[0]).join("\n");
    expect(text).toContain("data on alpha cannot be compared");
    expect(text).not.toContain("furthest");
  });

  it("copies only from a primary to a standby", () => {
    expect(whyNotCopied(on("bravo")[0])).toBeUndefined();
    expect(whyNotCopied(on("alpha")[0])).toContain("alpha is the primary");
    expect(whyNotCopied(on("bravo", LOST)[0])).toContain("no primary to copy from");
  });
});
