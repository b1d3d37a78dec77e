// What the configuration needs to know about this machine: interfaces, accounts, programs, units. Tests replace it.
import { createHash } from "node:crypto";
import { isIP } from "node:net";
import type { Files } from "@systole/core/files";
import type { System, Machine } from "../../kit/machine.js";
import { oncePerProcess } from "../../kit/once-per-process.js";
import { orUndefined } from "../../kit/or-undefined.js";
import { holds, isInNetworkOf } from "../../kit/subnets.js";
import type { ClusterSettings, Medium } from "./cluster-settings.js";
import type { Problems } from "./problem.js";

export interface MachineFacts {
  /** What `uname -n` prints. */
  hostname(): string;
  /** Of this network namespace; interfaces that are down or without address count too. */
  interfaceExists(name: string): boolean;
  /** Resolves an alternative name of an interface to its primary name. */
  interfaceCalled(name: string): string;
  /** The IPv4 address of a host, as `getent` knows it. */
  addressOf(host: string): string | undefined;
  /** Whether an address is the machine's own: no alias, and the only one of its subnet on the interface. */
  isOwnAddress(address: string, wantedOn?: string): boolean;
  /** Whether an interface other than loopback has the address. */
  hasAddress(address: string): boolean;
  /** A character device, as serial ports are. */
  isDevice(path: string): boolean;
  isExecutableFile(path: string): boolean;
  /** Whether a file in /etc is unchanged since a Debian package installed it. */
  isAsPackaged(path: string): boolean;
  /** Whether this is a virtual machine, according to the CPU flags. */
  isVirtual(): boolean;
  processors(): number;
  /** Whether this machine knows a user or a group of that name or number. */
  accountExists(kind: "user" | "group", name: string): boolean;
  /** Returns the number of a group, given by name or number. Undefined: this machine does not know it. */
  groupId(name: string): number | undefined;
  /** Names in a directory, sorted; none when it cannot be read. */
  namesIn(directory: string): readonly string[];
  /** Where a heartbeat on this machine keeps its state. */
  readonly heartbeatDirectory: string;
  /** The directory of systemd's credentials for this service; undefined when there is none. */
  readonly credentialsDirectory: string | undefined;
  readonly initDirectory: string;
  readonly ocfDirectory: string;
  /** Where systemd looks for files of units. */
  readonly unitDirectories: readonly string[];
}

/** Names in `/proc/net/dev`, which, unlike /sys, always shows the network namespace of the process. */
export function interfaceNames(procNetDev: string): ReadonlySet<string> {
  const names = procNetDev.split("\n").map((line) => /^\s*([^\s:]+):/.exec(line)?.[1]);
  return new Set(names.filter((name) => name !== undefined));
}

function isExecutableFile(files: Files, path: string): boolean {
  const file = orUndefined(() => files.blocking.info(path));
  return file?.isFile() === true && (file.mode & 0o111) !== 0;
}

function isAsPackaged(files: Files, path: string): boolean {
  try {
    const sum = createHash("md5").update(files.blocking.read(path)).digest("hex");
    return files.blocking.read("/var/lib/dpkg/status").includes(`\n ${path} ${sum}\n`);
  } catch {
    return false;
  }
}

function namesIn(files: Files, directory: string): readonly string[] {
  return orUndefined(() => files.blocking.list(directory).toSorted()) ?? [];
}

/** `systemd-analyze unit-paths`, without what belongs to one session. */
const UNIT_DIRECTORIES = [
  "/etc/systemd/system",
  "/run/systemd/system",
  "/run/systemd/generator",
  "/usr/local/lib/systemd/system",
  "/usr/lib/systemd/system",
  "/lib/systemd/system",
  "/run/systemd/generator.late",
];

const PROGRAM_TIMEOUT_MS = 5000;

function outputOf(machine: Machine, command: string, ...args: readonly string[]): string | undefined {
  return machine.processes.outputOf(command, args, PROGRAM_TIMEOUT_MS);
}

/** Local accounts from their file, others (LDAP …) as `getent` knows them. */
function accountExists(machine: Machine, kind: "user" | "group", name: string): boolean {
  const database = kind === "user" ? "passwd" : "group";
  const entries = machine.files.blocking
    .text(`/etc/${database}`)
    .split("\n")
    .map((line) => line.split(":"));
  if (entries.some(([entry, , id]) => entry === name || id === name)) return true;
  if (!/^[a-z0-9_][a-z0-9_.$-]{0,63}$/i.test(name)) return false;
  return outputOf(machine, "getent", database, name) !== undefined;
}

const GROUP_ENTRY = /^[^:]*:[^:]*:(\d+):/;

/** From the local file, else as `getent` knows it. */
function groupId(machine: Machine, name: string): number | undefined {
  const local = machine.files.blocking
    .text("/etc/group")
    .split("\n")
    .find((line) => line.startsWith(`${name}:`) || line.split(":")[2] === name);
  const known = /^[a-z0-9_][a-z0-9_.$-]{0,63}$/i.test(name);
  const entry = local ?? (known ? outputOf(machine, "getent", "group", name) : "");
  const id = GROUP_ENTRY.exec(entry ?? "")?.[1];
  return id === undefined ? undefined : Number(id);
}

