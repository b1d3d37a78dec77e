// Tests that `systole convert` and `--to-heartbeat` keep the meaning of a configuration: files in real styles, and generated files.
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { ClusterModel } from "@systole/core";
import * as fc from "fast-check";
import { afterAll, describe, expect, it } from "vitest";
import { loadConfig } from "../../testkit/load-config.js";
import { factsOf, type MachineFacts } from "../../node/config/machine-facts.js";
import { machine } from "../../testkit/real-machine.js";
import { REAL_SHAPES } from "../../testkit/real-shapes.js";
import { recordingTerminal } from "../../testkit/recording-terminal.js";
import { SEED_AUTH_KEYS, SEED_HA_CF, SEED_HA_RESOURCES } from "../../testkit/seed-files.js";
import { convert, forwards } from "./convert.js";

const root = mkdtempSync(join(tmpdir(), "systole-convert-"));
let directories = 0;
afterAll(() => rmSync(root, { recursive: true }));

/** A machine that has every interface, device, program and account. */
const MACHINE: MachineFacts = {
  ...factsOf(machine),
  interfaceExists: () => true,
  isOwnAddress: () => false,
  hasAddress: () => false,
  isDevice: () => true,
  isVirtual: () => false,
  isExecutableFile: () => true,
  accountExists: () => true,
  heartbeatDirectory: "/nowhere",
};

interface Files {
  readonly haCf: string;
  readonly haResources: string;
  readonly authKeys?: string | undefined;
  readonly systoleYaml?: string | undefined;
  readonly node: string;
}

function directoryOf({ haCf, haResources, authKeys = SEED_AUTH_KEYS, systoleYaml }: Files): string {
  const path = join(root, String((directories += 1)));
  mkdirSync(path);
  writeFileSync(join(path, "ha.cf"), haCf);
  writeFileSync(join(path, "haresources"), haResources);
  writeFileSync(join(path, "authkeys"), authKeys, { mode: 0o600 });
  if (systoleYaml !== undefined) writeFileSync(join(path, "systole.yaml"), systoleYaml);
  return path;
}

function modelIn(directory: string, node: string): ClusterModel | undefined {
  const { model } = loadConfig(machine, { haDirectory: directory, node, facts: MACHINE, insecure: true });
  return model === undefined ? undefined : withoutDirectory(model, directory);
}

/** Replaces the directory in paths, so that models from two directories can be compared. */
function withoutDirectory(model: ClusterModel, directory: string): ClusterModel {
  return JSON.parse(JSON.stringify(model).replaceAll(directory, "/etc/ha.d")) as ClusterModel;
}

function converted(directory: string, node: string, toHeartbeat = false): string {
  const out = join(root, String((directories += 1)));
  const terminal = recordingTerminal();
  const code = convert(machine, { haDir: directory, node, out, toHeartbeat }, terminal, MACHINE);
  expect(terminal.written.err.replaceAll(/^note: .*\n/gm, "")).toBe("");
  expect(code).toBe(0);
  return out;
}

function expectSame(files: Files): void {
  const directory = directoryOf(files);
  const original = modelIn(directory, files.node);
  // Files with errors are not converted.
  if (original === undefined) return;
  const yamlDirectory = converted(directory, files.node);
  expect(modelIn(yamlDirectory, files.node)).toEqual(original);
  const heartbeatDirectory = converted(yamlDirectory, files.node, true);
  expect(withoutSpelling(modelIn(heartbeatDirectory, files.node))).toEqual(withoutSpelling(original));
}

/** Leaves out the variables of scripts: they contain values as ha.cf spells them (`on`, `yes`), and converting back changes the spelling. */
function withoutSpelling(model: ClusterModel | undefined): unknown {
  return JSON.parse(
    JSON.stringify(model, (key, value: unknown) =>
      key === "environment" || key === "clientEnvironment" || key === "parameters" || key === "nodes"
        ? undefined
        : value,
    ),
  );
}

