// The errors in heartbeat's log, and the file with those that heartbeat 3.0.6 also logs beside another heartbeat, by chain.
// `record-complaints.ts` writes that file.
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { fileURLToPath } from "node:url";
import type { LabNode } from "../lab-kit/lab-node.js";

// The path is right for the source and for the built file.
const PATH = fileURLToPath(new URL("../../src/interop/heartbeat-complaints.txt", import.meta.url));

/** One complaint in each line, after the name of its chain. */
function readLines(): readonly string[] {
  const text = existsSync(PATH) ? readFileSync(PATH, "utf8") : "";
  return text.split("\n").filter((line) => line !== "");
}

export function isKnownComplaint(chain: string, complaint: string): boolean {
  return readLines().includes(`${chain}: ${complaint}`);
}

/** Adds complaints to those that are known of a chain. */
export function keepComplaints(chain: string, complaints: Iterable<string>): void {
  const lines = new Set([...readLines(), ...[...complaints].map((one) => `${chain}: ${one}`)]);
  writeFileSync(PATH, `${[...lines].toSorted().join("\n")}\n`);
}

const LOG = "/var/log/ha-log";

/** Errors that heartbeat on `self` logs because of the machine, with any peer. */
const ofTheMachine = (self: string): readonly RegExp[] => [
  /Cannot lock ourselves into memory/,
  // Its scripts send a request in several pieces, and on a busy machine it reads one alone.
  /msg2string: Message with zero fields/,
  // ipfail may start before heartbeat's socket does: it ends, and is started again.
  /Respawning client ".*ipfail"/,
  // heartbeat pings before it listens: this is about the gateway, not about its peer.
  /Late heartbeat: Node \d+\.\d+\.\d+\.\d+:/,
  // Its scripts took longer than deadtime for the groups of a leaving node, which it has declared dead meanwhile.
  new RegExp(`Ignored standby message 'done' from ${self} in state`),
];

/** heartbeat signs its pings, and dumps one that returns after it has changed its key. No peer sends it such a message. */
const OWN_PING =
  /^.*authtoken does not match.*\n.*netstring authentication failed.*\n.*MSG: Dumping.*\n.*\[t=NS_st\]\n.*\[st=ping\]\n.*\[info=ping\](?:\n.*MSG\[\d+\] :.*)*/gm;

/** The ERROR and CRIT lines of a node's log, without the parts that differ between runs. Each call continues where the last one ended. */
export class ErrorLines {
  private readCharacters = 0;

  constructor(private readonly node: LabNode) {}

  /** The kinds of complaint since the last call. Empty while the node runs Systole. */
  fresh(): readonly string[] {
    const text = this.node.read(LOG);
    const added = text.slice(this.readCharacters);
    this.readCharacters = text.length;
    const lines = added
      .split("\n")
      .filter((line) => /heartbeat: \[\d+\]: (ERROR|CRIT|EMERG):|ERROR:/.test(line));
    const others = lines.join("\n").replaceAll(OWN_PING, "").match(/.+/g) ?? [];
    const mattering = others.filter(
      (line) => !ofTheMachine(this.node.name).some((known) => known.test(line)),
    );
    return [...new Set(mattering.map(kindOf))];
  }
}

/** A line without its time, numbers and node names. */
function kindOf(line: string): string {
  return line
    .replace(/^.*?(ERROR|CRIT|EMERG):\s*/, "$1: ")
    .replaceAll(/\b(master|cluster1)\b/g, "NODE")
    .replaceAll(/\b0x[0-9a-f]+\b|\b[0-9a-f]*\d[0-9a-f]*\b/g, "N");
}
