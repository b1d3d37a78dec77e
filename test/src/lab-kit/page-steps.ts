// Reads the steps of a migration from a page of the manual, and runs their commands on lab nodes.
import { readFileSync } from "node:fs";
import type { NodeName } from "./cluster-files.js";
import { PATIENCE_MS } from "./in-lab.js";
import type { LabNode } from "./lab-node.js";
import type { Lab } from "./lab.js";
import { waitFor, LabError } from "./wait.js";

interface Step {
  readonly name: string;
  readonly nodes: readonly NodeName[];
  readonly lines: readonly string[];
}

/** `page`: its path in the checkout. */
export function pageText(page: string): string {
  return readFileSync(new URL(`../../../${page}`, import.meta.url), "utf8");
}

/** The shell blocks after a marker `<!-- step: NAME on NODE, NODE -->`, with the lab's names for alpha and bravo. */
export function stepsOf(file: string): readonly Step[] {
  const page = pageText(`docs/${file}`).replaceAll("alpha", "master").replaceAll("bravo", "cluster1");
  return [...page.matchAll(/<!-- step: (.+) on (.+) -->\n```sh\n([^`]*)```/g)].map(
    ([, name = "", nodes = "", text = ""]) => ({
      name,
      nodes: nodes.split(", ") as NodeName[],
      lines: text.trimEnd().split("\n"),
    }),
  );
}

/** The block of code of a page after the marker `<!-- executed: NAME -->`. */
export function documented(page: string, name: string): string {
  const text = pageText(page);
  const found = new RegExp(`<!-- executed: ${name} -->\\n\`\`\`\\w+\\n(.*?)\\n\`\`\``, "s").exec(text)?.[1];
  if (found === undefined) throw new Error(`${page} has no block ${name}`);
  return found;
}

/** Runs a command as printed, until it prints the text in its comment. `path`: the directory of the program `systole`. */
export async function runPrinted(
  node: LabNode,
  line: string,
  path: string,
  timeoutMs = PATIENCE_MS,
): Promise<void> {
  const [command = "", word = ""] = line.split(/\s+# /);
  const script = ["bash", "--norc", "-c", `PATH=${path}:$PATH\n${command}`];
  let said: unknown;
  await waitFor(
    `"${line}" on ${node.name}`,
    async () => {
      const answer = await node.host.run(script, "", timeoutMs);
      said = answer;
      return word === "" ? answer.code === 0 : answer.stdout.includes(word);
    },
    { timeoutMs, everyMs: 300, describe: () => JSON.stringify(said) },
  );
}

/** A block of the README, with addresses of the lab: 192.0.2.1 becomes that of alpha. */
export function readmeBlock(name: string): string {
  return `${documented("README.md", name)}\n`.replaceAll(/192\.0\.2\.(\d+)/g, "10.10.180.1$1");
}

/** Runs the lines `systole init` and `systole join … TOKEN` of a block. Each further node uses the token that the one before has printed. */
export async function formAsPrinted(lab: Lab, block: string): Promise<void> {
  const wordsOf = (text: string, command: string): readonly string[] => {
    const line = new RegExp(`^ *systole (${command} [^#\n]*)`, "m").exec(text)?.[1];
    if (line === undefined) throw new LabError(`no line systole ${command} in: ${text}`);
    return line.trim().split(" ");
  };
  const [first = "", ...others] = lab.names;
  let printed = await lab.systole(first, ...wordsOf(block, "init"));
  for (const name of others) {
    const [, , token = ""] = wordsOf(printed, "join");
    printed = await lab.systole(name, ...wordsOf(block.replace("TOKEN", token), "join"));
  }
}
