// Adds, removes and announces addresses with the programs `ip`, `arping` and `ndsend`. Lists the addresses after a change to see whether it took
// effect, because the programs' output is meant for people.
import { readFileSync, writeFileSync } from "node:fs";
import { Socket } from "node:net";
import type {
  AddressClaim,
  AddressSpec,
  AnnounceOptions,
  HeldAddress,
  IpFamily,
  NetworkAddresses,
  NetworkInterface,
} from "@systole/sdk";
import {
  checkAddress,
  type CheckedAddress,
  lostNeighbours,
  OWNER_TAG,
  promoteSecondaries,
  sameNetwork,
} from "./ip-address.js";
import { announcementKey, type Announcements } from "./announcements.js";
import { addressFailed, interfaceNotFound } from "./network-errors.js";
import {
  findInterface,
  type HostPicture,
  lookAtHost,
  programMissing,
  type ProgramResult,
  runProgram,
  startProgram,
} from "./ip-command.js";

/** The addresses of this host, through the program `ip`. */
export class ProgramAddresses implements NetworkAddresses {
  readonly #announcer: ProgramAnnouncer;
  readonly #announcements: Announcements;
  /** The last change. Changes run one after another, so that restoring an address does not undo a removal. */
  #last: Promise<unknown> = Promise.resolve();

  constructor(announcer: ProgramAnnouncer, announcements: Announcements) {
    this.#announcer = announcer;
    this.#announcements = announcements;
  }

  async list(): Promise<readonly HeldAddress[]> {
    return (await lookAtHost()).addresses;
  }

  async add(spec: AddressSpec): Promise<"added" | "present"> {
    const address = checkAddress(spec);
    if (address.ip.family === 4) promoteSecondaries(address.interface);
    return await this.#inTurn(async () => {
      const renewed =
        address.lifetimeSeconds !== undefined && find(await lookAtHost(), address) !== undefined;
      if (renewed) return await replaceByProgram(address);
      return address.ip.family === 4 ? await addByProgram(address, []) : await this.#addIpv6(address);
    });
  }

  async remove(
    spec: Pick<AddressSpec, "address" | "prefixLength" | "interface">,
  ): Promise<"removed" | "absent"> {
    const address = checkAddress(spec);
    this.#announcements.cancel(announcementKey(address));
    if (address.ip.family === 4) promoteSecondaries(address.interface);
    return await this.#inTurn(() => removeByProgram(address));
  }

  async announce(spec: Pick<AddressSpec, "address" | "interface">, options?: AnnounceOptions): Promise<void> {
    const { ip, address, interface: name } = checkAddress({ ...spec, prefixLength: 0 });
    const link = await findInterface(name);
    if (link.mac === undefined) return;
    if (ip.family === 6 && this.#announcer.takeAdvertisedByKernel(address, name)) return;
    await this.#announcements.begin(announcementKey({ address, interface: name }), options, () =>
      this.#announcer.send(ip.family, address, link),
    );
  }

  /** Claims are not reported: no program of a standard Debian installation can receive them without sending packets itself. */
  watchClaims(
    _spec: Pick<AddressSpec, "address" | "interface">,
    _listener: (claim: AddressClaim) => void,
  ): () => void {
    return () => undefined;
  }

  async #addIpv6(address: CheckedAddress): Promise<"added" | "present"> {
    const added = await withKernelAdvertisement(address.interface, address.address, () =>
      addByProgram(address, []),
    );
    if (added === "added") this.#announcer.wasAdvertisedByKernel(address.address, address.interface);
    return added ?? (await addByProgram(address, ["nodad"]));
  }

  #inTurn<T>(change: () => Promise<T>): Promise<T> {
    const result = this.#last.then(change);
    this.#last = result.catch(() => undefined);
    return result;
  }
}

async function addByProgram(
  address: CheckedAddress,
  flags: readonly string[],
  owner: "systole" | undefined = "systole",
): Promise<"added" | "present"> {
  const result = await changeByProgram("add", address, flags, owner);
  if (result.exitCode === 0) return "added";
  const host = await lookAtHost();
  if (find(host, address) !== undefined) return "present";
  throw failed("add", address, host, result.errorText);
}

/** Sets the lifetime of an existing address again. */
async function replaceByProgram(address: CheckedAddress): Promise<"present"> {
  const flags = address.ip.family === 6 ? ["nodad"] : [];
  const result = await changeByProgram("replace", address, flags, "systole");
  if (result.exitCode === 0) return "present";
  throw failed("renew", address, await lookAtHost(), result.errorText);
}

