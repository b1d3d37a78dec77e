// Compares the explanations of events in simulated clusters with the files in ../golden, which `npx vitest -u` updates.
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import type { JournalEntry } from "../../../daemon/src/node/journal/journal-entry.js";
import { recordingTerminal } from "../../../daemon/src/testkit/recording-terminal.js";
import { fiveNodeModel, fiveNodes, SimulatedJournals } from "../../../test/src/sim/journaled-clusters.js";
import { explanationText } from "./explain.js";
import { explain, type Question, type ReadJournal } from "./explanation.js";

const WIDTH = 80;
const { out } = recordingTerminal();
const FENCED = "cluster alpha bravo, around fencing, deadtime 1s, keepalive 100ms, auto_failback on";
const ALONE = FENCED.replace("fencing", "nothing");
const zone = process.env["TZ"];

beforeAll(() => (process.env["TZ"] = "UTC"));
afterAll(() => {
  if (zone === undefined) delete process.env["TZ"];
  else process.env["TZ"] = zone;
});

function booted(scene: string): SimulatedJournals {
  const journals = SimulatedJournals.ofScene(scene);
  for (const name of journals.cluster.names) journals.cluster.start(name);
  journals.cluster.run(20_000);
  return journals;
}

function told(journals: SimulatedJournals, nodes: readonly string[], question: Question): string {
  const explanation = explain(
    nodes.map((node) => journals.of(node)),
    question,
  );
  expect(explanation).toBeDefined();
  return explanation === undefined ? "" : explanationText(explanation, out, WIDTH);
}

async function golden(name: string, text: string): Promise<void> {
  for (const line of text.split("\n")) expect(line.length).toBeLessThanOrEqual(WIDTH);
  await expect(text).toMatchFileSnapshot(`../golden/${name}.txt`);
}

describe("the explanation of a dead node", () => {
  it("shows that the node was fenced, and the takeover of its group", async () => {
    const journals = booted(FENCED);
    journals.cluster.kill("alpha", true);
    journals.cluster.run(10_000);
    const text = told(journals, ["bravo"], { name: "web" });
    // The order of the steps, without their exact words.
    expect(text).toMatch(
      /last heartbeat[^]*declares alpha offline[^]*as fenced[^]*claims web[^]*has started web[^]*not served for/,
    );
    await golden("fenced", text);
    await golden("fenced-node", told(journals, ["bravo"], { name: "alpha" }));
  });

  it("shows the node's return, and for an earlier time the state before that", async () => {
    const journals = booted(ALONE);
    journals.cluster.kill("alpha", true);
    journals.cluster.run(10_000);
    const atMs = journals.wallMs;
    journals.cluster.start("alpha");
    journals.cluster.run(20_000);
    // That this node has just started must not be given as the reason why another node has the group.
    const elsewhere = journals.of("alpha").filter(({ fields: { owner } }) => owner === "bravo");
    expect(elsewhere.map(({ fields }) => String(fields["why"])).join()).not.toContain("not active yet");
    expect(elsewhere.length).toBeGreaterThan(0);
    const before = told(journals, ["bravo"], { name: "nginx", atMs });
    expect(before).toContain("web is started on bravo");
    expect(before).toContain("has started nginx");
    const now = told(journals, ["bravo"], { name: "nginx" });
    expect(now).toContain("web is started on alpha");
    await golden("failback", now);
    await golden("failback-both", told(journals, ["alpha", "bravo"], { name: "web" }));
    await golden("since", told(journals, ["bravo"], { name: "web", sinceMs: atMs - 11_000 }));
  });
});

describe("the explanation of a moved group", () => {
  it("shows the operator's command, as seen by each of the two nodes", async () => {
    const journals = booted(ALONE);
    journals.cluster.request("alpha", "standby");
    journals.cluster.run(5000);
    const gave = told(journals, ["alpha"], { name: "web" });
    expect(gave).toMatch(
      /receives an operator's command: standby[^]*gives web to bravo[^]*has stopped nginx[^]*has stopped web/,
    );
    await golden("standby", gave);
    await golden("standby-taken", told(journals, ["bravo"], { name: "web" }));
  });

  it("shows the failures that made the group move", async () => {
    const journals = booted(ALONE);
    journals.cluster.failures.set("alpha nginx start", {
      ok: false,
      kind: "error",
      reason: "port 80 is taken",
    });
    journals.cluster.crash("alpha");
    journals.cluster.run(20_000);
    const text = told(journals, ["alpha"], { name: "web" });
    expect(text).toMatch(/nginx has failed[^]*cannot start nginx: port 80 is taken[^]*gives web to bravo/);
    await golden("failed", text);
  });
});

