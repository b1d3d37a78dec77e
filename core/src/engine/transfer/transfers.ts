// Stands between the policy and membership, and keeps everything long out of their messages, so that the sign of life has the same small size in every
// cluster. Neither of the two knows of it.
//
//   what                    is sent as                                        and the receiver
//   the published fields    their version in each status; a change, unasked   requests the pieces that it lacks
//   a long message          an announcement with its version                  requests all pieces
//
// Invariants:
// - The policy gets the published fields of a peer only as a whole, and only those that the peer's latest status names. Until they are complete, it
//   gets the status with the brief fields: the peer is alive, and what it has reported before stands.
// - A peer that this node does not reach cannot request anything, but may hear this node. For it, each status carries short fields as they are, or is
//   followed by the next piece of long ones.
// - While an older node may be listening, heartbeats carry the fields as they are, and no message for it is replaced by an announcement.
import { newEvent } from "../../events/index.js";
import {
  type EngineEvent,
  type MembershipInput,
  type Message,
  type NodeView,
  type PolicyInput,
  type PolicyOutput,
  textField,
  textMessage,
} from "../../ports/index.js";
import { TRANSFER_LIMITS } from "../limits.js";
import { hex, type Instant, isUnsequenced, numberField } from "../membership/outbox.js";
import { peersIn } from "../nodes.js";
import { Download } from "./download.js";
import { OlderNodes, unsupportedRelease } from "./older-nodes.js";
import { Source } from "./source.js";
import {
  announcement,
  messageIn,
  NO_VERSION,
  type Piece,
  pieceMessage,
  readTransferMessage,
  type Request,
  requestMessage,
  type Series,
  textOf,
  VERSION_FIELD,
} from "./transfer-messages.js";

type Publish = Extract<PolicyOutput, { kind: "publish" }>;
type NodeChanged = Extract<PolicyInput, { kind: "node.changed" }>;
type Heard = Extract<PolicyInput, { kind: "status.heard" | "message.delivered" }>;

export interface TransfersInit {
  readonly nodes: () => readonly NodeView[];
  /** See `MembershipMachine.repeatsPublished`. Otherwise membership gets the published fields as they are. */
  readonly carriesReports: boolean;
  readonly toMembership: (input: MembershipInput, now: Instant) => void;
  readonly toPolicy: (input: Heard, now: Instant) => void;
  readonly event: (event: EngineEvent) => void;
}

/** What this node receives from one peer. */
interface Inbox {
  readonly report: Download;
  readonly message: Download;
  /** The latest status, while the fields that it names are incomplete. */
  status: Message | undefined;
  /** Since when the peer's heartbeats have named fields that are incomplete, and whether that was reported. */
  incomplete: { readonly sinceMs: number; readonly isReported: boolean } | undefined;
  /** Announcements of messages that have not arrived, the oldest first. */
  announced: readonly { readonly version: number; readonly envelope: Message }[];
  /** The turn of the peer's last request of each series. */
  readonly turns: Record<Series, number>;
}

const SERIES: readonly Series[] = ["report", "message"];
const FIRST_PIECES = Array.from({ length: TRANSFER_LIMITS.firstWindow }, (_, index) => index);

export class Transfers {
  readonly older = new OlderNodes();
  private readonly sources: Readonly<Record<Series, Source>> = {
    report: new Source(TRANSFER_LIMITS.reports),
    message: new Source(TRANSFER_LIMITS.messages),
  };
  private readonly inboxes = new Map<string, Inbox>();
  /** The peers of which something is being fetched. */
  private readonly fetching = new Set<string>();
  private published: Publish | undefined;
  /** The version that the heartbeats name. `NO_VERSION`: they carry the fields themselves. */
  private named = NO_VERSION;
  /** There is a peer that this node does not reach, or has not reached yet. */
  private missesPeer = true;
  private nextUnasked = 0;
  /** The fields in the text of each download. A cache, which keeps them identical when a version is named again. */
  readonly #fields = new WeakMap<Download, { readonly version: number; readonly of: Message | undefined }>();
  /** The last long message. A cache, because its sender repeats it until it has arrived. */
  #last: { readonly message: Message; readonly text: string | undefined } | undefined;

  constructor(private readonly init: TransfersInit) {}

  publish(output: Publish, now: Instant): void {
    this.published = output;
    const { fields, brief } = output;
    const base = this.named;
    if (!this.namesVersion(output)) {
      this.named = NO_VERSION;
      return this.init.toMembership({ kind: "publish", fields }, now);
    }
    const version = this.sources.report.add(textOf(textMessage(fields)) ?? "", now);
    this.named = version;
    // The pieces go first, so that a status usually finds its report complete.
    if (version !== base) this.sendPieces("report", { version, base, indexes: FIRST_PIECES }, undefined, now);
    this.init.toMembership({ kind: "publish", fields: { ...brief, [VERSION_FIELD]: hex(version) } }, now);
  }

