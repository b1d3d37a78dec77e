// `systole plugin pack`: builds a package, and writes it with the packages that it uses into one file.
import { spawnSync } from "node:child_process";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { EXIT_CODES, refusal } from "../../kit/exit-codes.js";
import type { Terminal } from "../../kit/terminal.js";
import { loadPlugin } from "../../node/plugins/load-plugins.js";
import { packedPlace, readManifest } from "../../node/plugins/locate-plugin.js";
import { packageAt } from "../../node/plugins/own-sdk.js";
import { archiveOf, digestOf, unpack } from "./archive.js";

export interface PackOptions {
  readonly output?: string;
}

export async function packPlugin(path: string, { output }: PackOptions, { out }: Terminal): Promise<number> {
  const directory = packageAt(path);
  const read = readManifest(directory);
  if (!read.ok) throw refusal(read.reason);
  const { name, version } = read.manifest;
  if (name === directory)
    throw refusal(`${directory}/package.json has no \`name\`; nodes tell a new version of a plugin by it`);
  build(directory);
  const { bytes, files } = await archiveOf(directory, false);
  await expectToLoad(bytes, name);
  const file = resolve(output ?? `${name.replace("@", "").replace("/", "-")}-${version}.tgz`);
  writeFileSync(file, bytes);
  out.write(`Wrote ${file}: ${files} files in ${Math.ceil(bytes.length / 1024)} KiB.\n`);
  out.write("Copy it to any node, and run `systole plugin add FILE` there.\n");
  return EXIT_CODES.ok;
}

function build(directory: string): void {
  if (!/"build"\s*:/.test(readFileSync(join(directory, "package.json"), "utf8"))) return;
  const { status, error } = spawnSync("npm", ["run", "--silent", "--if-present", "build"], {
    cwd: directory,
    stdio: ["ignore", 2, 2],
  });
  if (status !== 0)
    throw refusal(
      `nothing was packed, because \`npm run build\` has failed${error ? `: ${error.message}` : ""}`,
    );
}

/** Away from the author's node_modules, as on a node. */
async function expectToLoad(bytes: Buffer, use: string): Promise<void> {
  const [directory, digest] = [mkdtempSync(join(tmpdir(), "systole-pack-")), digestOf(bytes)];
  try {
    await unpack(bytes, packedPlace(directory, digest));
    const loaded = await loadPlugin({ use, from: { specifier: use, directory, digest } });
    if (!("problem" in loaded)) return;
    const advice = loaded.problem.includes("Cannot find")
      ? " Nodes get only `files` and `dependencies` of package.json."
      : "";
    throw refusal(loaded.problem + advice);
  } finally {
    rmSync(directory, { recursive: true, force: true });
  }
}