it("the explanation of a resource that has failed once shows its restart on the same node", async () => {
  const journals = booted(ALONE);
  journals.cluster.crash("alpha");
  journals.cluster.run(20_000);
  const text = told(journals, ["alpha"], { name: "web" });
  expect(text).toMatch(/nginx has failed[^]*has started nginx[^]*working again/);
  await golden("restarted", text);
});

it("with placement rules, the explanation of each group shows the failures and groups that have affected it", async () => {
  const journals = new SimulatedJournals(fiveNodes());
  const { cluster } = journals;
  for (const name of cluster.names) cluster.start(name);
  cluster.run(500);
  cluster.operationMs = 50;
  cluster.kill("alpha", true);
  // The peers notice that bravo is silent while groups move because of alpha. That did not cause these moves.
  cluster.run(250);
  cluster.kill("bravo", true);
  cluster.run(2600);
  const db = told(journals, ["charlie"], { name: "db" });
  expect(db).toMatch(
    /charlie declares alpha offline[^]*charlie claims db: alpha is offline, and charlie had the highest[^]*has started store/,
  );
  await golden("placed-db", db);
  const web = told(journals, ["charlie", "delta", "echo"], { name: "web" });
  expect(web).toMatch(
    /declares alpha offline[^]*stops web: it starts only after db[^]*stopped nginx[^]*started nginx/,
  );
  await golden("placed-web", web);
  expect(told(journals, ["echo"], { name: "copy" })).toMatch(
    /declares alpha offline[^]*echo has started copy/,
  );
  const metrics = told(journals, ["echo"], { name: "metrics" });
  expect(metrics).toContain("metrics is started on charlie, delta, echo; not on alpha, bravo\n");
  expect(metrics).not.toContain("not served");
  expect(told(journals, ["delta"], { name: "metrics@delta" })).toContain("delta has started exporter");
  cluster.ask("echo", { kind: "move", group: "db", to: "delta" });
  cluster.run(300);
  expect(told(journals, ["charlie"], { name: "db" })).toMatch(
    /charlie records for the whole cluster: db is to run on delta[^]*charlie gives db to delta: an operator/,
  );
});

function promotedOnAlpha(): SimulatedJournals {
  const model = fiveNodeModel();
  const nodes = model.nodes.slice(0, 3);
  const groups = model.groups.filter(({ key }) => key === "metrics");
  const placement = {
    nodes: nodes.map((name) => ({ name, weight: 1, attributes: {} })),
    groups: [{ name: "metrics", resources: [{ name: "exporter" }], promotable: { promoted: 1 } }],
    constraints: [],
  };
  const promotable = groups.map((group) => ({
    ...group,
    resources: group.resources.map((one) => ({ ...one, canPromote: true })),
  }));
  const journals = new SimulatedJournals(fiveNodes({ ...model, nodes, groups: promotable, placement }));
  const { cluster } = journals;
  for (const name of nodes) cluster.promotionScores.set(`${name} exporter`, 10);
  for (const name of nodes) cluster.start(name);
  cluster.until(() => cluster.node("alpha").promoted.has("exporter"), 20_000, "alpha is promoted");
  expect(cluster.node("bravo").engine.view().groups).toMatchObject(nodes.map(() => ({ promotable: true })));
  return journals;
}

it("a primary that its agent gives up has failed, in every node's history and in the explanation", () => {
  const journals = promotedOnAlpha();
  const { cluster } = journals;
  cluster.run(20_000);
  cluster.promotionScores.set("alpha exporter", -1);
  cluster.run(60_000);
  for (const node of cluster.names)
    expect(journals.of(node).findLast(({ name }) => name === "group.served")?.fields).toMatchObject({
      nodes: ["bravo"],
      cause: "failed",
      fault: expect.stringContaining("alpha could not stay"),
    });
  const { timelines = [] } =
    explain(
      cluster.names.map((node) => journals.of(node)),
      { name: "metrics" },
    ) ?? {};
  expect(timelines.at(-1)?.steps[0]?.entry).toMatchObject({
    name: "group.claimed",
    fields: { cause: "failed" },
  });
});

it("the explanation of a promotable group gives the reason why a copy was promoted", () => {
  const journals = promotedOnAlpha();
  const { cluster } = journals;
  cluster.kill("alpha", true);
  cluster.run(3000);
  expect(told(journals, ["bravo"], { name: "metrics" })).toMatch(
    /^metrics is promoted on bravo, started on charlie; not on alpha\n[^]*declares alpha offline[^]*has metrics promoted on bravo: alpha is offline[^]*bravo has promoted exporter/,
  );
});

it("there is no explanation for a name that is in no journal", () => {
  const journals = booted(ALONE);
  expect(explain([journals.of("alpha")], { name: "nothing" })).toBeUndefined();
  expect(explain([[]], { name: "web" })).toBeUndefined();
});

