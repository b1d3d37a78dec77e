// Makes the packages that bring their own runtime, from the tree in build/systole. Prints the path of each.
// Usage: node scripts/package-linux.mjs [deb] [rpm] [archive] [--runtime official|conda-forge|PATH]       deb needs dpkg-dev, and rpm needs rpmbuild
import { createHash } from "node:crypto";
import {
  chmodSync,
  cpSync,
  globSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  renameSync,
  rmSync,
  symlinkSync,
} from "node:fs";
import { machine } from "node:os";
import { basename, join, relative } from "node:path";
import { parseArgs } from "node:util";
import { gzipSync } from "node:zlib";
import { chooseRuntime, copyRuntime } from "./package-runtime.mjs";
import {
  filesBelow,
  PackageFailure,
  removeOtherBuilds,
  reportFailure,
  root,
  run,
  write,
} from "./package-tools.mjs";
import { packageVersions } from "./version.mjs";

/** What is packed, with its versions for npm, apt and rpm. @typedef {{ version: string, deb: string, rpm: string, runtime: import("./package-runtime.mjs").Runtime }} Build */

const epoch = process.env.SOURCE_DATE_EPOCH;
const date = epoch === undefined ? new Date() : new Date(Number(epoch) * 1000);

const PROGRAM = "usr/lib/systole";
/** Native code for another system, processor or C library than that of the runtime. */
const FOREIGN = new RegExp(
  `/(prebuilds/|@koromix/koffi-)(?!linux-${process.arch}(/|$))|\\.musl\\.node$|/musl_`,
);
/** The first lines of the launcher. Those for an archive, which may lie anywhere, are a script for sh and a comment for Node.js. */
const INSTALLED_HEAD = `#!/${PROGRAM}/runtime/node`;
const MOVABLE_HEAD = `#!/bin/sh\n":" //; exec "$(dirname -- "$(readlink -f -- "$0")")/../runtime/node" "$0" "$@"`;

/** A file of packaging/, with the values in place of `@NAME@`. @type {(path: string, values?: Record<string, string>) => string} */
function template(path, values = {}) {
  const scriptlets = readFileSync(join(root, "packaging/scriptlets.sh"), "utf8");
  return readFileSync(join(root, "packaging", path), "utf8")
    .replaceAll(/@([A-Z]+)@/g, (_, name) => values[name])
    .replaceAll("#SCRIPTLETS#", () =>
      path.endsWith(".spec") ? scriptlets.replaceAll("%", "%%") : scriptlets,
    );
}

/** Scripts and the runtime are executable, nothing else is, whatever the umask and the npm packages say. @type {(tree: string) => void} */
function setModes(tree) {
  run("chmod", ["-R", "u=rw,go=r,a-x,a+X", tree]);
  for (const path of filesBelow(tree))
    if (path.endsWith("runtime/node") || readFileSync(join(tree, path)).toString("latin1", 0, 2) === "#!")
      chmodSync(join(tree, path), 0o755);
}

