// Adds, removes and announces addresses with the programs `ip`, `arping` and `ndsend`. Changes that arrive together are one call of `ip -batch`.
// The addresses are listed afterwards to see whether the changes took effect, because the programs' output is meant for people.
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
  placeKey,
  promoteSecondaries,
} from "./ip-address.js";
import { type AddressChange, changeFailed, type ChangeJob, groupChanges } from "./address-table.js";
import { announcementKey, type Announcements, type Pace } from "./announcements.js";
import { Batches, settle, slices } from "./batches.js";
import { addressFailed, interfaceNotFound } from "./network-errors.js";
import {
  findInterface,
  type HostPicture,
  lookAtHost,
  lookTogether,
  programMissing,
  type ProgramResult,
  runProgram,
  startProgram,
} from "./ip-command.js";

/** The addresses of this host, through the program `ip`. */
export class ProgramAddresses implements NetworkAddresses {
  readonly #announcer: ProgramAnnouncer;
  readonly #announcements: Announcements;
  readonly #changes = new Batches<AddressChange, boolean>((jobs) => this.#perform(jobs));

  constructor(announcer: ProgramAnnouncer, announcements: Announcements) {
    this.#announcer = announcer;
    this.#announcements = announcements;
  }

  async list(): Promise<readonly HeldAddress[]> {
    return (await lookTogether()).addresses;
  }

  snapshot(): Promise<readonly HeldAddress[]> {
    return this.list();
  }

