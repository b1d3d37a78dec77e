// What other packages keep in files, on the files of a machine.
// oxlint-disable-next-line no-restricted-imports -- here it gets the port
import { KeyDirectory } from "@systole/sdk/internal/key-directory";
import type { Files } from "@systole/core/files";
// oxlint-disable-next-line no-restricted-imports -- here it gets the port
import { FileStore } from "@systole/core/node";

export function storeIn(files: Files, directory: string, onDamage?: (path: string) => void): FileStore {
  return new FileStore(directory, onDamage, files);
}

export function keysAt(files: Files, path: string, credential?: string): KeyDirectory {
  return new KeyDirectory(path, credential, files);
}