/** @type {(directory: string, head: string, build: Build) => void} */
function addProgram(directory, head, { runtime }) {
  const tree = join(root, "build/systole");
  cpSync(tree, directory, { recursive: true, filter: (path) => !FOREIGN.test(`/${relative(tree, path)}`) });
  copyRuntime(runtime, join(directory, "runtime"));
  const launcher = join(directory, "bin/systole");
  write(
    launcher,
    readFileSync(launcher, "utf8").replace(/^#!.*/, () => head),
  );
  // The launcher refuses a runtime that is too old.
  run(join(directory, "runtime/node"), [launcher, "--version"]);
}

/** What the Debian package and the RPM have in common. @type {(tree: string, zshDirectory: string, build: Build) => Promise<void>} */
async function addInstallation(tree, zshDirectory, build) {
  addProgram(join(tree, PROGRAM), INSTALLED_HEAD, build);
  for (const directory of ["usr/bin", "usr/lib/systemd"]) mkdirSync(join(tree, directory));
  symlinkSync("../lib/systole/bin/systole", join(tree, "usr/bin/systole"));
  renameSync(join(tree, PROGRAM, "systemd"), join(tree, "usr/lib/systemd/system"));
  write(join(tree, "etc/logrotate.d/systole"), template("logrotate"));
  const completions = {
    bash: "bash-completion/completions/systole",
    zsh: `zsh/${zshDirectory}/_systole`,
    fish: "fish/vendor_completions.d/systole.fish",
  };
  for (const [shell, path] of Object.entries(completions))
    write(join(tree, "usr/share", path), `${run(process.execPath, ["bin/systole", "completion", shell])}\n`);
  const { manPages } = await import("./man-pages.mjs");
  for (const [path, text] of manPages({ version: build.version, date: date.toISOString().slice(0, 10) }))
    write(join(tree, `usr/share/man/${path}.gz`), gzipSync(text, { level: 9 }));
  rmSync(join(tree, PROGRAM, "monitoring"), { recursive: true });
  // The manual links to the READMEs of the plugins for their details.
  const pages = globSync(["*.md", "{plugins,examples}/*/README.md", "witness/README.md", "sdk/api.md"], {
    cwd: root,
  });
  for (const name of [...pages, "docs", "examples/postgresql", "packaging/monitoring"])
    cpSync(join(root, name), join(tree, "usr/share/doc/systole", name), { recursive: true });
}

/** @type {(tree: string, version: string) => void} */
function addDebianFiles(tree, version) {
  rmSync(join(tree, PROGRAM, "sos"), { recursive: true });
  const places = {
    "sos/systole.py": "usr/lib/python3/dist-packages/sos/report/plugins/systole.py",
    "needrestart.conf": "etc/needrestart/conf.d/systole.conf",
    "debian/lintian-overrides": "usr/share/lintian/overrides/systole",
    "debian/copyright": "usr/share/doc/systole/copyright",
  };
  for (const [from, to] of Object.entries(places)) write(join(tree, to), template(from));
  const day = date.toUTCString().replace("GMT", "+0000");
  const [, maintainer] = /^Maintainer: (.*)$/m.exec(template("debian/control"));
  const changes = `systole (${version}) stable; urgency=medium\n\n  * See /usr/share/doc/systole/CHANGELOG.md.\n\n -- ${maintainer}  ${day}\n`;
  write(join(tree, "usr/share/doc/systole/changelog.gz"), gzipSync(changes, { level: 9 }));
}

/** The Debian packages of the libraries that the native code needs. @type {(work: string, files: string[]) => string} */
function librariesOf(work, files) {
  write(join(work, "debian/control"), "Source: systole\n");
  const native = files
    .filter((path) => /(\.|runtime\/)node$|\/runtime\/lib\//.test(path))
    .map((path) => `tree/${path}`);
  return run("dpkg-shlibdeps", ["-O", ...native], work).replace("shlibs:Depends=", "");
}

/** Makes a package in the empty directory `work`, and resolves with its path. @typedef {(work: string, build: Build) => Promise<string>} Maker */

/** @type {Maker} */
async function makeDeb(work, build) {
  const tree = join(work, "tree");
  await addInstallation(tree, "vendor-completions", build);
  addDebianFiles(tree, build.deb);
  const files = filesBelow(tree);
  const bytes = files.map((path) => readFileSync(join(tree, path)));
  const sums = files.map((path, at) => `${createHash("md5").update(bytes[at]).digest("hex")}  ${path}\n`);
  const conffiles = files.filter((path) => path.startsWith("etc/")).map((path) => `/${path}\n`);
  write(join(tree, "DEBIAN/md5sums"), sums.join(""));
  write(join(tree, "DEBIAN/conffiles"), conffiles.join(""));
  const values = {
    VERSION: build.deb,
    RUNTIME: build.runtime.version,
    ARCHITECTURE: run("dpkg", ["--print-architecture"]),
    SIZE: String(bytes.reduce((sum, { length }) => sum + Math.ceil(length / 1024), 0)),
    LIBRARIES: librariesOf(work, files),
  };
  for (const name of ["control", "preinst", "postinst", "prerm", "postrm", "templates"])
    write(join(tree, "DEBIAN", name), template(`debian/${name}`, values));
  setModes(tree);
  run("dpkg-deb", ["--root-owner-group", "-Zgzip", "-z6", "--build", "tree", "made.deb"], work);
  return join(work, "made.deb");
}

/** @type {Maker} */
async function makeRpm(work, build) {
  const tree = join(work, "tree");
  await addInstallation(tree, "site-functions", build);
  rmSync(join(tree, PROGRAM, "unattended-upgrades"), { recursive: true });
  // SELinux takes every file in /usr/lib for a library, and would confine a service that begins with one.
  write(
    join(tree, "usr/libexec/systole/systole"),
    `${INSTALLED_HEAD}\nrequire("/${PROGRAM}/bin/systole");\n`,
  );
  rmSync(join(tree, "usr/bin/systole"));
  symlinkSync("../libexec/systole/systole", join(tree, "usr/bin/systole"));
  setModes(tree);
  const [VERSION, RELEASE] = build.rpm.split("-");
  const libraries = build.runtime.libraries.map((path) => `|^${basename(path).replaceAll("+", "[+]")}`);
  const values = { VERSION, RELEASE, RUNTIME: build.runtime.version, LIBRARIES: libraries.join("") };
  write(join(work, "systole.spec"), template("rpm/systole.spec", values));
  const macros = [`_topdir ${work}`, `_rpmdir ${work}`, "_rpmfilename made.rpm"];
  const options = ["--buildroot", tree, ...macros.flatMap((macro) => ["--define", macro])];
  run("rpmbuild", ["-bb", ...options, "systole.spec"], work);
  return join(work, "made.rpm");
}

/** @type {Maker} */
async function makeArchive(work, build) {
  const tree = join(work, "systole");
  addProgram(tree, MOVABLE_HEAD, build);
  cpSync(join(root, "packaging/container"), join(tree, "container"), { recursive: true });
  setModes(tree);
  run(
    "tar",
    ["-czf", "made.tar.gz", "--sort=name", "--owner=0", "--group=0", "--numeric-owner", "systole"],
    work,
  );
  return join(work, "made.tar.gz");
}

/** @type {Record<string, { name: (build: Build) => string, make: Maker }>} */
const FORMATS = {
  deb: { name: ({ deb }) => `systole_${deb}_${run("dpkg", ["--print-architecture"])}.deb`, make: makeDeb },
  rpm: { name: ({ rpm }) => `systole-${rpm}.${machine()}.rpm`, make: makeRpm },
  archive: { name: ({ version }) => `systole-${version}-linux-${process.arch}.tar.gz`, make: makeArchive },
};

/** @type {() => { formats: string[], runtime?: string }} */
function commandLine() {
  const { positionals: formats, values } = parseArgs({
    options: { runtime: { type: "string" } },
    strict: false,
  });
  const { runtime = process.env.SYSTOLE_RUNTIME, ...unknown } = values;
  const areKnown = formats.length > 0 && formats.every((format) => Object.hasOwn(FORMATS, format));
  if (areKnown && runtime !== true && Object.keys(unknown).length === 0) return { formats, runtime };
  throw new PackageFailure(
    `name one or more of: ${Object.keys(FORMATS).join(", ")}. The only option is --runtime official|conda-forge|PATH`,
  );
}

/** @type {(namedRuntime?: string) => Promise<Build>} */
async function prepareBuild(namedRuntime) {
  // This comes first, because in a new clone it replaces node_modules, where runtimes are kept.
  run(process.execPath, ["scripts/package.mjs", "--tree"]);
  const { version } = JSON.parse(readFileSync(join(root, "build/systole/package.json"), "utf8"));
  const runtime = chooseRuntime(namedRuntime);
  console.warn(`package: the runtime is Node.js ${runtime.version}, from ${runtime.node}`);
  const { endOfLifeWarning } = await import("../daemon/dist/kit/runtime-support.js");
  const warning = endOfLifeWarning(runtime.version, Date.now());
  if (warning !== undefined)
    console.warn(
      `package: warning: ${warning}. Name a supported one with --runtime; see docs/guides/install.md#the-runtime.`,
    );
  return { version, runtime, ...packageVersions(version, runtime.version) };
}

/** @type {() => Promise<void>} */
async function main() {
  const { formats, runtime } = commandLine();
  const build = await prepareBuild(runtime);
  for (const { name, make } of formats.map((format) => FORMATS[format])) {
    const work = mkdtempSync(join(root, "build/package-"));
    try {
      const file = join(root, "build", name(build));
      renameSync(await make(work, build), file);
      removeOtherBuilds(file);
      console.log(`package: ${file}`);
    } finally {
      rmSync(work, { recursive: true, force: true });
    }
  }
}

await main().catch(reportFailure);
