// Makes build/systole_VERSION_all.deb from the tree in build/systole, with units, man pages, completion and the manual. Needs dpkg-deb.
// Usage: npm run package:deb
import { execFileSync } from "node:child_process";
import { createHash } from "node:crypto";
import {
  chmodSync,
  cpSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { dirname, join, relative } from "node:path";
import { fileURLToPath } from "node:url";
import { gzipSync } from "node:zlib";

const root = fileURLToPath(new URL("..", import.meta.url));
const source = join(root, "packaging");
const target = join(root, "build/deb");
const PROGRAM = "usr/lib/systole";
const SCRIPTS = ["preinst", "postinst", "prerm", "postrm"];
const SHELLS = {
  bash: "usr/share/bash-completion/completions/systole",
  zsh: "usr/share/zsh/vendor-completions/_systole",
  fish: "usr/share/fish/vendor_completions.d/systole.fish",
};
/** Native code for other systems than Debian's. */
const FOREIGN = /\/prebuilds\/(android|darwin|win32)|\.musl\.node$|\/musl_/;

const manifest = JSON.parse(readFileSync(join(root, "package.json"), "utf8"));
const run = (command, args, options = {}) =>
  execFileSync(command, args, { encoding: "utf8", stdio: ["ignore", "pipe", "inherit"], ...options });

function write(path, text) {
  mkdirSync(dirname(join(target, path)), { recursive: true });
  writeFileSync(join(target, path), text);
}

function copy(from, to) {
  write(to, readFileSync(join(source, from)));
}

function addProgram() {
  cpSync(join(root, "build/systole"), join(target, PROGRAM), { recursive: true });
  for (const path of filesBelow(PROGRAM)) if (FOREIGN.test(path)) rmSync(join(target, path));
  // The units lie where systemd looks for them, the monitoring files beside the manual.
  for (const name of ["monitoring", "sos", "systemd"])
    rmSync(join(target, PROGRAM, name), { recursive: true, force: true });
  mkdirSync(join(target, "usr/bin"), { recursive: true });
  symlinkSync("../lib/systole/bin/systole", join(target, "usr/bin/systole"));
}

async function addManual(version, date) {
  const { manPages } = await import("./man-pages.mjs");
  for (const [path, text] of manPages({ version, date: date.toISOString().slice(0, 10) }))
    write(`usr/share/man/${path}.gz`, gzipSync(text, { level: 9 }));
  const documents = "usr/share/doc/systole";
  mkdirSync(join(target, documents), { recursive: true });
  for (const name of ["README.md", "docs", "packaging/monitoring"])
    cpSync(join(root, name), join(target, documents, name), { recursive: true });
  copy("debian/copyright", `${documents}/copyright`);
  const day = date.toUTCString().replace("GMT", "+0000");
  const { maintainer } = /^Maintainer: (?<maintainer>.*)$/m.exec(controlText()).groups;
  const changes = `systole (${version}) stable; urgency=medium\n\n  * Version ${version}.\n\n -- ${maintainer}  ${day}\n`;
  write(`${documents}/changelog.gz`, gzipSync(changes, { level: 9 }));
}

function controlText() {
  return readFileSync(join(source, "debian/control"), "utf8");
}

function addSystemFiles() {
  for (const unit of readdirSync(join(source, "systemd")))
    copy(`systemd/${unit}`, `usr/lib/systemd/system/${unit}`);
  copy("sos/systole.py", "usr/lib/python3/dist-packages/sos/report/plugins/systole.py");
  copy("logrotate", "etc/logrotate.d/systole");
  copy("needrestart.conf", "etc/needrestart/conf.d/systole.conf");
  copy("debian/lintian-overrides", "usr/share/lintian/overrides/systole");
  for (const [shell, path] of Object.entries(SHELLS))
    write(path, run(process.execPath, [join(root, "bin/systole"), "completion", shell]));
}

function filesBelow(path) {
  return readdirSync(join(target, path), { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile())
    .map((entry) => relative(target, join(entry.parentPath ?? entry.path, entry.name)))
    .toSorted();
}

/** Scripts are executable, everything else is not, whatever the umask and the npm packages say. */
function setModes() {
  for (const entry of readdirSync(target, { recursive: true, withFileTypes: true }))
    if (entry.isDirectory()) chmodSync(join(entry.parentPath ?? entry.path, entry.name), 0o755);
  for (const path of filesBelow("")) {
    const isScript = readFileSync(join(target, path)).subarray(0, 2).toString() === "#!";
    chmodSync(join(target, path), isScript ? 0o755 : 0o644);
  }
}

function addControl(version) {
  const files = filesBelow("");
  const bytes = files.map((path) => readFileSync(join(target, path)));
  const sums = files.map((path, at) => `${createHash("md5").update(bytes[at]).digest("hex")}  ${path}\n`);
  const kilobytes = bytes.reduce((sum, { length }) => sum + Math.ceil(length / 1024), 0);
  write("DEBIAN/md5sums", sums.join(""));
  write("DEBIAN/conffiles", files.flatMap((path) => (path.startsWith("etc/") ? `/${path}\n` : [])).join(""));
  write("DEBIAN/control", controlText().replace("@VERSION@", version).replace("@SIZE@", String(kilobytes)));
  for (const name of [...SCRIPTS, "templates"]) copy(`debian/${name}`, `DEBIAN/${name}`);
}

async function main() {
  const { version } = manifest;
  run(process.execPath, ["scripts/package.mjs", "--tree"], { cwd: root, stdio: "inherit" });
  const seconds = process.env.SOURCE_DATE_EPOCH;
  const date = seconds === undefined ? new Date() : new Date(Number(seconds) * 1000);
  rmSync(target, { recursive: true, force: true });
  addProgram();
  addSystemFiles();
  await addManual(version, date);
  setModes();
  addControl(version);
  setModes();
  const file = join(root, `build/systole_${version}_all.deb`);
  run("dpkg-deb", ["--root-owner-group", "-Zxz", "-z3", "--build", target, `${file}.part`]);
  renameSync(`${file}.part`, file);
  rmSync(target, { recursive: true, force: true });
  console.log(`package: ${file}`);
}

await main();
