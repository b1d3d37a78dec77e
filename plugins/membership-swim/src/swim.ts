// The membership protocol SWIM as a state machine without I/O. This file creates the parts of the protocol and passes each input to them. It is for large
// clusters: with heartbeat's membership each node receives a frame from every peer in every `keepalive`.
import {
  type Membership,
  type MembershipInit,
  type MembershipInput,
  type MembershipMachine,
  type MembershipOutput,
  type Message,
  type NodeView,
  SystoleError,
  textField,
} from "@systole/sdk";
import { readRumour, type Rumour } from "./rumours.js";
import { SeededRandom, type Member, Members } from "./members.js";
import { Fetches, SharedData } from "./message-relay.js";
import { Contacts, Prober } from "./failure-detector.js";
import { LIMITS } from "./swim-limits.js";
import { PingNodes } from "./ping-nodes.js";
import { type ReceivedFrame, Outbox, readFrame } from "./frames.js";
import { Health } from "./health.js";
import { NodeStates } from "./node-states.js";
import { Gossip } from "./gossip.js";
import { StateComparison } from "./state-comparison.js";

export interface SwimSettings {
  /** Number of nodes that try to reach a node which has not answered. */
  readonly helpers: number;
  /** Time that a node has to contradict if only one node accuses it, as a multiple of `deadMs`. */
  readonly patience: number;
}

/** Average number of nodes that probe a suspected node themselves. */
const CONFIRMERS = 4;

/** `create` throws `CONFIG_INVALID` if the cluster has too many nodes. */
export function swim(settings: SwimSettings): Membership {
  return {
    create(init) {
      const { length } = init.nodes;
      if (length <= LIMITS.nodes) return new Swim(init, settings);
      throw new SystoleError(
        "CONFIG_INVALID",
        `${length} nodes are too many: swim supports up to ${LIMITS.nodes}.`,
      );
    },
  };
}

class Swim implements MembershipMachine {
  private readonly random: SeededRandom;
  private readonly gossip: Gossip;
  private readonly outbox: Outbox;
  private readonly members: Members;
  private readonly health: Health;
  private readonly openProblems = new Problems();
  private readonly nodeStates: NodeStates;
  private readonly contacts: Contacts;
  private readonly prober: Prober;
  private readonly comparison: StateComparison;
  private readonly fetches: Fetches;
  private readonly sharedData: SharedData;
  private readonly rumourSender: RumourSender;
  private readonly pings: PingNodes;
  /** When this node joins even if it has not heard every node. Undefined before the first step. */
  private joinAtMs: number | undefined;
  private dueMs = Number.POSITIVE_INFINITY;
  private announcedStop = false;
  private left = false;

  constructor(
    private readonly init: MembershipInit,
    settings: SwimSettings,
  ) {
    const { timings, nodes, seed } = init;
    this.random = new SeededRandom(seed);
    this.gossip = new Gossip(nodes.length);
    this.outbox = new Outbox({ init, gossip: this.gossip, members: () => this.members });
    this.health = new Health(timings.keepaliveMs, timings.deadMs);
    const { random, gossip, outbox, health } = this;
    const onChange = (member: Member): void => {
      member.clearText();
      gossip.markChanged(member);
      this.comparison.changed(member);
    };
    const emit = (output: MembershipOutput): void => outbox.emit(output);
    this.members = new Members(init, random, emit, onChange);
    const { members } = this;
    this.comparison = new StateComparison(members, gossip, outbox, timings.keepaliveMs);
    this.fetches = new Fetches(outbox, health);
    this.sharedData = new SharedData(members, outbox, this.fetches);
    this.nodeStates = new NodeStates({
      init,
      members,
      outbox,
      health,
      patience: settings.patience,
      heardAtMs: (member) => this.contacts.heardAtMs(member),
      probeNext: (member) => this.prober.probeNext(member),
      confirmAccusation: (member) => {
        if (random.next() * members.liveCount < CONFIRMERS) this.prober.probeNext(member);
      },
      fetchNewer: (member, rumour, sender, nowMs) => this.fetches.compare(member, rumour, sender, nowMs),
      reportNameTaken: (by) => this.reportNameTaken(by),
    });
    const { nodeStates } = this;
    this.contacts = new Contacts(timings, members, outbox, (member) => nodeStates.deathAtMs(member));
    const sum = (): string => this.comparison.sum();
    const { contacts } = this;
    const { helpers } = settings;
    this.prober = new Prober({
      timings,
      members,
      outbox,
      random,
      health,
      contacts,
      nodeStates,
      helpers,
      sum,
    });
    this.rumourSender = new RumourSender(members, gossip, outbox, timings.keepaliveMs);
    this.pings = new PingNodes(init, outbox);
  }

