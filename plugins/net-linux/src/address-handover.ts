// The port `AddressHandover` on Linux: keeps an address silent on one of two hosts that have it during a planned move, and forwards older connections.
import type {
  AddressHandover,
  FormerOwner,
  HandoverState,
  HeldAddress,
  Logger,
  NetworkAddresses,
  NetworkLinks,
} from "@systole/sdk";
import { announcementKey, type Announcements } from "./announcements.js";
import {
  type Forwarding,
  forwardingRules,
  parseExpiresMs,
  parseMacAfter,
  parseTables,
  type Purpose,
  type Silence,
  silenceRules,
  tableName,
  trackingRules,
} from "./handover-rules.js";
import { HandoverTables } from "./handover-tables.js";
import {
  checkAddress,
  type CheckedAddress,
  formatIp,
  type IpAddress,
  parseIp,
  sameNetwork,
} from "./ip-address.js";
import { addressFailed, interfaceNotFound } from "./network-errors.js";
import { changeRules, listRules } from "./nft.js";
import { type Connection, openConnections } from "./tcp-connections.js";
import { type Translation, withTranslations } from "./translated-connections.js";

/** How often the segment is asked for the owner of an address, and how long it has to answer each time. */
const QUESTIONS = 4;
const ANSWER_WITHIN_MS = 300;
/** A hardware address that no host has, for a trial of the rules. */
const NOBODY = "02:00:00:00:00:00";

interface Place {
  readonly address: string;
  readonly interface: string;
}

/** What a handover needs of a back end. */
export interface HandoverBackEnd {
  readonly addresses: NetworkAddresses;
  readonly links: NetworkLinks;
  readonly announcements: Announcements;
  /** Asks the segment once, from the address `sender`. Resolves to the hardware address that answers. */
  askOwner(address: CheckedAddress, sender: IpAddress, withinMs: number): Promise<string | undefined>;
  /** Calls `listener` when a table of nftables may have been deleted. Returns a function that ends this. */
  watchTables(listener: () => void): () => void;
  endBetweenRequests(ip: IpAddress, withinMs: number, signal: AbortSignal): Promise<number>;
  translations(ip: IpAddress): Promise<readonly Translation[]>;
}

export class LinuxHandover implements AddressHandover {
  readonly #backEnd: () => HandoverBackEnd;
  readonly #tables: HandoverTables;

