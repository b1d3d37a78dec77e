// One node's part in consensus: it votes, accepts, fetches what it has missed, and campaigns when it is told to. Nodes publish their reports in their
// status, which membership repeats, so the only messages are proposals and requests for them.
import { type Message, type PolicyOutput, parsedJson, textField, textMessage } from "../../ports/index.js";
import { RECORD_LIMITS } from "../limits.js";
import { asciiJson, ifValid, type Read } from "../read-json.js";
import { Fetches } from "./fetches.js";
import { proposalOf } from "./read-voter.js";
import {
  accept,
  campaign,
  type Candidate,
  castVote,
  commit,
  compare,
  learn,
  mayPropose,
  newVoter,
  type Position,
  type Proposal,
  type Report,
  reportOf,
  type Voter,
} from "./rules.js";
import { type WitnessAnswer, type WitnessCall, WitnessCalls, type WitnessState } from "./witnesses.js";

export const CONSENSUS_MESSAGE = "systole_consensus";

export interface ReplicaInit<Value> {
  readonly witnesses: readonly string[];
  readonly read: Read<Value>;
  readonly emit: (output: PolicyOutput) => void;
}

/** The state that a node publishes. */
export interface ReplicaStatus {
  /** Undefined: it has no voter on its disk. */
  readonly report?: Report | undefined;
  /** The last commit that it knows of, which may not be on its disk yet. */
  readonly committed?: Position | undefined;
}

export class Replica<Value> {
  /** In memory. Its id is empty until the owner has restored or named it. */
  voter: Voter<Value> = newVoter("");
  /** The voter as it is on the disk. */
  saved: Report | undefined;
  readonly witnesses: WitnessCalls;
  private readonly fetches = new Fetches();
  private peers: readonly Report[] = [];
  /** A proposal of an earlier term that this voter has missed. */
  private fetched: Proposal<Value> | undefined;
  private campaignTerm: number | undefined;
  private campaignAtMs = -Infinity;
  private campaignWaits = false;

  constructor(private readonly init: ReplicaInit<Value>) {
    this.witnesses = new WitnessCalls({ names: init.witnesses, emit: init.emit });
  }

  /** Of this node, the peers that it hears, and the witnesses that answer. */
  reports(): readonly Report[] {
    return [...(this.saved ? [this.saved] : []), ...this.peers, ...this.witnesses.reports()];
  }

  candidate(): Candidate<Value> {
    return { voter: this.voter, campaignTerm: this.campaignTerm, reports: this.reports() };
  }

  /** The voter as it would be after a campaign. */
  prospect(): Voter<Value> {
    return this.hasFetched() ? campaign(this.voter, this.fetched) : this.voter;
  }

  /** This node has committed a proposal in its present term, and has no other under way. */
  leads(): boolean {
    return this.voter.accepted?.term === this.voter.term && mayPropose(this.candidate());
  }

  delivered(from: string, message: Message): void {
    const [wanted, kind] = [textField(message, "fetch"), textField(message, "is")];
    if (wanted === "accepted" || wanted === "committed") return this.send(wanted, from);
    if (kind === "accepted" || kind === "committed")
      this.take(kind, parsedJson(textField(message, "proposal") ?? ""));
  }

  witnessAnswered(id: number, answer: WitnessAnswer, nowMs: number): void {
    const seen = "failure" in answer ? { failure: answer } : { report: reportOf(answer.voter) };
    if (answer.checked !== undefined) return this.witnesses.checked(answer.checked, seen);
    this.witnesses.answered(id, seen, nowMs);
    if ("failure" in answer) return;
    for (const kind of ["committed", "accepted"] as const)
      if (compare(answer.voter[kind], this.voter[kind]) > 0) this.take(kind, answer.voter[kind]);
  }

