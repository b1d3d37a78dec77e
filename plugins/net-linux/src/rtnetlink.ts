// Reads and changes the kernel's tables of interfaces, addresses and routes through rtnetlink. Calls are synchronous and take microseconds.
import type { HeldAddress, NetworkInterface } from "@systole/sdk";
import { SystoleError } from "@systole/sdk/errors";
import {
  decodeAcknowledgement,
  decodeAddress,
  decodeLink,
  decodeMessages,
  encodeAddressDump,
  encodeLinkRequest,
  encodeMessage,
  encodeMessages,
  type NetlinkMessage,
  NLM_F_ACK,
  NLM_F_DUMP,
  NLM_F_DUMP_INTERRUPTED,
  NLM_F_REQUEST,
  NLMSG_DONE,
  NLMSG_ERROR,
  numberMessages,
  RTM_GETADDR,
  RTM_GETLINK,
  RTM_NEWADDR,
  RTM_NEWLINK,
} from "./netlink-messages.js";
import { callFailed, Errno, errnoText, interfaceNotFound } from "./network-errors.js";
import {
  AF_NETLINK,
  intOption,
  type Libc,
  netlinkSocketAddress,
  SOCK_CLOEXEC,
  SOCK_RAW,
  SOL_SOCKET,
} from "./libc.js";
import { checkInterfaceName } from "./ip-address.js";

const NETLINK_ROUTE = 0;
const SOL_NETLINK = 270;
const NETLINK_EXT_ACK = 11;
const SO_RCVTIMEO = 20;
/** The kernel answers during the request, so this limit is reached only after a fault. */
const ANSWER_TIMEOUT_MS = 1000;
const MAX_DATAGRAMS = 10_000;
const MAX_SEQUENCE = 0xffffffff;
const MAX_DUMPS = 20;
const BUFFER_BYTES = 65_536;

export type Request = Omit<NetlinkMessage, "sequence">;

export interface Refusal {
  readonly ok: false;
  readonly errno: number;
  readonly reason: string;
}

/** `isInterrupted`: the objects of a dump changed while it ran. */
export type Answer =
  | { readonly ok: true; readonly messages: readonly NetlinkMessage[]; readonly isInterrupted?: boolean }
  | Refusal;

/** A netlink socket to the kernel. */
export class Rtnetlink {
  readonly #libc: Libc;
  readonly #fd: number;
  readonly #buffer = Buffer.alloc(BUFFER_BYTES);
  readonly #kernel = netlinkSocketAddress(0);
  #sequence = 0;

