// Chooses the files that a node needs of a plugin's package: its own, and those of the packages that it uses, wherever a package manager has put them.
import { join, posix } from "node:path";
import type { Files } from "@systole/core/files";
import { glob } from "../../kit/glob.js";
import { withParents } from "../../node/plugins/locate-plugin.js";

type Names = Readonly<Record<string, string>>;
interface Manifest {
  readonly name?: string;
  readonly files?: readonly string[];
  readonly dependencies?: Names;
  readonly optionalDependencies?: Names;
  readonly peerDependencies?: Names;
}

const NEVER = ["node_modules/**", "**/.git/**", "*.tgz"];
const FOR_COMPILERS = ["**/*.d.{ts,mts,cts}", "**/*.{ts,mts,cts}.map", "**/*.tsbuildinfo"];

/** By path in the archive: the file on this machine. `isWhole`: also hidden files, and those that `files` of package.json leaves out. */
export function packageFiles(files: Files, directory: string, isWhole: boolean): ReadonlyMap<string, string> {
  const found = new Map<string, string>();
  for (const [place, source] of packagesOf(files, files.blocking.realPath(directory))) {
    const isNarrowed = place === "." && !isWhole;
    const listed = (isNarrowed ? manifestOf(files, source).files : undefined) ?? ["**"];
    const patterns = [
      ...listed.map((one) => one.replace(/^(!?)\.?\//, "$1")),
      "package.json",
      "{README,LICEN[CS]E,NOTICE}*",
    ];
    // The plugin's own source maps let a fault name its line.
    const maps = place === "." ? [] : ["**/*.{js,mjs,cjs}.map"];
    const options = { cwd: source, dot: !isNarrowed, ignore: [...NEVER, ...FOR_COMPILERS, ...maps] };
    for (const name of glob(files, patterns, options)) found.set(posix.join(place, name), join(source, name));
  }
  return found;
}

function manifestOf(files: Files, directory: string): Manifest {
  return JSON.parse(files.blocking.text(join(directory, "package.json")).replace(/^\uFEFF/, "")) as Manifest;
}

/** By place in the archive: the directory. As npm does, it puts a package at the top, unless another version is in the way. */
function packagesOf(files: Files, root: string): ReadonlyMap<string, string> {
  const places = new Map([[".", root]]);
  for (const [place, source] of places) {
    const {
      name: user = source,
      dependencies = {},
      optionalDependencies = {},
      peerDependencies,
    } = manifestOf(files, source);
    for (const name of Object.keys({ ...dependencies, ...optionalDependencies, ...peerDependencies })) {
      // The daemon supplies these.
      if (name.startsWith("@systole/")) continue;
      const below = (parent: string): string => posix.join(parent, "node_modules", name);
      const installed = withParents(source)
        .map(below)
        .find((one) => files.blocking.exists(join(one, "package.json")));
      if (installed === undefined && name in dependencies && !(name in optionalDependencies))
        throw new Error(`${user} needs ${name}, which is not installed; run \`npm install\` in ${root}`);
      if (installed === undefined) continue;
      const seen = withParents(place)
        .map((parent) => places.get(below(parent)))
        .find((one) => one !== undefined);
      if (seen !== files.blocking.realPath(installed))
        places.set(below(seen === undefined ? "." : place), files.blocking.realPath(installed));
    }
  }
  return places;
}
