// Packs a package of this program so that npm installs it without asking a registry for any package of ours.
import { join } from "node:path";
import { gzipSync } from "node:zlib";
import { packTar, type TarEntry } from "modern-tar";
import { glob } from "../../kit/glob.js";
import type { Machine } from "../../kit/machine.js";
import { withParents } from "../../node/plugins/locate-plugin.js";
import { ownPackage } from "../../node/plugins/own-sdk.js";
import { tarEntry } from "./archive.js";

type Versions = Readonly<Record<string, string>>;

interface Manifest {
  readonly name: string;
  readonly version: string;
  readonly dependencies?: Versions;
  readonly peerDependencies?: Versions;
}

interface Tarball {
  /** As `npm pack` names it, e.g. systole-sdk-1.2.0.tgz. */
  readonly fileName: string;
  readonly bytes: Uint8Array;
}

/** Files to leave out: the manifest, which is generated, the program's own bundle except its functions, and files that only a checkout has. */
const LEFT_OUT =
  /^package\.json$|^dist\/bundle\/(?!function-)|^(src|node_modules)\/|\.test\.|\.map$|tsconfig|tsbuildinfo/;

/** Our packages that `name` needs are bundled with it, except `peers`, which its user installs. Other packages come from the registry. */
export async function libraryTarball(
  machine: Machine,
  name: string,
  peers: readonly string[] = [],
): Promise<Tarball> {
  const main = manifestOf(machine, name);
  const needs: Record<string, string> = {};
  const peerDependencies = { ...main.peerDependencies };
  const all = [main];
  for (const { dependencies = {} } of all)
    for (const [needed, version] of Object.entries(dependencies)) {
      const isPeer = peers.includes(needed);
      if (!isPeer && needed.startsWith("@systole/") && !(needed in needs))
        all.push(manifestOf(machine, needed));
      (isPeer ? peerDependencies : needs)[needed] = version;
    }
  const bundled = all.slice(1);
  const entries = [
    ...entriesOf(machine, "package", main, {
      dependencies: needs,
      bundleDependencies: bundled.map((one) => one.name),
      peerDependencies,
      // npm would look for a required peer in the registry.
      peerDependenciesMeta: Object.fromEntries(
        Object.keys(peerDependencies).map((peer) => [peer, { optional: true }]),
      ),
    }),
    // npm installs nothing for a bundled package, so the outer package has taken over its dependencies.
    ...bundled.flatMap((one) =>
      entriesOf(machine, `package/node_modules/${one.name}`, one, { dependencies: {} }),
    ),
    ...withParents(ownPackage(machine, name))
      .map((parent) => join(parent, "LICENSE"))
      .filter((path) => machine.files.blocking.exists(path))
      .slice(0, 1)
      .map((path) => tarEntry("package/LICENSE", machine.files.blocking.read(path))),
  ];
  const fileName = `${name.slice(1).replace("/", "-")}-${main.version}.tgz`;
  return { fileName, bytes: gzipSync(await packTar(entries)) };
}

function manifestOf(machine: Machine, name: string): Manifest {
  return JSON.parse(machine.files.blocking.text(join(ownPackage(machine, name), "package.json"))) as Manifest;
}

/** The files of a package below `place`, with `changes` made to its manifest. */
function entriesOf(
  machine: Machine,
  place: string,
  manifest: Manifest,
  changes: object,
): readonly TarEntry[] {
  const directory = ownPackage(machine, manifest.name);
  const files = glob(machine.files, "**", { cwd: directory, dot: true, ignore: ["node_modules/**"] })
    .filter((path) => !LEFT_OUT.test(path))
    .toSorted()
    .flatMap((path) => {
      const status = machine.files.blocking.info(join(directory, path));
      return status.isFile()
        ? tarEntry(`${place}/${path}`, machine.files.blocking.read(join(directory, path)), status.mode)
        : [];
    });
  const text = `${JSON.stringify({ ...manifest, ...changes }, undefined, 2)}\n`;
  return [tarEntry(`${place}/package.json`, Buffer.from(text)), ...files];
}
