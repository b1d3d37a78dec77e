import { describe, expect, it } from "vitest";
import {
  textField,
  type MembershipInit,
  type MembershipMachine,
  type MembershipOutput,
  type Message,
  type NodeRequest,
} from "../../ports/index.js";
import { events, fromPeer, machine, receive, runTo, sent, status, tick } from "./testkit/machine.js";

const names = (target: MembershipMachine): readonly string[] => target.view().map(({ name }) => name);

/** A cluster of three whose third node is silent. The peer has sent the list of nodes and is active. */
function amongThree(
  changes: Partial<MembershipInit> = {},
  told = { nodelist: "master cluster1 cluster2 ", delnodelist: " " },
): MembershipMachine {
  const target = machine({ nodes: ["master", "cluster1", "cluster2"], ...changes });
  tick(target, 0);
  receive(target, status("up", 1), 0);
  const list = { t: "repnodes", ...told };
  for (let nowMs = 100, sequence = 2; nowMs <= 2200; nowMs += 100, sequence += 1) {
    runTo(target, nowMs);
    receive(target, nowMs === 2200 ? fromPeer(list, sequence) : status("active", sequence), nowMs);
  }
  return target;
}

function edit(target: MembershipMachine, request: NodeRequest, nowMs: number): readonly MembershipOutput[] {
  return target.step({ kind: "nodes.edit", id: 7, request }, nowMs, 1_700_000_000_000 + nowMs);
}

const hear = (target: MembershipMachine, values: Record<string, string>): readonly MembershipOutput[] =>
  receive(target, fromPeer(values, 50), 2210);

function saved(outputs: readonly MembershipOutput[]): unknown {
  const persists = outputs.filter((output) => output.kind === "nodes.persist");
  return JSON.parse(JSON.stringify(persists.at(-1)?.state));
}

const answer = (outputs: readonly MembershipOutput[]) => outputs.find(({ kind }) => kind === "nodes.edited");
const text = (message: Message | undefined, field: string): string | undefined =>
  message === undefined ? undefined : textField(message, field);

describe("a node is added", () => {
  it("by an operator on this node, who informs the peers", () => {
    const target = amongThree();
    const outputs = edit(target, { kind: "add", nodes: ["NEWCOMER"] }, 2210);
    expect(answer(outputs)).toMatchObject({ id: 7, ok: true });
    expect(text(sent(outputs, "addnode")[0], "nodelist")).toBe("newcomer ");
    expect(names(target)).toEqual(["master", "cluster1", "cluster2", "newcomer"]);
  });

  it("by a peer: its messages count from then on, and it gets time to be heard", () => {
    const target = amongThree();
    const stranger = status("active", 9, { source: "newcomer", uuid: new Uint8Array(16).fill(9) });
    expect(events(receive(target, stranger, 2205))).toContain("message.foreign");
    expect(events(hear(target, { t: "addnode", nodelist: "newcomer " }))).toContain("nodes.added");
    tick(target, 2300);
    expect(target.view().find(({ name }) => name === "newcomer")?.state).toBe("init");
    receive(target, stranger, 2310);
    expect(target.view().find(({ name }) => name === "newcomer")?.state).toBe("active");
  });

  it("and is still known after a restart", () => {
    const outputs = edit(amongThree(), { kind: "add", nodes: ["newcomer"] }, 2210);
    const next = machine({ nodes: ["master", "cluster1", "cluster2"], restored: saved(outputs) });
    expect(names(next)).toContain("newcomer");
  });

  it.each([
    ["a ping node", ["10.0.0.1"]],
    ["an invalid name", ["a/b"]],
    ["no name", []],
    ["too many nodes", Array.from({ length: 99 }, (_, index) => `node${index}`)],
  ])("not: %s", (_what, nodes) => {
    const target = amongThree({ pingNodes: [{ name: "10.0.0.1", group: false }] });
    const before = names(target);
    expect(answer(edit(target, { kind: "add", nodes }, 2210))).toMatchObject({ ok: false });
    expect(names(target)).toEqual(before);
  });
});