  /** Throws `NETWORK_UNSUPPORTED` if a netlink socket cannot be opened. Other protocols than rtnetlink have the same frames. */
  constructor(libc: Libc, protocol = NETLINK_ROUTE) {
    this.#libc = libc;
    this.#fd = libc.socket(AF_NETLINK, SOCK_RAW | SOCK_CLOEXEC, protocol);
    if (this.#fd < 0) throw callFailed("NETWORK_UNSUPPORTED", "open a netlink socket", -this.#fd);
    const timeout = Buffer.alloc(16);
    timeout.writeBigInt64LE(BigInt(ANSWER_TIMEOUT_MS / 1000), 0);
    libc.setOption(this.#fd, SOL_SOCKET, SO_RCVTIMEO, timeout);
    // With this option the kernel adds an explanation to its errors. Older kernels refuse it, which is ignored.
    libc.setOption(this.#fd, SOL_NETLINK, NETLINK_EXT_ACK, intOption(1));
  }

  /** Requests a change and waits for the kernel's acknowledgement. */
  change(type: number, flags: number, body: Buffer): Answer {
    return this.#exchange(type, NLM_F_REQUEST | NLM_F_ACK | flags, body);
  }

  /**
   * Requests a change for each item, all in one datagram, and returns the refusals. The kernel goes on after a refusal. At most 128 items, so that
   * their refusals fit into the socket.
   */
  changeAll<Item>(items: readonly Item[], requestOf: (item: Item) => Request): ReadonlyMap<Item, Refusal> {
    return this.changeEncoded(items, encodeChanges(items.map((item) => requestOf(item))));
  }

  /** As `changeAll`, with the result of `encodeChanges`, which can be used again. */
  changeEncoded<Item>(items: readonly Item[], datagram: Buffer): ReadonlyMap<Item, Refusal> {
    const refusals = new Map<Item, Refusal>();
    if (items.length === 0) return refusals;
    const first = this.#takeSequences(items.length);
    const last = items.length - 1;
    numberMessages(datagram, first);
    let result = this.#libc.send(this.#fd, datagram, this.#kernel);
    for (let datagrams = 0; result > 0 && datagrams < MAX_DATAGRAMS; datagrams += 1) {
      result = this.#receive();
      for (const message of decodeMessages(this.#buffer.subarray(0, Math.max(result, 0)))) {
        const item = items[message.sequence - first];
        if (item === undefined || message.type !== NLMSG_ERROR) continue;
        const { errno, text } = decodeAcknowledgement(message);
        if (errno !== 0) refusals.set(item, failed(errno, text));
        if (message.sequence === first + last) return refusals;
      }
    }
    return new Map(items.map((item) => [item, failed(result < 0 ? -result : Errno.ETIMEDOUT)]));
  }

  /** The number by which events name this socket as their cause. */
  port(): number {
    const address = netlinkSocketAddress(0);
    // Makes the kernel choose the number, unless it has done so for a request.
    this.#libc.bind(this.#fd, address);
    this.#libc.localAddress(this.#fd, address);
    return address.readUInt32LE(4);
  }

  /** Requests one object. */
  get(type: number, body: Buffer): Answer {
    return this.#exchange(type, NLM_F_REQUEST | NLM_F_ACK, body);
  }

  /** Requests all objects, and repeats the request if they changed meanwhile. Throws `NETWORK_UNSUPPORTED` if the kernel refuses, or they keep changing. */
  dump(type: number, body: Buffer): readonly NetlinkMessage[] {
    for (let attempt = 0; attempt < MAX_DUMPS; attempt += 1) {
      const answer = this.#exchange(type, NLM_F_REQUEST | NLM_F_DUMP, body);
      if (!answer.ok) throw notListed(answer.reason);
      if (answer.isInterrupted !== true) return answer.messages;
    }
    // An interrupted list may lack entries. With this cause, a check is repeated and does not fail.
    throw notListed("they kept changing", Object.assign(new Error("EAGAIN"), { code: "EAGAIN" }));
  }

  /**
   * For large tables: keeps no message, and lets other work run after each datagram. No other request may use this socket meanwhile. Rejects with
   * `NETWORK_UNSUPPORTED` if the kernel refuses.
   */
  async dumpInParts(type: number, body: Buffer, take: (message: NetlinkMessage) => void): Promise<void> {
    for (const part of this.#parts(type, NLM_F_REQUEST | NLM_F_DUMP, body)) {
      if (!part.ok) throw notListed(part.reason);
      for (const message of part.messages) take(message);
      await new Promise((resolve) => setImmediate(resolve));
    }
  }

  close(): void {
    this.#libc.close(this.#fd);
  }

  /** Returns the first of `count` consecutive numbers. */
  #takeSequences(count: number): number {
    if (this.#sequence + count > MAX_SEQUENCE) this.#sequence = 0;
    this.#sequence += count;
    return this.#sequence - count + 1;
  }

  /** Returns the length of the next datagram, or the negated errno. */
  #receive(): number {
    let received = this.#libc.receive(this.#fd, this.#buffer);
    for (let again = 0; received === -Errno.EINTR && again < MAX_DATAGRAMS; again += 1)
      received = this.#libc.receive(this.#fd, this.#buffer);
    return received === -Errno.EAGAIN || received === 0 ? -Errno.ETIMEDOUT : received;
  }

  #exchange(type: number, flags: number, body: Buffer): Answer {
    const messages: NetlinkMessage[] = [];
    let isInterrupted = false;
    for (const part of this.#parts(type, flags, body)) {
      if (!part.ok) return part;
      messages.push(...part.messages);
      isInterrupted = part.isInterrupted === true;
    }
    return { ok: true, messages, isInterrupted };
  }

  /** Sends a request, and yields its answer datagram by datagram. A failure is the last part. */
  *#parts(type: number, flags: number, body: Buffer): Generator<Answer, void> {
    const sequence = this.#takeSequences(1);
    const request = encodeMessage({ type, flags, sequence, body });
    const sent = this.#libc.send(this.#fd, request, this.#kernel);
    if (sent < 0) return yield failed(-sent);
    let isInterrupted = false;
    for (let datagrams = 0; datagrams < MAX_DATAGRAMS; datagrams += 1) {
      const received = this.#receive();
      if (received < 0) return yield failed(-received);
      const messages: NetlinkMessage[] = [];
      // Copy the bytes, because the buffer is used again.
      for (const message of decodeMessages(Buffer.from(this.#buffer.subarray(0, received)))) {
        if (message.sequence !== sequence) continue;
        isInterrupted ||= (message.flags & NLM_F_DUMP_INTERRUPTED) !== 0;
        if (message.type === NLMSG_ERROR || message.type === NLMSG_DONE) {
          const { errno, text } = decodeAcknowledgement(message);
          return yield errno === 0 ? { ok: true, messages, isInterrupted } : failed(errno, text);
        }
        messages.push(message);
      }
      yield { ok: true, messages };
    }
    yield failed(Errno.ETIMEDOUT);
  }
}

/** One datagram for many changes. A success is acknowledged only for the last one. */
export function encodeChanges(requests: readonly Request[]): Buffer {
  return encodeMessages(
    requests.map(({ type, flags, body }, at) => {
      const acknowledged = at === requests.length - 1 ? NLM_F_ACK : 0;
      return { type, flags: flags | NLM_F_REQUEST | acknowledged, sequence: 0, body };
    }),
  );
}

function notListed(reason: string, cause?: Error): SystoleError {
  return new SystoleError("NETWORK_UNSUPPORTED", `the kernel did not list its network settings: ${reason}`, {
    cause,
  });
}

/** Most refusals are expected, such as that of an address which exists, so their text is made only when it is read. */
function failed(errno: number, text?: string): Refusal {
  return {
    ok: false,
    errno,
    get reason() {
      return text === undefined ? errnoText(errno) : `${errnoText(errno)} (${text})`;
    },
  };
}

/** Uses netlink instead of /sys, because in a network namespace /sys may show the interfaces of another one. */
export function listInterfaces(rtnetlink: Rtnetlink): NetworkInterface[] {
  return rtnetlink.dump(RTM_GETLINK, encodeLinkRequest()).flatMap((message) => {
    const link = message.type === RTM_NEWLINK ? decodeLink(message) : undefined;
    return link === undefined ? [] : [link];
  });
}

/** Throws `INTERFACE_NOT_FOUND`, or `NETWORK_UNSUPPORTED` if the kernel refuses the request. */
export function findInterface(rtnetlink: Rtnetlink, name: string): NetworkInterface {
  checkInterfaceName(name);
  const answer = rtnetlink.get(RTM_GETLINK, encodeLinkRequest(name));
  if (!answer.ok && answer.errno !== Errno.ENODEV) {
    throw callFailed("NETWORK_UNSUPPORTED", `look up interface ${name}`, answer.errno);
  }
  const [message] = answer.ok ? answer.messages : [];
  const link = message === undefined ? undefined : decodeLink(message);
  if (link === undefined) throw interfaceNotFound(name);
  return link;
}

export function listAddresses(rtnetlink: Rtnetlink): HeldAddress[] {
  const names = new Map(listInterfaces(rtnetlink).map((link) => [link.index, link.name]));
  return rtnetlink.dump(RTM_GETADDR, encodeAddressDump()).flatMap((message) => {
    const held =
      message.type === RTM_NEWADDR ? decodeAddress(message, (index) => names.get(index)) : undefined;
    return held === undefined ? [] : [held];
  });
}
