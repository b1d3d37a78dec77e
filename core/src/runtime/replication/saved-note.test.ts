// The name under which a copy keeps its note fits a store.
import { expect, it } from "vitest";
import type { Store } from "../../ports/index.js";
import { permitCopy } from "./saved-note.js";

it("keeps short names as releases have stored them, and gives long ones different names that fit", async () => {
  const names: string[] = [];
  const store: Store = {
    read: async () => undefined,
    write: async (name) => void names.push(name),
    remove: async () => undefined,
  };
  for (const resource of ["größe", `${"支付".repeat(20)}1`, `${"支付".repeat(20)}2`])
    await permitCopy(store, resource);
  expect(names[0]).toBe("replica-gr-f6--df-e");
  expect(new Set(names.filter((name) => /^[a-z0-9-]{1,100}$/.test(name))).size).toBe(3);
});
