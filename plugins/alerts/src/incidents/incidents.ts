// Follows the incidents of a cluster on one node. All nodes observe; one of them, the reporter, writes the ledger and the messages.
//
// The reporter is the node that has written last, so a node that returns does not retell what it has missed. If that node is gone, or
// its receivers refuse it, the first of the others in the configuration takes over.
import type { Clock, Logger } from "@systole/sdk";
import {
  type ConfiguredCluster,
  type JournalEntry,
  type NodeStatus,
  type PeerAnswer,
  type ProblemTraits,
  typed,
} from "@systole/sdk/daemon";
import { isOfIncident } from "../message.js";
import { announce } from "./announce.js";
import { correlate, type Observation } from "./correlate.js";
import { Findings } from "./findings.js";
import { GroupChanges } from "./group-changes.js";
import { type Finding, type IncidentFields, isOpen, type Ledger, mergeLedgers } from "./ledger.js";
import { type Note, Peers } from "./peers.js";

/** A port of a switch may need this long before it forwards. */
const RECONNECT_MS = 45_000;
/** How long a new daemon waits for nodes that it has not reached yet. */
const START_MS = 60_000;

export interface IncidentHost {
  readonly clock: Pick<Clock, "nowMs" | "wallMs">;
  /** Writes to the journal, from which the receivers get the messages. */
  readonly log: Logger;
  model(): Pick<ConfiguredCluster, "name" | "self" | "nodes">;
  status(): NodeStatus;
  call(node: string, note: Note): Promise<PeerAnswer>;
  save(ledger: Ledger): void;
  hasOpenJob(): boolean;
  traitsOf(problem: string): ProblemTraits;
  /** Whether some interface has a link, also one that the cluster does not use. */
  hasNetwork(): boolean;
}

export class Incidents {
  private readonly findings: Findings;
  private readonly changes = new GroupChanges();
  private readonly peers: Peers;
  private found: readonly Finding[] = [];
  private readonly startedMs: number;
  /** Set while this node is cut off, and afterwards until it hears a peer or has had the time to. */
  private cutOff: { readonly lastMs: number; readonly hasNetwork: boolean } | undefined;
  /** Since the last step: the nodes that were lost, and whether this one was forbidden to serve. Each counts for a step, however short it was. */
  private readonly lost = new Set<string>();
  private wasApart = false;
  private isReady = false;
  private isReporter = false;

  constructor(
    private readonly host: IncidentHost,
    private ledger: Ledger,
  ) {
    this.startedMs = host.clock.nowMs();
    this.findings = new Findings(host);
    this.peers = new Peers(
      (node, note) => host.call(node, note),
      (note) => this.keep(mergeLedgers(this.ledger, note.ledger)),
    );
  }

  /** Call it with every entry of the journal. */
  take(entry: JournalEntry): void {
    this.findings.take(entry);
    this.changes.take(entry, this.host.clock.nowMs());
    const { name, fields } = typed(entry);
    if (name === "isolation.judged" && fields.serves === false) this.wasApart = true;
    if (name !== "node.changed") return;
    if (fields.to === "dead") this.lost.add(fields.node ?? "");
    this.peers.forget(fields.node ?? "");
    this.isReady = false;
  }

  /** Takes the note of a peer, and returns this node's. */
  exchange(from: string, note: Note): Note {
    // Without a write of this side, the ledger of a node that was apart would prevail, and blame the others.
    if (this.lost.has(from)) this.step();
    this.peers.take(from, note);
    return this.note();
  }

  /** Call it every second while something happens, and every few seconds otherwise. */
  step(): void {
    const { host, peers } = this;
    const [status, nowMs] = [host.status(), host.clock.nowMs()];
    const others = status.nodes.filter(({ name, kind }) => kind === "normal" && name !== status.node);
    const living = others.filter(({ state }) => state === "up" || state === "active");
    peers.use(living.filter(({ name }) => !this.lost.has(name)));
    this.found = this.findings.read(status, nowMs);
    // The status does not know the link of every medium, such as a broker.
    const isUnplugged = others.length > 0 && peers.size === 0 && !host.hasNetwork();
    if (status.health?.cutOff === true || isUnplugged)
      this.cutOff = { lastMs: nowMs, hasNetwork: host.hasNetwork() };
    else if (peers.size > 0 || nowMs - (this.cutOff?.lastMs ?? 0) > RECONNECT_MS) this.cutOff = undefined;
    const isStarting = nowMs - this.startedMs < START_MS && others.some(({ state }) => state === "init");
    // The daemon of a deleted node stays in this state, and must report nothing.
    const isJoining = status.nodes.some(({ name, state }) => name === status.node && state === "up");
    const isInformed = peers.areKnown && !isStarting && !isJoining;
    // A mail of a node without a network would arrive after its return, when the others have told the same.
    this.isReady = isInformed && this.cutOff?.hasNetwork !== false && !servesElsewhere(status);
    this.isReporter = isInformed && this.reporter() === status.node;
    if (this.isReporter) this.report(status);
    if (isInformed) this.findings.forget(this.ledger.incidents, nowMs);
    peers.share(this.note(), this.ledger.by === status.node, nowMs);
    this.lost.clear();
    this.wasApart = false;
  }

