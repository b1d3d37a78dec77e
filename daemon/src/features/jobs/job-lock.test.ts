import { VirtualClock } from "@systole/sdk/testkit";
import { expect, it } from "vitest";
import type { ClusterHandle } from "../../node/control/cluster-handle.js";
import { lockIn } from "./job-lock.js";

it.each([
  ["merge", true, false, undefined],
  ["merge", true, true, "no"],
  ["merge", false, false, "no"],
  ["consensus", true, false, "no"],
])(
  "a refusal of the lock by %s, with a coordinator of 1.2: %s, and in doubt: %s, has the result %s",
  async (by, isFormer, mayStillHappen, expected) => {
    const handle = {
      status: () => ({ policy: { record: {}, coordinator: "bravo", agreement: { by } } }),
      request: async () => ({ ok: false, reason: "no", mayStillHappen }),
    } as unknown as ClusterHandle;
    const lock = lockIn(handle, new VirtualClock(), async (node) => node === "bravo" && isFormer);
    expect(await lock.set({ id: "1", text: "an update runs" })).toBe(expected);
  },
);
