// Sends the engine's messages on the media, and passes the messages of authenticated frames to the engine. Refused frames are counted and logged, and
// never reach the engine.
import { type FieldsOf, newEvent } from "../events/index.js";
import {
  claimsSealed,
  pause,
  textField,
  type Authenticator,
  type Clock,
  type EngineEvent,
  type FrameKind,
  type Message,
  type NodeView,
  type Transport,
  errorText,
} from "../ports/index.js";
import {
  Framing,
  inFormOf,
  isLine,
  mayReach,
  packetBytesOf,
  packetsOf,
  reachesPeers,
  type FramingInit,
} from "./framing.js";

export interface Counters {
  readonly framesSent: number;
  readonly framesReceived: number;
  /** Frames without effect, by reason. */
  readonly framesRefused: Readonly<Record<string, number>>;
  /** Failed sends, by medium. */
  readonly sendFailures: Readonly<Record<string, number>>;
}

export interface MediaInit extends FramingInit {
  readonly transports: readonly Transport[];
  readonly received: (link: string, message: Message) => void;
  /** Whether a node is a member of the cluster, or must be told of its deletion. Absent: media are not told the addresses of nodes. */
  readonly isNode?: undefined | ((name: string) => boolean);
  /** A medium reports that a node seems to have disconnected. */
  readonly hinted?: undefined | ((link: string, node: string) => void);
  /** A frame of Systole or heartbeat was refused for its key, or for being sealed or not. `from` is as the medium reports it. */
  readonly unreadable?: undefined | ((from: string, reason: string) => void);
  readonly event: (event: EngineEvent) => void;
}

/** A replayed frame says nothing about the present, and the owner of a revoked key is no peer any more. */
const OTHER_KEY: ReadonlySet<string> = new Set(["unknown-key", "mismatch", "not-for-us", "not-sealed"]);

/** Nobody can ask a node that has left for a lost message, and a peer that misses its goodbye takes it for silent, and fences it. */
const GOODBYE_REPEATS = 4;

/** How long the media stay open after each of the last messages, so that it is sent. */
const LINGER_MS = 20;

/** The arguments of `Media.send`. */
export interface Outgoing {
  readonly message: Message;
  readonly links?: readonly string[] | undefined;
  readonly to?: string | undefined;
  readonly whole?: boolean | undefined;
}

export class Media {
  private sent = 0;
  private receivedFrames = 0;
  private readonly refused = new Map<string, number>();
  private readonly failures = new Map<string, number>();
  private readonly failing = new Set<Transport>();
  private readonly framing: Framing;
  private transports: readonly Transport[];
  /** By exclusive medium: the node that was heard on it. */
  private readonly farEnds = new Map<string, string>();
  private open = true;
  /** A long sealed frame has arrived in one piece since the last greeting. Its sender may not join fragments, and must not take this node for dead. */
  private greetsWhole = false;

  constructor(private readonly init: MediaInit) {
    this.framing = new Framing(init);
    init.sealer?.attach({ send: (frame) => this.greet(frame) });
    this.transports = init.transports;
    for (const transport of init.transports) this.listenTo(transport);
  }

  /** Called before the transport starts. */
  listenTo(transport: Transport): void {
    transport.attach({
      frame: (bytes, from) => this.incoming(transport, bytes, from),
      hinted: (node) => this.open && this.init.hinted?.(transport.medium, node.toLowerCase()),
      refused: (reason, from) => this.refuse({ medium: transport.medium, from, reason }),
      failed: (error) =>
        this.init.event(newEvent("medium.failed", { medium: transport.medium, reason: error.message })),
    });
  }

  /** Sends on `next` instead of `former` from now on. */
  replace(former: readonly Transport[], next: readonly Transport[]): void {
    this.transports = [...next, ...this.transports.filter((transport) => !former.includes(transport))];
    for (const transport of former) this.failing.delete(transport);
  }

  /** Replaces the authenticator. */
  authenticate(authenticator: Authenticator): void {
    this.framing.authenticate(authenticator);
  }

  /** Whether every medium except ping media can carry the message, compressed if necessary. */
  fits(message: Message, whole = false): boolean {
    return this.framing.fits(message, this.transports, whole);
  }

  /**
   * Sends a message on the given media, or on all that reach peers. Failures are counted, and logged when they begin and end. A message that is too
   * large for a medium is not sent on any with the same form. With `to`, media that only reach another node are left out. `whole`: no
   * frame is cut into fragments.
   */
  send(message: Message, links: readonly string[] | undefined, to?: string, whole = false): void {
    if (!this.open) return;
    const type = textField(message, "t");
    // Calls between daemons would fill a serial line, and heartbeats would wait behind them.
    const isBulk = type === "NS_systole_call";
    const targets = this.transports.filter(
      (transport) =>
        (links === undefined ? reachesPeers(transport) : links.includes(transport.medium)) &&
        !(isBulk && isLine(transport)) &&
        mayReach(transport, to),
    );
    const { frames, tooLarge } = this.framing.frames(message, targets, whole);
    if (tooLarge) this.init.event(newEvent("message.too-large", { type }));
    const kind = type === "status" ? "pulse" : type === "NS_systole_piece" ? "bulk" : "word";
    for (const { to, bytes } of frames) void this.transmit(to, bytes, kind);
  }

