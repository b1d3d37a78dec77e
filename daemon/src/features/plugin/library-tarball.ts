// Packs a package of this program so that npm installs it without asking a registry for any package of ours.
import { existsSync, readdirSync, readFileSync, statSync } from "node:fs";
import { join } from "node:path";
import { gzipSync } from "node:zlib";
import { packTar, type TarEntry } from "modern-tar";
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

/** The manifest is written anew, and only this program loads `dist/bundle`. The rest exists only in a checkout. */
const LEFT_OUT = /^package\.json$|^(dist\/bundle|src|node_modules)\/|\.test\.|\.map$|tsconfig|tsbuildinfo/;

/** Our packages that `name` needs are bundled with it, except `peers`, which its user installs. Other packages come from the registry. */
export async function libraryTarball(name: string, peers: readonly string[] = []): Promise<Tarball> {
  const main = manifestOf(name);
  const needs: Record<string, string> = {};
  const peerDependencies = { ...main.peerDependencies };
  const all = [main];
  for (const { dependencies = {} } of all)
    for (const [needed, version] of Object.entries(dependencies)) {
      const isPeer = peers.includes(needed);
      if (!isPeer && needed.startsWith("@systole/") && !(needed in needs)) all.push(manifestOf(needed));
      (isPeer ? peerDependencies : needs)[needed] = version;
    }
  const bundled = all.slice(1);
  const entries = [
    ...entriesOf("package", main, {
      dependencies: needs,
      bundleDependencies: bundled.map((one) => one.name),
      peerDependencies,
      // npm would look for a required peer in the registry.
      peerDependenciesMeta: Object.fromEntries(
        Object.keys(peerDependencies).map((peer) => [peer, { optional: true }]),
      ),
    }),
    // npm installs nothing for a bundled package, so the outer package has taken over its dependencies.
    ...bundled.flatMap((one) => entriesOf(`package/node_modules/${one.name}`, one, { dependencies: {} })),
    ...withParents(ownPackage(name))
      .map((parent) => join(parent, "LICENSE"))
      .filter((path) => existsSync(path))
      .slice(0, 1)
      .map((path) => tarEntry("package/LICENSE", readFileSync(path))),
  ];
  const fileName = `${name.slice(1).replace("/", "-")}-${main.version}.tgz`;
  return { fileName, bytes: gzipSync(await packTar(entries)) };
}

function manifestOf(name: string): Manifest {
  return JSON.parse(readFileSync(join(ownPackage(name), "package.json"), "utf8")) as Manifest;
}

/** The files of a package below `place`, with `changes` made to its manifest. */
function entriesOf(place: string, manifest: Manifest, changes: object): readonly TarEntry[] {
  const directory = ownPackage(manifest.name);
  const files = readdirSync(directory, { recursive: true, encoding: "utf8" })
    .filter((path) => !LEFT_OUT.test(path))
    .toSorted()
    .flatMap((path) => {
      const status = statSync(join(directory, path));
      return status.isFile()
        ? tarEntry(`${place}/${path}`, readFileSync(join(directory, path)), status.mode)
        : [];
    });
  const text = `${JSON.stringify({ ...manifest, ...changes }, undefined, 2)}\n`;
  return [tarEntry(`${place}/package.json`, Buffer.from(text)), ...files];
}