  step(input: MembershipInput, nowMs: number, wallMs: number): readonly MembershipOutput[] {
    if (this.left) return [];
    this.begin(nowMs);
    this.allowForDelay(nowMs);
    this.handle(input, nowMs);
    if (!this.left) this.doWhatIsDue(nowMs, wallMs);
    this.dueMs = this.deadline();
    return this.outbox.drain();
  }

  deadline(): number {
    if (this.left) return Number.POSITIVE_INFINITY;
    const parts = [this.nodeStates, this.contacts, this.prober, this.fetches, this.rumourSender, this.pings];
    return Math.min(this.joinAtMs ?? 0, ...parts.map((part) => part.deadline()));
  }

  view(): readonly NodeView[] {
    return [...this.members.view((member) => this.contacts.heardAtMs(member)), ...this.pings.view()];
  }

  problems(): readonly string[] {
    return this.openProblems.list();
  }

  snapshot(): unknown {
    const nodes = this.members.peers.map((member) => member.rumour());
    return { version: 1, own: this.members.own.rumour(), nodes };
  }

  private begin(nowMs: number): void {
    if (this.joinAtMs !== undefined) return;
    this.joinAtMs = nowMs + this.init.timings.initialDeadMs;
    this.dueMs = nowMs;
    this.pings.begin(nowMs);
    this.members.own.restart(this.init.generation, 0);
    this.members.change(this.members.own, "up", "started");
    if (Object.keys(this.init.published).length > 0) this.sharedData.publish(this.init.published);
  }

  /** If this node itself was late, all peers get the same time in addition before they are suspected. */
  private allowForDelay(nowMs: number): void {
    const lateMs = nowMs - this.dueMs;
    const { keepaliveMs } = this.init.timings;
    if (lateMs > keepaliveMs / 2) this.health.worse();
    if (lateMs <= keepaliveMs) return;
    for (const part of [this.nodeStates, this.contacts, this.prober, this.pings]) part.postpone(lateMs);
    this.outbox.event("self.late", { lateMs: Math.round(lateMs) });
  }

  private handle(input: MembershipInput, nowMs: number): void {
    switch (input.kind) {
      case "tick":
        return;
      case "message.received":
        return this.received(input.link, input.message, nowMs);
      case "link.hinted": {
        const member = this.members.find(input.node);
        if (member === undefined || !member.links.drop(input.link)) return;
        this.members.linkChanged(member, input.link, "dead");
        return this.prober.probeNext(member);
      }
      case "message.send":
        // `shutdone` says that this node has stopped all groups. It goes with the last frames, because nothing can be fetched from this node
        // afterwards.
        if (textField(input.message, "t") === "shutdone") this.announcedStop = true;
        else this.sharedData.send(input.message, input.to);
        return;
      case "publish":
        return this.sharedData.publish(input.fields);
      case "nodes.edit": {
        const reason =
          "membership-swim takes its nodes from the configuration; change them there on all nodes, and restart";
        return this.outbox.emit({ kind: "nodes.edited", id: input.id, ok: false, reason });
      }
      case "leave":
        return this.leave();
    }
  }

  private doWhatIsDue(nowMs: number, wallMs: number): void {
    this.join(nowMs);
    this.prober.advance(nowMs, this.members.own.state !== "active");
    this.nodeStates.advance(nowMs);
    this.contacts.advance(nowMs);
    this.fetches.advance(nowMs);
    this.pings.advance(nowMs, wallMs);
    this.rumourSender.advance(nowMs);
  }

  /** Joins when every node has been heard, directly or by rumours, or when the time for it is over. */
  private join(nowMs: number): void {
    const { own, peers, unheardCount } = this.members;
    if (own.state === "active") return;
    const isLate = nowMs >= (this.joinAtMs ?? 0);
    if (!isLate && (unheardCount > 0 || this.pings.hasUnheard)) return;
    for (const member of peers) if (member.state === "init") this.nodeStates.declareDead(member, "silent");
    this.joinAtMs = Number.POSITIVE_INFINITY;
    own.incarnation += 1;
    this.members.change(own, "active", "joined");
  }

  private received(link: string, message: Message, nowMs: number): void {
    if (this.pings.heard(link, message, nowMs)) return;
    const frame = readFrame(message);
    if (frame === undefined) return this.reportForeign(link, message);
    const member = this.members.find(frame.from);
    if (frame.from === this.init.self && frame.generation !== this.init.generation)
      this.reportNameTaken(link);
    if (member === undefined) {
      if (frame.from !== this.init.self) this.reportForeign(link, message);
      return;
    }
    if (frame.generation < member.generation) return;
    this.heard(member, link, frame, nowMs);
  }

