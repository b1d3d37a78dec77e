// Ends the TCP connections of addresses between two requests, for any service. It knows no protocol: it watches the kernel's counters of each socket
// (sock_diag), and resets a connection on which the server has sent last and nothing waits.
import { setTimeout as sleep } from "node:timers/promises";
import { nextTurn } from "./batches.js";
import type { IpAddress } from "./ip-address.js";
import type { Libc } from "./libc.js";
import type { NetlinkMessage } from "./netlink-messages.js";
import { Errno } from "./network-errors.js";
import { Rtnetlink } from "./rtnetlink.js";
import {
  addressAt,
  dumpRequests,
  encodeRequest,
  ESTABLISHED,
  ID_BYTES,
  NETLINK_SOCK_DIAG,
  SOCK_DESTROY,
  SOCK_DIAG_BY_FAMILY,
  tcpInfoOf,
  WITH_INFO,
} from "./sock-diag.js";

/** A connection that has carried nothing for this long is idle. */
const IDLE_MS = 1000;
/** A busy connection is ended this soon after a response, when its next request is furthest away. */
const AFTER_RESPONSE_MS = 6;
/** A client delays the acknowledgement of at most this many segments, and sends it with its next request. */
const DELAYED_SEGMENTS = 2;
/** The most connections that are ended without a pause for other work. */
const MAX_ENDED_AT_ONCE = 200;

/** What the kernel says about an established connection. */
export interface SocketActivity {
  /** Bytes that the server has not read yet, or that the kernel has not sent yet. */
  readonly waitingBytes: number;
  readonly unacknowledgedSegments: number;
  readonly isRetransmitting: boolean;
  /** The time since data was last sent and received, in steps of the kernel's tick. */
  readonly sentAgoMs: number;
  readonly receivedAgoMs: number;
  /** Segments with data since the connection began. */
  readonly segmentsIn: number;
  readonly segmentsOut: number;
}

/** What earlier looks at a connection have shown. */
export interface History {
  readonly last: SocketActivity;
  readonly lookedMs: number;
  /** Data was last sent or received after this time. */
  readonly activeAfterMs: number;
  /** `unknown`: no request has come since the first look, so what the server sends may be a stream. */
  readonly exchange: "unknown" | "requested" | "answered";
}

export function observe(before: History | undefined, now: SocketActivity, nowMs: number): History {
  if (before === undefined) return { last: now, lookedMs: nowMs, activeAfterMs: nowMs, exchange: "unknown" };
  const hasReceived = now.segmentsIn !== before.last.segmentsIn;
  const hasSent = now.segmentsOut !== before.last.segmentsOut;
  if (!hasReceived && !hasSent) return { ...before, last: now, lookedMs: nowMs };
  const sentLast = hasSent && now.sentAgoMs <= now.receivedAgoMs;
  const isStream = !hasReceived && before.exchange === "unknown";
  const exchange = isStream ? "unknown" : sentLast ? "answered" : "requested";
  return { last: now, lookedMs: nowMs, activeAfterMs: before.lookedMs, exchange };
}

/**
 * `share`: how much of the time is used up, from 0 to 1. A busy machine misses the first milliseconds after each response, so the time in which a
 * connection may be ended grows with it, slowly at first. The connection then ends as early in its pause as this machine can manage.
 */
export function isBetweenRequests(
  { last, lookedMs, activeAfterMs, exchange }: History,
  share: number,
): boolean {
  if (last.waitingBytes > 0 || last.isRetransmitting || exchange === "requested") return false;
  if (last.sentAgoMs > last.receivedAgoMs) return false;
  if (last.sentAgoMs >= IDLE_MS) return last.unacknowledgedSegments === 0;
  if (exchange !== "answered" || last.unacknowledgedSegments > DELAYED_SEGMENTS) return false;
  return lookedMs - activeAfterMs <= AFTER_RESPONSE_MS * (IDLE_MS / AFTER_RESPONSE_MS) ** share;
}

/** A call of `end`. */
interface Wait {
  readonly ip: IpAddress;
  readonly beganMs: number;
  readonly withinMs: number;
  readonly signal: AbortSignal;
  readonly resolve: (ended: number) => void;
  readonly reject: (error: unknown) => void;
  ended: number;
}

/** Looks at the sockets of all addresses that wait with one request to the kernel. */
export class BetweenRequests {
  readonly #libc: Libc;
  readonly #waits = new Set<Wait>();
  #known = new Map<bigint, History>();
  #isRunning = false;

  constructor(libc: Libc) {
    this.#libc = libc;
  }

