// Fencing by watchdog and by a shared disk, with real daemons and stand-ins for the devices. Real watchdogs are in test/src/machines.
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { expect, it, onTestFinished } from "vitest";
import { resultOf } from "../lab-kit/cluster-commands.js";
import { describeInLab } from "../lab-kit/in-lab.js";
import { formCluster } from "../lab-kit/init-and-join.js";
import { Lab } from "../lab-kit/lab.js";
import { resourceScript, THREE, WEB } from "../lab-kit/machine-files.js";
import { pause } from "../lab-kit/wait.js";
import { STAND_IN, WatchdogStandIn } from "../lab-kit/watchdog-stand-in.js";

const SOON = { timeout: 60_000, interval: 200 };
const TIMEOUT_MS = 5000;

/** Appends the name of its node to a file that all hosts see. Its stop hangs while /var/log/frozen exists. */
const writer = (rows: string): string => `#!/bin/sh
case $1 in
start) setsid sh -c 'echo $$ >/run/writer; while echo "$0" >>${rows}; do sleep 0.05; done' "$(cat /etc/hostname)" >/dev/null 2>&1 &
  until [ -s /run/writer ]; do sleep 0.05; done ;;
stop) while [ -e /var/log/frozen ]; do sleep 0.1; done
  ! "$0" status || { kill -9 "$(cat /run/writer)"; sleep 0.1; }; rm -f /run/writer ;;
status) grep -qs sleep "/proc/$(cat /run/writer 2>/dev/null)/cmdline" && echo running || { echo stopped; exit 3; } ;;
esac
`;

/** `sharedDisk`: returns the settings of a fence device. Without it the nodes fence by watchdog alone. */
async function cluster(names: readonly string[], armed = names, sharedDisk?: (directory: string) => string) {
  const directory = await mkdtemp(`${tmpdir()}/systole-watchdog-`);
  const rows = `${directory}/rows`;

  const settings = `timings: { keepalive: 300ms, deadtime: 3s, initdead: 20s }
watchdog: ${STAND_IN}
${sharedDisk?.(directory) ?? ""}
`;
  // Without a gateway either of two nodes may serve alone, so that only the disk decides between them.
  const files = [resourceScript("writer", writer(rows))];
  const lab = await Lab.withFiles({ nodes: names, files, hasGateway: false });
  const standIn = (name: string) =>
    new WatchdogStandIn(lab.node(name), TIMEOUT_MS, () => lab.inject({ kind: "power-off", node: name }));
  const dogs = new Map(armed.map((name) => [name, standIn(name)]));
  onTestFinished(async ({ task }) => {
    if (task.result?.state === "fail")
      for (const name of names) process.stderr.write(`${name}\n${lab.node(name).logTail(40)}\n`);
    for (const dog of dogs.values()) dog.close();
    await lab.close();
    await rm(directory, { recursive: true });
  });
  await formCluster(lab, {
    members: [...new Set([...armed, ...names])],
    init: ["--address", WEB, ...(sharedDisk === undefined ? ["--watchdog"] : [])],
    settings,
    apply: `groups: { db: { resources: [writer], prefer: [${names.join()}], failback: manual } }`,
  });
  /** The writers in the order of time, each once for an unbroken run of rows. */
  const writers = (): string =>
    (existsSync(rows) ? readFileSync(rows, "utf8").split("\n") : [])
      .filter((name, index, all) => name !== "" && name !== all[index - 1])
      .join(" ");
  const resets = (): string =>
    [...dogs].flatMap(([name, dog]) => dog.resets.map((how) => `${name} ${how}`)).join(", ");
  return { lab, dogs, writers, resets };
}

async function alertsOn(lab: Lab, name: string, alert: string) {
  return (await lab.status(name))?.alerts?.filter((one) => one.name === alert);
}

