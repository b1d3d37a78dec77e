// The recorders of a cluster are told what their nodes see, and the merged history must say what users saw.
import type { GroupView } from "@systole/core/ports";
import { HISTORY_LIMITS, SpanRecorder } from "@systole/core/spans";
import * as fc from "fast-check";
import * as v from "valibot";
import { describe, expect, it } from "vitest";
import { failure } from "../../../daemon/src/node/control/call-answers.js";
import { historyDocument } from "./history-document.js";
import { historyText } from "./history.js";
import { noteJob } from "./job-notes.js";
import { type Job, NodeHistory } from "./node-history.js";

const NODES = ["alpha", "bravo", "charlie"];
const START_MS = Date.parse("2026-03-02T22:00:00");

interface Sight {
  /** By group: its node, or more of its view. */
  groups: Record<string, string | undefined | Partial<GroupView>>;
  dead?: string[];
  isCutOff?: boolean;
  reason?: string;
  maintenance?: string[];
  configured?: string[];
}

/** Times are seconds. `skewMs`: by node, how far its clock is ahead. */
function cluster(skewMs: Record<string, number> = {}) {
  const recorders = new Map(NODES.map((node) => [node, new SpanRecorder(node)]));
  const jobs = new Map(NODES.map((node) => [node, [] as Job[]]));
  const members = new Map<string, string[]>();
  const clock = (node: string, at: number) => START_MS + at * 1000 + (skewMs[node] ?? 0);
  const known = new Map<string, GroupView>();
  const see = (
    nodes: string[],
    at: number,
    { groups, dead = [], isCutOff, reason = "started", maintenance = [], configured = NODES }: Sight,
  ) => {
    const views = Object.entries(groups).map(([key, seen]) => {
      const view = typeof seen === "object" ? seen : { owner: seen, state: seen ? "started" : "stopped" };
      return { key, resources: [], why: "", ...view } as GroupView;
    });
    for (const view of views) known.set(view.key, view);
    for (const self of nodes) {
      members.set(self, configured);
      hear([self], at, "isolation.judged", { serves: !isCutOff });
      for (const node of configured)
        if (!dead.includes(node)) hear([self], at, "node.changed", { node, to: "active", reason });
      const now = { nowMs: at * 1000, wallMs: clock(self, at) };
      recorders.get(self)?.look({ groups: views, record: { maintenance, modes: {} } } as never, now);
    }
  };
  const hear = (nodes: string[], at: number, name: string, fields: Record<string, unknown>) => {
    for (const node of nodes) {
      const entry = {
        seq: 1,
        time: new Date(clock(node, at)).toISOString(),
        node,
        level: "error",
        name,
        fields,
      } as const;
      recorders.get(node)?.hear(entry, { nowMs: at * 1000, wallMs: clock(node, at) });
      noteJob(jobs.get(node) ?? [], entry);
    }
  };
  const historyOf = (node: string) => {
    const history = {
      version: 1,
      members: members.get(node) ?? [],
      ...recorders.get(node)?.tracks,
      jobs: jobs.get(node),
    };
    return v.parse(NodeHistory, JSON.parse(JSON.stringify(history)));
  };
  const lose = (nodes: string[], at: number, lost: string[]) => {
    for (const node of lost) hear(nodes, at, "node.changed", { node, to: "dead", silentMs: 5000 });
  };
  /** The next daemon of the node, after the last one was alive until then. */
  const restart = (node: string, aliveAt: number) => {
    const [history, recorder] = [historyOf(node), new SpanRecorder(node)];
    recorder.restore(history, clock(node, aliveAt), history.members);
    recorders.set(node, recorder);
  };
  const read = (until: number, { from = 0, silent = [] as string[] } = {}) => {
    const answers = NODES.map((node) =>
      silent.includes(node)
        ? { node, ...failure("dead", "it is dead") }
        : { node, ok: true as const, value: historyOf(node) },
    );
    const status = { cluster: "shop", nodes: [], groups: [...known.values()] as never };
    return historyDocument(status, answers, { fromMs: clock("", from), toMs: clock("", until) });
  };
  const told = (...period: Parameters<typeof read>) =>
    read(...period).marks.map(({ kind, text }) => `${kind}: ${text}`);
  return { recorders, see, hear, lose, restart, read, told };
}

