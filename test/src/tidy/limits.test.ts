// Tests that docs/limits.md agrees with the engine.
import { LIMITS, PLACEMENT_LIMITS } from "@systole/core/engine";
import { expect, it } from "vitest";
import { textOf } from "./repository.js";

it("docs/limits.md has the values of the engine's limits", () => {
  const [, section = ""] = /^## Engine$([^#]*)/m.exec(textOf("docs/limits.md")) ?? [];
  const values = section
    .split("\n")
    .flatMap((row) => row.split("|")[2]?.replaceAll(" ", "").replace("MB", "000000").match(/\d+/g) ?? []);
  expect(values.map(Number)).toEqual([
    PLACEMENT_LIMITS.recordPartBytes,
    PLACEMENT_LIMITS.olderRecordPartBytes,
    PLACEMENT_LIMITS.olderConfigurationBytes,
    PLACEMENT_LIMITS.attributeCharacters,
    PLACEMENT_LIMITS.nodeAttributeBytes,
    PLACEMENT_LIMITS.recordChanges,
    LIMITS.pendingRequests,
  ]);
});
