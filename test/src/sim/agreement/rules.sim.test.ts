import { describe, expect, it } from "vitest";
import { type Bounds, explore, loadRules } from "./explore.js";

const SMALL: Bounds = { campaigns: 2, proposals: 2, voters: ["abc"] };

describe("the rules of consensus", () => {
  it.each<Partial<Bounds>>([{ fault: "restart" }, { voters: ["ab", "abc"] }, { voters: ["abc", "a"] }])(
    "hold in every state within %j",
    async (bounds) => {
      const { states, violation } = explore(await loadRules(), { ...SMALL, ...bounds });
      expect(violation).toBeUndefined();
      expect(states).toBeGreaterThan(3000);
    },
  );
});
