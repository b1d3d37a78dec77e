// A daemon that is killed and replaced in time costs nothing: the new one goes on with the groups that run.
import type { AgentAction } from "@systole/core/ports";
import { expect, it } from "vitest";
import {
  bootServing,
  DEAD_MS,
  longestMs,
  nobodyServes,
  type SimOptions,
  twoServe,
} from "./simulated-cluster.js";

const GUARD_MS = 700;
const ADDRESS = "10.0.0.1";

/** A cluster with guards in which master serves, and what happens in it from now on. */
function guarded(options: SimOptions = {}) {
  const cluster = bootServing({ guardAfterMs: GUARD_MS, ...options });
  const done: string[] = [];
  const changes: string[] = [];
  cluster.observers.push({
    done: ({ name }, resource, action: AgentAction) => void done.push(`${name} ${action} ${resource}`),
    stepped: ({ name }, _input, effects) => {
      for (const effect of effects) {
        if (effect.kind !== "event" || effect.event.name !== "node.changed") continue;
        const { node, from, to, reason } = effect.event.fields;
        changes.push(`${name}: ${String(node)} ${String(from)} ${String(to)} ${String(reason)}`);
      }
    },
  });
  const holders = (): string => cluster.holders(ADDRESS).join();
  return { cluster, done, changes, holders };
}

it.each([1, 300, 600])("a daemon that is back after %i ms goes on serving", (afterMs) => {
  const { cluster, done, changes, holders } = guarded();
  const { epoch } = cluster.view("master").groups[0] ?? {};
  cluster.kill("master");
  cluster.run(afterMs, () => expect(holders()).toBe("master"));
  cluster.start("master");
  cluster.run(3 * DEAD_MS, () => {
    expect(holders()).toBe("master");
    expect(cluster.holders("nginx")).toEqual(["master"]);
    expect(cluster.view("master").groups[0]?.state).toBe("started");
  });
  expect(done.filter((one) => one.includes(" stop "))).toEqual([]);
  expect(cluster.view("master").groups[0]).toMatchObject({ owner: "master", epoch });
  expect(cluster.view("cluster1").groups[0]).toMatchObject({ owner: "master", epoch, state: "started" });
  // The peer has only noticed a silence.
  expect(changes).toEqual(["master: master up active continued"]);
  expect(cluster.stable()).toBe(true);
});

it("a daemon that does not come back has lost its address before the peer takes it", () => {
  const { cluster, holders } = guarded();
  cluster.kill("master");
  cluster.run(GUARD_MS - 150, () => expect(holders()).toBe("master"));
  cluster.until(() => holders() === "", 300, "the guard removes the address");
  cluster.until(() => holders() === "cluster1", DEAD_MS, "the peer serves");
});

it("a daemon that comes back too late begins anew", () => {
  const { cluster, changes } = guarded({ failback: "off" });
  cluster.kill("master");
  cluster.run(DEAD_MS - 100);
  cluster.start("master");
  cluster.run(3 * DEAD_MS);
  expect(changes).toContain("master: master init up started");
  expect(cluster.holders(ADDRESS)).toHaveLength(1);
});

it("a daemon that stands still for deadtime before its first step does not trust its old claims", () => {
  // With so slow a guard the new daemon goes on although the peer has taken over.
  const { cluster, changes } = guarded({ guardAfterMs: 10 * DEAD_MS, isolation: "hold" });
  cluster.kill("master");
  cluster.until(() => cluster.holders("nginx").includes("cluster1"), 3 * DEAD_MS, "the peer takes over");
  cluster.cut("master", "cluster1");
  cluster.start("master");
  cluster.run(DEAD_MS / 2);
  expect(changes).toContain("master: master up active continued");
  expect(cluster.view("master").isolation).toMatchObject({ rule: "returned", serves: false });
  expect(cluster.holders("nginx")).toEqual(["cluster1"]);
});

it("starts nothing that has stopped meanwhile before it has reached its peers", () => {
  const { cluster, done } = guarded();
  cluster.kill("master");
  cluster.crash("master", ADDRESS);
  cluster.cut("master", "cluster1");
  cluster.start("master");
  cluster.run(DEAD_MS / 2);
  expect(done.filter((one) => one.includes(" start "))).toEqual([]);
});

it("a daemon that hears its peers no longer is not continued", () => {
  const { cluster, holders } = guarded();
  cluster.cut("master", "cluster1");
  cluster.run(400);
  cluster.kill("master");
  expect(holders()).toBe("");
});

it("the only node that is left goes on too", () => {
  const { cluster, done, holders } = guarded();
  cluster.kill("cluster1", true);
  cluster.run(3 * DEAD_MS);
  cluster.kill("master");
  cluster.run(200);
  cluster.start("master");
  cluster.run(3 * DEAD_MS, () => expect(holders()).toBe("master"));
  expect(done.filter((one) => one.includes(" stop "))).toEqual([]);
});

it("never serves twice or not at all while both daemons are replaced again and again", () => {
  const { cluster } = guarded();
  for (let round = 0; round < 20; round += 1) {
    const name = round % 2 === 0 ? "master" : "cluster1";
    cluster.kill(name);
    cluster.later(20 * round, () => cluster.start(name));
    expect(longestMs(cluster, DEAD_MS, twoServe)).toBe(0);
    expect(cluster.holders(ADDRESS)).toEqual(["master"]);
  }
  expect(longestMs(cluster, DEAD_MS, nobodyServes)).toBe(0);
});
