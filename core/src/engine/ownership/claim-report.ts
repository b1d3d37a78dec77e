// Claims and the report that carries them. A claim says which node owns a group. Nodes merge claims by taking the highest one, so they agree in the
// end even if messages are lost, repeated or reordered.
import { byteJson, type ByteString } from "../../message/index.js";
import {
  type GroupCause,
  isRecord,
  type Message,
  parsedJson,
  type RunState,
  textField,
  withoutSecrets,
} from "../../ports/index.js";
import { LIMITS } from "../limits.js";
import { isAmong } from "../lookups.js";
import { isCount, textsIn } from "../read-json.js";
import type { Reason } from "../reason.js";

/** `owner` is undefined for a group that was never claimed (epoch 0), and when a claim says that no node may run the group. */
export interface Claim {
  readonly epoch: number;
  readonly owner: string | undefined;
}

export const UNCLAIMED: Claim = { epoch: 0, owner: undefined };

/**
 * The total order of claims on one group. The higher epoch wins; for equal epochs the home node, then the name that sorts first. Positive when `left`
 * wins, 0 when both are the same claim.
 */
export function compareClaims(left: Claim, right: Claim, home: string): number {
  if (left.epoch !== right.epoch) return left.epoch - right.epoch;
  if (left.owner === right.owner) return 0;
  if (left.owner === home) return 1;
  if (right.owner === home) return -1;
  return (left.owner ?? "") < (right.owner ?? "") ? 1 : -1;
}

export function sameClaim(left: Claim, right: Claim): boolean {
  return left.epoch === right.epoch && left.owner === right.owner;
}

/** The field that holds the node's whole state, as a line of JSON. */
export const REPORT_FIELD = "systole";
const REPORT_VERSION = 1;
/** Tells the brief form from a whole report. */
const BRIEF_VERSION = 2;

export interface GroupReport {
  readonly claim: Claim;
  /** State of the group on the reporting node. */
  readonly state: RunState;
  /** The last start on the reporting node failed. */
  readonly failed: boolean;
  /** The group has failed on the reporting node as often as `migrationThreshold` allows. */
  readonly exhausted: boolean;
  /** The group must stay stopped on every node until there is a higher claim. */
  readonly down: boolean;
  /** The reporting node has lost control of the group and asks to be fenced. */
  readonly fence: boolean;
  /** Failure counts of the resources on the reporting node, in the order of the group. */
  readonly failures: readonly number[];
  /** Why the claim was made. Undefined: left out, because the report would be too long. */
  readonly why: Reason | undefined;
  /** Why the group failed and what the node does about it, for people. */
  readonly reason?: string;
  /** Why the reporting node cannot serve the group. Absent: it can. */
  readonly obstacle?: string;
  /** Clients get answers from the reporting node although the group is not `started` there. Unlike `NodeReport.serves`, no decision depends on it. */
  readonly answers?: true;
  /** The group waits on the reporting node for a service that was stopped on purpose. No decision depends on it. */
  readonly paused?: true;
  /** The reporting node is the warm standby of a group with `warm`. No decision depends on it. */
  readonly warm?: "started" | "failed";
  /** The reporting node could take the group over early. Only the forecast depends on it. */
  readonly early?: true;
}

export interface NodeReport {
  /** The node can take groups: it is active and not leaving. */
  readonly ready: boolean;
  /** Number of ping nodes that answer it. */
  readonly pings: number;
  /** The node is isolated and has stopped its groups. */
  readonly alone?: boolean;
  /** Nodes that the reporting node does not reach. */
  readonly unheard?: readonly string[];
  /** Owners of stateless groups whose heartbeats are late at the reporting node. Absent: it runs 1.2, or is an arbiter. */
  readonly late?: readonly string[];
  /** Sent while another node is leaving: whether the quorum still answers this node once the other one is gone. */
  readonly quorum?: "answers" | "silent";
  /** Nodes to which this node has left all groups: it starts none before one of them reports that it can take groups. */
  readonly givesWayTo?: readonly string[];
  /** Groups that the reporting node has prepared to take over. */
  readonly prepared?: readonly string[];
  /** By group: the node that the reporting node invites to prepare it. */
  readonly moves?: ReadonlyMap<string, string>;
  /** Groups that serve users there although they are not `started`, so that their followers run on. */
  readonly serves?: readonly string[];
  /** The result of `relayedStops`. */
  readonly relayed?: readonly string[];
  readonly groups: ReadonlyMap<string, GroupReport>;
}