  /** Draws the conclusions from what the peers publish. `mayLead`: proposals of earlier terms are fetched too. */
  hear(peers: ReadonlyMap<string, ReplicaStatus>, mayLead: boolean, nowMs: number): void {
    this.campaignWaits = false;
    const statuses = [...peers.values()];
    this.peers = statuses.flatMap(({ report }) => report ?? []);
    const reports = this.reports();
    let voter = reports.reduce(castVote, this.voter);
    // A proposal can overtake the status that begins its term.
    if (this.fetched !== undefined) voter = accept(voter, this.fetched);
    const { accepted } = voter;
    const isKnown =
      accepted !== undefined && statuses.some(({ committed }) => compare(committed, accepted) === 0);
    this.voter = isKnown ? learn(voter, accepted) : commit(voter, reports);
    if (!this.hasFetched()) this.fetched = undefined;
    this.fetch(peers, mayLead, nowMs);
  }

  /** Begins a term, unless this node has begun one in which it can still get every vote. */
  campaign(nowMs: number): void {
    const { id, term, accepted } = this.voter;
    const hasLost = accepted?.term === term && accepted.leader !== id;
    const isSplit = hasLost || this.reports().some((one) => one.term === term && one.vote !== id);
    if (this.campaignTerm === term && !isSplit && !this.hasFetched()) return;
    this.campaignWaits = nowMs < this.campaignAtMs;
    if (this.campaignWaits) return;
    this.campaignAtMs = nowMs + RECORD_LIMITS.retryMs;
    this.voter = campaign(this.voter, this.fetched);
    this.campaignTerm = this.voter.term;
  }

  /** Takes the result of `propose` or `found`. Returns whether there is a new proposal. */
  publish(voter: Voter<Value>): boolean {
    if (voter === this.voter) return false;
    this.voter = voter;
    this.send("accepted");
    return true;
  }

  /** The call that a witness needs. It gets values only while it is a voter. */
  callTo({ report }: WitnessState): WitnessCall<Value> {
    const { term, accepted, committed } = this.voter;
    if (report === undefined) return {};
    const votes = report.id in { ...accepted?.voters, ...accepted?.formerVoters };
    return {
      report: this.campaignTerm === term ? this.saved : undefined,
      ...(votes && { accepted, committed }),
    };
  }

  deadline(): number {
    return Math.min(
      this.fetches.dueMs,
      this.witnesses.dueMs,
      this.campaignWaits ? this.campaignAtMs : Infinity,
    );
  }

  private hasFetched(): boolean {
    return compare(this.fetched, this.voter.accepted) > 0;
  }

  private fetch(peers: ReadonlyMap<string, ReplicaStatus>, mayLead: boolean, nowMs: number): void {
    const { voter, fetched = voter.accepted } = this;
    const sources = [...peers].flatMap(([to, { report, committed }]) => {
      if (compare(committed, voter.committed) > 0) return [{ to, fetch: "committed" }];
      const isUseful = mayLead || report?.accepted.term === voter.term;
      return isUseful && compare(report?.accepted, fetched) > 0 ? [{ to, fetch: "accepted" }] : [];
    });
    const source = this.fetches.next(sources, nowMs);
    if (source === undefined) return;
    const message = textMessage({ t: CONSENSUS_MESSAGE, fetch: source.fetch });
    this.init.emit({ kind: "message.send", message, to: source.to });
  }

  private take(kind: "accepted" | "committed", written: unknown): void {
    const proposal = ifValid(proposalOf(this.init.read), written);
    if (proposal === undefined) return;
    if (kind === "committed") this.voter = learn(this.voter, proposal);
    else if (compare(proposal, this.fetched) > 0) this.fetched = proposal;
  }

  private send(kind: "accepted" | "committed", to?: string): void {
    const proposal = this.voter[kind];
    if (proposal === undefined) return;
    const message = textMessage({ t: CONSENSUS_MESSAGE, is: kind, proposal: textOf(proposal) });
    this.init.emit({ kind: "message.send", message, ...(to !== undefined && { to }) });
  }
}

const texts = new WeakMap<Proposal<unknown>, string>();
const textOf = (proposal: Proposal<unknown>): string => texts.getOrInsertComputed(proposal, asciiJson);