function failOver({ see, lose }: ReturnType<typeof cluster>, at: number): void {
  const others = ["bravo", "charlie"];
  lose(others, at + 5, ["alpha"]);
  see(others, at + 5, { groups: { web: undefined }, dead: ["alpha"] });
  see(others, at + 6, { groups: { web: "bravo" }, dead: ["alpha"] });
}
const FAILOVER = "failover: alpha went offline: web moved to bravo; not served for 6 s";

describe("the history", () => {
  it("counts a failover from the last message, whether or not the lost node answers", () => {
    const one = cluster();
    one.see(NODES, 0, { groups: { web: "alpha" } });
    failOver(one, 100);
    expect(one.told(1000, { silent: ["alpha"] })).toEqual([FAILOVER]);
    one.restart("alpha", 60);
    one.see(NODES, 500, { groups: { web: "bravo" } });
    expect(one.told(1000)).toEqual([FAILOVER]);
    expect(one.read(1000).groups).toMatchObject([{ servedPercent: 99.4, unservedMs: 6000 }]);
    expect(one.read(1000, { from: 103 }).groups).toMatchObject([{ unservedMs: 3000 }]);
  });

  it("calls a switchover no failover because one node does not reach the new owner", () => {
    const one = cluster();
    one.see(NODES, 0, { groups: { web: "bravo" } });
    one.see(NODES, 100, { groups: { web: undefined } });
    one.see(NODES, 100.5, { groups: { web: "alpha" } });
    one.lose(["bravo"], 105.6, ["alpha"]);
    one.see(NODES, 150, { groups: { web: "alpha" } });
    one.lose(["alpha"], 190, ["bravo"]);
    const unheard = {
      owner: "bravo",
      state: "stopped",
      cause: "node-lost",
      about: ["bravo"],
      why: "bravo is offline",
    } as const;
    one.see(["alpha"], 200, { groups: { web: unheard }, dead: ["bravo"] });
    one.see(["bravo", "charlie"], 200, { groups: { web: "bravo" } });
    expect(one.read(300).marks.map(({ kind }) => kind)).toEqual(["move", "move"]);
  });

  it.each([0, 30, -30])("believes the majority, and not a node that was cut off %i ms later", (alpha) => {
    const one = cluster({ alpha });
    one.see(NODES, 0, { groups: { web: "alpha", db: "bravo" } });
    one.lose(["alpha"], 105, ["bravo", "charlie"]);
    one.see(["alpha"], 105, {
      groups: { web: undefined, db: undefined },
      dead: ["bravo", "charlie"],
      isCutOff: true,
    });
    one.lose(["bravo", "charlie"], 105, ["alpha"]);
    one.see(["bravo", "charlie"], 106, { groups: { web: "bravo", db: "bravo" }, dead: ["alpha"] });
    one.see(NODES, 300, { groups: { web: "bravo", db: "bravo" } });
    expect(one.told(1000)).toEqual([FAILOVER]);
  });

  it("counts the whole gap of a node that has stopped its groups half-way to deadtime", () => {
    const one = cluster();
    one.see(NODES, 0, { groups: { web: "alpha" } });
    one.see(["alpha"], 102.7, { groups: { web: undefined }, isCutOff: true });
    one.lose(["alpha"], 105, ["bravo", "charlie"]);
    failOver(one, 100);
    one.see(NODES, 300, { groups: { web: "bravo" } });
    expect(one.told(1000)).toEqual([FAILOVER]);
  });

  it("shows the outage of a last node that has no quorum", () => {
    const { see, lose, restart, told } = cluster();
    see(NODES, 0, { groups: { web: "alpha" } });
    const dead = ["bravo", "charlie"];
    for (const node of dead) restart(node, 90);
    lose(["alpha"], 105, dead);
    see(["alpha"], 105, { groups: { web: undefined }, dead, isCutOff: true });
    see(NODES, 135, { groups: { web: "alpha" } });
    expect(told(1000)).toEqual(["outage: alpha was cut off: web restarted on alpha; not served for 30 s"]);
  });

  it("has no record of the time in which the only node that answers was cut off", () => {
    const { see, lose, read } = cluster();
    const dead = ["alpha", "charlie"];
    see(NODES, 0, { groups: { web: "alpha" } });
    lose(["bravo"], 105, dead);
    see(["bravo"], 105, { groups: { web: undefined }, dead, isCutOff: true });
    see(["bravo"], 135, { groups: { web: undefined }, dead });
    see(["bravo"], 135.1, { groups: { web: "alpha" } });
    const spans = [{ state: "served" }, { state: "unknown" }, { state: "served" }];
    expect(read(1000, { silent: dead })).toMatchObject({
      groups: [{ spans, servedPercent: 100 }],
      marks: [],
    });
  });

  it("calls the move after a lost ping node a failover, and names the cause", () => {
    const { see, told } = cluster();
    const web = { owner: "bravo", cause: "pings", why: "bravo reached more ping nodes than alpha" } as const;
    see(NODES, 0, { groups: { web: "alpha" } });
    see(NODES, 100, { groups: { web: { ...web, state: "stopped" } } });
    see(NODES, 101, { groups: { web: { ...web, state: "started" } } });
    expect(told(1000)).toEqual([`failover: ${web.why}: web moved to bravo; not served for 1 s`]);
  });

  it.each([
    [120, (why: string) => why],
    [200, () => "db failed on alpha"],
  ])("does not cut a reason of %i characters", (length, expected) => {
    const { see, told } = cluster();
    const why = "store failed on alpha: ".padEnd(length, "no disk ");
    see(NODES, 0, { groups: { db: "alpha" } });
    see(NODES, 100, { groups: { db: { owner: "alpha", state: "failed", why } } });
    expect(told(103)).toEqual([`outage: ${expected(why)}: db stopped; the outage is not over`]);
  });

  it("names a node that goes offline right after a failure", () => {
    const one = cluster();
    one.see(NODES, 0, { groups: { web: "bravo" } });
    one.hear(["bravo"], 98, "resource.failed", { group: "web", resource: "nginx" });
    one.see(NODES, 98, { groups: { web: undefined } });
    one.see(NODES, 99, { groups: { web: "alpha" } });
    failOver(one, 100);
    expect(one.told(1000, { silent: ["alpha"] })).toEqual([
      expect.stringContaining("nginx failed on bravo; then alpha went offline: "),
    ]);
  });

  it.each(["alpha was lost", "alpha is dead"])("reads the fault of 1.2 that says %j", (fault) => {
    const groups = [{ name: "web", track: [{ atMs: 0, nodes: [], fault }] }];
    expect(v.parse(NodeHistory, { version: 1, members: [], watch: [], groups, jobs: [] })).toMatchObject({
      groups: [{ track: [{ fault: "alpha went offline", offlineNode: "alpha" }] }],
    });
  });

  it("gives no length to an outage that is not over", () => {
    const { see, hear, told } = cluster();
    see(NODES, 0, { groups: { db: "alpha" } });
    hear(["alpha"], 100, "resource.failed", { group: "db", resource: "store" });
    see(NODES, 100, { groups: { db: undefined } });
    expect(told(103)).toEqual(["outage: store failed on alpha: db stopped; the outage is not over"]);
  });

  it("shows no gap when a peer is quicker to note the first start than the node itself", () => {
    const { see, told } = cluster();
    see(NODES, 0, { groups: { web: undefined } });
    see(["bravo"], 1, { groups: { web: "alpha" } });
    see(NODES, 1.3, { groups: { web: "alpha" } });
    expect(told(1000)).toEqual([]);
  });

  it("shows two sides that have both served", () => {
    const one = cluster();
    one.see(NODES, 0, { groups: { web: "alpha" } });
    failOver(one, 100);
    one.see(NODES, 166, { groups: { web: "alpha" } });
    expect(one.told(1000)).toEqual([
      expect.stringMatching(/^outage: network partition: web stayed on alpha; .*split brain for 60 s/),
    ]);
  });

  it.each([0, 400, -400])("shows no gap in a handover with clocks that differ by %i ms", (bravo) => {
    const { see, told } = cluster({ bravo });
    see(NODES, 0, { groups: { web: "alpha" } });
    see(NODES, 101, { groups: { web: { owner: "bravo", state: "starting", servedBy: "alpha" } } });
    see(["bravo"], 110, { groups: { web: "bravo" } });
    see(NODES, 110.01, { groups: { web: "bravo" } });
    expect(told(1000)).toEqual(["move: web moved to bravo; no gap"]);
    expect(told(1000, { silent: ["alpha"] })).toEqual(["move: web moved to bravo; no gap"]);
  });

  it("shows a failure that only its own node has seen, and the groups that stopped with it", () => {
    const { see, hear, told } = cluster();
    see(NODES, 0, { groups: { web: "bravo", db: "alpha" } });
    hear(["alpha"], 100, "resource.failed", { group: "db", resource: "store" });
    see(["alpha"], 100, { groups: { web: "bravo", db: undefined } });
    see(["bravo"], 100.1, { groups: { web: undefined, db: "alpha" } });
    see(NODES, 102, { groups: { web: "bravo", db: "alpha" } });
    expect(told(1000)).toEqual([
      "outage: store failed on alpha: db restarted on alpha, web restarted on bravo; not served for up to 2 s",
    ]);
  });

  it("does not blame a failover on the outage of another group", () => {
    const { see, hear, lose, told } = cluster();
    const others = ["bravo", "charlie"];
    see(NODES, 0, { groups: { web: "alpha", db: "bravo" } });
    hear(["bravo"], 60, "resource.failed", { group: "db", resource: "store" });
    see(NODES, 60, { groups: { web: "alpha", db: undefined } });
    lose(others, 105, ["alpha"]);
    see(others, 106, { groups: { web: "bravo", db: undefined }, dead: ["alpha"] });
    expect(told(150, { silent: ["alpha"] })).toEqual([
      expect.stringMatching(/^outage: store failed/),
      FAILOVER,
    ]);
  });

  it("adds up the gaps of a group that fails again at once", () => {
    const { see, hear, told } = cluster();
    see(NODES, 0, { groups: { db: "alpha" } });
    for (const at of [100, 111, 122]) {
      hear(["alpha"], at, "resource.failed", { group: "db", resource: "store" });
      see(NODES, at, { groups: { db: undefined } });
      see(NODES, at + 10, { groups: { db: "alpha" } });
    }
    expect(told(1000)).toEqual(["outage: store failed on alpha: db restarted on alpha; not served for 30 s"]);
  });

  it("believes the node that has noticed a loss, not one that was lost before it could", () => {
    const { see, lose, restart, read } = cluster();
    see(NODES, 0, { groups: { web: "alpha" } });
    restart("alpha", 100);
    restart("charlie", 103);
    lose(["bravo"], 105, ["alpha"]);
    see(["bravo"], 106, { groups: { web: "bravo" }, dead: ["alpha"] });
    expect(read(200).groups[0]?.unservedMs).toBe(6000);
  });

  it("keeps the cause of a restart when its node no longer answers", () => {
    const { see, told } = cluster();
    see(NODES, 0, { groups: { db: "alpha" } });
    const why = "store failed on alpha";
    see(NODES, 100, { groups: { db: { owner: "alpha", state: "stopping" } } });
    see(NODES, 101, {
      groups: { db: { owner: "alpha", state: "starting", cause: "failed", about: ["alpha"], why } },
    });
    see(NODES, 102, { groups: { db: "alpha" } });
    expect(told(1000, { silent: ["alpha"] })).toEqual([
      expect.stringMatching(/^outage: store failed on alpha/),
    ]);
  });

  it.each([
    ["started", [], ["outage: no daemon ran: web restarted on alpha; not served for 3 min 20 s"]],
    ["continued", [], []],
    ["started", ["charlie"], []],
  ])("after all daemons were down and are %s, without the record of %j", (reason, silent, marks) => {
    const { see, restart, told } = cluster();
    see(NODES, 0, { groups: { web: "alpha" } });
    for (const node of NODES) restart(node, 100);
    see(NODES, 300, { groups: { web: "alpha" }, reason });
    expect(told(1000, { silent })).toEqual(marks);
  });

  it("keeps an outage of all nodes when a further one joins", () => {
    const { see, restart, told } = cluster();
    const configured = ["alpha", "bravo"];
    see(configured, 0, { groups: { web: "alpha" }, configured });
    for (const node of configured) restart(node, 100);
    see(configured, 130, { groups: { web: "bravo" }, configured });
    see(NODES, 500, { groups: { web: "bravo" } });
    expect(told(1000)).toEqual(["outage: no daemon ran: web moved to bravo; not served for 30 s"]);
  });

  it("tells the status since when a group is not served: since the last message, or the daemon's start", () => {
    const one = cluster();
    const unserved = (at: number) =>
      Object.fromEntries(one.recorders.get("bravo")?.unservedMs(at * 1000) ?? []);
    one.see(NODES, 0, { groups: { web: "alpha", db: undefined, off: { disabledBy: "off" } } });
    expect(unserved(10)).toEqual({ db: 10_000 });
    one.see(NODES, 10, { groups: { web: "alpha" } });
    one.lose(["bravo"], 105, ["alpha"]);
    expect(unserved(106)).toEqual({ web: 6000 });
  });

  it("does not count the time before a first start, or of a disabled group", () => {
    const { see, read } = cluster();
    const states = [undefined, "alpha", { disabledBy: "web" }, undefined, "alpha"];
    states.forEach((web, index) => see(NODES, 100 * index, { groups: { web } }));
    expect(read(1000)).toMatchObject({ groups: [{ servedPercent: 100 }], marks: [] });
  });

  it("leaves out the time in maintenance, and a drill that was refused", () => {
    const { see, hear, read } = cluster();
    for (const [at, maintenance] of [[], ["web"], []].entries())
      see(NODES, 100 * at, { groups: { web: "alpha" }, maintenance });
    hear(NODES, 300, "drill.failed", { job: "d", group: "web", result: "refused" });
    const spans = [{ state: "served" }, { state: "off" }, { state: "served" }];
    expect(read(1000)).toMatchObject({ groups: [{ spans }], marks: [] });
  });

  it("counts an outage through the maintenance in which it is repaired", () => {
    const { see, read } = cluster();
    see(NODES, 0, { groups: { web: "alpha" } });
    see(NODES, 100, { groups: { web: undefined } });
    see(NODES, 145, { groups: { web: undefined }, maintenance: ["web"] });
    see(NODES, 215, { groups: { web: "alpha" } });
    expect(read(1000).groups).toMatchObject([{ unservedMs: 115_000 }]);
  });

  it("counts a group with copies as served by any, or by the promoted one", () => {
    const { see, told } = cluster();
    const copies = (started: string[], promoted: string): Record<string, object> =>
      Object.fromEntries(
        started.flatMap((owner) => [
          [`dns@${owner}`, { copyOf: "dns", owner, state: "started" }],
          [
            `db@${owner}`,
            {
              copyOf: "db",
              owner,
              state: "started",
              promotable: true,
              role: owner === promoted ? "promoted" : undefined,
            },
          ],
        ]),
      );
    see(NODES, 0, { groups: copies(NODES, "alpha") });
    see(NODES, 100, { groups: copies(["bravo", "charlie"], "") });
    see(NODES, 103, { groups: copies(["bravo", "charlie"], "bravo") });
    expect(told(1000)).toEqual(["move: db moved to bravo; not served for 3 s"]);
  });

  it("tells a night with an update, a drill and a failover, of which one node has missed parts", () => {
    const one = cluster();
    const { see, hear, read } = one;
    see(NODES, 0, { groups: { web: "alpha" } });
    hear(NODES, 1000, "update.started", { job: "u" });
    see(NODES, 1010, { groups: { web: "bravo" } });
    see(NODES, 1100, { groups: { web: "alpha" } });
    hear(["alpha", "bravo"], 1200, "update.ended", { job: "u", result: "done" });
    hear(NODES, 2000, "drill.started", { job: "d", group: "web", fault: "kill-daemon" });
    failOver(one, 2010);
    one.restart("alpha", 2000);
    see(NODES, 2050, { groups: { web: "alpha" } });
    hear(NODES, 2100, "drill.passed", { job: "d", group: "web", fault: "kill-daemon", gapMs: 6100 });
    failOver(one, 3000);
    one.restart("alpha", 2990);
    const text = historyText(read(4000), { columns: () => 120 } as never);
    expect(text).toBe(`shop from 2026-03-02 22:00:00 to 2026-03-02 23:06:40

GROUP  SERVED BY                                 SERVED  UNSERVED
web    aaaaaaaaaabaaaaaaaaa!aaaaaaaaa!bbbbbbbbb  99.7 %  12 s

a alpha, b bravo, ! not served

2026-03-02 22:16:40  update    an update is done; 2 moves, no gap
2026-03-02 22:33:20  drill     a drill of web (kill-daemon) has passed; its client saw a gap of 6.1 s
2026-03-02 22:50:00  failover  alpha went offline: web moved to bravo; not served for 6 s
`);
    expect(read(4000, { from: 3500 })).toMatchObject({
      marks: [],
      latest: [{ result: "done" }, { result: "passed" }],
    });
  });

  it("stays bounded while a group flaps, and keeps the past of the others", () => {
    const { see, read, recorders } = cluster();
    see(["alpha"], 0, { groups: { web: "alpha", db: "bravo" } });
    for (let at = 1; at < 2 * HISTORY_LIMITS.ofOneGroup; at += 1)
      see(["alpha"], at, { groups: { web: at % 2 === 0 ? "alpha" : undefined, db: "alpha" } });
    expect(recorders.get("alpha")?.tracks.groups.map(({ track }) => track.length)).toEqual([
      HISTORY_LIMITS.ofOneGroup,
      2,
    ]);
    expect(read(5000).groups.map(({ spans }) => spans[0]?.state)).toEqual(["unknown", "served"]);
  });

  it("covers the period without holes, whatever the nodes see and however their clocks jump", async () => {
    const node = fc.constantFrom(...NODES);
    const step = fc.record({
      by: node,
      at: fc.integer({ min: -50, max: 150 }),
      web: fc.option(node, { nil: undefined }),
      dead: fc.subarray(NODES),
      isCutOff: fc.boolean(),
      restarts: fc.boolean(),
    });
    await fc.assert(
      fc.property(fc.array(step, { minLength: 1 }), (steps) => {
        const one = cluster();
        for (const { by, at, web, dead, isCutOff, restarts } of steps) {
          if (restarts) one.restart(by, at);
          one.lose([by], at, dead);
          one.see([by], at, { groups: { web }, dead, isCutOff });
        }
        const { fromMs, toMs, groups, marks } = one.read(100);
        const { spans = [], unservedMs } = groups[0] ?? {};
        expect([...spans.map((span) => span.fromMs), toMs]).toEqual([
          fromMs,
          ...spans.map((span) => span.toMs),
        ]);
        const marked = marks
          .flatMap(({ changes }) => changes)
          .reduce((sum, change) => sum + change.unservedMs, 0);
        expect(marked).toBe(unservedMs);
      }),
    );
  });
});