const NO_MOVES: ReadonlyMap<string, string> = new Map();
const STATES: readonly RunState[] = ["stopped", "starting", "started", "stopping", "failed", "unknown"];
const CAUSES: readonly GroupCause[] = [
  "first-start",
  "node-lost",
  "node-late",
  "node-restarted",
  "node-joining",
  "node-leaving",
  "node-mode",
  "failed",
  "operator",
  "cleanup",
  "failback",
  "pings",
  "partition-healed",
  "unheard",
  "start-order",
  "stop-order",
  "together",
  "apart",
  "placement",
  "isolation",
  "fencing",
  "elsewhere",
  "configuration",
  "protocol",
];
const LONGEST_REASON = 200;
/** An obstacle sets `exhausted` too, and `obstacleOnly` takes that back: 1.2 reads the flags this way. */
const FLAGS = {
  failed: 1,
  exhausted: 2,
  down: 4,
  fence: 8,
  obstacle: 16,
  obstacleOnly: 32,
  answers: 64,
  warm: 128,
  warmFailed: 256,
  early: 512,
  paused: 1024,
} as const;
const UNTOLD_OBSTACLE = "`systole status` on that node shows why";

/** The group runs on the reporting node, or is being started there. */
export function runsThere({ state }: GroupReport): boolean {
  return state === "started" || state === "starting";
}

/**
 * What a node passes on to owners that wait to start a group: which of the nodes that the owner does not reach have confirmed its claim and stopped the
 * group. `groups` is this node's own report, and names the claims. `reports` are those of its peers.
 */
export function relayedStops(
  groups: NodeReport["groups"],
  reports: ReadonlyMap<string, NodeReport>,
): readonly string[] {
  const relayed: string[] = [];
  for (const [key, { claim }] of groups) {
    const owner = reports.get(claim.owner ?? "");
    if (owner?.unheard === undefined || owner.groups.get(key)?.state !== "stopped") continue;
    for (const node of owner.unheard) {
      const there = reports.get(node)?.groups.get(key);
      if (there?.state === "stopped" && sameClaim(there.claim, claim)) relayed.push(`${node} ${key}`);
    }
  }
  return relayed;
}

/** The reporting node has heard that `node` has confirmed the claim and stopped the group. */
export function relaysStop(report: NodeReport, node: string, key: string, claim: Claim): boolean {
  const known = report.groups.get(key)?.claim;
  return known !== undefined && sameClaim(known, claim) && isAmong(`${node} ${key}`, report.relayed);
}

/** With very many groups the reasons are left out. */
export function encodeReport(report: NodeReport): ByteString {
  const text = encode(report, true);
  return text.length <= LIMITS.reportBytes ? text : encode(report, false);
}

/** What every status message says in place of the report: the nodes that this one does not reach, which may have to stop their groups in time. */
export function encodeBrief({ unheard = [] }: NodeReport): ByteString {
  const text = byteJson({ v: BRIEF_VERSION, unheard });
  return text.length <= LIMITS.briefBytes ? text : byteJson({ v: BRIEF_VERSION });
}

/** The names that `encodeBrief` has written. Undefined: the message has none. */
export function decodeUnheard(message: Message): readonly string[] | undefined {
  const text = textField(message, REPORT_FIELD) ?? "";
  const value = text.length > LIMITS.briefBytes ? undefined : parsedJson(text);
  const isBrief = isRecord(value) && value["v"] === BRIEF_VERSION && Array.isArray(value["unheard"]);
  return isBrief ? textsIn(value["unheard"]) : undefined;
}

