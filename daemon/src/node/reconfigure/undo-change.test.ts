// Tests which failures undo an `apply`.
import type { GroupView } from "@systole/core/ports";
import { expect, it } from "vitest";
import { machine } from "../../testkit/real-machine.js";
import { applyOrUndo, Watches } from "./undo-change.js";

it("keeps a change when another group fails", async () => {
  let other: Partial<GroupView> = { key: "other", state: "started" };
  const answer = await applyOrUndo(
    machine.clock,
    {
      view: () => ({ stable: true, groups: [other as GroupView] }),
      apply: async () => ((other = { ...other, state: "stopped" }), { ok: true, reason: "web has changed" }),
      groups: ["web"],
      isInForce: () => true,
      undo: async () => ({ ok: true, reason: "" }),
    },
    new AbortController().signal,
  );
  expect(answer.ok).toBe(true);
});

it("keeps a change when a node returns with old failures while a new service starts", async () => {
  const failures = [{ node: "bravo", count: 1, exhausted: false }];
  const states = [{ state: "started" }, { state: "starting", failures }, { state: "started", failures }];
  const view = () => {
    const web = {
      key: "web",
      owner: "alpha",
      ...(states.length > 1 ? states.shift() : states[0]),
    } as GroupView;
    return { stable: web.state === "started", groups: [web] };
  };
  const done = async () => ({ ok: true, reason: "", mayStillHappen: true });
  const change = { view, apply: done, isInForce: () => true, undo: done };
  expect(await applyOrUndo(machine.clock, change, new AbortController().signal)).toMatchObject({ ok: true });
});

it.each([
  [true, ["departure"]],
  [false, ["departure", "change"]],
])("begins no change while the daemon departs, with the success %s", async (ok, expected) => {
  const [watches, command, order] = [new Watches(machine.clock), new AbortController(), [] as string[]];
  const done = async (step: string, isOk = true) => (order.push(step), { ok: isOk, reason: "" });
  const change = {
    view: () => ({ stable: true, groups: [] }),
    apply: () => done("change"),
    isInForce: () => true,
    undo: () => done("undo"),
  };
  let applied;
  await watches.beforeRestart(async () => {
    applied = watches.applyOrUndo(change, command.signal);
    await new Promise(setImmediate);
    return done("departure", ok);
  });
  if (ok) command.abort();
  expect(await applied).toMatchObject({ ok: !ok });
  expect(order).toEqual(expected);
});
