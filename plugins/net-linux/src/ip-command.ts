// Runs the programs ip, arping and ping, and parses the output of `ip -json`, on hosts where koffi cannot be loaded.
import { type ChildProcess, type ChildProcessByStdio, execFile, spawn, spawnSync } from "node:child_process";
import type { Readable, Writable } from "node:stream";
import {
  type HeldAddress,
  type NetworkInterface,
  type Processes,
  type ProcessRequest,
  type ProcessResult,
  SystoleError,
} from "@systole/sdk";
import { errorText } from "@systole/sdk/errors";
import { Batches } from "./batches.js";
import { canonicalIp, checkInterfaceName, ownerOfTag } from "./ip-address.js";
import { interfaceNotFound } from "./network-errors.js";

const TIMEOUT_MS = 5000;
const MAX_OUTPUT_BYTES = 16 * 1024 * 1024;

export interface ProgramResult {
  readonly exitCode: number;
  readonly stdout: string;
  /** The program's error output in one line. */
  readonly errorText: string;
}

/** The environment for programs. The PATH of a daemon often lacks sbin. */
export function programEnvironment(): Readonly<Record<string, string>> {
  return {
    PATH: `${process.env["PATH"] ?? ""}:/usr/sbin:/usr/bin:/sbin:/bin`,
    LC_ALL: "C",
  };
}

/** One for this process, as the kernel is. The address guard has none, and starts its programs itself. */
let processes: Processes | undefined;

/** Node.js blocks its thread until a program has started, which takes long on a busy machine. A host's port does not. */
export function runProgramsWith(port: Processes): void {
  processes = port;
}

/** Resolves with any exit status. Throws `NETWORK_UNSUPPORTED` if the program is not installed. `input` is its standard input. */
export async function runProgram(
  command: string,
  args: readonly string[],
  signal: AbortSignal = new AbortController().signal,
  input = "",
): Promise<ProgramResult> {
  const env = programEnvironment();
  const request = { command, args, input, env, timeoutMs: TIMEOUT_MS, maxOutputBytes: MAX_OUTPUT_BYTES };
  try {
    const { exitCode, stdout, stderr } = await (processes?.run(request, signal) ??
      runItself(request, signal));
    const lines = stderr.split("\n").flatMap((line) => line.trim() || []);
    if (lines.length === 0 && exitCode !== 0)
      lines.push(`${command} ${exitCode === null ? "did not finish" : `ended with status ${exitCode}`}`);
    return { exitCode: exitCode ?? -1, stdout, errorText: lines.join("; ") };
  } catch (error) {
    if (error instanceof SystoleError && error.details["errno"] === "ENOENT") throw programMissing(command);
    return { exitCode: -1, stdout: "", errorText: errorText(error) };
  }
}

function runItself(
  { command, args, env, input }: ProcessRequest,
  signal: AbortSignal,
): Promise<Pick<ProcessResult, "exitCode" | "stdout" | "stderr">> {
  const options = {
    env,
    signal,
    timeout: TIMEOUT_MS,
    killSignal: "SIGKILL",
    maxBuffer: MAX_OUTPUT_BYTES,
  } as const;
  return new Promise((resolve, reject) => {
    const child = execFile(command, [...args], options, (error, stdout, stderr) => {
      if (error === null || typeof error.code !== "string")
        resolve({ exitCode: child.exitCode, stdout, stderr });
      else
        reject(new SystoleError("PROCESS_SPAWN_FAILED", error.message, { details: { errno: error.code } }));
    });
    // A program that ended early closes its input; its exit status tells why.
    child.stdin?.on("error", () => undefined).end(input);
  });
}

/** Starts a program without waiting for its end. Standard output and error are pipes. The caller must handle the event `error`. */
export function startProgram(command: string, args: readonly string[]): ChildProcess {
  return spawn(command, [...args], { env: programEnvironment(), stdio: ["ignore", "pipe", "pipe"] });
}

/** Starts a program that reads commands, with pipes for its input and its errors. It has no home in which to write a history. */
export function startSession(
  command: string,
  args: readonly string[],
): ChildProcessByStdio<Writable, null, Readable> {
  const env = { ...programEnvironment(), HOME: "/nonexistent" };
  return spawn(command, [...args], { env, cwd: "/", detached: true, stdio: ["pipe", "ignore", "pipe"] });
}

export function programMissing(command: string): SystoleError {
  return new SystoleError(
    "NETWORK_UNSUPPORTED",
    `the program ${command} is not installed; install iproute2, iputils-arping and iputils-ping, or the npm package koffi`,
    { details: { program: command } },
  );
}

const SHOW = ["-json", "address", "show"] as const;

/** Lists interfaces and addresses. Throws `NETWORK_UNSUPPORTED`. */
export async function lookAtHost(signal?: AbortSignal): Promise<HostPicture> {
  const result = await runProgram("ip", SHOW, signal);
  if (result.exitCode !== 0) throw refused(result.errorText);
  return parseAddressShow(result.stdout);
}

const looks = Batches.of<void, HostPicture>(async () => {
  const picture = await lookAtHost();
  return () => picture;
});

/** As `lookAtHost`. Calls that arrive together share one process, and its result. */
export function lookTogether(): Promise<HostPicture> {
  return looks.ask();
}