/** Compared in every step, so field by field instead of as text. */
export function sameReport(one: NodeReport, other: NodeReport): boolean {
  if (one.ready !== other.ready || one.pings !== other.pings || one.alone !== other.alone) return false;
  if (one.quorum !== other.quorum || !sameItems(one.givesWayTo ?? [], other.givesWayTo ?? [])) return false;
  if (!sameItems(one.unheard ?? [], other.unheard ?? []) || one.groups.size !== other.groups.size)
    return false;
  if (!sameItems(one.prepared ?? [], other.prepared ?? []) || !sameMoves(one.moves, other.moves))
    return false;
  if (!sameItems(one.serves ?? [], other.serves ?? []) || !sameItems(one.late ?? [], other.late ?? []))
    return false;
  if (!sameItems(one.relayed ?? [], other.relayed ?? [])) return false;
  for (const [key, group] of one.groups) {
    const before = other.groups.get(key);
    if (before === undefined || !sameGroup(group, before)) return false;
  }
  return true;
}

function sameGroup(one: GroupReport, other: GroupReport): boolean {
  return (
    sameClaim(one.claim, other.claim) &&
    one.state === other.state &&
    flagsOf(one) === flagsOf(other) &&
    one.why?.text === other.why?.text &&
    one.reason === other.reason &&
    one.obstacle === other.obstacle &&
    sameItems(one.failures, other.failures)
  );
}

function sameMoves(one: NodeReport["moves"] = NO_MOVES, other: NodeReport["moves"] = NO_MOVES): boolean {
  return one.size === other.size && [...one].every(([group, to]) => other.get(group) === to);
}

function sameItems<Item>(one: readonly Item[], other: readonly Item[]): boolean {
  return one.length === other.length && one.every((item, index) => item === other[index]);
}

function encode(report: NodeReport, withReasons: boolean): ByteString {
  const groups = [...report.groups].map(([key, group]) => [
    key,
    group.claim.epoch,
    group.claim.owner ?? "",
    group.state,
    flagsOf(group),
    withReasons ? printable(group.why?.text ?? "") : "",
    withReasons ? printable(group.reason ?? "") : "",
    group.failures.some((count) => count > 0) ? group.failures : [],
    ...(withReasons ? detailsOf(group) : []),
  ]);
  const alone = report.alone === true ? { alone: true } : {};
  const { ready, pings, unheard = [], quorum, givesWayTo = [], prepared, moves = NO_MOVES } = report;
  const missing = unheard.length === 0 ? {} : { unheard };
  const left = givesWayTo.length === 0 ? {} : { givesWayTo };
  const next = moves.size === 0 ? {} : { moves: [...moves] };
  // JSON leaves out undefined fields.
  return byteJson({
    v: REPORT_VERSION,
    ready,
    pings,
    ...alone,
    ...missing,
    late: report.late,
    quorum,
    ...left,
    prepared,
    ...next,
    serves: report.serves,
    relayed: report.relayed?.length === 0 ? undefined : report.relayed,
    groups,
  });
}

function detailsOf({ why, obstacle }: GroupReport): readonly unknown[] {
  const cause = why === undefined ? [] : [why.cause, ...why.about];
  if (obstacle !== undefined) return [cause, printable(obstacle)];
  return why === undefined ? [] : [cause];
}

function flagsOf(group: GroupReport): number {
  const { failed, exhausted, down, fence, obstacle, obstacleOnly } = FLAGS;
  return (
    (group.obstacle === undefined ? 0 : obstacle | (group.exhausted ? 0 : exhausted | obstacleOnly)) |
    (group.answers === true ? FLAGS.answers : 0) |
    (group.warm === "started" ? FLAGS.warm : group.warm === "failed" ? FLAGS.warmFailed : 0) |
    (group.early === true ? FLAGS.early : 0) |
    (group.paused === true ? FLAGS.paused : 0) |
    (group.failed ? failed : 0) |
    (group.exhausted ? exhausted : 0) |
    (group.down ? down : 0) |
    (group.fence ? fence : 0)
  );
}

