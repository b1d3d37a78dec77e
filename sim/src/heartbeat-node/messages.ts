// Sends and receives messages as heartbeat does: control fields, acknowledgements, requests for missing messages, and the refusal of messages that a
// node sent before its last restart.
import { binaryField, type Field, type Message, textField, sameBytes } from "@systole/core/ports";
import { declareDead } from "./group-ownership.js";
import { type Daemon, isLeaving, type Peer, emitEvent } from "./heartbeat-process.js";
import { HEARTBEAT_LIMITS } from "./heartbeat-settings.js";

const UNKNOWN_UUID = new Uint8Array(16);
const LOAD = "0.00 0.00 0.00 1/100 1";

/** Messages whose type begins with `NS_` have no number. */
export function isNumbered(type: string): boolean {
  return !type.startsWith("NS_");
}

/** Adds the control fields in the order of captured packets: after the message's own fields the uuid of the receiver, then the sender. */
export function createMessage(daemon: Daemon, values: Readonly<Record<string, string>>): Message {
  const text = (name: string, value: string): Field => ({ name, type: "string", value });
  const bytes = (name: string, value: Uint8Array): Field => ({ name, type: "binary", value });
  const { init } = daemon;
  const fields = Object.entries(values).map(([name, value]) => text(name, value));
  const addressee = nodeNamed(daemon, values["dest"]);
  if (addressee !== undefined) fields.push(bytes("destuuid", addressee.uuid ?? UNKNOWN_UUID));
  fields.push(text("src", init.self), bytes("srcuuid", init.uuid));
  const numbered = isNumbered(values["t"] ?? "");
  if (numbered) fields.push(text("seq", (daemon.seq += 1).toString(16)));
  fields.push(text("hg", daemon.generation.toString(16)));
  fields.push(text("ts", Math.max(1, Math.floor(daemon.wallMs / 1000)).toString(16)));
  if (numbered) fields.push(text("ld", LOAD));
  fields.push(text("ttl", String((init.hopFudge ?? 1) + init.nodes.length)));
  return { fields };
}

/** Sends a message. `hear` handles this node's own copy first, so messages that it causes leave before this one, as in heartbeat. */
export function sendMessage(
  daemon: Daemon,
  values: Readonly<Record<string, string>>,
  hear: (message: Message) => void,
): void {
  const message = createMessage(daemon, values);
  if (isNumbered(values["t"] ?? "")) daemon.history.add(daemon.seq, message, daemon.nowMs);
  hear(message);
  daemon.effects.push({ kind: "frame.send", message });
}

export function sendStatus(daemon: Daemon): void {
  const dt = (daemon.init.timings.deadMs + daemon.extraDeadMs).toString(16);
  daemon.send({ t: "status", st: daemon.own.status, dt, protocol: "1" });
}

export function nodeNamed(daemon: Daemon, name: string | undefined): Peer | undefined {
  if (name === undefined) return undefined;
  const wanted = name.toLowerCase();
  return [daemon.own, ...daemon.others].find((peer) => peer.name.toLowerCase() === wanted);
}

/** Reads a hexadecimal number. Undefined: the field is missing or no such number. */
export function hexField(message: Message, name: string): number | undefined {
  return numberField(message, name, 16);
}

export function numberField(message: Message, name: string, base: 10 | 16): number | undefined {
  const text = textField(message, name);
  const digits = base === 16 ? /^[0-9a-f]{1,8}$/i : /^\d{1,10}$/;
  return text !== undefined && digits.test(text) ? Number.parseInt(text, base) : undefined;
}

export function heardAck(daemon: Daemon, peer: Peer, message: Message): void {
  const acked = hexField(message, "ackseq") ?? 0;
  if (acked > daemon.seq || acked <= peer.acknowledged) return;
  peer.acknowledged = acked;
  const living = [daemon.own, ...daemon.others].filter(({ status }) => status !== "dead");
  daemon.history.trim(Math.min(...living.map((node) => node.acknowledged)), daemon.nowMs);
}

export function heardResendRequest(daemon: Daemon, peer: Peer, message: Message): void {
  const first = numberField(message, "firstseq", 10);
  const last = numberField(message, "lastseq", 10);
  if (first === undefined || last === undefined) return;
  const end = Math.min(last, first + HEARTBEAT_LIMITS.resendsPerRequest - 1);
  for (let seq = first; seq <= end; seq += 1) {
    if (seq <= peer.acknowledged) continue;
    const again = daemon.history.resend(seq, daemon.nowMs);
    if (again.kind === "message") daemon.effects.push({ kind: "frame.send", message: again.message });
    if (again.kind === "refused")
      daemon.send({
        t: "NS_nak_rexmit",
        firstseq: seq.toString(16),
        dest: peer.name,
        info: again.why,
      });
  }
}

/** Requests missing messages from living peers. */
export function requestMissing(daemon: Daemon): void {
  for (const peer of daemon.others) {
    if (peer.status !== "up" && peer.status !== "active") continue;
    for (const seq of peer.sequence.takeDue(daemon.nowMs))
      daemon.send({ t: "NS_rexmit", dest: peer.name, firstseq: String(seq), lastseq: String(seq) });
  }
}

/** A peer no longer has a requested message. All nodes receive this answer, not only the one that has requested the message. */
function heardResendRefusal(daemon: Daemon, peer: Peer, message: Message): void {
  const seq = hexField(message, "firstseq");
  if (seq !== undefined && peer.sequence.giveUp(seq))
    emitEvent(daemon, "message.lost", "error", { node: peer.name, seq });
}

/** Called for each new message to this node or to all nodes. */
type MessageHandler = (peer: Peer, type: string, message: Message) => void;

