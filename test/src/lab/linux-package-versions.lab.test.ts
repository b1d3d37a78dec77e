// The versions that scripts/version.mjs gives the builds of a repository, and their order in npm, dpkg and rpm.
import { execFileSync } from "node:child_process";
import { mkdtempSync, realpathSync, rmSync } from "node:fs";
import { createRequire } from "node:module";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, expect, it } from "vitest";
import { run } from "./linux-package.js";
import { hasProgram } from "../lab-kit/requirements.js";

const ROOT = join(import.meta.dirname, "../../..");
const { buildVersion, packageVersions } = (await import(join(ROOT, "scripts/version.mjs"))) as {
  buildVersion: (directory: string) => string;
  packageVersions: (version: string, runtime: string) => Record<"deb" | "rpm", string>;
};

const SHELL = `commit() { git add -A; GIT_COMMITTER_DATE=$1T00:00:00Z git -c user.name=a -c user.email=a@example.org commit -qm a -m "$2" --allow-empty; }
release() { git add -A; commit $1 "Release-Tree: $(git write-tree)"; }
version() { echo '{ "version": "'$1'" }' > package.json; }`;
/** Each step, and the version after it without the hash. */
const HISTORY = [
  ["version 1.1.0-dev; touch a; commit 2001-01-01", "1.1.0-dev.20010101000000"],
  ["touch -d 2000-01-01Z new", "1.1.0-dev.20010101000000.modified"],
  ["echo b > a; touch -d 2001-01-02Z a", "1.1.0-dev.20010102000000.modified"],
  ["rm a; touch -d 2001-01-03Z .", "1.1.0-dev.20010103000000.modified"],
  ["commit 2001-01-10; git branch before", "1.1.0-dev.20010110000000"],
  ["version 1.1.0; release 2001-02-01; git branch released", "1.1.0"],
  ["touch -d 2001-02-02Z a", "1.1.1-dev.20010202000000.modified"],
  ['commit 2001-02-03 "$(git log -1 --format=%b)"; git branch copied', "1.1.1-dev.20010203000000"],
  ["commit 2001-02-04; git tag v1.1.0; git branch after", "1.1.1-dev.20010204000000"],
  ["version 1.1.1; release 2001-03-01", "1.1.1"],
  ["version 1.10.0-dev; commit 2001-03-02", "1.10.0-dev.20010302000000"],
] as const;

let directory: string;
let versions: readonly string[];

/** Runs a script in the repository. Returns the version of the sources in `place` afterwards. */
function versionAfter(script: string, place = "."): string {
  const env = { PATH: process.env.PATH, ROOT };
  execFileSync("sh", ["-ec", `${SHELL}\n${script}`], { cwd: directory, env, stdio: "pipe" });
  return buildVersion(join(directory, place));
}

const pairsOf = (list: readonly string[]) =>
  list.slice(1).map((later, at) => [list[at] ?? "", later] as const);
const withRuntimes = (format: "deb" | "rpm"): readonly string[] =>
  versions.flatMap((version) =>
    ["24.9.0", "24.10.0"].map((runtime) => packageVersions(version, runtime)[format]),
  );

beforeAll(() => {
  directory = mkdtempSync(join(tmpdir(), "systole-versions-"));
  versionAfter(
    'git init -q; version 1.0.0; (to=$PWD; cd "$ROOT"; cp --parents .gitattributes packaging/commit "$to"); commit 2000-01-01',
  );
  versions = HISTORY.map(([script]) => versionAfter(script));
});
afterAll(() => rmSync(directory, { recursive: true }));

it("names commits, uncommitted changes and releases", () => {
  expect(versions.map((version) => version.replace(/\.g\w{8}/, ""))).toEqual(
    HISTORY.map(([, version]) => version),
  );
});

it.each(["before", "released", "copied", "after"])(
  "is the same in a shallow clone and an archive of %s",
  (branch) => {
    const version = versions[HISTORY.findIndex(([script]) => script.endsWith(branch))];
    expect(versionAfter(`git clone -q --depth 1 -b ${branch} "file://$PWD" c${branch}`, `c${branch}`)).toBe(
      version,
    );
    expect(versionAfter(`git archive --prefix a${branch}/ ${branch} | tar -x`, `a${branch}`)).toBe(version);
  },
);

it.each([
  ["mkdir -p dist build empty; touch dist/a build/a package.json", /^1\.1\.0$/],
  ["echo more >> new; touch -d 2000-01-01Z new", /^1\.1\.1-dev\..*\.modified$/],
  ["rm new", /^1\.1\.1-dev\..*\.modified$/],
])("of the archive of a release after `%s` matches %s", (script, version) => {
  const unpack = "rm -rf edited; git archive --prefix edited/ released | tar -x; cd edited";
  expect(versionAfter(`${unpack}; ${script}`, "edited")).toMatch(version);
});

it("is the time of the newest source in a copy without git", () => {
  const copy =
    "mkdir -p copy/dist; cp -r packag* copy; find copy | xargs touch -d 2002-01-01Z; touch copy/dist/a";
  expect(versionAfter(copy, "copy")).toBe("1.10.0-dev.20020101000000");
});

it("rises in npm", () => {
  const npm = realpathSync(run("sh", "-c", "command -v npm").trim());
  const { lt } = createRequire(npm)("semver") as { lt: (one: string, other: string) => boolean };
  expect(pairsOf(["1.0.0", ...versions]).filter(([earlier, later]) => !lt(earlier, later))).toEqual([]);
});

it.runIf(hasProgram("dpkg"))("rises in dpkg, also with the runtime", () => {
  for (const [earlier, later] of pairsOf(["1.0.0", ...withRuntimes("deb")]))
    expect(() => run("dpkg", "--compare-versions", earlier, "lt", later)).not.toThrow();
});

it.runIf(hasProgram("rpm"))("rises in rpm, also with the runtime", () => {
  const pairs = pairsOf(["1.0.0-1", ...withRuntimes("rpm")]);
  expect(
    pairs.filter(([earlier, later]) => run("rpm", "--eval", `%[v"${earlier}" < v"${later}"]`) !== "1\n"),
  ).toEqual([]);
});
