// The states of all nodes as this node knows them: whether each is alive, the links over which it is heard, and the frames that have arrived.
import type {
  LinkState,
  LinkView,
  MembershipInit,
  MembershipOutput,
  Message,
  NodeState,
  NodeView,
} from "@systole/sdk";
import { type Condition, type Rumour, writeRumour } from "./rumours.js";
import type { Suspicion } from "./suspicion.js";

/** Random attempts to find a suitable node. They are enough because most nodes are alive. */
const PICK_ATTEMPTS = 16;

/** All nodes of the cluster. Reports each change of state once. */
export class Members {
  readonly own: Member;
  /** All other nodes, in the order of the configuration. */
  readonly peers: readonly Member[];
  readonly suspects = new Set<Member>();
  private readonly byName: ReadonlyMap<string, Member>;
  private living = 0;
  private unheard: number;

  constructor(
    private readonly init: MembershipInit,
    private readonly random: SeededRandom,
    private readonly emit: (output: MembershipOutput) => void,
    /** Called when the rumour about a node changes. */
    private readonly onChange: (member: Member) => void,
  ) {
    const links = [...new Set(init.media)];
    const member = (name: string) => new Member(name, new LinkWatch(links, init.timings.deadMs));
    this.own = member(init.self);
    this.peers = init.nodes.filter((name) => name !== init.self).map(member);
    this.byName = new Map(this.peers.map((peer) => [peer.name, peer]));
    this.unheard = this.peers.length;
  }

  /** Number of peers that are alive. */
  get liveCount(): number {
    return this.living;
  }

  /** Number of peers that were neither heard nor declared dead since the start. */
  get unheardCount(): number {
    return this.unheard;
  }

  /** Number of dead peers. */
  get deadCount(): number {
    return this.peers.length - this.living - this.unheard;
  }

  find(name: string): Member | undefined {
    return this.byName.get(name);
  }

  /** Call this when the rumour about a node has changed. */
  markChanged(member: Member): void {
    this.onChange(member);
  }

  change(member: Member, to: NodeState, reason: string): void {
    const from = member.state;
    const wasLive = member.isLive();
    member.state = to;
    member.reason = reason;
    if (member !== this.own) {
      this.living += Number(member.isLive()) - Number(wasLive);
      if (from === "init") this.unheard -= 1;
    }
    this.emit({ kind: "node.changed", node: member.name, from, to, reason });
    this.onChange(member);
  }

  linkChanged(member: Member, link: string, to: "up" | "dead"): void {
    this.emit({ kind: "link.changed", node: member.name, link, to });
  }

  /** Counts a sign of life against the other links of that node. `link`: undefined if it came through a helper. */
  heardOver(member: Member, link: string | undefined, nowMs: number): void {
    for (const silent of member.links.compare(link, nowMs)) this.linkChanged(member, silent, "dead");
  }

  /** Returns a random peer for which `fits` is true. May miss one if few peers fit. */
  pickOne(fits: (member: Member) => boolean): Member | undefined {
    for (let attempt = 0; attempt < PICK_ATTEMPTS; attempt += 1) {
      const member = this.random.pick(this.peers);
      if (member !== undefined && fits(member)) return member;
    }
    return this.peers.length <= PICK_ATTEMPTS ? this.peers.find(fits) : undefined;
  }

  /** Returns up to `count` different random peers for which `fits` is true. */
  pickSome(count: number, fits: (member: Member) => boolean): readonly Member[] {
    const chosen = new Set<Member>();
    for (let left = count; left > 0; left -= 1) {
      const member = this.pickOne((one) => !chosen.has(one) && fits(one));
      if (member === undefined) break;
      chosen.add(member);
    }
    return [...chosen];
  }

  /** `heardAtMs` returns when a peer was last heard, directly or by rumours. */
  view(heardAtMs: (member: Member) => number | undefined): readonly NodeView[] {
    const { uuid } = this.init;
    const ownLinks = this.own.links.view().map(({ name }) => {
      const isHeard = this.peers.some((peer) => peer.links.up().includes(name));
      return { name, state: isHeard ? ("up" as const) : ("dead" as const) };
    });
    const own = { ...viewOf(this.own, undefined), links: ownLinks, uuid };
    return [own, ...this.peers.map((peer) => viewOf(peer, heardAtMs(peer)))];
  }
}

function viewOf(member: Member, heardAtMs: number | undefined): NodeView {
  const { name, state, reason, generation, links } = member;
  const dialect = generation === 0 ? "unknown" : "systole";
  return { name, kind: "normal", state, reason, generation, dialect, links: links.view(), heardAtMs };
}

/** One node of the cluster, or this node itself. */
export class Member {
  state: NodeState = "init";
  reason = "not heard yet";
  generation = 0;
  incarnation = 0;
  /** Set while the node is suspected. */
  suspicion: Suspicion | undefined;
  /** Other nodes report this node as dead, and its own probe is still to come. */
  reportedDead = false;
  /** When its last answer arrived. */
  answeredAtMs: number | undefined;
  /** When the node last counted as heard before it died. */
  aliveUntilMs: number | undefined;
  /** Version of the fields that the node publishes, as far as this node has received them. */
  version = 0;
  published: Message | undefined;
  /** Number of the last policy message of the node that this node has received. */
  notes = 0;
  frames = new FrameWindow();

  /** A cache of the node's rumour as text. */
  private cachedText: string | undefined;

