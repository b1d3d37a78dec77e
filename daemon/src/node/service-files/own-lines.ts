// Finds the lines of a file that have this node's own address or name.
import { buffer } from "node:stream/consumers";
import { advised } from "@systole/core/command-lines";
import type { Machine } from "../../kit/machine.js";
import { type Entry, inDirectory, piecesOf, type Scope } from "./file-list.js";
import { MAX_SEARCHED_BYTES, type OwnLine, ownLines } from "./own-values.js";
import { shippedAmong } from "./written-files.js";

const SETTINGS = /\/etc\/|\.(?:conf|cfg|cnf|ini|env|toml|ya?ml|properties)$/;

export async function ownLinesOf(
  machine: Machine,
  { path, kind, bytes }: Entry,
  scope: Scope,
): Promise<readonly OwnLine[]> {
  if (scope.own === undefined || kind !== "file" || bytes > MAX_SEARCHED_BYTES || !SETTINGS.test(path))
    return [];
  const content = await inDirectory(machine, path, scope, (pinned) =>
    buffer(piecesOf(machine.files, pinned)),
  );
  const lines = ownLines(content.toString("latin1"), scope.own);
  // An example in a package may have any address.
  return lines.length > 0 && (await (await shippedAmong(machine, [path]))(path)) ? [] : lines;
}

export function ownLineText(path: string, { number, shown, value }: OwnLine, node: string): string {
  return `line ${number} of ${path} has the ${value === 0 ? "name" : "address"} of ${node} (${shown})`;
}

export function ownLineAdvice(path: string, group: string, node: string): string {
  return `if each node needs its own there, add \`per-node: [${path}]\` to ${group} under \`sync\`, and run \`systole apply\`; if the line is right on all nodes, run ${advised`systole sync ${group} --from ${node}`}`;
}