  private heard(member: Member, link: string, frame: ReceivedFrame, nowMs: number): void {
    const { members, init } = this;
    const rumours = this.newRumours(frame);
    const isForThisNode = frame.to === init.self;
    // The sender's own state comes first, because older data about the sender does not count after its restart.
    for (const rumour of rumours)
      if (rumour.name === member.name) this.nodeStates.learn(rumour, member.name, nowMs);
    if (frame.generation !== member.generation) return;
    if (member.links.heard(link, frame.sequence)) members.linkChanged(member, link, "up");
    if (!member.frames.take(frame.sequence)) return;
    members.heardOver(member, link, nowMs);
    if (!isForThisNode) return;
    if (member.isLive()) this.contacts.heard(member, frame.content, nowMs);
    for (const rumour of rumours)
      if (rumour.name !== member.name) this.nodeStates.learn(rumour, member.name, nowMs);
    const { content } = frame;
    this.prober.heard(member.name, content, nowMs);
    this.sharedData.heard(member.name, content, nowMs);
    if (content.kind === "compare") this.comparison.answer(member.name, content, this.random.next());
    else if (content.kind === "beliefs") this.comparison.sendNewer(member.name, content, rumours);
    else this.comparison.compareSum(member.name, content.sums, members.own.state !== "active", nowMs);
    if (content.kind === "ping") this.sharedData.deliverPublished(member);
  }

  /** Returns the rumours that are new to this node. Known ones, which are the majority, are not parsed. */
  private newRumours({ rumours, content }: ReceivedFrame): readonly Rumour[] {
    if (rumours === "") return [];
    return rumours.split(";").flatMap((text) => {
      const known = this.members.find(text.slice(0, text.indexOf(":")));
      // In a comparison all states of the other node matter, even those that are known here.
      return known?.rumourText() === text && content.kind !== "beliefs" ? [] : (readRumour(text) ?? []);
    });
  }

  private leave(): void {
    this.left = true;
    const { own } = this.members;
    if (!this.announcedStop) return;
    own.state = "dead";
    own.reason = "stopped";
    own.clearText();
    for (const { name } of this.members.pickSome(LIMITS.leaveNotices, (member) => member.isLive()))
      this.outbox.send(name, { kind: "tell" });
  }

  private reportForeign(link: string, message: Message): void {
    const source = textField(message, "src") ?? "an unknown node";
    const sentence =
      textField(message, "swim") === undefined
        ? `${source} uses another membership protocol on ${link}; set \`membership: swim\` on all nodes`
        : `${source} sends on ${link} with the key of this cluster and is not a node of it; add it to the configuration, or give its own cluster another port and key`;
    if (this.openProblems.note(source, sentence)) this.outbox.event("message.foreign", { link, source });
  }

  private reportNameTaken(by: string): void {
    const { self } = this.init;
    const sentence = `another machine uses the name ${self} too (reported by ${by}); rename one of the two`;
    if (this.openProblems.note(self, sentence)) this.outbox.event("node.name-taken", { node: self });
  }
}

/** How often fresh rumours are sent in each keepalive, and to how many nodes each time. */
const SENDS_PER_KEEPALIVE = 5;
const RECEIVERS = 2;

/** Sends fresh rumours to a few nodes between the probes, since the probes alone would spread them too slowly. */
class RumourSender {
  private nextAtMs = Number.NEGATIVE_INFINITY;

  constructor(
    private readonly members: Members,
    private readonly gossip: Gossip,
    private readonly outbox: Outbox,
    private readonly keepaliveMs: number,
  ) {}

  advance(nowMs: number): void {
    if (nowMs < this.nextAtMs || !this.gossip.hasFresh()) return;
    this.nextAtMs = nowMs + this.keepaliveMs / SENDS_PER_KEEPALIVE;
    const receivers = this.members.pickSome(RECEIVERS, (member) => member.isLive());
    for (const { name } of receivers) this.outbox.send(name, { kind: "tell" });
  }

  deadline(): number {
    return this.gossip.hasFresh() ? this.nextAtMs : Number.POSITIVE_INFINITY;
  }
}

/** Problems that an operator must solve: one sentence about each node. */
class Problems {
  private readonly sentences = new Map<string, string>();

  /** Returns whether the problem is new. */
  note(about: string, sentence: string): boolean {
    if (this.sentences.has(about) || this.sentences.size >= LIMITS.problems) return false;
    this.sentences.set(about, sentence);
    return true;
  }

  list(): readonly string[] {
    return [...this.sentences.values()];
  }
}
