// Tests a deputy that was cut off when the daemon of the command ended its trial, and has died since.
import { type ClusterHappening, type GroupView, textMessage } from "@systole/core/ports";
import { it } from "vitest";
import { machine } from "../../testkit/real-machine.js";
import { Deputy } from "./deputy.js";

it.concurrent.for([
  ["over", []],
  ["lost", ["undo"]],
] as const)("a third node calls the trial %s", async ([say, expected], { expect }) => {
  let hear: (happening: ClusterHappening) => void;
  const handle = {
    access: {
      watch: (listener: typeof hear) => (hear = listener),
      send: () =>
        hear({
          kind: "message.heard",
          from: "charlie",
          message: textMessage({ t: "systole_trial", say, trial: "1" }),
        }),
    },
    status: () => ({
      self: "bravo",
      policy: { coordinator: "bravo" },
      nodes: [{ name: "bravo", kind: "normal" }],
    }),
    request: async () => ({ ok: true, reason: "" }),
  };
  const done: string[] = [];
  let web = { key: "web", state: "started" } as GroupView;
  const standing = new Deputy(machine.clock, handle as never).standBy(
    "1",
    { by: "alpha", text: "", release: () => undefined },
    {
      view: () => ({ stable: true, groups: [web] }),
      isInForce: () => true,
      undo: async () => (done.push("undo"), { ok: true, reason: "" }),
    },
  );
  web = { ...web, state: "failed", failures: [{ node: "bravo", count: 1, exhausted: true }] };
  await standing;
  expect(done).toEqual(expected);
});
