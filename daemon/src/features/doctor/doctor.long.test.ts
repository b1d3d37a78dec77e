// Tests `systole doctor`: each kind of finding, its texts, and the exit codes.
import { chmodSync, mkdirSync, renameSync, utimesSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterEach, beforeEach, describe, expect, it } from "vitest";
import { currentBuild, type Build, type RunningProgram } from "../../kit/version.js";
import { isClockSynchronised } from "../../linux/clock-state.js";
import { readConfig } from "../../node/config/read-config.js";
import { statusDocument } from "../../node/status/status-document.js";
import { machine, machineWith } from "../../testkit/real-machine.js";
import { recordingTerminal } from "../../testkit/recording-terminal.js";
import { sampleFencing, sampleStatus } from "../../testkit/sample-status.js";
import { makeHaDirectory, SEED_HA_CF, seedMachine, type HaDirectory } from "../../testkit/seed-files.js";
import { TemporarySocket } from "../../testkit/temporary-socket.js";
import { compareNodes } from "./compare-nodes.js";
import { findingOf, type Finding } from "./daemon-findings.js";
import { doctor } from "./doctor.js";
import { resourceFindings, spaceOf } from "./machine-findings.js";

let daemon: TemporarySocket;
let current = sampleStatus();
const fencing = { ...sampleFencing() };
let files: HaDirectory;

async function startDaemon(program?: RunningProgram): Promise<void> {
  daemon = new TemporarySocket();
  const devices = () => Promise.resolve([{ name: "rack", nodes: ["cluster1"] }]);
  Object.assign(fencing, sampleFencing(), { devices });
  current = sampleStatus();
  await daemon.open({ status: () => current, fencing }, program);
}

async function restartAs(build: Build): Promise<void> {
  await daemon.close();
  await startDaemon({ version: machine.installation.version(), build });
}

beforeEach(async () => {
  await startDaemon();
  files = makeHaDirectory({ haresources: "master 10.10.180.220/24/lo nginx\n" });
  files.write("ha.cf", SEED_HA_CF.replaceAll("eth0", "lo").replaceAll("/var/log", files.path));
});

afterEach(() => daemon.close());

/** Examines this machine, as if these were its facts. */
async function examined(
  { isRoot = false, isSynchronised = true, freeBytes = 2 ** 40, wallMs = 0 } = {},
  json = true,
) {
  const terminal = recordingTerminal();
  const options = { haDir: files.path, stateDir: files.path, runDir: daemon.runDirectory, json };
  const space = { ...(await machine.files.space("/")), bsize: 1, bavail: freeBytes, blocks: 2 ** 41 };
  const changed = machineWith({
    process: { uid: isRoot ? 0 : 1000 },
    system: { isClockSynchronised: () => isSynchronised },
    files: { space: async () => space },
    clock: { wallMs: () => wallMs },
  });
  const exitCode = await doctor(changed, options, terminal);
  const { out, err } = terminal.written;
  const findings = json ? (JSON.parse(out) as { findings: readonly Finding[] }).findings : [];
  // The socket reports a version of its own.
  return { exitCode, out, err, findings: findings.filter(({ name }) => name !== "daemon-outdated") };
}

