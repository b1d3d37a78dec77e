// The port `AddressHandover` on Linux: keeps an address silent on one of two hosts that have it during a switchover, and forwards older connections.
import {
  type AddressHandover,
  errorText,
  type FormerOwner,
  type HandoverState,
  type HeldAddress,
  isLinkLocal,
  type Logger,
  type NetworkAddresses,
  type NetworkLinks,
  scopedAddress,
} from "@systole/sdk";
import { announcementKey, type Announcements } from "./announcements.js";
import { isInNetwork } from "@systole/sdk/cloud";
import { Batches } from "./batches.js";
import { type Forwarding, parseElements, remainingMs, type Silence } from "./handover-rules.js";
import { HandoverTables, indexOf, planChanges, readTables } from "./handover-tables.js";
import {
  canonicalIp,
  type CheckedAddress,
  checkPlace,
  type IpAddress,
  parseIp,
  withoutZone,
} from "./ip-address.js";
import { addressFailed, interfaceNotFound } from "./network-errors.js";
import { changeRules, listRules } from "./nft.js";
import { type Connection, SocketTable } from "./tcp-connections.js";
import { withTranslations } from "./translated-connections.js";
import type { Translation } from "./conntrack.js";

/** How often the segment is asked for the owner of an address, and how long all questions take by default. */
const QUESTIONS = 4;
const ASKING_MS = 1200;
/** A hardware address that no host has, for a trial of the rules. */
const NOBODY = "02:00:00:00:00:00";
/** The result of a trial holds this long for all addresses of the same interface and family. */
const TRIAL_HOLDS_MS = 2000;

interface Place {
  readonly address: string;
  readonly interface: string;
}

/** What a handover needs of the kernel. */
export interface HandoverKernel {
  readonly addresses: NetworkAddresses & Required<Pick<NetworkAddresses, "snapshot">>;
  readonly links: NetworkLinks;
  readonly announcements: Announcements;
  /** Asks the segment once, from the address `sender`. Resolves to the hardware address that answers. */
  askOwner(address: CheckedAddress, sender: IpAddress, withinMs: number): Promise<string | undefined>;
  /** Calls `listener` when a table of nftables may have been deleted. Returns a function that ends this. */
  watchTables(listener: () => void): () => void;
  endBetweenRequests(ip: IpAddress, withinMs: number, signal: AbortSignal): Promise<number>;
  translations(addresses: ReadonlySet<string>): Promise<readonly Translation[]>;
}

