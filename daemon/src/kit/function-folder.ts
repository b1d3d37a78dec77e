// Writes a folder from which the tool of a cloud deploys a function. daemon/bundle.mjs lists the functions, and bundles them with the program.
import { existsSync, readdirSync } from "node:fs";
import { mkdir, readFile, writeFile } from "node:fs/promises";
import { dirname, join } from "node:path";
import { SystoleError } from "@systole/core/errors";
import { EXIT_CODES } from "./exit-codes.js";

/** Lambda uploads a whole directory, so the code has one without the secrets. */
const CODE_FILE = "code/function.mjs";

/** Texts by their paths in the folder. */
type Texts = Readonly<Record<string, string>>;

interface FolderContent {
  /** They replace files of the function that have the same path. */
  readonly files?: Texts;
  /** Only the owner can read them, and git ignores them. */
  readonly secrets?: Texts;
}

/** Writes the code of the function `name`, the files of daemon/functions/NAME, and `content`. Throws `CONFIG_INVALID` if the directory is not empty. */
export async function writeFunctionFolder(
  name: string,
  directory: string,
  { files = {}, secrets = {} }: FolderContent,
): Promise<void> {
  if (existsSync(directory) && readdirSync(directory).length > 0)
    throw new SystoleError("CONFIG_INVALID", `${directory} is not empty; name a new directory`, {
      details: { exitCode: EXIT_CODES.usage },
    });
  const texts: Record<string, string> = {
    [CODE_FILE]: await readFile(new URL(`../../dist/bundle/function-${name}.mjs`, import.meta.url), "utf8"),
    ".gitignore": `${Object.keys(secrets).join("\n")}\n`,
  };
  const templates = new URL(`../../functions/${name}/`, import.meta.url);
  for (const file of existsSync(templates) ? readdirSync(templates) : [])
    texts[file] = await readFile(new URL(file, templates), "utf8");
  for (const [file, text] of Object.entries({ ...texts, ...files, ...secrets })) {
    const path = join(directory, file);
    await mkdir(dirname(path), { recursive: true });
    await writeFile(path, text, { flag: "wx", mode: file in secrets ? 0o600 : 0o644 });
  }
}
