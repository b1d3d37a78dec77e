// Packets for tests of `systole wire`: the golden packets of core as files, and a network namespace for captures, which needs root.
import { execFileSync } from "node:child_process";
import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { sniff, type SniffOptions } from "../sniff.js";
import { machine } from "../../../../daemon/src/testkit/real-machine.js";
import {
  recordingTerminal,
  type RecordingTerminal,
} from "../../../../daemon/src/testkit/recording-terminal.js";

interface Header {
  readonly sign: number;
  readonly keys: readonly { readonly index: number; readonly method: string; readonly key?: string }[];
}

interface GoldenPacket {
  readonly name: string;
  readonly form: "netstring" | "string";
  readonly index: number;
  readonly payload: Uint8Array;
  readonly fields: readonly unknown[];
}

interface GoldenScenario {
  readonly name: string;
  readonly authkeys: string;
  readonly packets: readonly GoldenPacket[];
}

const folder = new URL("../../../../core/golden/", import.meta.url);

function readScenario(file: string): GoldenScenario {
  const [first = "", ...lines] = readFileSync(new URL(file, folder), "utf8").trimEnd().split("\n");
  const { sign, keys } = JSON.parse(first) as Header;
  const entries = keys.map(
    ({ index, method, key }) => `${index} ${method}${key === undefined ? "" : ` ${key}`}\n`,
  );
  const packets = lines.map((line) => {
    const { payload, ...packet } = JSON.parse(line) as Omit<GoldenPacket, "payload"> & { payload: string };
    return { ...packet, payload: new Uint8Array(Buffer.from(payload, "base64")) };
  });
  return { name: file.replace(".jsonl", ""), authkeys: `auth ${sign}\n${entries.join("")}`, packets };
}

export function goldenScenarios(): readonly GoldenScenario[] {
  return readdirSync(folder)
    .filter((name) => name.endsWith(".jsonl"))
    .map(readScenario);
}

/** Throws if core/golden has no scenario with that name. */
export function goldenScenario(name: string): GoldenScenario {
  return readScenario(`${name}.jsonl`);
}

export interface GoldenDirectory {
  readonly path: string;
  /** Paths of the payload files, in the order of the packets. */
  readonly payloads: readonly string[];
  remove(): void;
}

/** Writes a scenario into a new directory: `authkeys`, `0001.bin`, `0002.bin` … */
export function makeGoldenDirectory({ authkeys, packets }: GoldenScenario): GoldenDirectory {
  const path = mkdtempSync(join(tmpdir(), "systole-golden-"));
  writeFileSync(join(path, "authkeys"), authkeys, { mode: 0o600 });
  const payloads = packets.map(({ payload }, at) => {
    const file = join(path, `${String(at + 1).padStart(4, "0")}.bin`);
    writeFileSync(file, payload);
    return file;
  });
  return { path, payloads, remove: () => rmSync(path, { recursive: true }) };
}

export const isRoot = process.getuid?.() === 0;

let count = 0;

export class WireNamespace {
  readonly name: string;
  private readonly stops: (() => void)[] = [];

  constructor() {
    count += 1;
    this.name = `systole-wire-${process.pid}-${count}`;
    execFileSync("ip", ["netns", "add", this.name]);
    // The MTU of Ethernet, so that large messages are split.
    execFileSync("ip", ["-n", this.name, "link", "set", "lo", "up", "mtu", "1500"]);
  }

  get prefix(): readonly string[] {
    return ["ip", "netns", "exec", this.name];
  }

  /** Sends a file as one datagram to 127.0.0.1. */
  send(file: string, port = 694): void {
    const [program = "", ...args] = this.prefix;
    execFileSync(program, [...args, "bash", "--norc", "-c", `cat "$0" > /dev/udp/127.0.0.1/${port}`, file]);
  }

  /** Captures packets while `talk` sends them. Ends after `options.count` packets, or when `talk` calls `stop`. */
  async sniff(
    options: SniffOptions,
    talk: (stop: () => void) => void,
  ): Promise<{ exitCode: number; terminal: RecordingTerminal }> {
    const terminal = recordingTerminal();
    let stop = (): void => undefined;
    const sniffing = sniff(
      machine,
      "lo",
      options,
      whenListening(terminal, () => talk(stop)),
      {
        prefix: this.prefix,
        onStop: (given) => {
          stop = given;
          this.stops.push(given);
          return () => undefined;
        },
      },
    );
    return { exitCode: await sniffing, terminal };
  }

  remove(): void {
    for (const stop of this.stops.splice(0)) stop();
    execFileSync("ip", ["netns", "del", this.name]);
  }
}

/** Calls `listening` when the capture has started. */
function whenListening(terminal: RecordingTerminal, listening: () => void): RecordingTerminal {
  const write = (text: string): void => {
    terminal.err.write(text);
    if (text.startsWith("Listening")) listening();
  };
  return { ...terminal, err: { ...terminal.err, write } };
}