export class LinuxHandover implements AddressHandover {
  readonly #kernel: () => HandoverKernel;
  readonly #tables: HandoverTables;
  readonly #counts = Batches.of<string, number>(async (addresses) => {
    const connectionsOf = await this.#connections(addresses);
    return (address) => connectionsOf(address).filter(({ isLocal }) => !isLocal).length;
  });
  readonly #forwarded = Batches.of<string, boolean>((addresses) => this.#listForwarded(addresses));
  /** By interface and family. */
  readonly #trials = new Map<string, { readonly atMs: number; readonly result: Promise<void> }>();
  /** The addresses that Systole has not added, for each snapshot. */
  readonly #unmarked = new WeakMap<readonly HeldAddress[], readonly HeldAddress[]>();

  constructor(kernel: () => HandoverKernel, log: Logger) {
    this.#kernel = kernel;
    this.#tables = new HandoverTables(
      (listener) => kernel().watchTables(listener),
      (addresses) => this.#connections(addresses),
      log,
    );
  }

  async obstacle(place: Place): Promise<string | undefined> {
    const [{ ip }, address] = [checkPlace(place), scoped(place)];
    try {
      const silence = await this.#silence(place, NOBODY);
      const forwarding = await this.#forwarding(place, { mac: NOBODY, withinMs: 1000 });
      const key = `${place.interface} ${ip.family}`;
      let trial = this.#trials.get(key);
      if (trial === undefined || performance.now() - trial.atMs > TRIAL_HOLDS_MS) {
        const rules = planChanges([], [{ address, silence, forwarding }]).rules("lasting", () => []);
        trial = {
          atMs: performance.now(),
          result: changeRules("use nftables for virtual IPs", rules, "trial"),
        };
        this.#trials.set(key, trial);
      }
      await trial.result;
      return undefined;
    } catch (error) {
      return errorText(error);
    }
  }

  async ownerOf(place: Place, withinMs = ASKING_MS): Promise<string | undefined> {
    const sender = checkPlace({ ...place, address: await this.#otherAddress(place) }).ip;
    // A question or its answer can be lost, and a busy owner answers late.
    for (let question = 0; question < QUESTIONS; question += 1) {
      const mac = await this.#kernel().askOwner(checkPlace(place), sender, withinMs / QUESTIONS);
      if (mac !== undefined) return mac;
    }
    return undefined;
  }

  async silence(place: Place, ownerMac?: string): Promise<void> {
    await this.#tables.change({
      address: scoped(place),
      silence: await this.#silence(place, ownerMac),
    });
    this.#kernel().announcements.cancel(announcementKey(place));
  }

  /** Without `former`, the forwarding of an earlier move goes on. */
  async answer(place: Place, former?: FormerOwner): Promise<void> {
    const forwarding = former && { forwarding: await this.#forwarding(place, former) };
    await this.#tables.change({ address: scoped(place), silence: "none", ...forwarding });
  }

  async forget(address: string): Promise<void> {
    await this.#tables.change({ address: canonicalIp(address), silence: "none", forwarding: "none" });
  }

  async known(): Promise<readonly { readonly address: string; readonly silent: boolean }[]> {
    const tables = indexOf(await readTables());
    return Array.from(tables, ([address, { silence }]) => ({ address, silent: silence !== undefined }));
  }

  async recover(place: Place): Promise<HandoverState | undefined> {
    const { silence, forwarding } = await this.#tables.change({ address: scoped(place) });
    if (silence === undefined && forwarding === undefined) return undefined;
    const ownerMac = silence?.job.ownerMac;
    return {
      silent: silence !== undefined,
      ...(ownerMac !== undefined && { ownerMac }),
      ...(forwarding && { former: { mac: forwarding.job.formerMac, withinMs: remainingMs(forwarding) } }),
    };
  }

  connections(address: string): Promise<number> {
    return this.#counts.ask(canonicalIp(address));
  }

  isForwarding(address: string): Promise<boolean> {
    return this.#forwarded.ask(canonicalIp(address));
  }

  async endBetweenRequests(address: string, withinMs: number, signal: AbortSignal): Promise<number> {
    // Undefined for an address with a zone, whose connections cannot be told from those of another interface.
    const ip = parseIp(address);
    if (ip === undefined) return 0;
    // A kernel without sock_diag does not list its sockets.
    return await this.#kernel()
      .endBetweenRequests(ip, withinMs, signal)
      .catch(() => 0);
  }

  /** Stops watching the rules, and leaves them in the kernel. */
  close(): Promise<void> {
    return this.#tables.close();
  }

  /** Those of this host's sockets, and those that the kernel translates. Its tables do not tell zones apart. */
  async #connections(scopedOnes: readonly string[]): Promise<(address: string) => readonly Connection[]> {
    const addresses = scopedOnes.map(withoutZone);
    const kernel = this.#kernel();
    const [sockets, translations] = await Promise.all([
      SocketTable.read(addresses),
      kernel.translations(new Set(addresses)),
    ]);
    if (translations.length === 0) return (address) => sockets.connectionsOf(withoutZone(address));
    const held = new Set((await kernel.addresses.snapshot()).map(({ address }) => address));
    const byAddress = Map.groupBy(translations, ({ address }) => address);
    return (scopedOne) => {
      const address = withoutZone(scopedOne);
      const translated = byAddress.get(address);
      const own = sockets.connectionsOf(address);
      return translated === undefined ? own : withTranslations(address, own, translated, held);
    };
  }

  async #listForwarded(addresses: readonly string[]): Promise<(address: string) => boolean> {
    const forwarded = new Set<string>();
    for (const name of new Set(addresses.flatMap((one) => this.#tables.of(one).forwarding?.name ?? []))) {
      const text = await listRules("set", ...name.split(" "), "forwarded");
      for (const address of parseElements("forwarded", text)) forwarded.add(address);
    }
    return (address) => forwarded.has(withoutZone(address));
  }

  async #silence(place: Place, ownerMac: string | undefined): Promise<Silence> {
    return { purpose: "silence", sender: await this.#otherAddress(place), ownerMac };
  }

  async #forwarding({ interface: name }: Place, { mac, withinMs }: FormerOwner): Promise<Forwarding> {
    const link = (await this.#kernel().links.list()).find((one) => one.name === name);
    if (link === undefined) throw interfaceNotFound(name);
    if (link.mac !== undefined)
      return { purpose: "forwarding", interface: name, mac: link.mac, formerMac: mac, withinMs };
    throw addressFailed(`pass packets on through ${name}`, "the interface has no hardware address");
  }

  /** The address with which this host asks for its neighbours while it is silent. */
  async #otherAddress(place: Place): Promise<string> {
    const { ip, address, interface: name } = checkPlace(place);
    const all = await this.#kernel().addresses.snapshot();
    const unmarked = this.#unmarked.get(all) ?? all.filter(({ owner }) => owner === undefined);
    this.#unmarked.set(all, unmarked);
    const other = unmarked.find(
      (one) =>
        one.interface === name &&
        one.family === ip.family &&
        one.address !== address &&
        (isLinkLocal(one.address) || isInNetwork(address, `${one.address}/${one.prefixLength}`)),
    );
    if (other !== undefined) return other.address;
    throw addressFailed(
      `suppress ARP for a virtual IP on ${name}`,
      "the interface has no other address of the same network; add one that belongs to this node",
    );
  }
}

function scoped(place: Place): string {
  return scopedAddress(checkPlace(place));
}