  /** Stops sending and receiving. A goodbye, which was sent once, is repeated first. */
  async close(clock: Clock, goodbye: readonly Outgoing[]): Promise<void> {
    const linger = (): Promise<void> => pause(clock, LINGER_MS, new AbortController().signal);
    await linger();
    if (goodbye.length > 0)
      for (let repeats = 0; repeats < GOODBYE_REPEATS; repeats++) {
        for (const { message, links, to, whole } of goodbye) this.send(message, links, to, whole);
        await linger();
      }
    this.open = false;
  }

  /** Counts an authenticated frame that had no effect, because it was replayed, foreign or incomplete. */
  countRefused(reason: string): void {
    this.refused.set(reason, (this.refused.get(reason) ?? 0) + 1);
  }

  /** By node: the address from which it sends, where a medium sends to another one. */
  otherAddresses(nodes: readonly string[]): ReadonlyMap<string, string> {
    const found = new Map<string, string>();
    for (const node of nodes)
      for (const transport of this.transports) {
        const address = transport.otherAddressOf?.(node);
        if (address !== undefined) found.set(node, address);
      }
    return found;
  }

  /** The nodes without the links that cannot exist: an exclusive medium reaches one node, and no other medium reaches that one. */
  withPossibleLinks(nodes: readonly NodeView[]): readonly NodeView[] {
    const exclusive = this.transports.flatMap(({ medium, supports }) => (supports.exclusive ? medium : []));
    if (exclusive.length === 0) return nodes;
    return nodes.map((node) => {
      if (node.name === this.init.self) return node;
      const own = exclusive.filter((medium) => this.farEnds.get(medium) === node.name);
      const isPossible = (link: string): boolean =>
        own.length > 0 ? own.includes(link) : !exclusive.includes(link);
      return { ...node, links: node.links.filter(({ name }) => isPossible(name)) };
    });
  }

  /** As `Transport.sendAlsoTo`, on each medium that hears the node from there. */
  sendAlsoTo(node: string, address: string): void {
    for (const transport of this.transports)
      if (transport.otherAddressOf?.(node) === address) transport.sendAlsoTo?.(node, address);
  }

  counters(): Counters {
    return {
      framesSent: this.sent,
      framesReceived: this.receivedFrames,
      framesRefused: Object.fromEntries(this.refused),
      sendFailures: Object.fromEntries(this.failures),
    };
  }

  /** Sends a message of the sealer to the sealers of the peers. The engine learns which of them are older only after such greetings. */
  private greet(greeting: Uint8Array): void {
    if (!this.open) return;
    for (const transport of this.transports.filter(reachesPeers)) {
      const frame = inFormOf(transport, greeting);
      for (const bytes of this.greetsWhole ? [frame] : packetsOf(frame, transport))
        void this.transmit(transport, bytes, "word");
    }
    this.greetsWhole = false;
  }

  private async transmit(transport: Transport, frame: Uint8Array, kind: FrameKind): Promise<void> {
    try {
      await transport.send(frame, kind);
      this.sent += 1;
      if (this.failing.delete(transport))
        this.init.event(newEvent("medium.recovered", { medium: transport.medium }));
    } catch (error) {
      this.failures.set(transport.medium, (this.failures.get(transport.medium) ?? 0) + 1);
      if (this.failing.has(transport)) return;
      this.failing.add(transport);
      this.init.event(newEvent("medium.send-failed", { medium: transport.medium, reason: errorText(error) }));
    }
  }

  private incoming(transport: Transport, bytes: Uint8Array, from: string): void {
    if (!this.open) return;
    this.greetsWhole ||= claimsSealed(bytes) && bytes.length > packetBytesOf(transport);
    const refuse = (reason: string): void => {
      this.refuse({ medium: transport.medium, from, reason, bytes: bytes.length });
      if (OTHER_KEY.has(reason)) this.init.unreadable?.(from, reason);
      else if (reason === "not-a-frame" && claimsSealed(bytes)) this.init.unreadable?.(from, "sealed");
    };
    for (const opened of this.framing.open(bytes, transport)) {
      if (opened.ok) this.believe(transport, opened, from);
      else refuse(opened.reason);
      if (!opened.ok && opened.reply !== undefined)
        this.reply(transport, inFormOf(transport, opened.reply), from);
    }
  }

  /** A reply that is lost is made again for a later frame. */
  private reply(transport: Transport, frame: Uint8Array, from: string): void {
    (transport.reply?.(frame, from) ?? transport.send(frame)).catch(() => undefined);
  }

  private believe(
    transport: Transport,
    { link, message }: { readonly link: string; readonly message: Message },
    from: string,
  ): void {
    this.receivedFrames += 1;
    const node = textField(message, "src")?.toLowerCase();
    if (node !== undefined && node !== this.init.self && this.init.isNode?.(node) === true) {
      transport.heardFrom?.(node, from);
      if (transport.supports.exclusive === true) this.farEnds.set(transport.medium, node);
    }
    this.init.received(link, message);
  }

  private refuse(fields: FieldsOf<"frame.refused">): void {
    this.countRefused(fields.reason);
    this.init.event(newEvent("frame.refused", fields));
  }
}