  constructor(
    readonly name: string,
    readonly links: LinkWatch,
  ) {}

  isLive(): boolean {
    return this.state === "up" || this.state === "active";
  }

  /** Deletes the data of the node's previous daemon, because the node has restarted. */
  restart(generation: number, notes: number): void {
    this.generation = generation;
    this.frames = new FrameWindow();
    this.links.restart();
    this.version = 0;
    this.published = undefined;
    this.notes = notes;
  }

  condition(): Condition {
    if (this.state === "up" || this.state === "active") return this.state;
    return this.reason === "stopped" ? "left" : "dead";
  }

  rumourText(): string {
    return (this.cachedText ??= writeRumour(this.rumour()));
  }

  /** Call this when data has changed that the node's rumour contains. */
  clearText(): void {
    this.cachedText = undefined;
  }

  rumour(): Rumour {
    const { name, generation, incarnation, version, notes, suspicion } = this;
    const accusers = suspicion?.by() ?? [];
    return { name, generation, incarnation, condition: this.condition(), version, notes, accusers };
  }
}

interface Link {
  state: LinkState;
  /** Highest frame number received over this link. A frame that is repeated does not prove that the link works. */
  sequence: number;
  /** Number of frames that arrived only over other links, and when the first of them arrived. */
  missed: number;
  missedSinceMs: number;
}

/** A link is dead only after this many missed frames, because a working link can lose some. */
const FEWEST_MISSED = 3;

/** The links over which one node is heard. A node sends each frame over all links, so a link that is silent while others deliver is dead. */
class LinkWatch {
  private readonly links: ReadonlyMap<string, Link>;

  constructor(
    names: readonly string[],
    private readonly deadMs: number,
  ) {
    this.links = new Map(
      names.map((name) => [name, { state: "dead", sequence: 0, missed: 0, missedSinceMs: 0 }]),
    );
  }

  /** Records a frame. Returns true if the link was dead until now. */
  heard(name: string, sequence: number): boolean {
    const link = this.links.get(name);
    if (link === undefined || sequence <= link.sequence) return false;
    link.sequence = sequence;
    link.missed = 0;
    const cameUp = link.state === "dead";
    link.state = "up";
    return cameUp;
  }

  /** Records that a new frame arrived over `name`. Returns other links that are dead now, because they have carried nothing for `deadMs`. */
  compare(name: string | undefined, nowMs: number): readonly string[] {
    const silent: string[] = [];
    for (const [other, link] of this.links) {
      if (other === name || link.state === "dead") continue;
      if (link.missed === 0) link.missedSinceMs = nowMs;
      link.missed += 1;
      if (link.missed < FEWEST_MISSED || nowMs - link.missedSinceMs < this.deadMs) continue;
      link.state = "dead";
      silent.push(other);
    }
    return silent;
  }

  /** Marks a link as dead. Returns whether it was up. */
  drop(name: string): boolean {
    const link = this.links.get(name);
    if (link === undefined || link.state === "dead") return false;
    link.state = "dead";
    return true;
  }

  /** The node has restarted, and numbers its frames from the beginning. */
  restart(): void {
    for (const link of this.links.values()) link.sequence = 0;
  }

  up(): readonly string[] {
    return [...this.links].filter(([, { state }]) => state === "up").map(([name]) => name);
  }

  view(): readonly LinkView[] {
    return [...this.links].map(([name, { state }]) => ({ name, state }));
  }
}

/** Number of recent frames that are remembered: one for each bit of a JavaScript integer. Frames may overtake each other by less than that. */
const WINDOW = 32;

/** Remembers which frames of a node have arrived. Each frame arrives once over every link, and an attacker may replay old ones. */
class FrameWindow {
  private highest = 0;
  private recent = 0;

  /** Returns false if the frame has arrived before, or is too old to know. */
  take(sequence: number): boolean {
    const ahead = sequence - this.highest;
    if (ahead > 0) {
      this.recent = (ahead < WINDOW ? this.recent << ahead : 0) | 1;
      this.highest = sequence;
      return true;
    }
    if (-ahead >= WINDOW) return false;
    const bit = 1 << -ahead;
    if ((this.recent & bit) !== 0) return false;
    this.recent |= bit;
    return true;
  }
}

/** Random numbers from a seed (Mulberry32). The same seed repeats the same run. */
export class SeededRandom {
  private state: number;

  constructor(seed: number) {
    this.state = seed >>> 0;
  }

  /** Returns a number in [0, 1). */
  next(): number {
    this.state = (this.state + 0x6d2b79f5) >>> 0;
    let mixed = this.state;
    mixed = Math.imul(mixed ^ (mixed >>> 15), mixed | 1);
    mixed ^= mixed + Math.imul(mixed ^ (mixed >>> 7), mixed | 61);
    return ((mixed ^ (mixed >>> 14)) >>> 0) / 4_294_967_296;
  }

  /** Returns undefined if there are no items. */
  pick<Item>(items: readonly Item[]): Item | undefined {
    return items[Math.floor(this.next() * items.length)];
  }

  shuffled<Item>(items: readonly Item[]): Item[] {
    const order = [...items];
    for (let last = order.length - 1; last > 0; last -= 1) {
      const other = Math.floor(this.next() * (last + 1));
      const [one, two] = [order[last], order[other]];
      if (one === undefined || two === undefined) continue;
      order[last] = two;
      order[other] = one;
    }
    return order;
  }
}