describe("systole doctor", () => {
  it("finds nothing on a healthy node but the other version of its daemon", async () => {
    const { exitCode, findings, out } = await examined();
    expect(findings).toEqual([]);
    expect(exitCode).toBe(190);
    expect(JSON.parse(out)).toMatchObject({
      schemaVersion: 1,
      node: "master",
      findings: [{ name: "daemon-outdated", advice: expect.stringContaining("restart-daemon") as string }],
    });
  });

  it.each(["overwritten", "renamed over"])(
    "notices a program that was %s under the same version",
    async (how) => {
      const path = join(files.path, "program");
      writeFileSync(path, "old");
      utimesSync(path, 1, 1);
      await restartAs(currentBuild(machine.installation, [path]));
      expect((await examined()).exitCode).toBe(0);
      if (how === "overwritten") writeFileSync(path, "new");
      else {
        writeFileSync(`${path}.new`, "new");
        utimesSync(`${path}.new`, 1, 1);
        renameSync(`${path}.new`, path);
      }
      expect(JSON.parse((await examined()).out)).toMatchObject({ findings: [{ name: "daemon-outdated" }] });
    },
  );

  it.each([
    ["20.20.2", "2026-04-30T23:59Z", false],
    ["20.20.2", "2026-05-01", true],
    ["24.1.0", "2026-05-01", false],
    ["24.1.0", "2028-05-01", true],
    ["99.0.0", "2028-05-01", false],
  ])("exits with 0 for a daemon with Node.js %s on %s, and warns: %s", async (runtime, day, warns) => {
    await restartAs({ runtime, files: {} });
    const parts = { wallMs: Date.parse(day) };
    const { exitCode, out } = await examined(parts);
    expect(exitCode).toBe(0);
    const checklist = ["witness-missing", "alerts-missing", "health-check-missing"].map((name) => ({ name }));
    expect(JSON.parse(out)).toMatchObject({
      warnings: [...checklist, ...(warns ? [{ name: "runtime-unsupported", node: "master" }] : [])],
    });
    expect((await examined(parts, false)).out.includes(runtime)).toBe(warns);
  });

  it("shows each problem with its consequence and its remedy", async () => {
    const { out } = await examined({ isSynchronised: false }, false);
    expect(out).toContain("2 problems found for the next failover. Examined master.\n\nOn master\n");
    expect(out).toContain(`  ! The clock of this machine is not synchronised with a time server.
    The event logs of the nodes will not line up, and certificates may count as
    expired.
    → Start a time service, such as chrony or systemd-timesyncd.
`);
  });

  it("runs the checks of plugins, and shows one that fails or answers nonsense", async () => {
    const found = {
      level: "degraded",
      name: "queue-full",
      about: [],
      text: "it is full",
      matters: "m",
      advice: "a",
    };
    const answers = {
      queue: JSON.stringify([found]),
      throws: 'Promise.reject(new Error("no socket"))',
      odd: "[1]",
      hangs: "new Promise(() => {})",
    };
    const provides = Object.entries(answers).map(
      ([name, answer]) =>
        `host.provide(CHECK, "${name}", { inject: [], create: () => ({ examine: async () => ${answer} }) });`,
    );
    const manifest = {
      name: "checks",
      type: "module",
      exports: "./main.js",
      peerDependencies: { "@systole/sdk": "^1.0.0" },
    };
    const code = `const CHECK = { id: Symbol.for("systole.port.check@1"), port: "check", contract: 1 };
export default { kind: "systole.plugin", sdk: "1.0.0", name: "checks", runtimes: ["node"], register(host) { ${provides.join("")} } };`;
    writeFileSync(join(files.path, "package.json"), JSON.stringify(manifest));
    writeFileSync(join(files.path, "main.js"), code);
    writeFileSync(join(files.path, "systole.yaml"), "plugins: [{ use: ./ }]\n");
    const { findings } = await examined({ isRoot: true });
    expect(
      findings.filter(({ name }) => name !== "resource-unfit" && name !== "node-unexamined"),
    ).toMatchObject([
      found,
      {
        name: "check-failed",
        text: expect.stringMatching(
          /^The check throws of the plugin checks could not be completed\. Reason: no socket \(in examine .*main.js:2\)\.$/,
        ),
      },
      { name: "check-failed", about: ["odd"] },
      {
        name: "check-failed",
        text: "The check hangs of the plugin checks could not be completed. Reason: it did not answer within 5 s.",
      },
    ]);
  }, 30_000);

  it("includes the alerts of the status, and their exit code", async () => {
    const sample = sampleStatus();
    const groups = sample.policy.groups.map((group) => ({
      ...group,
      owner: undefined,
      state: "failed" as const,
    }));
    current = { ...sample, policy: { ...sample.policy, groups } };
    const { exitCode, findings } = await examined();
    expect(exitCode).toBe(7);
    expect(findings).toEqual([expect.objectContaining({ level: "outage", name: "group-unserved" })]);
  });

  it("says that resources are checked only for root", async () => {
    expect((await examined()).err).toContain("only root can check the resources");
  });

  it("finds a disk that is nearly full once for everything on it", async () => {
    mkdirSync(join(files.path, "journal"));
    const { findings } = await examined({ freeBytes: 10 * 1024 ** 2 });
    expect(findings.map(({ name, text }) => [name, text])).toEqual([
      [
        "disk-nearly-full",
        `The disk for the state and the event log and the log of this node has only 10 MiB free (${files.path}).`,
      ],
    ]);
  });
});

