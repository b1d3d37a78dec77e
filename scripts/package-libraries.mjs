// Makes a tarball in build/libraries for each package that other programs import. Prints the directory.
import { readdirSync, rmSync } from "node:fs";
import { join } from "node:path";
import { reportFailure, root, run, write } from "./package-tools.mjs";

/** The packer takes the files of the program that it belongs to. Those of a checkout may include the output of removed sources. */
const PACKER = "../build/systole/node_modules/@systole/daemon/dist/features/plugin/library-tarball.js";

/** @type {() => Promise<void>} */
async function main() {
  run(process.execPath, ["scripts/package.mjs", "--tree"]);
  const { libraryTarball } = await import(PACKER);
  const { machine } = await import("../daemon/dist/testkit/real-machine.js");
  const directory = join(root, "build/libraries");
  rmSync(directory, { recursive: true, force: true });
  const plugins = readdirSync(join(root, "plugins"));
  for (const name of ["sdk", "witness", "core", "daemon", ...plugins]) {
    const peers = plugins.includes(name) ? ["@systole/sdk", "@systole/daemon"] : [];
    const { fileName, bytes } = await libraryTarball(machine, `@systole/${name}`, peers);
    write(join(directory, fileName), bytes);
  }
  console.log(`package: ${directory}`);
}

await main().catch(reportFailure);