describeInLab("fencing by watchdog", () => {
  it("resets a node only if it has not stopped its groups, and never for a restart or a stop", async () => {
    const { lab, dogs, writers, resets } = await cluster(THREE);
    await lab.settled("db alpha", THREE);
    await expect
      .poll(() => lab.status("bravo"), SOON)
      .toMatchObject({ nodes: THREE.map(() => ({ watchdog: { state: "armed", timeoutMs: TIMEOUT_MS } })) });
    expect(await lab.run("bravo", "fence", "test", "alpha")).toMatchObject({ code: 0 });
    await lab.systole("alpha", "restart-daemon");

    await lab.inject({ kind: "pull-cable", node: "alpha" });
    await expect.poll(writers, SOON).toBe("alpha bravo");
    expect((await resultOf(lab.node("bravo"), ["fence", "history"]))["records"]).toContainEqual(
      expect.objectContaining({ node: "alpha", ok: true, by: "watchdog" }),
    );
    await lab.inject({ kind: "mend" });
    await lab.settled("db bravo", THREE);
    expect(resets()).toBe("");

    lab.node("bravo").freeze();
    await expect.poll(writers, SOON).toBe("alpha bravo alpha");
    expect(resets()).toBe("bravo starved");
    await lab.inject({ kind: "start", node: "bravo" });
    await lab.settled("db alpha", THREE);

    lab.node("alpha").write([{ path: "/var/log/frozen", text: "" }]);
    await lab.inject({ kind: "pull-cable", node: "alpha" });
    await expect.poll(writers, SOON).toBe("alpha bravo alpha bravo");
    expect(resets()).toBe("alpha starved, bravo starved");
    lab.node("alpha").remove("/var/log/frozen");
    await lab.inject({ kind: "mend" }, { kind: "start", node: "alpha" });
    await lab.settled("db bravo", THREE);

    // The last node loses the quorum, and its stop takes longer than the timeout.
    lab.node("bravo").write([{ path: "/var/log/frozen", text: "" }]);
    for (const name of ["alpha", "charlie"] as const) await lab.node(name).stop();
    await pause(3 * TIMEOUT_MS);
    lab.node("bravo").remove("/var/log/frozen");
    expect(await lab.node("bravo").stop()).toBe(0);
    await expect.poll(() => [...dogs.values()].some(({ isArmed }) => isArmed)).toBe(false);
    expect([writers(), resets()]).toEqual(["alpha bravo alpha bravo", "alpha starved, bravo starved"]);
  }, 300_000);

  it("keeps a database from a node without a watchdog, and resets a node for an operator", async () => {
    const { lab, writers, resets } = await cluster(THREE, ["bravo", "charlie"]);
    await lab.settled("db bravo", THREE);
    expect((await lab.status("charlie"))?.groups).toMatchObject([
      {
        key: "db",
        obstacles: [{ node: "alpha", reason: expect.stringContaining("the watchdog is not armed") }],
      },
    ]);
    expect((await lab.run("charlie", "fence", "test", "alpha")).code).toBe(1);
    await lab.systole("charlie", "fence", "bravo", "--yes");
    await expect.poll(writers, SOON).toBe("bravo charlie");
    expect(resets()).toBe("bravo asked");
  }, 300_000);

  it("works for two nodes with a shared disk, and a node that comes back behind the cut fences no one", async () => {
    const names = ["alpha", "bravo"] as const;
    const { lab, writers, resets } = await cluster(names, names, (directory) => {
      const header = Buffer.from(
        "SBD_SBD_\x02\xff\0\0\0\0\x02\0\0\0\0\x05\0\0\0\x02\0\0\0\x01\0\0\0\x0a",
        "latin1",
      );
      writeFileSync(`${directory}/sbd`, Buffer.concat([header], 1024 * 1024));
      return `plugins: [{ use: fence-sbd, with: { disks: [${directory}/sbd] } }]\nfence: [sbd]`;
    });
    await lab.settled("db alpha", names);
    await expect.poll(async () => (await lab.run("alpha", "fence", "test", "bravo")).code, SOON).toBe(0);
    await lab.systole("alpha", "restart-daemon");

    await lab.inject({ kind: "isolate", node: "bravo" });
    await expect.poll(resets, SOON).toBe("bravo asked");
    await pause(1000);
    await lab.inject({ kind: "start", node: "bravo" });
    await expect
      .poll(() => alertsOn(lab, "bravo", "mailbox-unusable"), SOON)
      .toMatchObject([{ text: expect.stringContaining("alpha has fenced it") }]);
    await pause(35_000);
    await lab.inject({ kind: "mend" });
    await lab.settled("db alpha", names);
    await expect
      .poll(async () => JSON.stringify(await resultOf(lab.node("alpha"), ["status", "--check"])), SOON)
      .not.toContain("mailbox");

    lab.node("alpha").freeze();
    await expect.poll(writers, SOON).toBe("alpha bravo");
    expect(resets()).toBe("alpha starved, bravo asked");
  }, 300_000);
});
