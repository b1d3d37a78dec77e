// Where the services of a group listen, as the kernel has it in /proc.
import { SocketAddress } from "node:net";
import type { Files } from "@systole/core/files";
import { addressOf, listeningRows } from "@systole/sdk/node";

export interface Listener {
  readonly protocol: "tcp" | "udp";
  /** `0.0.0.0` and `::` are all addresses. */
  readonly address: string;
  readonly port: number;
}

/** A resource's processes: those of its unit, or without one those of the program that its agent is named after. */
export interface Service {
  readonly resource?: string;
  /** It stands for all containers, whose processes are outside the units that start them. */
  readonly isContainer?: true;
  readonly unit: string | undefined;
  readonly name: string;
  /** The one process that listens. Absent: not known. */
  readonly pid?: number;
  /** Of a socket unit, for which systemd listens. */
  readonly ports?: readonly string[];
  /** Of a unit that starts containers: the ports that its command line publishes. */
  readonly published?: readonly string[] | undefined;
}

type Socket = Listener & { readonly inode: string; readonly waiting: number };

/** Linux gives ports from here on to programs that ask for any. */
export const FIRST_RANDOM_PORT = 32_768;
/** Listeners are among the first descriptors of a process, and a busy one has tens of thousands. */
const MAX_DESCRIPTORS = 1024;

const CONTAINER = /\/(?:docker[-/]|libpod[-_]|nerdctl-)/;

export class Listeners {
  /** By service: the inodes of its sockets. They are searched anew when the listeners of the machine have changed. */
  private readonly owned = new Map<string, Promise<ReadonlySet<string> | undefined>>();
  private inodes = "";

  constructor(private readonly files: Files) {}

  /** One entry for each service. Undefined: its processes are not known. */
  async of(services: readonly Service[]): Promise<readonly (readonly Listener[] | undefined)[]> {
    if (services.length === 0) return [];
    const tables = [socketsIn(this.files, "tcp"), socketsIn(this.files, "udp")];
    const all = (await Promise.all(tables)).flat();
    const inodes = all.map(({ inode }) => inode).join();
    if (inodes !== this.inodes) this.owned.clear();
    this.inodes = inodes;
    const sets = await Promise.all(
      services.map((service) => {
        const key = JSON.stringify(service);
        const found = this.owned.get(key) ?? socketsOf(this.files, service, all);
        this.owned.set(key, found);
        return found;
      }),
    );
    return sets.map((set) => set && all.filter(({ inode }) => set.has(inode)));
  }
}

/** The connections, and the bytes of datagrams, that wait for a process at these ports, such as `80/tcp`. */
export async function waitingAt(files: Files, ports: readonly string[]): Promise<number> {
  const protocols = (["tcp", "udp"] as const).filter((one) => ports.some((port) => port.endsWith(one)));
  const sockets = await Promise.all(protocols.map((one) => socketsIn(files, one)));
  return sockets
    .flat()
    .reduce(
      (sum, { port, protocol, waiting }) => sum + (ports.includes(`${port}/${protocol}`) ? waiting : 0),
      0,
    );
}

export async function hasUnixSocket(files: Files, service: Service): Promise<boolean> {
  const inodes = await socketsOf(files, service, []);
  const table = await files.text("/proc/net/unix").catch(() => "");
  return [...table.matchAll(/ 00010000 \w+ \w+ +(\d+)/g)].some(([, inode = ""]) => inodes?.has(inode));
}

export async function socketsIn(files: Files, protocol: Listener["protocol"]): Promise<readonly Socket[]> {
  return (await listeningRows(protocol, files))
    .filter(({ localPort }) => protocol === "tcp" || localPort < FIRST_RANDOM_PORT)
    .map(({ localHex, localPort: port, inode, waiting }) => {
      return { protocol, address: plainAddress(addressOf(localHex)), port, inode, waiting };
    });
}

/** One spelling for each address. */
export function plainAddress(address: string): string {
  if (!address.includes(":")) return address;
  return new SocketAddress({ address, family: "ipv6" }).address.replace(/^::ffff:(?=.*\.)/, "");
}

async function socketsOf(
  files: Files,
  { unit, name, ports, pid: main, isContainer }: Service,
  all: readonly Socket[],
): Promise<ReadonlySet<string> | undefined> {
  if (ports !== undefined) {
    const own = all.filter(({ port, protocol }) => ports.includes(`${port}/${protocol}`));
    return own.length === 0 ? undefined : new Set(own.map(({ inode }) => inode));
  }
  const stem = unit?.replace(/\.service$/, "");
  const inodes = new Set<string>();
  let [hasProcess, hasContainer] = [false, false];
  for (const pid of (await files.list("/proc")).filter((entry) => /^\d+$/.test(entry))) {
    const text = await files.text(`/proc/${pid}/${unit || isContainer ? "cgroup" : "comm"}`).catch(() => "");
    // The instances of a unit count as its processes.
    const isOfUnit = text.split(/[/\n]/).some((part) => part === unit || part.startsWith(`${stem}@`));
    const isNamed = isContainer ? CONTAINER.test(text) : text.trim() === name;
    if (!(main === undefined ? (unit ? isOfUnit : isNamed) : Number(pid) === main)) continue;
    const descriptors = await files.list(`/proc/${pid}/fd`).catch(() => []);
    hasProcess ||= descriptors.length > 0;
    hasContainer ||= unit !== undefined && (await standsForContainer(files, pid));
    for (const fd of descriptors.filter((one) => Number(one) < MAX_DESCRIPTORS)) {
      const [, inode] =
        /^socket:\[(\d+)/.exec(await files.readLink(`/proc/${pid}/fd/${fd}`).catch(() => "")) ?? [];
      if (inode !== undefined) inodes.add(inode);
    }
  }
  return hasProcess && (!hasContainer || all.some(({ inode }) => inodes.has(inode))) ? inodes : undefined;
}

/** Whether a process has a network of its own, or waits for a container. */
async function standsForContainer(files: Files, pid: string): Promise<boolean> {
  const networkOf = (one: string): Promise<string> => files.readLink(`/proc/${one}/ns/net`).catch(() => "");
  const name = await files.text(`/proc/${pid}/comm`).catch(() => "");
  return (
    /^(?:docker|podman|conmon|nerdctl)/.test(name) ||
    !["", await networkOf("self")].includes(await networkOf(pid))
  );
}
