import { expect, it } from "vitest";
import { EMPTY_RECORD, type RecordChange } from "../../ports/index.js";
import { changedRecord } from "../record/change-record.js";
import { RecordRequests } from "./record-requests.js";

function moveToBravo() {
  const answers: unknown[] = [];
  const requests = new RecordRequests({
    keeper: {} as never,
    timeoutMs: 0,
    isNeeded: () => false,
    emit: (output) => answers.push(output),
  });
  const change = { kind: "wish", wish: { kind: "move", group: "db", node: "bravo" } } as const;
  requests.follow(1, { change, stamp: { version: 4, by: "alpha" }, changed: true }, 60_000);
  const see = (atMs: number, state: string, owner?: string) => {
    const view = { stable: state !== "starting", groups: [{ key: "db", state, owner, resources: [] }] };
    requests.advance({ settled: 4, followed: 4, known: 4, absent: [] }, () => view as never, atMs);
  };
  return { requests, answers, see };
}

it("does not take a pause between two steps of a move for its failure", () => {
  const { answers, see } = moveToBravo();
  see(0, "stopped");
  see(100, "starting", "bravo");
  see(5000, "stopped");
  see(5100, "started", "bravo");
  expect(answers).toMatchObject([{ ok: true }]);
});

it("reports a move that does not go on, long before its time limit", () => {
  const { requests, answers, see } = moveToBravo();
  see(0, "stopped");
  expect(requests.deadline()).toBe(2000);
  see(2000, "stopped");
  expect(answers).toMatchObject([{ ok: false, mayStillHappen: true }]);
  expect(requests.deadline()).toBe(Infinity);
});

it("ends a move whose group arrives after the answer", () => {
  const [changes, answers]: [RecordChange[], unknown[]] = [[], []];
  const keeper = {
    change: (change: RecordChange) => changes.push(change),
    outcome: () => ({ ok: true, stamp: { version: 4, by: "alpha" } }),
    record: () => changes.reduce(changedRecord, EMPTY_RECORD),
  } as never;
  const emit = (output: unknown) => answers.push(output);
  const requests = new RecordRequests({ keeper, timeoutMs: 1000, emit, isNeeded: () => false });
  requests.move(1, { kind: "move", group: "db", node: "bravo" }, { groups: [], ratings: [] }, 0);
  const see = (atMs: number, state: string) => {
    const view = {
      stable: state === "started",
      groups: [{ key: "db", state, owner: "bravo", resources: [] }],
    };
    requests.advance({ settled: 4, followed: 4, known: 4, absent: [] }, () => view as never, atMs);
  };
  see(1000, "starting");
  see(5000, "started");
  see(5001, "started");
  expect(answers).toMatchObject([{ ok: false, mayStillHappen: true }]);
  expect(changes.map(({ kind }) => kind)).toEqual(["wish", "revoke"]);
  expect(requests.isEmpty()).toBe(true);
});