  constructor(backEnd: () => HandoverBackEnd, log: Logger) {
    this.#backEnd = backEnd;
    this.#tables = new HandoverTables(
      (listener) => backEnd().watchTables(listener),
      (ip) => this.#connections(ip),
      log,
    );
  }

  async obstacle(place: Place): Promise<string | undefined> {
    const { ip } = checked(place);
    try {
      const silence = silenceRules(ip, await this.#silence(place, NOBODY), "lasting");
      const forwarding = await this.#forwarding(place, { mac: NOBODY, withinMs: 1000 });
      const forward =
        trackingRules(ip, forwarding, "lasting") + forwardingRules(ip, forwarding, [], "lasting");
      await changeRules("use nftables for addresses", silence + forward, "trial");
      return undefined;
    } catch (error) {
      return error instanceof Error ? error.message : String(error);
    }
  }

  async ownerOf(place: Place): Promise<string | undefined> {
    const sender = checked({ ...place, address: await this.#otherAddress(place) }).ip;
    // A question or its answer can be lost, and a busy owner answers late.
    for (let question = 0; question < QUESTIONS; question += 1) {
      const mac = await this.#backEnd().askOwner(checked(place), sender, ANSWER_WITHIN_MS);
      if (mac !== undefined) return mac;
    }
    return undefined;
  }

  async silence(place: Place, ownerMac?: string): Promise<void> {
    await this.#tables.silence(checked(place).ip, await this.#silence(place, ownerMac));
    this.#backEnd().announcements.cancel(announcementKey(place));
  }

  async answer(place: Place, former?: FormerOwner): Promise<void> {
    await this.#tables.answer(checked(place).ip, former && (await this.#forwarding(place, former)));
  }

  async forget(address: string): Promise<void> {
    const ip = parseIp(address);
    if (ip !== undefined) await this.#tables.forget(ip);
  }

  async known(): Promise<readonly { readonly address: string; readonly silent: boolean }[]> {
    return parseTables(await listRules("tables"));
  }

  async recover(place: Place): Promise<HandoverState | undefined> {
    const { ip, address } = checked(place);
    const silent = (await this.known()).find((one) => one.address === address)?.silent;
    if (silent === undefined) return undefined;
    const ownerMac = parseMacAfter("elements = { ", await listPart("set", ip, "silence", "present"));
    const mac = parseMacAfter("ether daddr set ", await listPart("chain", ip, "forwarding", "send"));
    const withinMs = parseExpiresMs(await listPart("set", ip, "forwarding", "open"));
    const former = mac === undefined ? undefined : { mac, withinMs };
    if (!silent && (former === undefined || withinMs === 0)) return void (await this.#tables.forget(ip));
    const silence = silent ? await this.#silence(place, ownerMac) : undefined;
    await this.#tables.adopt(ip, silence, former && (await this.#forwarding(place, former)));
    return { silent, ...(ownerMac !== undefined && { ownerMac }), ...(former && { former }) };
  }

  async connections(address: string): Promise<number> {
    const ip = parseIp(address);
    return ip === undefined ? 0 : (await this.#connections(ip)).filter(({ isLocal }) => !isLocal).length;
  }

  async isForwarding(address: string): Promise<boolean> {
    const ip = parseIp(address);
    return ip !== undefined && parseExpiresMs(await listPart("set", ip, "forwarding", "forwarded")) > 0;
  }

  async endBetweenRequests(address: string, withinMs: number, signal: AbortSignal): Promise<number> {
    const ip = parseIp(address);
    if (ip === undefined) return 0;
    // A kernel without sock_diag does not list its sockets.
    return await this.#backEnd()
      .endBetweenRequests(ip, withinMs, signal)
      .catch(() => 0);
  }

  /** Stops watching the rules, and leaves them in the kernel. */
  close(): Promise<void> {
    return this.#tables.close();
  }

  /** Those of this host's sockets, and those that the kernel translates. */
  async #connections(ip: IpAddress): Promise<readonly Connection[]> {
    const backEnd = this.#backEnd();
    const [sockets, translations] = await Promise.all([openConnections(ip), backEnd.translations(ip)]);
    if (translations.length === 0) return sockets;
    const held = new Set((await backEnd.addresses.list()).map(({ address }) => address));
    return withTranslations(formatIp(ip.bytes), sockets, translations, held);
  }

  async #silence(place: Place, ownerMac: string | undefined): Promise<Silence> {
    return { sender: await this.#otherAddress(place), ...(ownerMac !== undefined && { ownerMac }) };
  }

  async #forwarding({ interface: name }: Place, former: FormerOwner): Promise<Forwarding> {
    const link = (await this.#backEnd().links.list()).find((one) => one.name === name);
    if (link === undefined) throw interfaceNotFound(name);
    if (link.mac !== undefined) return { interface: name, mac: link.mac, former };
    throw addressFailed(`pass packets on through ${name}`, "the interface has no hardware address");
  }

  /** The address with which this host asks for its neighbours while it is silent. */
  async #otherAddress(place: Place): Promise<string> {
    const { ip, address, interface: name } = checked(place);
    const held = (await this.#backEnd().addresses.list()).filter(
      (one) => one.interface === name && one.family === ip.family && one.owner === undefined,
    );
    const other = held.find(
      (one) =>
        one.address !== address && (isLinkLocal(one) || sameNetwork(one.address, address, one.prefixLength)),
    );
    if (other !== undefined) return other.address;
    throw addressFailed(
      `silence an address of ${name}`,
      "the interface has no other address of the same network; add one that belongs to this node",
    );
  }
}

/** Not the whole table, whose set of connections can be large. */
function listPart(kind: "set" | "chain", ip: IpAddress, purpose: Purpose, name: string): Promise<string> {
  return listRules(kind, ...tableName(ip, purpose).split(" "), name);
}

function checked({ address, interface: name }: Place): CheckedAddress {
  return checkAddress({ address, interface: name, prefixLength: 0 });
}

function isLinkLocal({ address, family }: HeldAddress): boolean {
  return family === 6 && sameNetwork(address, "fe80::", 10);
}