  /** Sends a message of the policy or of a client. */
  send(message: Message, to: string | undefined, now: Instant): void {
    const { names } = this.older;
    const isForOlder = to === undefined ? names.length > 0 : names.includes(to);
    const isLong = lengthOf(message.fields) > TRANSFER_LIMITS.longMessageCharacters;
    // The sender of a message without a number repeats it itself.
    const stays = !isLong || isForOlder || isUnsequenced(textField(message, "t") ?? "");
    const text = stays ? undefined : this.textOf(message);
    if (text === undefined) return this.pass(message, to, now);
    if (text.length <= TRANSFER_LIMITS.characters)
      return this.pass(announcement(this.sources.message.add(text, now)), to, now);
    const fields = { type: textField(message, "t"), to, advice: "send less at once" };
    this.init.event(newEvent("message.too-large", fields));
  }

  /** This node has sent a status message. */
  statusSent(now: Instant): void {
    for (const series of SERIES) this.sources[series].forgetOld(now.nowMs);
    if (!this.missesPeer || this.named === NO_VERSION) return;
    const next = { version: this.named, base: NO_VERSION, indexes: [this.nextUnasked] };
    const [piece] = this.sendPieces("report", next, undefined, now);
    this.nextUnasked = (piece?.index ?? 0) + 1;
  }

  statusHeard(heard: Heard, now: Instant): void {
    const { from, message } = heard;
    const version = this.init.carriesReports ? numberField(message, VERSION_FIELD, 16) : undefined;
    const inbox = version === undefined ? this.inboxes.get(from) : this.inboxOf(from);
    if (inbox === undefined) return this.init.toPolicy(heard, now);
    inbox.report.want(version, now.nowMs);
    inbox.status = version === undefined ? undefined : message;
    if (this.deliverReport(from, inbox, now)) return;
    if (version === undefined) inbox.incomplete = undefined;
    else this.noteIncomplete(from, inbox, now.nowMs);
    this.init.toPolicy(heard, now);
  }

  delivered(heard: Heard, now: Instant): void {
    const { from, message } = heard;
    const read = readTransferMessage(message);
    if (read === undefined) return this.init.toPolicy(heard, now);
    if (read.kind === "invalid") return;
    const inbox = this.inboxOf(from);
    if (read.kind === "piece") return this.take(from, inbox, read.series, read.piece, now);
    if (read.kind === "request") {
      const { series, request } = read;
      if (inbox.turns[series] === request.turn) return;
      inbox.turns[series] = request.turn;
      return void this.sendPieces(series, request, from, now);
    }
    const others = inbox.announced.filter(({ version }) => version !== read.version);
    if (others.length >= TRANSFER_LIMITS.messages) return this.lost(from);
    if (others.length === inbox.announced.length)
      inbox.announced = [...others, { version: read.version, envelope: message }];
    this.deliverMessages(from, inbox, now);
  }

  /** The texts of a node that was only silent are kept, as the base of what it sends when it is back. */
  nodeChanged({ node, from, to, reason }: NodeChanged, nowMs: number): void {
    const inbox = this.inboxes.get(node);
    if (from === "dead" && reason === "restarted") this.inboxes.delete(node);
    if (to !== "dead" || inbox === undefined) return;
    inbox.status = undefined;
    inbox.incomplete = undefined;
    inbox.announced = [];
    for (const series of SERIES) inbox[series].want(undefined, nowMs);
  }

  /** Called when the nodes, or what is known of their versions, have changed. */
  adapt(now: Instant): void {
    const nodes = this.init.nodes();
    for (const node of this.older.update(nodes))
      this.init.event(newEvent("node.unsupported", { node, problem: unsupportedRelease(node) }));
    const peers = peersIn(nodes);
    this.missesPeer = peers.some(({ name, state }) => state === "dead" || !this.older.isKnown(name));
    for (const name of this.inboxes.keys())
      if (!peers.some((peer) => peer.name === name)) this.inboxes.delete(name);
    const { published } = this;
    if (published !== undefined && this.namesVersion(published) !== (this.named !== NO_VERSION))
      this.publish(published, now);
  }

  /** Sends the requests that are due. Called at the end of each step. */
  tick(now: Instant): void {
    for (const from of this.fetching) {
      const inbox = this.inboxes.get(from);
      for (const series of SERIES) {
        const request = inbox?.[series].request(now.nowMs, this.fetching.size);
        if (request !== undefined) this.pass(requestMessage(series, request), from, now);
      }
      if (deadlineOf(inbox) === Number.POSITIVE_INFINITY) this.fetching.delete(from);
    }
  }

  deadline(): number {
    let next = Number.POSITIVE_INFINITY;
    for (const from of this.fetching) next = Math.min(next, deadlineOf(this.inboxes.get(from)));
    return next;
  }