/** Undefined when the message has no report, or one of an unknown version or shape. */
export function decodeReport(message: Message): NodeReport | undefined {
  const text = textField(message, REPORT_FIELD);
  if (text === undefined || text.length > LIMITS.longestReportBytes) return undefined;
  const value = parsedJson(text);
  if (!isRecord(value) || value["v"] !== REPORT_VERSION || !Array.isArray(value["groups"])) return undefined;
  const groups = new Map<string, GroupReport>();
  for (const entry of value["groups"]) {
    const group = decodeGroup(entry);
    if (group === undefined) return undefined;
    groups.set(group[0], group[1]);
  }
  const pings = value["pings"];
  const alone = value["alone"] === true ? { alone: true } : {};
  const [unheard, givesWayTo] = [textsIn(value["unheard"]), textsIn(value["givesWayTo"])];
  return {
    ready: value["ready"] === true,
    pings: isCount(pings) ? pings : 0,
    ...alone,
    ...(unheard.length > 0 && { unheard }),
    ...(Array.isArray(value["late"]) && { late: textsIn(value["late"]) }),
    ...(value["quorum"] === "answers" && { quorum: "answers" as const }),
    ...(value["quorum"] === "silent" && { quorum: "silent" as const }),
    ...(givesWayTo.length > 0 && { givesWayTo }),
    ...(Array.isArray(value["prepared"]) && { prepared: textsIn(value["prepared"]) }),
    ...(Array.isArray(value["moves"]) && { moves: movesIn(value["moves"]) }),
    ...(Array.isArray(value["serves"]) && { serves: textsIn(value["serves"]) }),
    ...(Array.isArray(value["relayed"]) && { relayed: textsIn(value["relayed"]) }),
    groups,
  };
}

/** As `decodeReport`, but decodes a report only when it differs from the node's last one. */
export function reportReader(): (from: string, message: Message) => NodeReport | undefined {
  const known = new Map<
    string,
    { readonly text: string | undefined; readonly report: NodeReport | undefined }
  >();
  return (from, message) => {
    const text = textField(message, REPORT_FIELD);
    const last = known.get(from);
    if (last?.text === text) return last?.report;
    const report = decodeReport(message);
    known.set(from, { text, report });
    return report;
  };
}

function movesIn(entries: readonly unknown[]): ReadonlyMap<string, string> {
  return new Map(
    entries.flatMap((entry) => {
      const [group, to] = textsIn(entry);
      return group === undefined || to === undefined ? [] : [[group, to] as const];
    }),
  );
}

function decodeGroup(entry: unknown): readonly [string, GroupReport] | undefined {
  if (!Array.isArray(entry)) return undefined;
  const [key, epoch, owner, state, flags, why, reason, failures, cause, obstacle]: unknown[] = entry;
  if (typeof key !== "string" || !isCount(epoch) || typeof owner !== "string") return undefined;
  const known = STATES.find((candidate) => candidate === state);
  if (known === undefined || !isCount(flags)) return undefined;
  const [whyText = "", reasonText] = [why, reason].map((text) => (isText(text) ? text : ""));
  return [
    key,
    {
      claim: { epoch, owner: owner === "" ? undefined : owner },
      state: known,
      failed: (flags & FLAGS.failed) !== 0,
      exhausted: (flags & (FLAGS.exhausted | FLAGS.obstacleOnly)) === FLAGS.exhausted,
      down: (flags & FLAGS.down) !== 0,
      fence: (flags & FLAGS.fence) !== 0,
      failures: Array.isArray(failures) ? failures.filter(isCount) : [],
      why: whyText === "" ? undefined : reasonIn(whyText, cause),
      ...((flags & FLAGS.answers) !== 0 && { answers: true }),
      ...((flags & FLAGS.warm) !== 0 && { warm: "started" }),
      ...((flags & FLAGS.warmFailed) !== 0 && { warm: "failed" }),
      ...((flags & FLAGS.early) !== 0 && { early: true }),
      ...((flags & FLAGS.paused) !== 0 && { paused: true }),
      ...(reasonText !== "" && { reason: reasonText }),
      ...((flags & FLAGS.obstacle) !== 0 && {
        obstacle: isText(obstacle) ? withoutSecrets(obstacle) : UNTOLD_OBSTACLE,
      }),
    },
  ];
}

/** Versions before 0.2 send only the sentence. */
function reasonIn(text: string, sent: unknown): Reason {
  const [code, ...about] = textsIn(sent);
  const cause = CAUSES.find((known) => known === code) ?? "placement";
  return { cause, about, text };
}

/** Another node shows the text as a part of one line. */
function printable(text: string): string {
  return text.replaceAll(/[\p{Cc}\p{Zl}\p{Zp}]/gu, " ").slice(0, LONGEST_REASON);
}

function isText(value: unknown): value is string {
  return typeof value === "string";
}
