// Tokens as operators give them: on the command line, in a file, or on standard input.
import { commandLine } from "@systole/core/command-lines";
import { text } from "node:stream/consumers";
import { errorText } from "@systole/core/errors";
import type { Machine } from "../../kit/machine.js";
import type { Terminal } from "../../kit/terminal.js";

export const TOKEN_MS = { usual: 15 * 60_000, longest: 24 * 3_600_000 } as const;

/** Whoever answers in a node's place can test guesses against a proof, so a token must be as good as a key. */
const TOKEN = /^[!-~]{32,256}$/;

const READABLE_BY_ALL = 0o004;

/** Throws without quoting a token. */
export function checkedToken(token: string, where: string): string {
  if (TOKEN.test(token) && new Set(token).size >= 8) return token;
  throw new Error(
    `${where} is not a token, which has 32 random characters or more; copy all of it, or make one with \`openssl rand -hex 16\``,
  );
}

/** One token in each line. `-` is standard input. */
export async function tokensIn(
  machine: Machine,
  file: string,
  { err }: Terminal,
): Promise<readonly string[]> {
  const name = file === "-" ? "standard input" : file;
  const content = await (file === "-" ? text(machine.process.input()) : machine.files.text(file)).catch(
    (error: unknown) => {
      throw new Error(`${name} cannot be read: ${errorText(error)}`);
    },
  );
  const info = file === "-" ? undefined : await machine.files.info(file);
  if (info?.isFile() === true && (info.mode & READABLE_BY_ALL) !== 0)
    err.write(
      `warning: every user of this machine can read ${file}, and a token gives root on all nodes; run ${commandLine`chmod 0600 ${file}`}\n`,
    );
  const lines = content.split(/\r\n?|\n/).map((line) => line.trim());
  const tokens = lines.flatMap((line, index) =>
    line === "" ? [] : checkedToken(line, `line ${index + 1} of ${name}`),
  );
  if (tokens.length === 0) throw new Error(`${name} has no token`);
  return tokens;
}
