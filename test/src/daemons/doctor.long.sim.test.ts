// `systole doctor` holds a cluster of `init` and `join` to the checklist for production, and its advice ends each warning.
import { expect, it } from "vitest";
import { daemons } from "./in-test.js";
import type { SimulatedMachine } from "./machine/machine.js";
import { applyKeys } from "./operating.js";
import { ask, saying } from "./results.js";

/** Each as its name and subject. Warnings leave the exit code at 0. */
async function warningsOn(machine: SimulatedMachine): Promise<readonly string[]> {
  const { code, findings, warnings } = await ask(machine, "doctor");
  expect({ code, findings }).toEqual({ code: 0, findings: [] });
  return warnings.map(({ name, about }: { name: string; about: string[] }) => [name, ...about].join(" "));
}

it("warns of two nodes without a witness, no alerts, no health check, and a switchover that drops connections", async () => {
  const cluster = await daemons(2);
  const { alpha, bravo } = cluster;
  for (const one of cluster.machines) one.installService("shop", 90);
  await alpha.must("add --service systemd:shop --yes");
  await cluster.pass(30_000);
  expect(await warningsOn(bravo)).toEqual([
    "witness-missing",
    "alerts-missing",
    "health-check-missing nginx",
    "health-check-missing systemd:shop",
    "switchover-drops-connections web",
  ]);
  await alpha.must("update -- true");

  await applyKeys(
    alpha,
    `alerts: [{ program: /usr/bin/systole }]
resources: { "systemd:shop": { handover: true, monitor: { tcp: "127.0.0.1:90" } } }`,
  );
  await cluster.pass(30_000);
  expect(await warningsOn(bravo)).toEqual(["witness-missing", "health-check-missing nginx"]);
});

it("advises the health check that fits the ports of a unit, and none without a port", async () => {
  const cluster = await daemons(2);
  const { alpha } = cluster;
  for (const one of cluster.machines) {
    one.installService("shop", 8080);
    one.installService("broker", 1883);
    one.installService("worker", 0);
    one.programs.set(
      "worker",
      (process) => (one.systemd.notify(process, "READY=1"), new Promise(() => undefined)),
    );
  }
  for (const name of ["shop", "broker", "worker"]) await alpha.must(`add --service systemd:${name} --yes`);
  await cluster.pass(30_000);
  const { warnings } = await ask(alpha, "doctor");
  expect(warnings.filter(({ name }: { name: string }) => name === "health-check-missing")).toMatchObject([
    { about: ["nginx"], advice: saying('http: "http://127.0.0.1/"') },
    { about: ["systemd:shop"], advice: saying('http: "http://127.0.0.1:8080/"') },
    { about: ["systemd:broker"], advice: saying('tcp: "127.0.0.1:1883"') },
  ]);
});

it("does not ask three nodes for a witness", async () => {
  const { alpha } = await daemons(3);
  expect(await warningsOn(alpha)).toEqual(["alerts-missing", "health-check-missing nginx"]);
});