describe("files in real styles mean the same after converting to systole.yaml and back", () => {
  const shapes = REAL_SHAPES.map(({ shape, haCf, haResources, authKeys, node = "web1" }) => ({
    shape,
    files: { haCf, haResources, authKeys, node },
  }));

  it("converts most of them", () => {
    const valid = shapes.filter(({ files }) => modelIn(directoryOf(files), files.node) !== undefined);
    expect(valid.length).toBeGreaterThan(shapes.length / 2);
  });

  it.each(shapes)("$shape", ({ files }) => {
    expect(() => expectSame(files)).not.toThrow();
  });

  it("converts the files of the walk-through with a systole.yaml beside them, and keeps its comments", () => {
    const systoleYaml =
      "cluster: x # a remark\nplugins: [{ use: ./queue }]\nresources:\n  nginx: { monitor: { every: 2s } } # watched\naddresses: { guard: off }\n";
    const files = {
      haCf: `${SEED_HA_CF}cluster x\n`,
      haResources: SEED_HA_RESOURCES,
      systoleYaml,
      node: "master",
    };
    expect(() => expectSame(files)).not.toThrow();
    const outcome = forwards(machine, directoryOf(files), "master");
    const text = outcome.ok ? outcome.converted.files[0]?.text : "";
    expect(text).toContain("# watched");
    expect(text).toContain("deadtime: 30s # ha.cf, line 5: deadtime 30\n");
    expect(text).not.toContain("Hello!");
  });
});

const keepalive = fc.constantFrom("1", "500ms", "2", "1500ms", "0.7");
const deadtime = fc.constantFrom("10", "30", "15000ms", "12.5");
const port = fc.constantFrom("", "udpport 694\n", "udpport 12345\n");
const medium = fc.constantFrom(
  "bcast eth0\n",
  "ucast eth0 192.0.2.2\n",
  "ucast6 eth1 fe80::2\n",
  "mcast eth0 239.1.1.1 694 1 0\n",
  "mcast6 eth0 ff02::7 700 3 1\n",
  "serial /dev/ttyS0\n",
  "serial /dev/ttyS1\nbaud 9600\n",
  "mqtt mqtt://broker.example ha\n",
);
const option = fc.constantFrom(
  "ping 192.0.2.254\n",
  "ping_group out 192.0.2.253 192.0.2.252\n",
  "use_logd yes\n",
  "logfacility local3\n",
  "logfacility none\n",
  "cluster web\n",
  "hopfudge 3\n",
  "msgfmt netstring\n",
  "uuidfrom nodename\n",
  "log_badpack no\n",
  "debug 1\n",
  "compression_threshold 8\n",
  "traditional_compression on\n",
  "max_rexmit_delay 500\n",
  "watchdog /dev/watchdog\n",
  "respawn root /bin/true -x  y\n",
  "failfast root /bin/sh -c 'a # b'\n",
  "respawn hacluster /usr/lib/heartbeat/ipfail\n",
  "apiauth ping gid=haclient,staff uid=root\n",
  "env SITE=north\n",
  "realtime on\n",
  "coredumps true\n",
  "stonith_host * meatware a b\n",
  "stonith external/ipmi /etc/ha.d/x\n",
  "autojoin none\n",
  "debugfile /var/log/d\n",
  "# a remark\n",
);
const failback = fc.constantFrom("", "auto_failback on\n", "auto_failback no\n", "auto_failback legacy\n");
const resource = fc.constantFrom("192.0.2.10", "IPaddr::192.0.2.11/24/eth0:1", "nginx", "drbddisk::r0", "Filesystem::/dev/drbd0::/d::ext4", "ocf:heartbeat:Dummy::state=/x::fake=a", "2001:db8::10/64/eth0"); // prettier-ignore
const generated = fc
  .record({
    keepalive,
    deadtime,
    others: fc.constantFrom("", "warntime 5\n", "initdead 60\ndeadping 9\n"),
    media: fc.array(fc.tuple(port, medium), { minLength: 1, maxLength: 4 }),
    options: fc.uniqueArray(option, { maxLength: 8 }),
    failback,
    nodesFirst: fc.boolean(),
    resources: fc.uniqueArray(resource, { maxLength: 5 }),
    keys: fc.constantFrom(
      "auth 1\n1 sha1 secret\n",
      "auth 2\n2 md5 b\n7 sha1 c\n",
      "auth 1\n1 crc\n",
      "auth 3\n3 sha1 é\n",
    ),
  })
  .map(({ others, media, options, nodesFirst, resources, keys, ...written }) => {
    const nodes = "node alpha bravo\n";
    const times = `keepalive ${written.keepalive}\ndeadtime ${written.deadtime}\n${others}`;
    const body = `${times}${media.flat().join("")}${options.join("")}${written.failback}`;
    const lines = resources.map((text, index) => `${index % 2 === 0 ? "alpha" : "bravo"} ${text}\n`);
    return {
      haCf: nodesFirst ? `${nodes}${body}` : `${body}${nodes}`,
      haResources: lines.join(""),
      authKeys: keys,
      node: "alpha",
    };
  });

describe("generated files", () => {
  it("mean the same after converting to systole.yaml and back", async () => {
    const keepsMeaning = fc.property(generated, (files) => expectSame(files));
    await expect(fc.assert(keepsMeaning, { numRuns: 60 })).resolves.toBeUndefined();
  });
});
