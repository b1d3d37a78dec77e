// Identifies the sender and the receiver of a message. Nodes are identified by name; two nodes with the same uuid are reported, because that is
// usually the result of a copied disk.
import { binaryField, type MembershipInit, type Message, textField, sameBytes } from "../../ports/index.js";
import { LIMITS } from "../limits.js";
import type { Outbox } from "./outbox.js";
import type { NodeRecord, Roster } from "./roster.js";

const UUID_BYTES = 16;

export interface IdentityContext {
  readonly init: MembershipInit;
  readonly roster: Roster;
  readonly outbox: Outbox;
  readonly troubles: Problems;
}

/**
 * Whether this node may send its uuid, which is optional. heartbeat takes two nodes with the same uuid for one that changes its name, and ignores
 * both; so a duplicate uuid is not sent while a peer runs heartbeat.
 */
export function maySendUuid(own: Uint8Array, roster: Roster): boolean {
  const isShared = roster.peers.some(({ uuid }) => uuid !== undefined && sameBytes(uuid, own));
  return !isShared || roster.peers.every(({ dialect }) => dialect !== "heartbeat");
}

/** Stores a peer's uuid, which is used to address messages to it, and reports a duplicate. Returns true when the uuid is new. */
export function noteUuid(node: NodeRecord, message: Message, context: IdentityContext): boolean {
  const { init, roster, outbox, troubles } = context;
  const said = binaryField(message, "srcuuid");
  const uuid = said?.length === UUID_BYTES ? said : node.uuid;
  if (uuid === undefined) return false;
  const isNew = node.uuid === undefined || !sameBytes(node.uuid, uuid);
  node.uuid = uuid;
  const twin = sameBytes(uuid, init.uuid)
    ? init.self
    : roster.peers.find((peer) => peer !== node && peer.uuid !== undefined && sameBytes(peer.uuid, uuid))
        ?.name;
  if (twin === undefined) return isNew;
  const sentence = `${node.name} and ${twin} have the same uuid, as after copying a disk; stop one of them, delete its files \`uuid\` (Systole) and \`hb_uuid\` (heartbeat), and start it again`;
  // The event does not depend on `isNew`: a node that starts from a copied disk has the uuid of its twin saved already.
  if (troubles.note(`uuid ${[node.name, twin].toSorted().join(" ")}`, sentence))
    outbox.event("node.uuid-copied", { node: node.name, uuidOf: twin });
  return isNew;
}

/** Broadcast and multicast return this node's own messages. Its name with another uuid belongs to another machine. */
export function heardOwnName(message: Message, link: string, context: IdentityContext): void {
  const { init, outbox, troubles } = context;
  const uuid = binaryField(message, "srcuuid");
  if (uuid === undefined || sameBytes(uuid, init.uuid)) return;
  const sentence = `another machine on ${link} uses the name ${init.self} too; rename one of the two`;
  troubles.note(`name ${init.self}`, sentence);
  outbox.event("node.name-taken", { link, node: init.self });
}

export function isAddressedTo(message: Message, init: MembershipInit): boolean {
  const destination = textField(message, "dest");
  if (destination !== undefined) return destination.toLowerCase() === init.self;
  const uuid = binaryField(message, "destuuid");
  return uuid === undefined || uuid.every((byte) => byte === 0) || sameBytes(uuid, init.uuid);
}

/**
 * Problems among the nodes that a person must solve. They are shown until they have not been seen for `LIMITS.troubleMs`, so that they can be found
 * without the log.
 */
export class Problems {
  private readonly seen = new Map<string, { sentence: string; atMs: number }>();
  private nowMs = Number.NEGATIVE_INFINITY;

  /** `key` identifies the problem. Returns true when it is new. */
  note(key: string, sentence: string): boolean {
    const isNew = !this.seen.has(key);
    if (isNew && this.seen.size >= LIMITS.troubles) return false;
    this.seen.set(key, { sentence, atMs: this.nowMs });
    return isNew;
  }

  /** Removes problems that have not been seen for a while. */
  advance(nowMs: number): void {
    this.nowMs = nowMs;
    for (const [key, { atMs }] of this.seen) if (nowMs - atMs > LIMITS.troubleMs) this.seen.delete(key);
  }

  end(key: string): void {
    this.seen.delete(key);
  }

  list(): readonly string[] {
    return [...this.seen.values()].map(({ sentence }) => sentence);
  }
}