  async add(spec: AddressSpec): Promise<"added" | "present"> {
    return (await this.#changes.ask({ kind: "add", address: checkAddress(spec) })) ? "added" : "present";
  }

  async remove(
    spec: Pick<AddressSpec, "address" | "prefixLength" | "interface">,
  ): Promise<"removed" | "absent"> {
    const address = checkAddress(spec);
    this.#announcements.cancel(announcementKey(address));
    return (await this.#changes.ask({ kind: "remove", address })) ? "removed" : "absent";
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

  async #perform(jobs: readonly ChangeJob[]): Promise<void> {
    for (const { kind, family, name, alike } of groupChanges(jobs)) {
      const promotes = family === 6 || promoteSecondaries(name);
      const before = await lookAtHost();
      if (!before.interfaces.some((one) => one.name === name)) {
        for (const job of alike) job.reject(interfaceNotFound(name));
      } else if (kind === "add") await this.#add(alike, before, family, name);
      else await removeByProgram(alike, before, promotes);
    }
  }

  async #add(jobs: readonly ChangeJob[], before: HostPicture, family: IpFamily, name: string): Promise<void> {
    const had = keysOf(before);
    const addresses = jobs.map(({ item }) => item.address);
    const fresh = addresses.filter((one) => !had.has(placeKey(one)));
    const leased = addresses.filter((one) => had.has(placeKey(one)) && one.lifetimeSeconds !== undefined);
    const flags = family === 6 ? ["nodad"] : [];
    const notRenewed = await changeByProgram("replace", leased, flags);
    const advertised =
      family === 6 && fresh.length > 0
        ? await withKernelAdvertisement(name, fresh, () => changeByProgram("add", fresh, []))
        : undefined;
    const notAdded = advertised ?? (await changeByProgram("add", fresh, flags));
    const has = notAdded.size === 0 ? had : keysOf(await lookAtHost());
    for (const job of jobs) {
      settle(job, ({ address }) => {
        const [renewal, addition] = [notRenewed.get(address), notAdded.get(address)];
        if (renewal !== undefined) throw failed("renew", address, renewal);
        if (addition !== undefined && !has.has(placeKey(address))) throw failed("add", address, addition);
        const isNew = addition === undefined && !had.has(placeKey(address));
        if (isNew && advertised !== undefined) this.#announcer.wasAdvertisedByKernel(address.address, name);
        return isNew;
      });
    }
  }
}

function keysOf({ addresses }: HostPicture): ReadonlySet<string> {
  return new Set(addresses.map(placeKey));
}

/** The error output of `ip` for each address whose change has failed. */
type Failures = ReadonlyMap<CheckedAddress, string>;

/** Lines in one call of `ip`, so that it ends well within its time limit. */
const LINES_AT_ONCE = 1000;

/** Follows the reason. */
const FAILED_LINE = /^Command failed -:(\d+)$/u;

async function runBatch(
  addresses: readonly CheckedAddress[],
  verb: string,
  optionsOf: (address: CheckedAddress) => readonly string[] = () => [],
): Promise<Failures> {
  const failures = new Map<CheckedAddress, string>();
  for (const some of slices(addresses, LINES_AT_ONCE)) {
    const lines = some.map((one) =>
      [
        "address",
        verb,
        `${one.address}/${one.prefixLength}`,
        "dev",
        quoted(one.interface),
        ...optionsOf(one),
      ].join(" "),
    );
    const input = `${lines.join("\n")}\n`;
    const { exitCode, errorText } = await runProgram("ip", ["-force", "-batch", "-"], undefined, input);
    if (exitCode === 0) continue;
    const parts = errorText.split("; ");
    // After an error of syntax the program ends, and names no line.
    if (!FAILED_LINE.test(parts.at(-1) ?? "")) for (const one of some) failures.set(one, errorText);
    let reasons: string[] = [];
    for (const part of parts) {
      const address = some[Number(FAILED_LINE.exec(part)?.[1]) - 1];
      if (address !== undefined) failures.set(address, reasons.join("; "));
      reasons = address === undefined ? [...reasons, part] : [];
    }
  }
  return failures;
}

/** A name must not be read as further words or lines. Throws `ADDRESS_FAILED`. */
function quoted(name: string): string {
  if (/["#\\\n]/u.test(name))
    throw addressFailed(
      `use the name ${JSON.stringify(name)}`,
      "the program ip cannot read it; install the npm package koffi",
    );
  return `"${name}"`;
}

async function changeByProgram(
  verb: "add" | "replace",
  addresses: readonly CheckedAddress[],
  flags: readonly string[],
  isMarked = true,
): Promise<Failures> {
  const failures = await runBatch(addresses, verb, ({ ip, lifetimeSeconds, label, broadcast }) => {
    const lifetime = lifetimeSeconds === undefined ? "forever" : String(lifetimeSeconds);
    const preferred = ip.family === 6 ? "0" : lifetime;
    return [
      ...(label === undefined ? [] : ["label", quoted(label)]),
      ...(broadcast === undefined ? [] : ["broadcast", broadcast.bytes.join(".")]),
      ...(preferred === "forever" ? [] : ["valid_lft", lifetime, "preferred_lft", preferred]),
      ...flags,
      ...(isMarked ? ["proto", String(OWNER_TAG)] : []),
    ];
  });
  // iproute2 before 6.4 does not know "proto", and then changes nothing.
  const [first = ""] = failures.values();
  return isMarked && first.includes('"proto"')
    ? await changeByProgram(verb, addresses, flags, false)
    : failures;
}

/** The latest address goes first, which is least work for the kernel. */
async function removeByProgram(
  jobs: readonly ChangeJob[],
  before: HostPicture,
  promotes: boolean,
): Promise<void> {
  const wanted = new Map(jobs.map(({ item }) => [placeKey(item.address), item.address]));
  const present = before.addresses.flatMap((held) => wanted.get(placeKey(held)) ?? []).toReversed();
  const failures = await runBatch(present, "del");
  const after = promotes && failures.size === 0 ? undefined : await lookAtHost();
  const lost = after === undefined ? [] : lostNeighbours(present, before.addresses, after.addresses);
  for (const isMarked of [false, true]) {
    const alike = lost.filter(({ owner }) => (owner !== undefined) === isMarked).map(checkAddress);
    for (const [address, reason] of await changeByProgram("add", alike, [], isMarked))
      throw failed("add", address, reason);
  }
  const [had, has] = [keysOf(before), after && keysOf(after)];
  for (const job of jobs) {
    settle(job, ({ address }) => {
      const reason = failures.get(wanted.get(placeKey(address)) ?? address);
      if (reason !== undefined && has?.has(placeKey(address)) === true)
        throw failed("remove", address, reason);
      return reason === undefined && had.has(placeKey(address));
    });
  }
}

function failed(verb: string, address: CheckedAddress, errorText: string): Error {
  const hint = /not permitted|denied/iu.test(errorText)
    ? "; run as root, or with the capability NET_ADMIN"
    : "";
  return changeFailed(verb, address, errorText + hint);
}

/** Each announcement needs processes of its own. */
export const PROGRAM_PACE: Pace = { firstPerMs: 0.05, repeatedPerMs: 0.02, burst: 4 };

/** `arping` prints a first line and sends at once. It then waits a second for answers; this pause after the first line replaces that wait. */
const AFTER_BANNER_MS = 20;
const MAX_WAIT_MS = 3000;
const MAX_REMEMBERED = 10_000;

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
        "the interface is down; enable it with `ip link set NAME up`",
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
 * Runs `add` with these settings, waits until the kernel has advertised the new addresses, and restores the settings. Returns undefined without calling
 * `add` if the settings cannot be changed.
 */
async function withKernelAdvertisement<T>(
  interfaceName: string,
  addresses: readonly CheckedAddress[],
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
    await untilSettled(interfaceName, new Set(addresses.map(({ address }) => address)));
    return result;
  } finally {
    restore(before);
  }
}

async function untilSettled(interfaceName: string, addresses: ReadonlySet<string>): Promise<void> {
  const endMs = performance.now() + SETTLED_WITHIN_MS;
  const args = ["-6", "address", "show", "dev", interfaceName, "tentative"];
  while (performance.now() < endMs) {
    const { exitCode, stdout } = await runProgram("ip", args);
    if (exitCode !== 0 || !stdout.split(/[\s/]/u).some((word) => addresses.has(word))) return;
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
