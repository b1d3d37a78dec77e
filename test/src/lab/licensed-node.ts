// Packages are only built with a Node.js that has a license beside it, and not every installation has kept that file.
import { cpSync, writeFileSync } from "node:fs";
import { join } from "node:path";

/** Copies the running Node.js below `prefix`, and returns the path of the copy. */
export function licensedNode(prefix: string): string {
  const node = join(prefix, "bin/node");
  cpSync(process.execPath, node);
  writeFileSync(join(prefix, "LICENSE"), "This copy is for a test. Do not distribute it.\n");
  return node;
}