async function changeByProgram(
  verb: "add" | "replace",
  address: CheckedAddress,
  flags: readonly string[],
  owner: "systole" | undefined,
): Promise<ProgramResult> {
  const { lifetimeSeconds, label, broadcast } = address;
  const lifetime = lifetimeSeconds === undefined ? "forever" : String(lifetimeSeconds);
  const preferred = address.ip.family === 6 ? "0" : lifetime;
  const args = [
    "address",
    verb,
    `${address.address}/${address.prefixLength}`,
    "dev",
    address.interface,
    ...(label === undefined ? [] : ["label", label]),
    ...(broadcast === undefined ? [] : ["broadcast", broadcast.bytes.join(".")]),
    ...(preferred === "forever" ? [] : ["valid_lft", lifetime, "preferred_lft", preferred]),
    ...flags,
  ];
  if (owner === undefined) return await runProgram("ip", args);
  const tagged = await runProgram("ip", [...args, "proto", String(OWNER_TAG)]);
  // iproute2 before 6.4 does not know "proto", and then changes nothing.
  return tagged.exitCode !== 0 && tagged.errorText.includes('"proto"')
    ? await runProgram("ip", args)
    : tagged;
}

async function removeByProgram(address: CheckedAddress): Promise<"removed" | "absent"> {
  const before = await lookAtHost();
  if (find(before, address) === undefined) {
    if (!before.interfaces.some((one) => one.name === address.interface)) {
      throw interfaceNotFound(address.interface);
    }
    return "absent";
  }
  const text = `${address.address}/${address.prefixLength}`;
  const result = await runProgram("ip", ["address", "del", text, "dev", address.interface]);
  const neighbours = before.addresses.filter(
    (held) =>
      held.interface === address.interface &&
      sameNetwork(held.address, address.address, address.prefixLength),
  );
  if (result.exitCode === 0 && neighbours.length <= 1) return "removed";
  const after = await lookAtHost();
  if (find(after, address) !== undefined) throw failed("remove", address, after, result.errorText);
  for (const lost of lostNeighbours(address, before.addresses, after.addresses)) {
    await addByProgram(checkAddress(lost), [], lost.owner);
  }
  return result.exitCode === 0 ? "removed" : "absent";
}

function find(host: HostPicture, address: CheckedAddress): HeldAddress | undefined {
  return host.addresses.find(
    (held) =>
      held.address === address.address &&
      held.prefixLength === address.prefixLength &&
      held.interface === address.interface,
  );
}

function failed(verb: string, address: CheckedAddress, host: HostPicture, errorText: string): Error {
  if (!host.interfaces.some((one) => one.name === address.interface)) {
    return interfaceNotFound(address.interface);
  }
  const hint = /not permitted|denied/iu.test(errorText)
    ? "; run as root, or with the capability NET_ADMIN"
    : "";
  return addressFailed(
    `${verb} ${address.address}/${address.prefixLength} on ${address.interface}`,
    errorText + hint,
  );
}

/** `arping` prints a first line and sends at once. It then waits a second for answers; this pause after the first line replaces that wait. */
const AFTER_BANNER_MS = 20;
const MAX_WAIT_MS = 3000;
const MAX_REMEMBERED = 1000;

/** Announces addresses with `arping`, and with `ndsend` if it is installed. */
export class ProgramAnnouncer {
  /** IPv6 addresses that the kernel advertised when they were added, so that their first announcement is already done. */
  readonly #advertisedByKernel = new Set<string>();

