import { beforeEach, describe, expect, it } from "vitest";
import type { OperatorRequest } from "@systole/core/ports";
import type { SimulatedCluster } from "../simulated-cluster.js";
import { booted, FIVE, whereabouts } from "./placed-cluster.js";

let cluster: SimulatedCluster;

beforeEach(() => {
  cluster = booted({
    groups: [{ name: "web", prefer: ["alpha", "bravo"] }, { name: "mail" }, { name: "exporter", clone: {} }],
  });
});

/** Sends a request to `node`, and waits for the answer. */
function asked(node: string, request: OperatorRequest): { readonly ok: boolean; readonly reason: string } {
  const id = cluster.ask(node, request);
  cluster.until(() => cluster.answers.has(id), 5000, `an answer to ${JSON.stringify(request)}`);
  return cluster.answers.get(id) ?? { ok: false, reason: "none" };
}

function mode(node: string, to: "online" | "standby" | "maintenance"): OperatorRequest {
  return { kind: "record", change: { kind: "mode", node, mode: to } };
}

describe("requests of operators in a cluster with placement rules", () => {
  it("standby: a node gives up its groups, on request at any node, and gets them back when it is online", () => {
    expect(asked("delta", mode("alpha", "standby"))).toMatchObject({ ok: true });
    expect(whereabouts(cluster, "web", "exporter")).toEqual({
      web: "bravo",
      exporter: "bravo charlie delta echo",
    });
    expect(asked("echo", mode("alpha", "online"))).toMatchObject({ ok: true });
    expect(whereabouts(cluster, "web", "exporter")).toEqual({ web: "alpha", exporter: FIVE.join(" ") });
  });

  it("standby: is the reason of a move only if an operator has set it", () => {
    const why = () => cluster.view("echo").groups.find(({ key }) => key === "web")?.why;
    asked("delta", mode("alpha", "standby"));
    expect(why()).toContain("alpha is in standby");
    cluster.stop("bravo");
    cluster.until(() => !cluster.node("bravo").alive && cluster.stable(), 8000, "bravo has left");
    expect(why()).toBe("it came here when bravo was out of service");
  });

  it("standby: lasts when every node restarts", () => {
    asked("delta", mode("alpha", "standby"));
    for (const name of FIVE) cluster.kill(name, true);
    for (const name of FIVE) cluster.start(name);
    cluster.until(() => cluster.stable(), 8000, "all nodes are up and stable again");
    expect(whereabouts(cluster, "web")).toEqual({ web: "bravo" });
    expect(cluster.view("echo").record?.modes).toEqual({ alpha: "standby" });
  });

  it("ban: ends after the given time", () => {
    const wish = { kind: "ban", group: "web", node: "alpha", forMs: 10_000 } as const;
    expect(asked("charlie", { kind: "record", change: { kind: "wish", wish } })).toMatchObject({ ok: true });
    expect(whereabouts(cluster, "web")).toEqual({ web: "bravo" });
    cluster.run(12_000);
    expect(whereabouts(cluster, "web")).toEqual({ web: "alpha" });
    expect(cluster.view("delta").record?.wishes).toEqual([]);
  });

  it("an unknown group is refused, and the answer names the groups", () => {
    const wrong = asked("alpha", { kind: "move", group: "webb", to: "bravo" });
    expect(wrong).toEqual({
      ok: false,
      reason: "there is no group or resource webb; the groups are web, mail, exporter",
    });
    expect(asked("alpha", { kind: "move", group: "webb" })).toEqual(wrong);
  });

  it("move: refused when the node is offline, and not carried out later", () => {
    cluster.kill("delta", true);
    cluster.run(5000);
    const reason = "web cannot run on delta: delta is offline";
    expect(asked("alpha", { kind: "move", group: "web", to: "delta" })).toEqual({ ok: false, reason });
    cluster.start("delta");
    cluster.run(5000);
    expect(whereabouts(cluster, "web")).toEqual({ web: "alpha" });
  });

  it("move: still carried out when the coordinator dies", () => {
    const id = cluster.ask("echo", { kind: "move", group: "mail", to: "delta" });
    cluster.kill("alpha", true);
    expect(cluster.answerWithin(8000, id)).toMatchObject({ ok: true });
    expect(whereabouts(cluster, "mail")).toEqual({ mail: "delta" });
  });
});
