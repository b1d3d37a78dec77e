// A host that sends what this node refuses goes on doing so for months: usually it belongs to another cluster on the same network. That is one fact,
// not news with each packet. So each sender is reported once, with the likely cause, and after that once an hour with a count.
import type { EngineEvent, PeerUnreadable } from "../ports/index.js";
import type { ClusterModel } from "./cluster-model.js";

const REPEAT_MS = 3_600_000;
/** A sender that was silent for this long is reported again at once. */
const SILENCE_MS = 120_000;
/** @limit Messages: Senders of refused packets that the log tells apart. Further ones count as one, because their addresses may be forged. */
const MAX_SENDERS = 200;

const OTHER_PORT = "if it belongs to another cluster, give that cluster another port";
const ADVICE: Readonly<Record<string, string>> = {
  mismatch: `the sender has another key: ${OTHER_PORT}; if it is a node of this cluster, copy the key to it`,
  "unknown-key": `the sender uses a key that this node does not have: ${OTHER_PORT}; if it is a node of this cluster, compare the keys`,
  "not-for-us": `the sender does not have the public key of this node: ${OTHER_PORT}; otherwise copy the key to it`,
  "not-sealed": `the sender does not encrypt its packets: ${OTHER_PORT}; otherwise give it the same \`security\``,
  "not-a-frame": `the sender is another program, or it encrypts its packets and this node does not: ${OTHER_PORT}`,
  "message.foreign": `the sender has the key of this cluster and is not a node of it: add it, or give its own cluster another port and key`,
  "node.name-taken": `another machine has the name and the key of this node: rename it, or give its own cluster another port and key`,
};
const EVENTS: ReadonlySet<string> = new Set([
  "frame.refused",
  "message.foreign",
  "message.incomplete",
  "message.replayed",
  "node.name-taken",
]);

interface Sender {
  reportedAtMs: number;
  seenAtMs: number;
  /** Events since the last report. */
  times: number;
}

export class UnwelcomeSenders {
  private readonly senders = new Map<string, Sender>();
  /** By peer: when the engine was last told of a frame from its address. */
  private readonly toldAtMs = new Map<string, number>();

  /** The input for a frame that could not be opened, at most twice in a keepalive. Undefined: no peer is configured with the sender's address. */
  unreadable(from: string, reason: string, model: ClusterModel, nowMs: number): PeerUnreadable | undefined {
    const { self, nodeAddresses = {}, timings } = model;
    const host = from
      .replace(/:\d+$/, "")
      .replace(/^\[(.*)\]$/, "$1")
      .replace(/%.*/, "");
    const node = model.nodes.find((name) => name !== self && nodeAddresses[name]?.includes(host));
    if (node === undefined || nowMs < (this.toldAtMs.get(node) ?? -Infinity) + timings.keepaliveMs / 2)
      return undefined;
    this.toldAtMs.set(node, nowMs);
    return { kind: "peer.unreadable", node, reason, isCertain: false };
  }

  /** The event as it is to be reported. Undefined: it is only counted. Events of other kinds pass unchanged. */
  sift(event: EngineEvent, nowMs: number): EngineEvent | undefined {
    const { name, fields } = event;
    if (!EVENTS.has(name)) return event;
    const reason = String(fields["reason"] ?? name);
    // A sender has another port for each medium and at each start.
    const who = String(fields["from"] ?? fields["source"] ?? fields["node"]).replace(/:\d+$/, "");
    const sender = this.senderOf(`${reason} ${who}`, nowMs);
    const isDue = nowMs - sender.reportedAtMs >= REPEAT_MS || nowMs - sender.seenAtMs >= SILENCE_MS;
    sender.seenAtMs = nowMs;
    sender.times += 1;
    if (!isDue) return undefined;
    const { times } = sender;
    sender.reportedAtMs = nowMs;
    sender.times = 0;
    const advice = Object.hasOwn(ADVICE, reason) ? { advice: ADVICE[reason] } : {};
    return { ...event, fields: { ...fields, ...(times > 1 && { times }), ...advice } };
  }

  private senderOf(wanted: string, nowMs: number): Sender {
    const { senders } = this;
    const known = senders.get(wanted);
    if (known !== undefined) return known;
    for (const [key, { seenAtMs }] of senders) if (nowMs - seenAtMs >= SILENCE_MS) senders.delete(key);
    const key = senders.size < MAX_SENDERS ? wanted : "others";
    const sender = senders.get(key) ?? { reportedAtMs: -Infinity, seenAtMs: nowMs, times: 0 };
    senders.set(key, sender);
    return sender;
  }
}