  wasAdvertisedByKernel(address: string, interfaceName: string): void {
    if (this.#advertisedByKernel.size >= MAX_REMEMBERED) this.#advertisedByKernel.clear();
    this.#advertisedByKernel.add(announcementKey({ address, interface: interfaceName }));
  }

  /** Returns true once after each `wasAdvertisedByKernel`. */
  takeAdvertisedByKernel(address: string, interfaceName: string): boolean {
    return this.#advertisedByKernel.delete(announcementKey({ address, interface: interfaceName }));
  }

  /** Resolves when the announcement was sent. Throws `ADDRESS_FAILED` or `NETWORK_UNSUPPORTED`. */
  async send(family: IpFamily, address: string, link: NetworkInterface): Promise<void> {
    if (!link.up)
      throw addressFailed(
        `announce ${address} on ${link.name}`,
        `the interface is down; enable it with "ip link set ${link.name} up"`,
      );
    if (family === 4) {
      await Promise.all([sendArp("-U", address, link.name), sendArp("-A", address, link.name)]);
      return;
    }
    const result = await runProgram("ndsend", [address, link.name]).catch(() => undefined);
    if (result?.exitCode === 0) return;
    throw addressFailed(
      `announce ${address} on ${link.name}`,
      result?.errorText ??
        "no installed program can send neighbour advertisements; install the npm package koffi, or ndsend",
    );
  }
}

/** Sends one query from `sender` for the owner of the address. Resolves to the hardware address that answers within a second. */
export async function askOwnerByProgram(
  { ip, address, interface: name }: CheckedAddress,
  sender: string,
): Promise<string | undefined> {
  const macIn = ({ stdout }: ProgramResult): string | undefined =>
    /(?:\[|lladdr )((?:[0-9a-f]{2}:){5}[0-9a-f]{2})/u.exec(stdout.toLowerCase())?.[1];
  const once = ["-c", "1", "-w", "1", "-I", name];
  if (ip.family === 4) return macIn(await runProgram("arping", ["-f", ...once, "-s", sender, address]));
  // The kernel asks for the neighbour before it sends the echo request. An entry that exists may be older than the last move.
  await runProgram("ip", ["neigh", "flush", "to", address, "dev", name]);
  await runProgram("ping", ["-6", "-n", ...once, address]);
  return macIn(await runProgram("ip", ["neigh", "show", address, "dev", name]));
}

/** `-U` sends the request form, `-A` the reply form. */
async function sendArp(form: "-U" | "-A", address: string, interfaceName: string): Promise<void> {
  const doing = `announce ${address} on ${interfaceName}`;
  // With stdbuf the first line arrives when the frame is sent, and not when the program ends.
  const arping = ["arping", form, "-c", "1", "-w", "1", "-I", interfaceName, "-s", address, address];
  const child = startProgram("stdbuf", ["-oL", ...arping]);
  await new Promise<void>((resolve, reject) => {
    let errorText = "";
    let sent: NodeJS.Timeout | undefined;
    const bound = setTimeout(() => child.kill("SIGKILL"), MAX_WAIT_MS);
    bound.unref();
    const settle = (error?: Error): void => {
      clearTimeout(sent);
      if (error === undefined) resolve();
      else reject(error);
    };
    child.stderr?.setEncoding("utf8").on("data", (text: string) => {
      errorText = (errorText + text).slice(0, 1000);
    });
    child.stdout?.once("data", () => {
      sent = setTimeout(() => {
        // The program is not killed: on a busy machine the frame may not have been sent yet.
        child.unref();
        for (const pipe of [child.stdout, child.stderr]) if (pipe instanceof Socket) pipe.unref();
        settle();
      }, AFTER_BANNER_MS);
    });
    child.on("error", () => settle(programMissing("stdbuf")));
    child.on("close", (code) => {
      clearTimeout(bound);
      if (code === 0) settle();
      else if (code === 127) settle(programMissing("arping"));
      else settle(addressFailed(doing, errorText.trim() || `arping ended with ${code ?? "a signal"}`));
    });
  });
}

/**
 * Interface settings with which the kernel sends a neighbour advertisement for a new address, because no program of a standard Debian installation
 * does. `ndisc_notify` sends it when duplicate address detection ends, which is at once without `accept_dad`. The flag `nodad` would prevent it.
 */
const SETTINGS = { accept_dad: "0", ndisc_notify: "1" } as const;
const SETTLED_WITHIN_MS = 1000;
const LOOK_AGAIN_MS = 5;

/**
 * Runs `add` with these settings, waits until the kernel has advertised the new address, and restores the settings. Returns undefined without calling
 * `add` if the settings cannot be changed.
 */
async function withKernelAdvertisement<T>(
  interfaceName: string,
  address: string,
  add: () => Promise<T>,
): Promise<T | undefined> {
  const before = new Map<string, string>();
  try {
    for (const [name, value] of Object.entries(SETTINGS)) {
      const path = `/proc/sys/net/ipv6/conf/${interfaceName}/${name}`;
      before.set(path, readFileSync(path, "latin1"));
      writeFileSync(path, value);
    }
  } catch {
    restore(before);
    return undefined;
  }
  try {
    const result = await add();
    await untilSettled(interfaceName, address);
    return result;
  } finally {
    restore(before);
  }
}

async function untilSettled(interfaceName: string, address: string): Promise<void> {
  const endMs = performance.now() + SETTLED_WITHIN_MS;
  const args = ["-6", "address", "show", "dev", interfaceName, "tentative", "to", address];
  while (performance.now() < endMs) {
    const { exitCode, stdout } = await runProgram("ip", args);
    if (exitCode !== 0 || stdout.trim() === "") return;
    await new Promise((resolve) => setTimeout(resolve, LOOK_AGAIN_MS));
  }
}

function restore(before: ReadonlyMap<string, string>): void {
  for (const [path, value] of before) {
    try {
      writeFileSync(path, value.trim());
    } catch {
      // The interface and its settings no longer exist.
    }
  }
}
