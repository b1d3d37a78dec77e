import { expect, it } from "vitest";
import { statusDocument } from "../../node/status/status-document.js";
import { replicatedStatus, type Scene } from "../../testkit/replicated-status.js";
import { costOf } from "./cost.js";

const COPYING = { state: "copying" } as const;
const ONE: Scene = { copies: { charlie: COPYING } };
const NONE: Scene = { copies: { bravo: COPYING, charlie: COPYING } };
const LAST = "db then has no standby that can take over from";

it.each<[Parameters<typeof costOf>[0], Scene, string | undefined]>([
  [{ command: "stop" }, {}, undefined],
  [{ command: "stop" }, ONE, `${LAST} bravo`],
  [
    { command: "stop" },
    NONE,
    "no standby can take db over now, so nothing can be written until alpha is back",
  ],
  [{ command: "stop" }, { obstructed: ["bravo"] }, undefined],
  [
    { command: "stop" },
    { obstructed: ["bravo", "charlie"] },
    "no other node can serve web now: bravo cannot serve it: no link",
  ],
  [{ command: "node-mode", mode: "standby", node: "bravo" }, ONE, `${LAST} alpha`],
  [{ command: "node-mode", mode: "standby", node: "charlie" }, ONE, undefined],
  [{ command: "ban", group: "db", node: "bravo" }, ONE, `${LAST} alpha`],
])("says what %j costs with %j", (request, scene, expected) => {
  expect(costOf(request, statusDocument(replicatedStatus(scene)))).toBe(expected);
});