describe("a node is deleted", () => {
  it("when it is dead and all others live, and learns about it when it asks", () => {
    const target = amongThree();
    const outputs = edit(target, { kind: "delete", nodes: ["cluster2"] }, 2210);
    expect(answer(outputs)).toMatchObject({ ok: true });
    expect(names(target)).toEqual(["master", "cluster1"]);
    const [list] = sent(hear(target, { t: "reqnodes", dest: "master" }), "repnodes");
    expect(text(list, "nodelist")).toBe("master cluster1 ");
    expect(text(list, "delnodelist")).toBe("cluster2 ");
  });

  it.each([
    ["that is alive", ["cluster1"], "cluster1 is not dead"],
    ["that is this node", ["master"], "this node"],
    ["that does not exist", ["ghost"], "no node ghost"],
  ])("not one %s", (_which, nodes, reason) => {
    const target = amongThree();
    expect(answer(edit(target, { kind: "delete", nodes }, 2210))).toMatchObject({
      ok: false,
      reason: expect.stringContaining(reason),
    });
    expect(events(hear(target, { t: "delnode", nodelist: `${nodes[0]} ` }))).toContain("nodes.edit-refused");
    expect(names(target)).toHaveLength(3);
  });

  it("is refused while another node is dead", () => {
    const target = amongThree();
    edit(target, { kind: "add", nodes: ["newcomer"] }, 2210);
    expect(answer(edit(target, { kind: "delete", nodes: ["cluster2"] }, 2211))).toMatchObject({
      ok: false,
      reason: "newcomer is unreachable, and cannot be informed; start it, or restore the connection",
    });
  });

  it("but comes back when it is in the configuration again", () => {
    const state = saved(edit(amongThree(), { kind: "delete", nodes: ["cluster2"] }, 2210));
    expect(names(machine({ restored: state }))).toEqual(["master", "cluster1"]);
    expect(names(machine({ nodes: ["master", "cluster1", "cluster2"], restored: state }))).toHaveLength(3);
  });

  it("and stays in the configuration of this node although a peer has not read it yet", () => {
    const state = saved(edit(amongThree(), { kind: "delete", nodes: ["cluster2"] }, 2210));
    const told = { nodelist: "master cluster1 ", delnodelist: "cluster2 " };
    const namesAfter = (restored: unknown): readonly string[] => names(amongThree({ restored }, told));
    expect(namesAfter(state)).toContain("cluster2");
    // A node that was dead when another one was deleted learns about it.
    expect(namesAfter(undefined)).not.toContain("cluster2");
  });

  it("by removing it from the configuration, and a peer that still has it does not bring it back", () => {
    const state = saved(edit(amongThree(), { kind: "site", node: "cluster1", site: "north" }, 2210));
    const next = machine({ restored: state });
    expect(names(next)).toEqual(["master", "cluster1"]);
    tick(next, 0);
    receive(next, status("active", 1), 10);
    const list = { t: "repnodes", nodelist: "master cluster1 cluster2 ", delnodelist: " " };
    const told = receive(next, fromPeer(list, 2), 20);
    expect(events(told)).not.toContain("nodes.differ");
    expect(names(next)).toEqual(["master", "cluster1"]);
    const added = hear(next, { t: "addnode", nodelist: "cluster2 " });
    expect(names(next)).toContain("cluster2");
    expect(names(machine({ restored: saved(added) }))).toContain("cluster2");
  });

  it("and stops when it comes back, before it takes any group", () => {
    const target = machine();
    tick(target, 0);
    receive(target, status("active", 1), 10);
    const told = receive(
      target,
      fromPeer({ t: "repnodes", nodelist: "cluster1 ", delnodelist: "master " }, 2),
      20,
    );
    expect(told).toContainEqual({ kind: "expelled", by: "cluster1" });
    expect(target.problems?.()).toHaveLength(1);
  });

  it("and is told so when it asks for the list of nodes", () => {
    const target = amongThree();
    edit(target, { kind: "delete", nodes: ["cluster2"] }, 2210);
    const asking = fromPeer({ t: "reqnodes", dest: "master" }, 3, { source: "cluster2" });
    const [list] = sent(receive(target, asking, 2220), "repnodes");
    expect(text(list, "dest")).toBe("cluster2");
  });
});

