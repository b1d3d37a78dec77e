// Names the modules that each command must not load, so that commands start fast.
import { spawnSync } from "node:child_process";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { listingModules, modulesIn } from "../bench/loaded-modules.js";

const ROOT = fileURLToPath(new URL("../../../", import.meta.url));
// The separate modules: the bundle of daemon/bundle.mjs has no file names.
const SYSTOLE = join(ROOT, "program/dist/main.js");
const GUARD = join(ROOT, "plugins/net-linux/dist/guard/guard-program.js");
const TIMEOUT_MS = 60_000;

/** Needed only when a systole.yaml exists. */
const SYSTOLE_YAML = ["node_modules/yaml/"];
const OTHER_COMMANDS = [
  "node_modules/@clack/",
  "node_modules/@valibot/",
  "sim/dist/",
  "witness/dist/",
  "sdk/dist/testkit/",
];
const DAEMON = [
  "core/dist/engine/",
  "core/dist/runtime/",
  "plugins/",
  "node_modules/pino/",
  "node_modules/koffi/",
  "sdk/dist/index",
  "sdk/dist/node/",
  "sdk/dist/daemon/",
];

let directory: string;

beforeAll(() => {
  directory = mkdtempSync(join(tmpdir(), "systole-start-"));
  const haCf = "node alone other\nbcast eth0\nkeepalive 1\ndeadtime 10\ninitdead 20\nauto_failback on\n";
  writeFileSync(join(directory, "ha.cf"), haCf);
  writeFileSync(join(directory, "authkeys"), "auth 1\n1 sha1 secret\n", { mode: 0o600 });
  writeFileSync(join(directory, "haresources"), "alone nowhere\n");
});

afterAll(() => rmSync(directory, { recursive: true, force: true }));

/** The modules that a program loads until it ends, with paths relative to the checkout. */
function loadedBy(...args: readonly string[]): readonly string[] {
  const list = join(directory, "modules");
  rmSync(list, { force: true });
  const env = { PATH: process.env["PATH"] ?? "", ...listingModules(list) };
  const { stderr } = spawnSync(process.execPath, args, { env, timeout: TIMEOUT_MS, input: "" });
  const modules = modulesIn(readFileSync(list, "utf8")).map((path) => path.replace(ROOT, ""));
  if (modules.length === 0) throw new Error(stderr.toString());
  return modules;
}

function amongThem(modules: readonly string[], parts: readonly string[]): readonly string[] {
  return modules.filter((path) => parts.some((part) => path.startsWith(part)));
}

describe("loaded modules", () => {
  it.each([
    { command: "status", without: [...SYSTOLE_YAML, ...OTHER_COMMANDS, ...DAEMON] },
    { command: "check", without: [...SYSTOLE_YAML, ...OTHER_COMMANDS] },
    // The configuration has an error, so that the command ends before it opens anything.
    { command: "run", without: [...SYSTOLE_YAML, ...OTHER_COMMANDS] },
  ])(
    "systole $command loads nothing that it does not use",
    ({ command, without }) => {
      const where =
        command === "status" ? ["--run-dir", directory] : ["--ha-dir", directory, "--node", "alone"];
      const modules = loadedBy(SYSTOLE, command, ...where);
      expect(amongThem(modules, without)).toEqual([]);
    },
    TIMEOUT_MS,
  );

  it(
    "the address guard loads the access to the kernel, and no ports except their errors",
    () => {
      const modules = loadedBy(GUARD, "1000", "native");
      expect(amongThem(modules, ["sdk/", "core/"])).toEqual([
        "sdk/dist/errors.js",
        "core/dist/ports/errors.js",
      ]);
    },
    TIMEOUT_MS,
  );
});
