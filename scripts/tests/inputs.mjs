// Turns the files that a job has read into its inputs, and finds the changes that can affect them. A built file stands for its sources. If these
// are not known, it stands for more.
import { readFileSync } from "node:fs";
import { basename, dirname, join } from "node:path";
import { CODE_OF_PAGES, codeInput } from "./page-code.mjs";

/**
 * Paths in the repository. One that ends with a slash is the list of the names in a folder. `PRODUCT` and `EVERYTHING` stand for many paths.
 * @typedef {readonly string[]} Inputs
 */
/**
 * A file or, with a slash at its end, a folder. `hasSameCode`: it is a page, and only its sentences have changed.
 * @typedef {{ path: string, kind: "changed" | "added" | "removed", hasSameCode?: boolean }} Change
 */
/** What daemon/bundle.mjs says of a program: the modules in each file, and the imports of each module. @typedef {{ files: Record<string, string[]>, imports: Record<string, string[]> }} Program */

/** Every file from which the program or a package is made, except pages. */
export const PRODUCT = "(product)";
export const EVERYTHING = "(everything)";

const NOT_PRODUCT =
  /(README|CHANGELOG|CONTRIBUTING|SECURITY)\.md$|\.test\.ts$|^(docs|test|\.github|scripts\/tests)\//;
/** These files decide how all others are installed, compiled and run. */
const BUILD =
  /(^|\/)(package|tsconfig[^/]*)\.json$|^(package-lock\.json|daemon\/bundle\.mjs|scripts\/tests\/in-copy\.sh)$/;
/** The launcher reads these. They change with each build, and decide nothing. */
const STAMPS = /^daemon\/dist\/(version|bundle\/files)\.json$/;
/** A program finds such a file only through an import or in the list of its folder. For any other, it may have asked only whether it exists. */
const NEVER_PROBED = /\.(ts|md)$|\/$/;

/**
 * @param {readonly string[]} read Paths relative to `checkout`; those of folders end with a slash.
 * @param {ReadonlySet<string>} sources The files of the repository.
 * @param {string} checkout
 * @returns {Inputs}
 */
export function inputsOf(read, sources, checkout) {
  /** @type {readonly Program[]} */
  const programs = JSON.parse(readFileSync(join(checkout, "daemon/dist/bundle/modules.json"), "utf8"));
  const bundled = new Set(programs.flatMap(({ files }) => Object.keys(files)));
  const sourceOf = (path) => {
    if (sources.has(path)) return [path];
    if (STAMPS.test(path) || path.startsWith("node_modules/")) return [];
    if (path.startsWith(CODE_OF_PAGES)) return [codeInput(path.slice(CODE_OF_PAGES.length))];
    if (path.startsWith("build/")) return [PRODUCT];
    const source = path.replace(/\/dist\//, "/src/").replace(/\.js(\.map)?$/, ".ts");
    if (path.endsWith("/") || sources.has(source)) return [source];
    return [path.includes("/dist/") && !path.startsWith("test/") ? PRODUCT : EVERYTHING];
  };
  const modules = programs.flatMap((program) => modulesIn(read, program));
  return [
    ...new Set([...read.filter((path) => !bundled.has(path)), ...modules].flatMap(sourceOf)),
  ].toSorted();
}

/**
 * The modules in these files of a bundle, and all that they import: the bundler copies constants from one module into another.
 * @type {(read: readonly string[], program: Program) => readonly string[]}
 */
function modulesIn(read, { files, imports }) {
  const modules = new Set(read.flatMap((path) => files[path] ?? []));
  for (const module of modules) for (const imported of imports[module] ?? []) modules.add(imported);
  return [...modules];
}

/** @type {(inputs: Inputs, changes: readonly Change[]) => readonly Change[]} */
export function changesOf(inputs, changes) {
  const known = new Set(inputs);
  const folderOf = (path) => path.slice(0, path.lastIndexOf(basename(path)));
  const isInFolder = (path) => dirname(path) === "." || inputs.some((one) => one.startsWith(folderOf(path)));
  return changes.filter(({ path, kind, hasSameCode }) => {
    if (known.has(EVERYTHING) || known.has(path) || BUILD.test(path)) return true;
    if (known.has(codeInput(path)) && hasSameCode !== true) return true;
    if (known.has(PRODUCT) && !NOT_PRODUCT.test(path)) return true;
    if (kind === "changed") return false;
    return known.has(folderOf(path) || "/") || (!NEVER_PROBED.test(path) && isInFolder(path));
  });
}