it("a joining node adopts the list of its peer: unknown nodes are added, deleted ones removed if dead", () => {
  const target = machine({ nodes: ["master", "cluster1", "cluster2"] });
  tick(target, 0);
  receive(target, status("active", 1), 0);
  for (let nowMs = 100, sequence = 2; nowMs <= 2200; nowMs += 100, sequence += 1) {
    runTo(target, nowMs);
    receive(target, status("active", sequence), nowMs);
  }
  receive(
    target,
    fromPeer({ t: "repnodes", nodelist: "master cluster1 newcomer ", delnodelist: "cluster2 " }, 50),
    2210,
  );
  expect(names(target)).toEqual(["master", "cluster1", "newcomer"]);
});

it("an unrequested list of nodes is ignored", () => {
  const target = amongThree();
  hear(target, { t: "repnodes", nodelist: "cluster1 evil ", delnodelist: "master cluster2 " });
  expect(names(target)).toEqual(["master", "cluster1", "cluster2"]);
});

it("weights and sites are applied and saved, and refused if invalid", () => {
  const target = amongThree();
  hear(target, { t: "setweight", node: "cluster1", weight: "250" });
  const outputs = edit(target, { kind: "site", node: "Master", site: "north" }, 2220);
  expect(text(sent(outputs, "setsite")[0], "site")).toBe("north");
  const shown = (one: MembershipMachine) =>
    one.view().map(({ name, weight, site }) => ({ name, weight, site }));
  expect(shown(target).slice(0, 2)).toEqual([
    { name: "master", weight: undefined, site: "north" },
    { name: "cluster1", weight: 250, site: undefined },
  ]);
  expect(shown(machine({ restored: saved(outputs) })).slice(0, 2)).toEqual(shown(target).slice(0, 2));
  expect(answer(edit(target, { kind: "weight", node: "cluster1", weight: -1 }, 2230))).toMatchObject({
    ok: false,
  });
  expect(answer(edit(target, { kind: "site", node: "ghost", site: "x" }, 2230))).toMatchObject({ ok: false });
});

it.each(["none", "other", "any"] as const)("autojoin %s", (autoJoin) => {
  const target = amongThree({ autoJoin });
  const stranger = (sequence: number) => status("active", sequence, { source: "walk-in" });
  receive(target, stranger(4), 2210);
  receive(target, stranger(5), 2220);
  const state = target.view().find(({ name }) => name === "walk-in")?.state;
  expect(state).toBe(autoJoin === "none" ? undefined : "active");
});

it.each([undefined, null, 3, "x", { version: 2 }, { version: 1, nodes: [{ name: 4 }, 5], deleted: "x" }])(
  "invalid saved state is ignored: %j",
  (restored) => {
    expect(names(machine({ restored }))).toEqual(["master", "cluster1"]);
  },
);

describe("problems that a person must solve", () => {
  it("are shown while they are seen", () => {
    const target = amongThree();
    const copied = status("active", 51, { uuid: new Uint8Array(16).fill(1) });
    receive(target, copied, 2210);
    expect(target.problems?.()[0]).toContain("cluster1 and master have the same uuid");
    receive(target, status("active", 52), 2220);
    runTo(target, 70_000);
    expect(target.problems?.()).toEqual([]);
  });

  it("include two peers with the same uuid, a clock that was set back, and a foreign cluster", () => {
    const target = amongThree();
    receive(target, status("active", 9, { source: "cluster2" }), 2210);
    receive(target, status("active", 51, { generation: 1 }), 2220);
    receive(target, status("active", 9, { source: "zulu" }), 2230);
    const problems = target.problems?.().join("\n");
    expect(problems).toContain("cluster2 and cluster1 have the same uuid");
    expect(problems).toContain("cluster1 sends generation 1 after 5");
    expect(problems).toContain("zulu sends on eth0 with the key of this cluster");
  });

  it("are limited in number when many unknown names appear", () => {
    const target = amongThree();
    for (let index = 0; index < 500; index += 1)
      receive(target, status("active", 1, { source: `zulu${index}` }), 2210);
    expect(target.problems?.()).toHaveLength(32);
  });
});