  /** As `AddressHandover.endBetweenRequests`. Throws `NETWORK_UNSUPPORTED` if the kernel does not list its sockets. */
  end(ip: IpAddress, withinMs: number, signal: AbortSignal): Promise<number> {
    return new Promise((resolve, reject) => {
      this.#waits.add({
        ip,
        beganMs: performance.now(),
        withinMs,
        signal,
        resolve,
        reject,
        ended: 0,
      });
      if (!this.#isRunning) void this.#run();
    });
  }

  async #run(): Promise<void> {
    this.#isRunning = true;
    let netlink: Rtnetlink | undefined;
    try {
      netlink = new Rtnetlink(this.#libc, NETLINK_SOCK_DIAG);
      await nextTurn();
      while (this.#waits.size > 0) {
        const nowMs = performance.now();
        this.#look(netlink, nowMs);
        // At least as long as the look took, so that many connections do not take the whole processor.
        await sleep(Math.max(1, performance.now() - nowMs));
      }
    } catch (error) {
      for (const wait of this.#waits) wait.reject(error);
      this.#waits.clear();
    } finally {
      netlink?.close();
      this.#known = new Map();
      this.#isRunning = false;
    }
  }

  #look(netlink: Rtnetlink, nowMs: number): void {
    const all = establishedSockets(
      netlink,
      Array.from(this.#waits, ({ ip }) => ip),
    );
    const byAddress = Map.groupBy(all, ({ address }) => address);
    const [before, known] = [this.#known, new Map<bigint, History>()];
    let tries = 0;
    this.#known = known;
    for (const wait of this.#waits) {
      const sockets = byAddress.get(wait.ip.text) ?? [];
      const share = (nowMs - wait.beganMs) / wait.withinMs;
      let isOver = sockets.length === 0 || !(share < 1) || wait.signal.aborted;
      for (const socket of isOver ? [] : sockets) {
        const earlier = before.get(socket.cookie);
        const history = observe(earlier, socket, nowMs);
        known.set(socket.cookie, history);
        // Unchanged since the last look, because a response may be written in parts.
        const isDue = earlier && isUnchanged(earlier.last, socket) && isBetweenRequests(history, share);
        if (isDue !== true || (tries += 1) > MAX_ENDED_AT_ONCE) continue;
        const result = resetIfStillDue(netlink, socket, history, share);
        if (result === "ended") wait.ended += 1;
        isOver ||= result === "unsupported";
      }
      if (isOver && this.#waits.delete(wait)) wait.resolve(wait.ended);
    }
  }
}

function isUnchanged(one: SocketActivity, other: SocketActivity): boolean {
  return one.segmentsIn === other.segmentsIn && one.segmentsOut === other.segmentsOut;
}

interface DiagSocket extends SocketActivity {
  readonly family: number;
  /** Of its end on this host. */
  readonly address: string;
  /** A struct inet_diag_sockid. */
  readonly id: Buffer;
  /** The kernel's number of the socket. */
  readonly cookie: bigint;
}

/** The sockets of these addresses, and of others that begin with the same bits. */
function establishedSockets(netlink: Rtnetlink, ips: readonly IpAddress[]): readonly DiagSocket[] {
  return dumpRequests(WITH_INFO, ips).flatMap(({ family, request }) =>
    netlink
      .dump(SOCK_DIAG_BY_FAMILY, request)
      .flatMap((message) => decodeSocket(message) ?? [])
      .filter(({ address }) => address.includes(":") === (family === 6)),
  );
}

/** Looks at this socket once more, because its moment may have passed while others were ended, or while this process waited for a processor. */
function resetIfStillDue(
  netlink: Rtnetlink,
  socket: DiagSocket,
  history: History,
  share: number,
): "ended" | "left" | "unsupported" {
  const request = encodeRequest(WITH_INFO, socket.family, socket.id);
  const answer = netlink.get(SOCK_DIAG_BY_FAMILY, request);
  const [now] = answer.ok ? answer.messages.map(decodeSocket) : [];
  if (now === undefined || !isUnchanged(socket, now)) return "left";
  if (!isBetweenRequests(observe(history, now, performance.now()), share)) return "left";
  const reset = netlink.change(SOCK_DESTROY, 0, request);
  if (reset.ok) return "ended";
  return reset.errno === Errno.EOPNOTSUPP || reset.errno === Errno.EPERM ? "unsupported" : "left";
}

function decodeSocket({ body }: NetlinkMessage): DiagSocket | undefined {
  const info = tcpInfoOf(body);
  if (info === undefined || body[1] !== ESTABLISHED) return undefined;
  return {
    family: body.readUInt8(0),
    address: addressAt(body, "local"),
    id: body.subarray(4, 4 + ID_BYTES),
    cookie: body.readBigUInt64LE(44),
    waitingBytes: body.readUInt32LE(56) + info.readUInt32LE(144),
    unacknowledgedSegments: info.readUInt32LE(24),
    isRetransmitting: info.readUInt8(2) > 0,
    sentAgoMs: info.readUInt32LE(44),
    receivedAgoMs: info.readUInt32LE(52),
    segmentsIn: info.readUInt32LE(152),
    segmentsOut: info.readUInt32LE(156),
  };
}
