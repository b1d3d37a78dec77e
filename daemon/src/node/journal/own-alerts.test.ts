// Tests which node of a cluster reports what: each event exactly once, as far as the nodes hear each other.
import { expect, it } from "vitest";
import type { JournalEntry } from "./journal-entry.js";
import { OwnAlerts } from "./own-alerts.js";

const NODES = ["alpha", "bravo", "charlie"];

/** The nodes of a cluster, each with its own journal. */
class Journals {
  readonly reported: string[] = [];
  private readonly nodes = new Map<string, OwnAlerts>();
  private second = 0;

  start(...names: readonly string[]): void {
    for (const name of names) {
      this.begin(name);
      this.change([name], name, "init", "up", "started");
    }
  }

  /** A new process, which may know what the last one knew. */
  begin(name: string, known = new OwnAlerts(name).known): void {
    const own = new OwnAlerts(name);
    own.nodes = NODES;
    own.known = known;
    this.nodes.set(name, own);
  }

  knownTo(name: string) {
    return this.nodes.get(name)?.known;
  }

  /** The entry is in the journals of these nodes. */
  record(where: readonly string[], name: string, fields: JournalEntry["fields"]): void {
    for (const node of where) {
      const time = new Date(this.second * 1000).toISOString();
      const entry: JournalEntry = { seq: 1 + this.second, time, node, level: "info", name, fields };
      for (const alert of this.nodes.get(node)?.next(entry) ?? [])
        this.reported.push(
          `${node}: ${alert.name} ${String(alert.fields["node"] ?? alert.fields["resource"])}`,
        );
    }
    this.second += 1;
  }

  change(where: readonly string[], node: string, from: string, to: string, reason = ""): void {
    this.record(where, "node.changed", { node, from, to, reason });
  }

  pass(seconds: number): void {
    this.second += seconds;
  }

  take(): readonly string[] {
    return this.reported.splice(0);
  }
}

function running(): Journals {
  const journals = new Journals();
  journals.start(...NODES);
  for (const node of NODES)
    journals.change(
      NODES.filter((name) => name !== node),
      node,
      "init",
      "up",
    );
  journals.take();
  for (const node of NODES) journals.change(NODES, node, "up", "active");
  return journals;
}

it("each node reports its own start, however the nodes hear of each other", () => {
  expect(running().take()).toEqual(NODES.map((node) => `${node}: node.changed ${node}`));
});

it("a lost node is reported by the first that lives", () => {
  const journals = running();
  journals.take();
  journals.change(["bravo", "charlie"], "alpha", "active", "dead");
  expect(journals.take()).toEqual(["bravo: node.changed alpha"]);
  journals.start("alpha");
  // The node that starts finds the others at work.
  for (const node of ["bravo", "charlie"]) journals.change(["alpha"], node, "init", "active");
  journals.change(["bravo", "charlie"], "alpha", "dead", "up");
  journals.take();
  journals.change(NODES, "alpha", "up", "active");
  expect(journals.take()).toEqual(["alpha: node.changed alpha"]);
});

it("if the reporter is lost too, the next node reports both", () => {
  const journals = running();
  journals.take();
  journals.change(["charlie"], "bravo", "active", "dead");
  expect(journals.take()).toEqual([]);
  journals.change(["charlie"], "alpha", "active", "dead");
  expect(journals.take()).toEqual(["charlie: node.changed bravo", "charlie: node.changed alpha"]);
});

it("a reporter that is lost much later has done its work", () => {
  const journals = running();
  journals.take();
  journals.change(["alpha", "charlie"], "bravo", "active", "dead");
  journals.pass(3600);
  journals.change(["charlie"], "alpha", "active", "dead");
  expect(journals.take()).toEqual(["alpha: node.changed bravo", "charlie: node.changed alpha"]);
});

it("both sides of a cut report the other one, and its return", () => {
  const journals = running();
  journals.take();
  for (const [from, to] of [
    ["active", "dead"],
    ["dead", "active"],
  ] as const) {
    journals.change(["alpha"], "bravo", from, to);
    journals.change(["alpha"], "charlie", from, to);
    journals.change(["bravo", "charlie"], "alpha", from, to);
    expect(journals.take()).toEqual([
      "alpha: node.changed bravo",
      "alpha: node.changed charlie",
      "bravo: node.changed alpha",
    ]);
  }
});

it("a new daemon that goes on with the groups is no news, and knows which nodes live", () => {
  const journals = running();
  for (const node of NODES) journals.begin(node, journals.knownTo(node));
  journals.take();
  for (const node of NODES) journals.change([node], node, "up", "active", "continued");
  expect(journals.take()).toEqual([]);
  journals.change(["alpha", "bravo"], "charlie", "active", "dead");
  expect(journals.take()).toEqual(["alpha: node.changed charlie"]);
});

it("hosts that are only pinged are not reported", () => {
  const journals = running();
  journals.take();
  journals.change(NODES, "gateway", "ping", "dead");
  expect(journals.take()).toEqual([]);
});

it("a node reports its own resources, and the fences that it has carried out", () => {
  const journals = running();
  journals.take();
  journals.record(["bravo"], "resource.failed", { resource: "nginx" });
  journals.record(["alpha", "bravo"], "fence.done", { node: "charlie", by: "bravo" });
  expect(journals.take()).toEqual(["bravo: resource.failed nginx", "bravo: fence.done charlie"]);
});