/** As `lookAtHost`, but synchronous (a few milliseconds), so that no change after the call is missed. */
export function lookAtHostNow(): HostPicture {
  const result = spawnSync("ip", SHOW, { env: programEnvironment(), timeout: TIMEOUT_MS, encoding: "utf8" });
  if (result.error !== undefined && "code" in result.error && result.error.code === "ENOENT") {
    throw programMissing("ip");
  }
  if (result.status !== 0) throw refused(result.stderr);
  return parseAddressShow(result.stdout);
}

/** Throws `INTERFACE_NOT_FOUND`. */
export async function findInterface(name: string): Promise<NetworkInterface> {
  checkInterfaceName(name);
  const { interfaces } = await lookTogether();
  const found = interfaces.find((one) => one.name === name);
  if (found === undefined) throw interfaceNotFound(name);
  return found;
}

function refused(errorText: string): SystoleError {
  return new SystoleError(
    "NETWORK_UNSUPPORTED",
    `the network interfaces cannot be listed, because \`ip address show\` failed: ${errorText}`,
  );
}

export interface HostPicture {
  readonly interfaces: readonly NetworkInterface[];
  readonly addresses: readonly HeldAddress[];
}

/** The lifetime that `ip` prints for an address without one. */
const FOREVER_SECONDS = 0xffffffff;

type JsonObject = Readonly<Record<string, unknown>>;

/** Parses the output of `ip -json address show`. Throws `NETWORK_UNSUPPORTED` if it is not JSON, as with a very old `ip`. */
export function parseAddressShow(text: string): HostPicture {
  const links = parseObjects(text).filter(
    (link) => typeof link["ifname"] === "string" && Number.isInteger(link["ifindex"]),
  );
  return {
    interfaces: links.map(toInterface),
    addresses: links.flatMap((link) =>
      objects(link["addr_info"]).flatMap((info) => toHeldAddress(String(link["ifname"]), info)),
    ),
  };
}

export interface ParsedRoute {
  readonly interface: string;
  readonly source?: string;
  readonly prefixLength: number;
  /** True for a route through a gateway or over several paths. */
  readonly indirect: boolean;
}

/** Parses the output of `ip -json route get [fibmatch] DESTINATION`. Undefined if the destination is unreachable. */
export function parseRouteGet(text: string): ParsedRoute | undefined {
  const [route] = parseObjects(text);
  const device = route?.["dev"];
  if (route === undefined || typeof device !== "string") return undefined;
  if (["unreachable", "blackhole", "prohibit"].includes(String(route["type"]))) return undefined;
  const prefixLength = prefixOf(String(route["dst"] ?? "default"));
  if (!Number.isInteger(prefixLength)) return undefined;
  const source = route["prefsrc"];
  return {
    interface: device,
    ...(typeof source === "string" && { source: canonicalIp(source) }),
    prefixLength,
    indirect: ["gateway", "via", "nexthops"].some((key) => key in route),
  };
}

function toInterface(link: JsonObject): NetworkInterface {
  const flags = Array.isArray(link["flags"]) ? link["flags"].map(String) : [];
  const up = flags.includes("UP");
  const loopback = flags.includes("LOOPBACK");
  const mac = link["address"];
  const hasMac = !loopback && typeof mac === "string" && /^[0-9a-f]{2}(:[0-9a-f]{2}){5}$/u.test(mac);
  return {
    name: String(link["ifname"]),
    index: Number(link["ifindex"]),
    up,
    // `ip` does not print RUNNING. It prints NO-CARRIER for an interface that is up but not running.
    running: up && !flags.includes("NO-CARRIER"),
    loopback,
    ...(hasMac && { mac }),
    ...(typeof link["mtu"] === "number" && { mtu: link["mtu"] }),
  };
}

function toHeldAddress(interfaceName: string, info: JsonObject): HeldAddress[] {
  const { family, local, prefixlen, label, broadcast, protocol } = info;
  const lifetimeSeconds = info["valid_life_time"];
  if ((family !== "inet" && family !== "inet6") || typeof local !== "string") return [];
  if (!Number.isInteger(prefixlen)) return [];
  return [
    {
      address: canonicalIp(local),
      family: family === "inet" ? 4 : 6,
      prefixLength: Number(prefixlen),
      interface: interfaceName,
      ...(typeof label === "string" && label !== interfaceName && { label }),
      ...(typeof broadcast === "string" && { broadcast: canonicalIp(broadcast) }),
      ...(info["dadfailed"] === true && { duplicate: true }),
      ...(typeof lifetimeSeconds === "number" &&
        lifetimeSeconds !== FOREVER_SECONDS && { lifetimeMs: lifetimeSeconds * 1000 }),
      // The protocol is decimal, hexadecimal, or a name from /etc/iproute2, which is never Systole's.
      ...ownerOfTag(typeof protocol === "string" ? Number(protocol) : undefined),
    },
  ];
}

function prefixOf(destination: string): number {
  if (destination === "default") return 0;
  const [address = "", prefix] = destination.split("/");
  return prefix === undefined ? (address.includes(":") ? 128 : 32) : Number(prefix);
}

function parseObjects(text: string): JsonObject[] {
  if (text.trim() === "") return [];
  try {
    return objects(JSON.parse(text));
  } catch (cause) {
    throw new SystoleError(
      "NETWORK_UNSUPPORTED",
      "`ip -json` did not print JSON; install iproute2 4.14 or later",
      {
        cause,
      },
    );
  }
}

function objects(value: unknown): JsonObject[] {
  if (!Array.isArray(value)) return [];
  return value.filter((one): one is JsonObject => typeof one === "object" && one !== null);
}
