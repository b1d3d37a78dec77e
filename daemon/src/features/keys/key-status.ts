// `systole keys status`: shows which keys seal frames.
import { advised } from "@systole/core/command-lines";
import { EXIT_CODES } from "../../kit/exit-codes.js";
import type { Machine } from "../../kit/machine.js";
import { sanitize, paint, type Output, type Terminal, jsonText } from "../../kit/terminal.js";
import type { KeyDocument } from "../../node/control/answer-schema.js";
import { askReading } from "../../node/control/control-client.js";

export interface KeyStatusOptions {
  readonly runDir: string;
  readonly json?: boolean;
}

const TIMEOUT_MS = 5000;

/** Returns the exit code. Throws `CONTROL_UNREACHABLE` when no daemon answers. */
export async function keyStatus(
  machine: Machine,
  options: KeyStatusOptions,
  terminal: Terminal,
): Promise<number> {
  const answer = await askReading(machine, options.runDir, { command: "keys" }, { timeoutMs: TIMEOUT_MS });
  if (!answer.ok || answer.keys === undefined) {
    terminal.err.write(
      `systole keys status: ${sanitize(answer.reason ?? "the daemon sent an empty answer")}\n`,
    );
    return EXIT_CODES.error;
  }
  const text = options.json === true ? jsonText(answer.keys) : formatKeys(answer.keys, terminal.out);
  terminal.out.write(text);
  return EXIT_CODES.ok;
}

const SENDS = { sealed: "green", signed: "yellow", nothing: "dim" } as const;
const SENDS_WORDS = { sealed: "encrypted", signed: "signed", nothing: "nothing" } as const;

/** The whole table, with the end of its last line. */
function formatKeys({ mode, own, peers, revoked }: KeyDocument, output: Output): string {
  const width = Math.max(8, ...peers.map(({ node }) => node.length)) + 2;
  const rows = peers.map((peer) => {
    const keys = peer.keys.join(", ") || "none: its NODE.pub is missing on this node";
    const sends = paint(output, SENDS[peer.sends], SENDS_WORDS[peer.sends].padEnd(10));
    return `  ${sanitize(peer.node).padEnd(width)}${sends} ${(peer.mode ?? "-").padEnd(13)} ${keys}\n`;
  });
  const trusting = peers.flatMap(({ node, trusts }) =>
    trusts.map(
      (other) =>
        `  ! ${node} still trusts ${other}: run ${advised`systole keys revoke ${other}`} on ${node}\n`,
    ),
  );
  return [
    `${paint(output, "bold", sanitize(own.node))} is in mode ${mode}, with the key ${own.keys[0] ?? "-"}\n`,
    ...(own.step === "steady" ? [] : [`  ${describeStep(own)}\n`]),
    "\n",
    `${paint(output, "bold", `  ${"NODE".padEnd(width)}${"SENDS".padEnd(10)} ${"MODE".padEnd(13)} KEYS`)}\n`,
    ...rows,
    ...trusting.map((line) => paint(output, "red", sanitize(line.trimEnd())) + "\n"),
    ...revoked.map(({ node, key }) => `  revoked: ${key} of ${sanitize(node)}\n`),
  ].join("");
}

/** A step of the key rotation, as a sentence. */
export function describeStep({ step, keys, waitsFor }: KeyDocument["own"]): string {
  const [sealing = "-", other = "-"] = keys;
  switch (step) {
    case "steady":
      return `done: ${sealing} is the only key`;
    case "add":
      return waitsFor.length === 0
        ? `add: every node has ${other}`
        : `add: the other nodes receive ${other}; waiting for ${sanitize(waitsFor.join(", "))}`;
    case "activate":
      return `activate: ${sealing} is in use; ${other} still decrypts older packets`;
  }
}
