// The files that `systole web enable` puts beside the configuration. `apply` replaces no file on another node, so each content has a name of its own.
import { randomBytes } from "node:crypto";
import { basename, dirname, join, resolve } from "node:path";
import type { Files } from "@systole/core/files";
import { filesNamedIn } from "@systole/daemon/internal/host";
import type { WebYaml } from "./settings.js";

const FOLDER = "web";
const MADE = /^[0-9a-f]{12}\.(?:crt|key|hash)$/;

/** `path`: as systole.yaml has it. */
export const isMadeFile = (path: string): boolean => dirname(path) === FOLDER && MADE.test(basename(path));

/** Files that are written only when the change is about to be applied. */
export class NewFiles {
  private readonly contents = new Map<string, string>();

  constructor(
    private readonly files: Files,
    private readonly haDirectory: string,
  ) {}

  /** Returns the path for systole.yaml. */
  add(ending: "crt" | "key" | "hash", content: string): string {
    const path = `${FOLDER}/${randomBytes(6).toString("hex")}.${ending}`;
    this.contents.set(path, content);
    return path;
  }

  async write(): Promise<void> {
    for (const [path, content] of this.contents) {
      await this.files.makeDirectory(join(this.haDirectory, FOLDER), 0o700);
      await this.files.replace(join(this.haDirectory, path), content, { mode: 0o600 });
    }
  }

  async delete(): Promise<void> {
    for (const path of this.contents.keys()) await this.files.remove(join(this.haDirectory, path));
  }
}

/** Deletes those that `web` does not name. Files of the operator stay. */
export async function deleteUnusedFiles(
  files: Files,
  haDirectory: string,
  web: WebYaml | undefined,
): Promise<void> {
  const folder = resolve(haDirectory, FOLDER);
  const used = filesNamedIn(web).map((path) => resolve(haDirectory, path));
  for (const name of await files.list(folder).catch(() => []))
    if (MADE.test(name) && !used.includes(join(folder, name))) await files.remove(join(folder, name));
  await files.remove(folder, "empty directory").catch(() => undefined);
}