  /** Whether another message has replaced this one. Undefined: this node must hear its peers first. */
  isSuperseded({ name, node, fields }: JournalEntry): boolean | undefined {
    if (name === "incident.closed" || !isOfIncident(fields)) return false;
    if (!this.isReady) return undefined;
    const { told } = this.ledger.incidents.find(({ id }) => id === fields.incident) ?? {};
    return told?.by !== node || told.fields.number !== fields.number;
  }

  /** The last messages of the open incidents, if this node is the reporter. */
  get firing(): readonly IncidentFields[] {
    if (!this.isReporter || !this.isReady) return [];
    return this.ledger.incidents.filter(isOpen).flatMap(({ told }) => told?.fields ?? []);
  }

  private note(): Note {
    const findings = this.found.filter(({ node }) => node !== undefined);
    return {
      ledger: this.ledger,
      findings,
      changes: [...this.changes.afterOwnFailures(this.host.clock.nowMs())],
    };
  }

  private reporter(): string | undefined {
    const { self, nodes } = this.host.model();
    const notes = new Map([...this.peers.notes, [self, this.note()]]);
    const candidates = [this.ledger.by, ...nodes].filter((name) => notes.has(name));
    const isRefused = ({ id, state }: Finding): boolean =>
      state === "lasting" && id.startsWith("alerts-not-delivered");
    return candidates.find((name) => notes.get(name)?.findings.some(isRefused) === false) ?? candidates[0];
  }

  /** What all nodes that take part see. */
  private observation(status: NodeStatus): Observation {
    const { clock } = this.host;
    const { self, nodes } = this.host.model();
    const { notes } = this.peers;
    const own = this.changes.all(status, clock.nowMs());
    // A peer only knows better how long the same change took.
    const measured = [...notes.values()]
      .flatMap((note) => note.changes)
      .filter(({ group, to }) => !own.some((one) => one.group === group && one.to !== to));
    return {
      self,
      nowMs: clock.wallMs(),
      findings: [...this.found, ...[...notes.values()].flatMap((note) => note.findings)],
      unheard: nodes.filter((name) => name !== self && !notes.has(name)),
      changes: [...own, ...measured],
    };
  }

  private report(status: NodeStatus): void {
    const { log } = this.host;
    const seen = this.observation(status);
    const { self, nowMs, findings } = seen;
    const correlated = correlate(this.ledger.incidents, seen);
    const known = new Set(correlated.filter(isOpen).flatMap(({ faults }) => faults.map(({ id }) => id)));
    const isApart = this.wasApart || this.cutOff !== undefined || status.isolation?.serves === false;
    const isMoreLikely = findings.some(({ id, state }) => state === "young" && !known.has(id));
    const now = {
      self,
      nowMs,
      cluster: this.host.model().name,
      nodes: this.host.model().nodes,
      isSettled: status.stable && !isApart && !isMoreLikely,
      isOutageNear: findings.some(
        ({ isOutage, id, state }) => isOutage && state === "young" && !known.has(id),
      ),
      service: serviceOf(status, findings),
    };
    const results = correlated.map((one) => (this.isReady ? announce(one, now) : ([one] as const)));
    const incidents = results.map(([incident]) => incident);
    if (JSON.stringify(incidents) === JSON.stringify(this.ledger.incidents)) return;
    const versions = { ...this.ledger.versions, [self]: (this.ledger.versions[self] ?? 0) + 1 };
    this.keep({ versions, by: self, atMs: nowMs, isApart, incidents });
    for (const [, message] of results) {
      if (message === undefined) continue;
      const { name, fields } = message;
      log[name === "incident.closed" ? "info" : fields.severity === "critical" ? "error" : "warn"](
        name,
        fields,
      );
    }
  }

  private keep(ledger: Ledger): void {
    if (ledger === this.ledger) return;
    this.ledger = ledger;
    this.host.save(ledger);
  }
}

/** An outage that only the active node can see is not in the status of its peers. */
function serviceOf({ summary }: NodeStatus, findings: readonly Finding[]): string {
  const outage = summary?.state === "outage" ? undefined : findings.find(({ isOutage }) => isOutage);
  return outage?.title ?? outage?.text ?? summary?.text ?? "";
}

/** A witness has named the node that has its lease. That one lives, and knows better what is served. */
function servesElsewhere({ isolation }: NodeStatus): boolean {
  return (
    isolation?.quorum.some(({ answer, reason }) => answer === "denied" && reason !== undefined) === true &&
    !isolation.serves
  );
}
