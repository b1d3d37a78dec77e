// Tests the decision about a change against the table and the invariants in decide.ts.
import type { GroupView } from "@systole/core/ports";
import * as fc from "fast-check";
import { expect, it } from "vitest";
import { decide, type Facts, type Report, sideToKeep } from "./decide.js";
import { decodeState, encodeState, type SharedState } from "./revision.js";

const NODES = ["alpha", "bravo", "charlie"];
const revision = (id: string, parent?: string) => ({ id, parent, text: `# ${id}\n`, files: {} });
const LIMITS = { withinMs: 180_000, restWithinMs: 20_000, needsAll: false, force: false };
const CANDIDATE = { revision: revision("2", "1"), served: ["web"], failures: { "web alpha": 0 }, ...LIMITS };
const TRIED: SharedState = { current: revision("1"), candidate: CANDIDATE };
const web = (more: Partial<GroupView> = {}) => [
  { key: "web", owner: "alpha", state: "started", why: "it failed", ...more } as GroupView,
];
const failedOn = (node: string) =>
  web({ state: "starting", failures: [{ node, count: 1, exhausted: false }] });

/** A node without a state is dead. */
function facts(states: readonly (Report["state"] | undefined)[], more: Partial<Facts> = {}): Facts {
  const living = NODES.flatMap((node, at): [string, Report][] =>
    states[at] ? [[node, { revision: "2", state: states[at], peers: [] }]] : [],
  );
  const absent = NODES.filter((_, at) => states[at] === undefined);
  return { reports: new Map(living), absent, groups: web(), adoptedMs: 0, isAtRest: true, ...more };
}
const RUNNING = ["running", "running", "running"] as const;

it("makes a candidate current when all living nodes run it and the cluster is at rest, or should have been long ago", () => {
  expect(decide(TRIED, facts(RUNNING, { isAtRest: false }))).toBe(TRIED);
  for (const given of [
    facts(RUNNING),
    facts(["running", "running"]),
    facts(RUNNING, { isAtRest: false, adoptedMs: 20_000 }),
  ])
    expect(decide(TRIED, given)).toEqual({ current: CANDIDATE.revision });
});

it("does not wait until the deadline for unrest that began with a new daemon", () => {
  const patient = { ...TRIED, candidate: { ...CANDIDATE, restWithinMs: 160_000 } };
  const unrest = { isAtRest: false, adoptedMs: 20_000 };
  expect(decide(patient, facts(["waiting", "waiting"], unrest))).toBe(patient);
  const first = decide(patient, facts(["waiting", "waiting"]));
  expect(decide(first, facts(["waiting", "running"], unrest)).restarting).toBe("alpha");
});

it("goes on with the second step of a change", () => {
  const next = revision("3", "2");
  expect(decide({ ...TRIED, candidate: { ...CANDIDATE, next } }, facts(RUNNING))).toEqual({
    current: CANDIDATE.revision,
    candidate: { ...CANDIDATE, revision: next },
  });
});

it.each([
  ["a node has failed on it", TRIED, facts(["running", "failed", "preparing"])],
  ["a group has failed with it", TRIED, facts(["preparing"], { groups: failedOn("alpha"), isAtRest: false })],
  ["a group stays unserved", TRIED, facts(RUNNING, { groups: web({ state: "stopped" }) })],
  ["the node that restarts is lost", { ...TRIED, restarting: "charlie" }, facts(["waiting", "waiting"])],
  [
    "it needs a node that is lost",
    { ...TRIED, candidate: { ...CANDIDATE, needsAll: true } },
    facts(["running", "running"]),
  ],
])("drops a candidate if %s", (_why, state, given) => {
  expect(decide(state, given)).toMatchObject({
    current: { id: "1" },
    candidate: undefined,
    dropped: { id: "2" },
  });
});

it.each([
  ["another group fails", [...web(), { key: "other", state: "stopped" } as GroupView], true],
  ["a node returns with old failures while a new service starts", failedOn("bravo"), false],
])("keeps a candidate when %s", (_what, groups, isAtRest) => {
  expect(decide(TRIED, facts(RUNNING, { groups, isAtRest })).dropped).toBeUndefined();
});

it("replaces the daemon that serves last", () => {
  const states: Report["state"][] = ["waiting", "waiting", "waiting"];
  const turns = [];
  for (let state = decide(TRIED, facts(states)); state.restarting; state = decide(state, facts(states))) {
    turns.push(state.restarting);
    states[NODES.indexOf(state.restarting)] = "running";
  }
  expect(turns).toEqual(["charlie", "bravo", "alpha"]);
});

it("keeps its invariants, whatever the nodes report", async () => {
  const stage = fc.constantFrom(undefined, "preparing", "waiting", "restarted", "running", "failed");
  await fc.assert(
    fc.property(
      fc.tuple(stage, stage, stage),
      fc.constantFrom(undefined, ...NODES),
      fc.boolean(),
      (states, restarting, isAtRest) => {
        const next = decide({ ...TRIED, restarting }, facts(states, { isAtRest }));
        const stageOf = (node?: string) => states[NODES.indexOf(node ?? "")];
        const isTurnTaken = restarting !== undefined && next.restarting !== restarting;
        expect(next.current.id === "1" || states.every((one) => (one ?? "running") === "running")).toBe(true);
        expect(!isTurnTaken || ["running", "failed"].includes(stageOf(restarting) ?? "failed")).toBe(true);
        expect(
          next.restarting === undefined || next.restarting === restarting || !states.includes("preparing"),
        ).toBe(true);
        expect(decodeState(encodeState(next))).toEqual(next);
      },
    ),
  );
});

it("ends a conflict only if one side has nothing to lose", () => {
  const [base, promoted, rival] = [
    { current: revision("1") },
    { current: revision("2", "1") },
    { current: revision("9", "1") },
  ];
  expect([
    sideToKeep(TRIED, promoted, base),
    sideToKeep(rival, TRIED, base),
    sideToKeep(promoted, rival, base),
  ]).toEqual(["other", "kept", undefined]);
});
