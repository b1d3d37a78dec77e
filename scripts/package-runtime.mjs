// Chooses the Node.js that a package brings, and copies it with its libraries and licenses.
import { cpSync, existsSync, readdirSync, readFileSync, realpathSync } from "node:fs";
import { basename, dirname, join, relative } from "node:path";
import { installCondaForge, installOfficial, PACKAGED_LINE, Unavailable } from "./node-runtime.mjs";
import { filesBelow, PackageFailure, run, write } from "./package-tools.mjs";

/**
 * @typedef {object} Runtime
 * @property {string} node The path of the program.
 * @property {string} version
 * @property {string} prefix The directory above its `bin`.
 * @property {string[]} libraries The shared libraries below `prefix` that it needs.
 * @property {string} licenses Their texts, that of Node.js first.
 */

const SOURCES = { official: installOfficial, "conda-forge": installCondaForge };
/** The C and C++ libraries, which every distribution has. */
const SYSTEM_LIBRARY = /^(ld-linux.*|lib(c|m|dl|rt|pthread|atomic|gcc_s|stdc\+\+))\.so/;
const INSTALLED_PREFIX = "/usr/lib/systole/runtime";
const REMEDY = "Name another with --runtime: official, conda-forge, or the path of a node.";

/** `named`: a key of `SOURCES` or a path. Without it, the first source that is available, or else the running Node.js. @type {(named?: string) => Runtime} */
export function chooseRuntime(named) {
  if (named) return inspect(Object.hasOwn(SOURCES, named) ? SOURCES[named](PACKAGED_LINE) : named);
  for (const [source, install] of Object.entries(SOURCES)) {
    try {
      return inspect(install(PACKAGED_LINE));
    } catch (error) {
      if (!(error instanceof Unavailable)) throw error;
      console.warn(
        `package: the ${source} build of Node.js ${PACKAGED_LINE} is not available: ${error.message}`,
      );
    }
  }
  return inspect(process.execPath);
}

/** @type {(program: string) => Runtime} */
function inspect(program) {
  const answer = run(
    program,
    ["-p", "process.version + process.execPath"],
    process.env.INIT_CWD ?? process.cwd(),
  );
  const [, version, node] = /^v(\d+\.\d+\.\d+)(\/.+)$/.exec(answer) ?? [];
  if (node === undefined) throw new PackageFailure(`${program} is not a release of Node.js. ${REMEDY}`);
  const prefix = dirname(dirname(node));
  if (existsSync(join(prefix, "conda-meta"))) {
    const libraries = ownLibraries(node, prefix);
    return { node, version, prefix, libraries, licenses: condaLicenses(prefix, [node, ...libraries]) };
  }
  ownLibraries(node, dirname(node));
  const license = ["LICENSE", "share/doc/nodejs/LICENSE", "share/doc/node/LICENSE"]
    .map((path) => join(prefix, path))
    .find((path) => existsSync(path));
  if (license === undefined) throw new PackageFailure(`${node} has no LICENSE beside it. ${REMEDY}`);
  return { node, version, prefix, libraries: [], licenses: readFileSync(license, "utf8") };
}

/** The libraries that `node` loads from below `directory`. Throws if it needs others that a machine may lack. @type {(node: string, directory: string) => string[]} */
function ownLibraries(node, directory) {
  const needed = [...run("ldd", [node]).matchAll(/(\S+) => (.+?)(?: \(0x\w+\))?$/gm)];
  const own = needed.map(([, , path]) => path).filter((path) => path.startsWith(`${directory}/`));
  const [, foreign] =
    needed.find(([, name, path]) => !own.includes(path) && !SYSTEM_LIBRARY.test(basename(name))) ?? [];
  if (foreign !== undefined)
    throw new PackageFailure(`${node} needs ${foreign}, which other machines may lack. ${REMEDY}`);
  return own;
}

/** The licenses of the conda packages that own these files. @type {(prefix: string, paths: string[]) => string} */
function condaLicenses(prefix, paths) {
  const packages = readdirSync(join(prefix, "conda-meta"))
    .filter((name) => name.endsWith(".json"))
    .map((name) => JSON.parse(readFileSync(join(prefix, "conda-meta", name), "utf8")));
  const owners = paths.map((path) => {
    const owner = packages.find(({ files }) => files.includes(relative(prefix, realpathSync(path))));
    // conda keeps the texts only in its cache of packages.
    if (owner !== undefined && existsSync(owner.extracted_package_dir)) return owner;
    throw new PackageFailure(
      `the license of ${path} is not in conda's cache. Delete ${prefix}, and install it again.`,
    );
  });
  const sections = [...new Set(owners)].flatMap(
    ({ name, version, build, license, files, extracted_package_dir: cached }) => {
      const texts = [
        ...filesBelow(join(cached, "info"))
          .filter((path) => path.startsWith("licenses/"))
          .map((path) => join(cached, "info", path)),
        ...files.filter((path) => path.startsWith("share/licenses/")).map((path) => join(prefix, path)),
      ];
      return [
        `==== ${name} ${version} (conda build ${build}): ${license}\n`,
        ...texts.map((path) => readFileSync(path, "utf8")),
      ];
    },
  );
  // GCC's packages have only their exception to this license.
  const gpl = ["/usr/share/common-licenses/GPL-3", "/usr/share/licenses/libgcc/COPYING3"].find((path) =>
    existsSync(path),
  );
  return [
    ...sections,
    "==== GPL-3.0: https://www.gnu.org/licenses/gpl-3.0.txt\n",
    gpl && readFileSync(gpl, "utf8"),
  ].join("\n");
}

/**
 * Replaces the builder's directory, which conda has written into a library. OpenSSL would load its configuration and modules from there, as root, on
 * machines where any user might own that path. Each such string is followed by zeros, so it may grow.
 * @type {(library: string, prefix: string) => Buffer}
 */
function relocated(library, prefix) {
  const bytes = readFileSync(library);
  for (let at = bytes.indexOf(prefix); at >= 0;) {
    const end = bytes.indexOf(0, at);
    const text = Buffer.from(bytes.toString("utf8", at, end).replaceAll(prefix, INSTALLED_PREFIX));
    if (bytes.subarray(end, at + text.length + 1).some((byte) => byte !== 0))
      throw new PackageFailure(`${library} names ${prefix}, and has no room for another path. ${REMEDY}`);
    text.copy(bytes.fill(0, at, end), at);
    at = bytes.indexOf(prefix, at + text.length);
  }
  return bytes;
}

/** @type {(runtime: Runtime, directory: string) => void} */
export function copyRuntime({ node, version, prefix, libraries, licenses }, directory) {
  cpSync(node, join(directory, "node"));
  for (const library of libraries)
    write(join(directory, "lib", basename(library)), relocated(library, prefix));
  write(join(directory, "LICENSE"), licenses);
  write(join(directory, "VERSION"), `${version}\n`);
  ownLibraries(join(directory, "node"), realpathSync(directory));
}