describe("a fence device", () => {
  const namesFor = async () => (await examined()).findings.map(({ name, about }) => [name, ...about]);

  it("is found if it does not answer, or was never used", async () => {
    const devices = [
      { name: "left", nodes: [], problem: "no route" },
      { name: "right", nodes: ["cluster1"] },
    ];
    fencing.devices = async () => devices;
    expect(await namesFor()).toEqual([
      ["fence-device-silent", "left"],
      ["fence-device-untried", "right"],
    ]);
  });

  it("is found if it failed at its last use", async () => {
    const [record] = sampleFencing().history();
    if (record === undefined) throw new Error("the sample has no history");
    const steps = record.steps.map((step) => ({ ...step, ok: false, reason: "wrong password" }));
    fencing.history = () => [record, { ...record, ok: false, steps }];
    const { findings } = await examined();
    expect(findings.map(({ text }) => text)).toEqual([
      "The fence device rack failed when it was last used, on 2026-01-02. Reason: wrong password.",
    ]);
  });
});

describe("the configuration", () => {
  const found = async () => {
    const loaded = await readConfig(machine, {
      haDirectory: files.path,
      facts: seedMachine({ interfaceExists: () => true }),
    });
    return resourceFindings(machine, loaded, files.path, statusDocument(sampleStatus({ owner: "cluster1" })));
  };

  it("is found if a plugin cannot be loaded", async () => {
    files.write("systole.yaml", "plugins: [{ use: ./gone.mjs }]\n");
    expect((await found()).map(({ name }) => name)).toEqual(["configuration-errors"]);
  });

  it("is found if it has errors", async () => {
    files.write("ha.cf", "nonsense\n");
    expect(await found()).toEqual([expect.objectContaining({ name: "configuration-errors" })]);
  });

  it(
    "is found if a resource cannot run on this node, unless an earlier one may provide what it needs",
    { timeout: 60_000 },
    async () => {
      files.write(
        "haresources",
        "master 10.0.0.1 nginx::/no/such.conf\ncluster1 disk nginx::/on/the/disk.conf\n",
      );
      files.write("resource.d/disk", "#!/bin/sh\n");
      chmodSync(join(files.path, "resource.d/disk"), 0o755);
      const unfit = (await found()).filter(({ about: [name] }) => name?.startsWith("nginx"));
      expect(unfit).toEqual([
        expect.objectContaining({
          name: "resource-unfit",
          text: expect.stringMatching(
            /^nginx::\/no\/such\.conf cannot run on this node\. Reason: /,
          ) as string,
        }),
      ]);
    },
  );
});

it("this machine tells its free space, and whether its clock is synchronised", async () => {
  expect((await spaceOf(machine.files, "/"))?.totalBytes).toBeGreaterThan(0);
  expect(await spaceOf(machine.files, "/nowhere")).toBeUndefined();
  expect(isClockSynchronised()).toBeTypeOf("boolean");
});

it("compares nodes: versions, clocks beyond the time of a call, and each alert in its place", () => {
  const findings = ["maintenance", "link-dead"].map((name) =>
    findingOf({ level: "degraded", name, about: [], text: name }),
  );
  const nodes = [
    { node: "alpha", findings, versions: { systole: "1.0.0", nginx: "1.22" } },
    { node: "bravo", findings, versions: { systole: "1.0.0", nginx: "1.24" } },
  ];
  const slowCall = [
    { node: "alpha", leastMs: -3000, mostMs: 0 },
    { node: "bravo", leastMs: 0, mostMs: 3000 },
  ];
  const unanswered = [{ node: "charlie", code: "unsupported", reason: "the node runs heartbeat" }];
  expect(
    compareNodes(nodes, slowCall, unanswered).map(({ node = "all", text }) => `${node}: ${text}`),
  ).toEqual([
    "all: maintenance",
    "all: charlie was not examined. Reason: the node runs heartbeat.",
    "all: The nodes run different versions of nginx (1.22 on alpha, 1.24 on bravo).",
    "alpha: link-dead",
    "bravo: link-dead",
  ]);
});