function isVirtual(files: Files): boolean {
  return /^flags\s*:.*\bhypervisor\b/mu.test(orUndefined(() => files.blocking.text("/proc/cpuinfo")) ?? "");
}

/** Also where the CPU flags do not tell, as on arm64. */
export function isGuest(machine: Machine): boolean {
  return isVirtual(machine.files) || outputOf(machine, "systemd-detect-virt", "--vm") !== undefined;
}

function isDevice(files: Files, path: string): boolean {
  return orUndefined(() => files.blocking.info(path).isCharacterDevice()) ?? false;
}

function hasInterface(files: Files, name: string): boolean {
  return interfaceNames(files.blocking.text("/proc/net/dev")).has(name);
}

function interfaceCalled(machine: Machine, name: string): string {
  if (hasInterface(machine.files, name)) return name;
  const stdout = outputOf(machine, "ip", "-o", "link", "show", "dev", name);
  return /^\d+: ([^:@\s]+)/.exec(stdout ?? "")?.[1] ?? name;
}

function addressOf(machine: Machine, host: string): string | undefined {
  const stdout = outputOf(machine, "getent", "ahostsv4", host);
  return /^[\d.]+/.exec(stdout ?? "")?.[0];
}

const listed = oncePerProcess((): { interfaces?: ReturnType<System["interfaces"]> } => ({}));

/** Listed once for all addresses of a configuration, which is checked without a pause. */
function interfacesNow(machine: Machine): ReturnType<System["interfaces"]> {
  const last = listed(machine);
  if (last.interfaces === undefined) queueMicrotask(() => delete last.interfaces);
  return (last.interfaces ??= machine.system.interfaces());
}

function hasAddress(machine: Machine, address: string): boolean {
  const own = Object.values(interfacesNow(machine)).flatMap((held = []) => held);
  const whole = (one: string) => ({ address: one, prefix: one.includes(":") ? 128 : 32 });
  return own.some((one) => !one.internal && holds(whole(one.address), address));
}

/** False while a daemon runs: the address may then belong to one of its groups. */
function isOwnAddress(machine: Machine, address: string, wantedOn = "lo"): boolean {
  // The real server of a load balancer has the cluster address on lo too.
  const own = Object.entries(interfacesNow(machine)).find(
    ([name, held]) => (name !== "lo" || wantedOn === "lo") && held?.some((one) => one.address === address),
  );
  const [name = "", held = []] = own ?? [];
  const found = held.find((one) => one.address === address);
  if (typeof found?.cidr !== "string" || name.includes(":") || machine.files.blocking.exists(CONTROL_SOCKET))
    return false;
  return !held.some((one) => one.address !== address && isInNetworkOf([found], one.address));
}

const CONTROL_SOCKET = "/run/systole/control.sock";

/** This machine. Nothing is cached. */
export function factsOf(machine: Machine): MachineFacts {
  return {
    hostname: machine.system.hostname,
    interfaceExists: (name) => hasInterface(machine.files, name),
    interfaceCalled: (name) => interfaceCalled(machine, name),
    addressOf: (host) => addressOf(machine, host),
    isOwnAddress: (address, wantedOn) => isOwnAddress(machine, address, wantedOn),
    hasAddress: (address) => hasAddress(machine, address),
    isDevice: (path) => isDevice(machine.files, path),
    isExecutableFile: (path) => isExecutableFile(machine.files, path),
    isAsPackaged: (path) => isAsPackaged(machine.files, path),
    isVirtual: () => isVirtual(machine.files),
    processors: machine.system.processors,
    accountExists: (kind, name) => accountExists(machine, kind, name),
    groupId: (name) => groupId(machine, name),
    namesIn: (directory) => namesIn(machine.files, directory),
    heartbeatDirectory: "/var/lib/heartbeat",
    credentialsDirectory: machine.process.env["CREDENTIALS_DIRECTORY"],
    initDirectory: "/etc/init.d",
    ocfDirectory: "/usr/lib/ocf/resource.d",
    unitDirectories: UNIT_DIRECTORIES,
  };
}

/** Resolves names on this machine: the alternative name of an interface to its primary name, and the host name of a peer to its address. */
export function withNamesOfHere<Settings extends Pick<ClusterSettings, "media">>(
  settings: Settings,
  facts: MachineFacts,
  problems: Problems,
): Settings {
  return { ...settings, media: settings.media.flatMap((medium) => mediumHere(medium, facts, problems)) };
}

function mediumHere(written: Medium, facts: MachineFacts, problems: Problems): readonly Medium[] {
  const medium = { ...written, interface: facts.interfaceCalled(written.interface) };
  if (medium.kind !== "ucast" || isIP(medium.address.split("%")[0] ?? "") !== 0) return [medium];
  const address = facts.addressOf(medium.address);
  if (address !== undefined) return [{ ...medium, address }];
  const message = `this machine finds no IPv4 address of "${medium.address}"; write the address, or add the name to /etc/hosts, which works without a name server`;
  problems.error(medium.at, "address.invalid", message);
  return [];
}