export function receiveFrame(daemon: Daemon, link: string, message: Message, handle: MessageHandler): void {
  const type = textField(message, "t");
  const peer = senderOf(daemon, message);
  if (type === undefined || textField(message, "src") === undefined || hexField(message, "ts") === undefined)
    return emitEvent(daemon, "message.incomplete", "error", { type });
  if (peer === undefined)
    return emitEvent(daemon, "node.unknown", "error", { node: textField(message, "src") });
  // This node has handled its own message before sending it.
  if (peer === daemon.own) return;
  peer.links.set(link, daemon.nowMs);
  receive(daemon, peer, type, message, handle);
}

export function receive(
  daemon: Daemon,
  peer: Peer,
  type: string,
  message: Message,
  handle: MessageHandler,
): void {
  const seq = hexField(message, "seq");
  if (isNumbered(type)) {
    if (seq === undefined) return emitEvent(daemon, "message.incomplete", "error", { type });
    const origin = compareGeneration(daemon, peer, type, seq, message);
    if (origin === "stale") return;
    const reception = peer.sequence.receive(seq, daemon.nowMs, origin !== "same");
    if (!reception.accepted) return;
    if (reception.ack !== undefined)
      daemon.send({ t: "NS_ackmsg", dest: peer.name, ackseq: reception.ack.toString(16) });
  }
  peer.wasHeard = true;
  if (type === "status") heardStatus(daemon, peer, seq ?? 0, message);
  if (type === "NS_nak_rexmit") heardResendRefusal(daemon, peer, message);
  if (isForMe(daemon, message)) handle(peer, type, message);
}

/** Finds the sender by its uuid, otherwise by its name. If a known node has a new uuid, the new one is kept. */
function senderOf(daemon: Daemon, message: Message): Peer | undefined {
  const uuid = binaryField(message, "srcuuid");
  const all = [daemon.own, ...daemon.others];
  const known = uuid && all.find((peer) => peer.uuid !== undefined && sameBytes(peer.uuid, uuid));
  const peer = known ?? nodeNamed(daemon, textField(message, "src"));
  if (peer !== undefined && uuid !== undefined && peer !== daemon.own) peer.uuid = uuid;
  return peer;
}

function isForMe(daemon: Daemon, message: Message): boolean {
  const uuid = binaryField(message, "destuuid");
  if (uuid?.some((byte) => byte !== 0) === true) return sameBytes(uuid, daemon.init.uuid);
  const dest = textField(message, "dest");
  return dest === undefined || dest.toLowerCase() === daemon.init.self.toLowerCase();
}

/**
 * Compares a message with the known generation of its sender. `stale`: the sender has restarted since. `begins`: the first message after a restart,
 * or after the sender was declared dead; only a status message can be the first.
 */
function compareGeneration(
  daemon: Daemon,
  peer: Peer,
  type: string,
  seq: number,
  message: Message,
): "same" | "begins" | "stale" {
  const generation = hexField(message, "hg") ?? 0;
  if (generation < peer.generation) {
    emitEvent(daemon, "replay.dropped", "error", { node: peer.name, generation, known: peer.generation });
    return "stale";
  }
  if (type !== "status") return "same";
  if (generation > peer.generation) {
    if (peer.generation > 0) emitEvent(daemon, "node.restarted", "warn", { node: peer.name });
    peer.generation = generation;
    peer.sequence.forget();
    peer.acknowledged = 0;
    peer.statusAtMs = undefined;
    peer.statusSeq = 0;
    peer.hasReleasedAll = false;
    return "begins";
  }
  if (peer.status !== "dead" || generation === 0) return "same";
  if (seq <= peer.statusSeq) return "stale";
  partitionHealed(daemon, peer);
  return "begins";
}

/** A node that was declared dead is alive. Both nodes may have started all groups, so heartbeat restarts itself. */
function partitionHealed(daemon: Daemon, peer: Peer): void {
  emitEvent(daemon, "partition.healed", "error", { node: peer.name });
  if (isLeaving(daemon)) return;
  sendStatus(daemon);
  daemon.healedAtMs ??= daemon.nowMs;
}

function heardStatus(daemon: Daemon, peer: Peer, seq: number, message: Message): void {
  const { statusAtMs } = peer;
  peer.statusAtMs = daemon.nowMs;
  peer.statusSeq = Math.max(peer.statusSeq, seq);
  if (peer === daemon.own) return;
  const lateMs = daemon.nowMs - (statusAtMs ?? daemon.nowMs);
  if (lateMs > daemon.init.timings.deadMs) {
    emitEvent(daemon, "node.late", "error", { node: peer.name, lateMs });
    declareDead(daemon, peer);
    peer.wasHeard = true;
  } else if (lateMs > daemon.init.timings.warnMs) {
    emitEvent(daemon, "node.late", "warn", { node: peer.name, lateMs });
  }
  peer.deadAfterMs = hexField(message, "dt") ?? peer.deadAfterMs;
  const status = textField(message, "st");
  if (status !== "init" && status !== "up" && status !== "active" && status !== "dead") return;
  if (peer.status !== status) emitEvent(daemon, "node.status", "info", { node: peer.name, status });
  if (peer.status === "dead") peer.reason = "returned";
  peer.status = status;
}

/** Called with every poll. Declares nodes dead that were silent for too long. */
export function declareDeadNodes(daemon: Daemon): void {
  const { timings } = daemon.init;
  if (!daemon.hasHeardAll && daemon.nowMs - daemon.startedMs <= timings.initialDeadMs) return;
  for (const peer of daemon.others) {
    if (peer.status === "dead") continue;
    const silentMs = daemon.nowMs - (peer.statusAtMs ?? daemon.startedMs);
    if (silentMs > peer.deadAfterMs) declareDead(daemon, peer);
  }
}
