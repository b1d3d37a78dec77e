// `npm run verify` repeats exactly the jobs that a change can affect. It runs here in a small repository, whose jobs are shell commands.
import { execFileSync, spawnSync } from "node:child_process";
import { appendFileSync, cpSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { afterAll, afterEach, beforeAll, describe, expect, it, onTestFinished } from "vitest";
import { labAbility } from "../lab-kit/requirements.js";
import { ROOT } from "./linux-package.js";

const JOBS = {
  page: "cat docs/one.md",
  code: "cat build/code-of-pages/docs/typed.md",
  list: "ls docs",
  module: "cat core/dist/alone.js",
  // As a daemon does it: in namespaces of its own, and without the environment of the test.
  daemon: "env -i unshare --mount --pid --fork /bin/cat daemon/dist/bundle/lazy.cjs",
  package: "cat build/systole_1.deb",
  unknown: "cat test/dist/generated.json",
  probe: "cat examples/site/index.html; test ! -e examples/site/broken",
};
const MODULES = {
  files: {
    "daemon/dist/bundle/lazy.cjs": ["daemon/dist/lazy.js"],
    "daemon/dist/bundle/other.cjs": ["daemon/dist/other.js"],
  },
  imports: { "daemon/dist/lazy.js": ["core/dist/constant.js"] },
};
const EMPTY = `package.json docs/one.md docs/two.md examples/site/index.html test/src/kit.ts core/src/alone.test.ts
core/src/alone.ts core/src/constant.ts daemon/src/lazy.ts daemon/src/other.ts
core/dist/alone.js daemon/dist/bundle/lazy.cjs build/systole_1.deb test/dist/generated.json`;
const TYPED = "Type this.\n\n<!-- executed: start -->\n```sh\nsystole start\n```\n";

let repository: string;
const git = (...args: string[]) => execFileSync("git", args, { cwd: repository });

function write(path: string, text = "{}\n") {
  mkdirSync(dirname(join(repository, path)), { recursive: true });
  writeFileSync(join(repository, path), text);
}

function verify(args: string[], env = {}, cwd = repository) {
  const options = { cwd, encoding: "utf8", env: { PATH: process.env.PATH, ...env } } as const;
  return spawnSync(process.execPath, ["scripts/verify.mjs", ...args], options);
}

const due = () =>
  [...verify(["--status"]).stdout.matchAll(/^ {2}(\w+)$/gm)].map(([, name]) => name).toSorted();

describe.runIf(labAbility().kind === "root" || process.env.CI === "true")("verify", () => {
  beforeAll(() => {
    repository = mkdtempSync(join(tmpdir(), "systole-verify-"));
    for (const path of EMPTY.split(/\s/)) write(path);
    for (const path of ["scripts/tests", "scripts/verify.mjs", ".gitignore"])
      cpSync(join(ROOT, path), join(repository, path), { recursive: true });
    const jobs = Object.entries(JOBS).map(([name, line]) => ({
      part: "all",
      name,
      needs: [],
      command: ["sh", "-c", line],
    }));
    write("scripts/tests/parts.mjs", `export const [BUILD, JOBS] = ${JSON.stringify(["true", jobs])};`);
    write("daemon/dist/bundle/modules.json", JSON.stringify([MODULES]));
    write("docs/typed.md", TYPED);
    git("init", "-q");
    git("add", "--all");
    expect(verify([]).status).toBe(0);
  });
  afterEach(() => void [git("checkout", "-q", "."), git("clean", "-qfd")]);
  afterAll(() => rmSync(repository, { recursive: true }));

  it.each([
    ["docs/one.md", ["page"]],
    ["docs/two.md", []],
    ["docs/new.md", ["list"]],
    ["docs/guides/new.md", ["list"]],
    ["core/src/alone.test.ts", []],
    ["test/src/kit.ts", []],
    ["core/src/alone.ts", ["module", "package"]],
    ["core/src/constant.ts", ["daemon", "package"]],
    ["daemon/src/lazy.ts", ["daemon", "package"]],
    ["daemon/src/other.ts", ["package"]],
    ["examples/site/broken", ["package", "probe"]],
    ["package.json", ["code", "daemon", "list", "module", "package", "page", "probe"]],
  ])("after a change of %s repeats %j, and the job whose inputs are unknown", (path, expected) => {
    write(path, '{ "changed": true }\n');
    expect(due()).toEqual([...expected, "unknown"]);
  });

  it.each([
    ["this", []],
    ["systole", ["code"]],
    ["executed", ["code"]],
  ])(
    "after a change of the word %j in a page repeats %j of the jobs that type its code",
    (word, expected) => {
      write("docs/typed.md", TYPED.replace(word, "other"));
      expect(due()).toEqual([...expected, "unknown"]);
    },
  );

  it("says why, and takes a result again when the change is undone", () => {
    rmSync(join(repository, "docs/one.md"));
    expect(verify(["--status", "page"])).toMatchObject({
      status: 1,
      stdout: expect.stringContaining("because docs/one.md was removed:\n  page\n"),
    });
    git("checkout", "-q", ".");
    expect(verify(["--status"]).status).toBe(0);
  });

  it("does not take a result that ran with another setting", () => {
    appendFileSync(join(repository, "docs/one.md"), "more");
    expect(verify(["page"], { SYSTOLE_SEEDS: "7" }).status).toBe(0);
    expect(verify(["--status", "page"]).stdout).toContain("because it ran with SYSTOLE_SEEDS=7");
  });

  it("takes a result to another clone, on a machine that has yet to install its packages", () => {
    const outside = mkdtempSync(join(tmpdir(), "systole-verify-"));
    onTestFinished(() => rmSync(outside, { recursive: true }));
    const [clone, packages, runs] = [`${outside}/clone`, `${outside}/packages`, `${outside}/runs`];
    writeFileSync(join(outside, "dpkg-query"), `#!/bin/sh\ncat ${packages}\n`, { mode: 0o755 });
    const env = { PATH: `${outside}:${process.env.PATH}` };
    write(
      "scripts/tests/parts.mjs",
      `import { root } from "./run.mjs";
      export const BUILD = "true";
      export const JOBS = [{ part: "all", name: "moved", needs: ["echo package nginx 1 >${packages}"],
        command: ["sh", "-c", "echo ran >>${runs}", root] }];`,
    );
    expect(verify([], env).status).toBe(0);

    cpSync(repository, clone, { recursive: true });
    rmSync(packages);
    expect(verify(["--status"], env, clone).stdout).toContain("because it ran with package nginx 1");
    expect(verify([], env, clone).status).toBe(0);
    expect(readFileSync(runs, "utf8")).toBe("ran\n");
  });

  it("runs a failed job again", () => {
    write("examples/site/broken");
    expect(verify(["probe"]).status).toBe(1);
    expect(verify(["--status", "probe"]).stdout).toContain("because it has failed");
  });
});
