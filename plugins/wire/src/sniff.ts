// `systole wire sniff`: prints the cluster's messages as they pass an interface. tcpdump captures them.
import type { Readable } from "node:stream";
import { FragmentJoiner, isFragment } from "@systole/core/message";
import { SystoleError, textField } from "@systole/core/ports";
import {
  type Child,
  EXIT_CODES,
  type Machine,
  readAuthKeys,
  sanitize,
  type Terminal,
} from "@systole/daemon/internal/host";
import { Datagrams, PcapStream, type Datagram } from "./captured-packets.js";
import { innermost, jsonLine, readFrame, WireKeys } from "./decode.js";

export interface SniffOptions {
  readonly authkeys?: string;
  readonly port: number;
  readonly count?: number;
  readonly json?: boolean;
}

/** Tests replace these. */
export interface SniffParts {
  /** Put before tcpdump's own command line. */
  readonly prefix: readonly string[];
  /** Calls back when it is time to end; returns a function that ends listening. */
  readonly onStop: (stop: () => void) => () => void;
}

type Capture = Child & { readonly stdout: Readable; readonly stderr: Readable };

const INTERFACE_NAME = /^[A-Za-z0-9_.@:][A-Za-z0-9_.@:-]{0,14}$/;
const MAX_ERROR_CHARACTERS = 2000;

const processPartsOn = (machine: Machine): SniffParts => ({
  prefix: [],
  onStop: (stop) => {
    const ends = (["SIGINT", "SIGTERM"] as const).map((signal) => machine.process.onSignal(signal, stop));
    return () => ends.forEach((end) => end());
  },
});

/**
 * Immediate mode, unbuffered. In that mode each packet takes a slot as large as the snapshot length in the kernel's buffer, so both sizes are set:
 * the fragments of a large message arrive in a burst.
 */
const CAPTURE_OPTIONS = ["-n", "-U", "--immediate-mode", "-s", "65600", "-B", "32768"];

/** Matches the port, and also later IP fragments, which have no UDP header. */
function filterOf(port: number): string {
  return `udp port ${port} or (ip proto 17 and ip[6:2] & 0x1fff != 0)`;
}

/** Returns 0 after a signal, or when it has printed `count` messages. Throws a `SystoleError` if the interface or the keys cannot be used. */
export async function sniff(
  machine: Machine,
  name: string,
  options: SniffOptions,
  terminal: Terminal,
  parts: SniffParts = processPartsOn(machine),
): Promise<number> {
  if (!INTERFACE_NAME.test(name)) throw notFound(name);
  const keys =
    options.authkeys === undefined
      ? undefined
      : await WireKeys.of(machine, readAuthKeys(machine.files, options.authkeys, "tool"));
  const [program = "tcpdump", ...args] = [...parts.prefix, "tcpdump"];
  const capture = machine.processes.start(
    program,
    [...args, "-i", name, ...CAPTURE_OPTIONS, "-w", "-", filterOf(options.port)],
    { stdio: ["ignore", "pipe", "pipe"] },
  ) as Capture;
  let stopped = false;
  const stop = () => {
    stopped = true;
    capture.kill("SIGTERM");
  };
  const endListening = parts.onStop(stop);
  let errorOutput = "";
  capture.stderr.setEncoding("utf8").on("data", (text: string) => {
    errorOutput = (errorOutput + text).slice(-MAX_ERROR_CHARACTERS);
  });
  const failure = readCapture(capture, name, options, keys, terminal, stop);
  const code = await ended(capture);
  endListening();
  if (failure.error !== undefined) throw failure.error;
  if (stopped || code === 0) return EXIT_CODES.ok;
  return explain(name, code, errorOutput, terminal);
}

/** Prints until `stop` is called. Errors are reported after tcpdump has ended. */
function readCapture(
  capture: Capture,
  name: string,
  options: SniffOptions,
  keys: WireKeys | undefined,
  terminal: Terminal,
  stop: () => void,
): { error?: unknown } {
  const failure: { error?: unknown } = {};
  const stream = new PcapStream();
  const datagrams = new Datagrams();
  const joiner = new FragmentJoiner();
  const line = options.json === true ? packetJson : packetLine;
  let left = options.count ?? Number.POSITIVE_INFINITY;
  const print = (chunk: Uint8Array): void => {
    const begun = stream.hasBegun;
    const packets = stream.push(chunk);
    if (!begun && stream.hasBegun) {
      terminal.err.write(`Listening on ${name}, UDP port ${options.port}. Ctrl-C ends.\n`);
    }
    for (const { packet, wallMs } of packets) {
      const datagram = datagrams.take(packet);
      if (datagram === undefined || !datagram.ports.includes(options.port) || left <= 0) continue;
      const { from, to, payload } = datagram;
      const frame = isFragment(payload) ? joiner.add(payload, `${from} ${to}`) : payload;
      if (frame === undefined) continue;
      terminal.out.write(
        line({ ...datagram, ...(typeof frame !== "string" && { payload: frame }), wallMs }, keys),
      );
      left -= 1;
      if (left === 0) stop();
    }
  };
  capture.stdout.on("data", (chunk: Uint8Array) => {
    if (failure.error !== undefined) return;
    try {
      print(chunk);
    } catch (error) {
      failure.error = error;
      stop();
    }
  });
  return failure;
}