describe("names", () => {
  const entry = (seq: number, name: string, fields: JournalEntry["fields"]): JournalEntry => {
    const time = new Date(Date.UTC(2026, 0, 5, 10, 0, seq)).toISOString();
    return { seq, time, node: "alpha", level: "info", name, fields };
  };
  const configured = (seq: number, key: string) =>
    entry(seq, "daemon.configured", {
      nodes: ["alpha", "bravo"],
      groups: [{ key, home: "alpha", resources: ["10.0.0.1/24/eth0", "nginx"] }],
    });
  const seen = (seq: number, group: string) =>
    entry(seq, "group.seen", { group, owner: "alpha", state: "started", why: "first start" });

  it("are those of the present configuration, or of the configuration at the given time", () => {
    // In haresources a group has the name of its first resource.
    const journal = [
      configured(1, "nginx"),
      seen(2, "nginx"),
      configured(11, "web"),
      seen(12, "web"),
      entry(13, "resource.started", { resource: "nginx" }),
    ];
    for (const name of ["nginx", "web", "10.0.0.1"])
      expect(explain([journal], { name })?.subject).toEqual({ kind: "group", key: "web" });
    const steps = explain([journal], { name: "web" })?.timelines.flatMap((timeline) => timeline.steps) ?? [];
    expect(steps.map((step) => step.entry.seq)).toContain(13);
    const earlier = explain([journal], { name: "nginx", atMs: Date.UTC(2026, 0, 5, 10, 0, 5) });
    expect(earlier?.subject).toEqual({ kind: "group", key: "nginx" });
    expect(earlier?.stands).toContain("nginx is started on alpha");
    const gone = [...journal, configured(21, "web"), entry(22, "daemon.groups", { groups: [] })];
    expect(explain([gone], { name: "web" })?.subject).toEqual({ kind: "group", key: "web" });
  });
});

it("the explanations of a node and of its group begin with the death of the node's daemon", () => {
  const entries = booted(ALONE).of("alpha");
  const [first] = entries;
  const fields = { cause: "process", lastSignAt: "2026-01-05T09:59:00.000Z" };
  const died = { ...(first as JournalEntry), name: "daemon.died", fields };
  const text = (name: string) => {
    const explanation = explain([[died, ...entries]], { name });
    return explanation === undefined ? "" : explanationText(explanation, out, 200);
  };
  expect(text("alpha")).toMatch(
    /^alpha is active; before that, .*: alpha had died: its daemon was killed or crashed/,
  );
  expect(text("web")).toMatch(/ {2}alpha had died: [^]*→ alpha claims web: [^]*→ alpha has started nginx/);
});

describe("a long journal", () => {
  /** Each entry is caused by the one before, so the chain has no end. */
  function* restless(count: number): Generator<JournalEntry> {
    const groups = Array.from({ length: 50 }, (_, at) => ({
      key: `g${at}`,
      home: "alpha",
      resources: [`r${at}`],
    }));
    for (let seq = 1; seq <= count; seq += 1) {
      const time = new Date(Date.UTC(2026, 0, 5) + 100 * seq).toISOString();
      const [name, fields] =
        seq === 1
          ? ["daemon.configured", { nodes: ["alpha", "bravo"], groups }]
          : seq % 3 === 0
            ? [
                "node.changed",
                { node: "bravo", from: "active", to: seq % 2 ? "dead" : "active", reason: "silent" },
              ]
            : [
                "group.seen",
                { group: `g${seq % 50}`, owner: "bravo", state: "started", why: "bravo is its home" },
              ];
      yield { seq, time, node: "alpha", level: "info", name, fields } as JournalEntry;
    }
  }
  const journalOf = (count: number): ReadJournal & { readings: number } => ({
    readings: 0,
    [Symbol.iterator]() {
      this.readings += 1;
      return restless(count);
    },
  });

  it("is read twice, and only the steps that are shown are kept in memory", () => {
    const journal = journalOf(30_000);
    const explanation = explain([journal], { name: "bravo", sinceMs: 0 });
    expect(journal.readings).toBe(2);
    const steps = explanation?.timelines.reduce((sum, timeline) => sum + timeline.steps.length, 0) ?? 0;
    expect(steps).toBeGreaterThan(0);
    expect(steps).toBeLessThanOrEqual(20_000);
    const leftOut = explanation?.timelines.reduce((sum, timeline) => sum + timeline.leftOut, 0) ?? 0;
    expect(leftOut + (explanation?.timelinesLeftOut ?? 0)).toBeGreaterThan(0);
  });

  it("takes time in proportion to its length", () => {
    const cpuMs = (count: number): number => {
      const before = process.cpuUsage();
      explain([journalOf(count)], { name: "bravo" });
      return process.cpuUsage(before).user / 1000;
    };
    cpuMs(2000);
    // Ten times as many entries would take a hundred times as long if each were compared with each.
    expect(cpuMs(20_000) / cpuMs(2000)).toBeLessThan(40);
  });
});