  /** Sentences for an operator. */
  problems(): readonly string[] {
    const stalled = [...this.inboxes]
      .filter(([, { incomplete }]) => incomplete?.isReported === true)
      .map(
        ([node]) =>
          `${node} is alive, but its report does not arrive, so no group can move; ${adviceFor(node)}`,
      );
    return [...this.older.unsupported.map(unsupportedRelease), ...stalled];
  }

  private noteIncomplete(node: string, inbox: Inbox, nowMs: number): void {
    this.fetching.add(node);
    const { sinceMs = nowMs, isReported = false } = inbox.incomplete ?? {};
    const isOverdue = nowMs - sinceMs >= TRANSFER_LIMITS.incompleteMs;
    inbox.incomplete = { sinceMs, isReported: isOverdue };
    if (isOverdue && !isReported)
      this.init.event(newEvent("node.report-incomplete", { node, advice: adviceFor(node) }));
  }

  private namesVersion({ fields, brief }: Publish): boolean {
    if (!this.init.carriesReports || brief === undefined || this.older.names.length > 0) return false;
    return !this.missesPeer || lengthOf(textMessage(fields).fields) > TRANSFER_LIMITS.pieceCharacters;
  }

  private take(from: string, inbox: Inbox, series: Series, piece: Piece, now: Instant): void {
    const outcome = inbox[series].take(piece, now.nowMs);
    if (outcome === undefined) return;
    // A report that is lost has been replaced, and the next status names the new one.
    if (series === "report") return void this.deliverReport(from, inbox, now);
    if (outcome === "lost") {
      inbox.announced = inbox.announced.slice(1);
      this.lost(from);
    }
    this.deliverMessages(from, inbox, now);
  }

  /** Returns whether the report that the peer's latest status names is complete. */
  private deliverReport(from: string, inbox: Inbox, now: Instant): boolean {
    const { status, report } = inbox;
    if (status === undefined || numberField(status, VERSION_FIELD, 16) !== report.version) return false;
    inbox.status = undefined;
    inbox.incomplete = undefined;
    // Of two fields with one name the first counts, so the published fields replace the brief ones.
    const message = { fields: [...(this.messageIn(report)?.fields ?? []), ...status.fields] };
    this.init.toPolicy({ kind: "status.heard", from, message }, now);
    return true;
  }

  private deliverMessages(from: string, inbox: Inbox, now: Instant): void {
    const [first, ...others] = inbox.announced;
    inbox.message.want(first?.version, now.nowMs);
    this.fetching.add(from);
    if (first?.version !== inbox.message.version) return;
    inbox.announced = others;
    const sent = this.messageIn(inbox.message);
    const envelope = first.envelope.fields.filter(({ name }) => name !== "t" && name !== VERSION_FIELD);
    if (sent !== undefined) {
      const message = { fields: [...sent.fields, ...envelope] };
      this.init.toPolicy({ kind: "message.delivered", from, message }, now);
    }
    this.deliverMessages(from, inbox, now);
  }

  private textOf(message: Message): string | undefined {
    const known = this.#last?.message.fields ?? [];
    const isSame = message.fields.every(
      ({ name, value }, at) => known[at]?.name === name && known[at].value === value,
    );
    if (this.#last === undefined || !isSame || known.length !== message.fields.length)
      this.#last = { message, text: textOf(message) };
    return this.#last.text;
  }

  private messageIn(download: Download): Message | undefined {
    const { version, text } = download;
    const cached = this.#fields.get(download);
    const of = cached?.version === version ? cached.of : messageIn(text);
    this.#fields.set(download, { version, of });
    return of;
  }

  private sendPieces(
    series: Series,
    request: Omit<Request, "turn">,
    to: string | undefined,
    now: Instant,
  ): readonly Piece[] {
    const pieces = this.sources[series].pieces(request, now.nowMs);
    for (const piece of pieces) this.pass(pieceMessage(series, piece), to, now);
    return pieces;
  }

  private pass(message: Message, to: string | undefined, now: Instant): void {
    this.init.toMembership({ kind: "message.send", message, ...(to !== undefined && { to }) }, now);
  }

  private inboxOf(from: string): Inbox {
    const inbox = this.inboxes.get(from) ?? {
      report: new Download(),
      message: new Download(),
      status: undefined,
      incomplete: undefined,
      announced: [],
      turns: { report: -1, message: -1 },
    };
    this.inboxes.set(from, inbox);
    return inbox;
  }

  private lost(node: string): void {
    this.init.event(newEvent("messages.lost", { node, lost: 1 }));
  }
}

function adviceFor(node: string): string {
  return `check that packets of 1200 bytes pass in both directions: ping -M do -s 1200 ${node}`;
}

function deadlineOf(inbox: Inbox | undefined): number {
  return Math.min(inbox?.report.deadline() ?? Infinity, inbox?.message.deadline() ?? Infinity);
}

function lengthOf(fields: Message["fields"]): number {
  return fields.reduce(
    (sum, { name, type, value }) => sum + name.length + (type === "string" ? value.length : 0),
    0,
  );
}