/** tcpdump's exit code; undefined when it could not be started or a signal ended it. */
function ended(capture: Capture): Promise<number | undefined> {
  return new Promise((resolve) => {
    capture.once("error", () => resolve(undefined));
    capture.once("close", (code) => resolve(code ?? undefined));
  });
}

function explain(name: string, code: number | undefined, errorOutput: string, terminal: Terminal): number {
  if (/permission|not permitted/i.test(errorOutput)) {
    terminal.err.write("systole wire sniff: capturing needs root; run it with sudo.\n");
    return EXIT_CODES.insufficientPrivileges;
  }
  if (/no such device/i.test(errorOutput)) throw notFound(name);
  const reason =
    errorOutput.trim() === "" && code === undefined
      ? "tcpdump cannot be started; install the package tcpdump"
      : `tcpdump ended: ${sanitize(errorOutput.trim().split("\n").at(-1) ?? "")}`;
  terminal.err.write(`systole wire sniff: ${reason}\n`);
  return EXIT_CODES.error;
}

function notFound(name: string): SystoleError {
  return new SystoleError(
    "INTERFACE_NOT_FOUND",
    `There is no interface ${sanitize(name).slice(0, 40)}; \`ip link\` lists them.`,
  );
}

/** Fields that are left out: they are in every message, or long and of no use to a reader. */
const OMITTED_FIELDS = new Set(["t", "seq", "src", "auth", "hg", "ld", "protocol", "ts", "ttl"]);
const MAX_VALUE_CHARACTERS = 60;
const MAX_FIELDS = 12;

interface SeenDatagram extends Datagram {
  readonly wallMs: number;
}

export function packetJson(seen: SeenDatagram, keys: WireKeys | undefined): string {
  const { wallMs, from, to, payload } = seen;
  const message = innermost(payload);
  return jsonLine({
    time: new Date(wallMs).toISOString(),
    from,
    to,
    bytes: payload.length,
    type: (message && textField(message, "t")) ?? null,
    seq: (message && textField(message, "seq")) ?? null,
    ...readFrame(payload, { keys }),
  });
}

/** `time from > to verdict type seq=… src=…` and what else the message says. */
export function packetLine(seen: SeenDatagram, keys: WireKeys | undefined): string {
  const reading = readFrame(seen.payload, { keys });
  const time = new Date(seen.wallMs).toISOString().slice(11, 23);
  const verdict = reading.form === "sealed" ? "sealed" : verdictOf(reading.verified, reading.reason);
  const said =
    reading.form === null || reading.form === "sealed"
      ? `${seen.payload.length} bytes`
      : saidIn(seen.payload);
  return `${time} ${seen.from} > ${seen.to} ${verdict} ${said}\n`;
}

function verdictOf(verified: boolean | null, reason: string | undefined): string {
  if (verified === true) return "ok";
  if (reason !== undefined) return `BAD(${reason})`;
  return "unverified";
}

function saidIn(payload: Uint8Array): string {
  const message = innermost(payload);
  if (message === undefined) return "";
  const first = ["seq", "src"].flatMap((name) => {
    const value = textField(message, name);
    return value === undefined ? [] : [`${name}=${short(value)}`];
  });
  const others = message.fields.flatMap((field) => {
    if (OMITTED_FIELDS.has(field.name) || field.name.endsWith("uuid")) return [];
    return [field.type === "string" ? `${field.name}=${short(field.value)}` : `${field.name}:${field.type}`];
  });
  const more = others.length > MAX_FIELDS ? [`(${others.length - MAX_FIELDS} more)`] : [];
  const type = short(textField(message, "t") ?? "(no type)");
  return [type, ...first, ...others.slice(0, MAX_FIELDS), ...more].join(" ");
}

function short(text: string): string {
  const safe = sanitize(text);
  return safe.length <= MAX_VALUE_CHARACTERS ? safe : `${safe.slice(0, MAX_VALUE_CHARACTERS)}…`;
}
