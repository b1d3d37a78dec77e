// The list of nodes and its changes at run time. Operators add, delete, weight and locate nodes from any node; new nodes may join by themselves if
// that is allowed; a node that comes back gets the changes from a peer.
import {
  type MembershipInit,
  type Message,
  type NodeRequest,
  textField,
  textMessage,
} from "../../ports/index.js";
import { LIMITS } from "../limits.js";
import { type Instant, numberField, type Outbox } from "./outbox.js";
import { readSavedNodes, savedNodes } from "./saved-nodes.js";
import type { Roster } from "./roster.js";

export interface EditResult {
  readonly ok: boolean;
  readonly reason: string;
}

/** The message that tells a node that it was deleted. */
export const DELETED = "NS_systole_deleted";

export class NodeList {
  /** Names of deleted nodes, which are sent to nodes that come back. */
  private deleted: readonly string[] = [];
  /** Deleted nodes that are in the configuration again. A peer that has not read it yet must not delete them. */
  private readonly reinstated: readonly string[];
  /** Nodes that were removed from this node's configuration. A peer that still has them must not add them again. */
  private unconfigured: readonly string[] = [];
  /** Since when each deleted node is reachable again. */
  private readonly heardDeleted = new Map<string, number>();

  constructor(
    private readonly init: MembershipInit,
    private readonly roster: Roster,
    private readonly outbox: Outbox,
  ) {
    const saved = readSavedNodes(init.restored);
    const known = new Set([...roster.names(), ...init.pingNodes.map(({ name }) => name)]);
    // A configured node is a member, even if it was deleted before.
    this.deleted = saved.deleted.filter((name) => !known.has(name));
    this.reinstated = saved.deleted.filter((name) => known.has(name));
    const gone = saved.nodes.filter(({ name, configured }) => configured === true && !known.has(name));
    this.unconfigured = [...(saved.unconfigured ?? []), ...gone.map(({ name }) => name)]
      .filter((name) => !known.has(name))
      .slice(-LIMITS.deletedNodes);
    for (const { name, uuid, weight, site } of saved.nodes.filter((node) => !gone.includes(node))) {
      const isFull = roster.names().length >= LIMITS.nodes;
      if (!known.has(name) && isFull) continue;
      const node = name === init.self ? roster.own : (roster.find(name) ?? roster.add(name));
      if (node.kind === "ping") continue;
      if (node !== roster.own && uuid !== undefined) node.uuid = uuid;
      node.weight = weight;
      node.site = site;
    }
  }

  /** An operator on this node requests a change. It is refused, or applied and sent to the peers. */
  request(request: NodeRequest, now: Instant): EditResult {
    const lower = lowerCase(request);
    if (
      lower.kind === "delete" &&
      lower.nodes.length > 0 &&
      lower.nodes.every((name) => this.deleted.includes(name))
    )
      return { ok: true, reason: `nothing to do: ${lower.nodes.join(", ")} was deleted before` };
    const objection = objectionTo(lower, this.roster);
    const isDecided = lower.kind === "delete" && lower.isDecided === true;
    if (objection !== undefined && !isDecided) return { ok: false, reason: objection };
    this.apply(lower, this.init.self, now);
    if (objection === undefined) this.outbox.send(messageOf(lower), now);
    return { ok: true, reason: "done; the other nodes are informed" };
  }

  /** Handles a peer's message about the list of nodes. Returns false for other messages. */
  heard(type: string, from: string, message: Message, now: Instant): boolean {
    if (type === "reqnodes") {
      this.sendList(from, now);
      return true;
    }
    if (type !== "addnode" && type !== "delnode" && type !== "setweight" && type !== "setsite") return false;
    const request = requestOf(type, message);
    if (
      request?.kind === "delete" &&
      request.nodes.length > 0 &&
      request.nodes.every((name) => this.deleted.includes(name))
    )
      return true;
    const objection = request === undefined ? "the request is not valid" : objectionTo(request, this.roster);
    if (request !== undefined && objection === undefined) this.apply(request, from, now);
    else this.outbox.event("nodes.edit-refused", { by: from, type, reason: objection });
    return true;
  }

  /** Handles the answer to this node's request for the list. Returns false when the peers have deleted this node. */
  adopt(from: string, message: Message): boolean {
    const theirs = namesIn(message, "nodelist").filter((name) => !this.unconfigured.includes(name));
    const gone = namesIn(message, "delnodelist").filter(
      (name) => !theirs.includes(name) && !this.reinstated.includes(name),
    );
    if (gone.includes(this.init.self)) return false;
    const removed = gone.filter((name) => this.roster.find(name)?.isLive() === false);
    this.remove(removed);
    const missingThere = this.roster.names().filter((name) => !theirs.includes(name));
    const unknownHere = theirs.filter((name) => !this.roster.names().includes(name));
    if (missingThere.length > 0 || unknownHere.length > 0)
      this.outbox.event("nodes.differ", { peer: from, missingThere, unknownHere });
    if (objectionTo({ kind: "add", nodes: unknownHere }, this.roster) === undefined) {
      this.add(unknownHere, undefined);
      this.outbox.event("nodes.added", { nodes: unknownHere, by: from });
    }
    if (removed.length > 0) this.outbox.event("nodes.deleted", { nodes: removed, by: from });
    if (removed.length > 0 || unknownHere.length > 0) this.persist();
    return true;
  }

  /**
   * Handles a message from an unknown node. If nodes may join by themselves it becomes a member, and its next message counts. A deleted node is told
   * so.
   */
  heardUnknownNode(name: string, type: string, now: Instant): "joined" | "told" | "foreign" {
    if (this.deleted.includes(name)) {
      if (type === "status") this.dismiss(name, now);
      if (type !== "reqnodes") return "foreign";
      this.sendList(name, now);
      return "told";
    }
    const { autoJoin = "none" } = this.init;
    if (autoJoin === "none" || objectionTo({ kind: "add", nodes: [name] }, this.roster) !== undefined)
      return "foreign";
    this.add([name], now.nowMs);
    this.persist();
    this.outbox.event("nodes.added", { nodes: [name], by: "autojoin" });
    return "joined";
  }

  /** Saves the list for the next start. */
  persist(): void {
    const nodes = [this.roster.own, ...this.roster.peers].map(({ name, uuid, weight, site }) => ({
      name,
      uuid: name === this.init.self ? this.init.uuid : uuid,
      weight,
      site,
      configured: this.init.nodes.includes(name),
    }));
    const { deleted, unconfigured } = this;
    this.outbox.emit({
      kind: "nodes.persist",
      state: savedNodes({ nodes, deleted, ...(unconfigured.length > 0 && { unconfigured }) }),
    });
  }

  /** Waits for one deadtime, in which a node that was away learns whether the other was added again. */
  private dismiss(name: string, now: Instant): void {
    const sinceMs = this.heardDeleted.get(name) ?? now.nowMs;
    this.heardDeleted.set(name, sinceMs);
    if (this.roster.own.state !== "active" || now.nowMs - sinceMs < this.init.timings.deadMs) return;
    if (now.nowMs - sinceMs > 2 * this.init.timings.deadMs) this.heardDeleted.set(name, now.nowMs);
    else this.outbox.send(textMessage({ t: DELETED }), now, name);
  }

  private sendList(to: string, now: Instant): void {
    const nodelist = nameList(this.roster.names());
    this.outbox.send(textMessage({ t: "repnodes", nodelist, delnodelist: nameList(this.deleted) }), now, to);
  }

  private apply(request: NodeRequest, by: string, now: Instant): void {
    switch (request.kind) {
      case "add":
        this.add(request.nodes, now.nowMs);
        this.outbox.event("nodes.added", { nodes: request.nodes, by });
        break;
      case "delete":
        this.remove(request.nodes);
        this.outbox.event("nodes.deleted", { nodes: request.nodes, by });
        break;
      case "weight":
      case "site": {
        const node = request.node === this.init.self ? this.roster.own : this.roster.find(request.node);
        if (node === undefined) return;
        if (request.kind === "weight") node.weight = request.weight;
        else node.site = request.site;
        break;
      }
    }
    this.persist();
  }

  private add(nodes: readonly string[], knownSinceMs: number | undefined): void {
    for (const name of nodes) {
      if (this.roster.names().includes(name)) continue;
      this.roster.add(name).knownSinceMs = knownSinceMs;
    }
    this.deleted = this.deleted.filter((name) => !nodes.includes(name));
    this.unconfigured = this.unconfigured.filter((name) => !nodes.includes(name));
  }

  private remove(nodes: readonly string[]): void {
    for (const name of nodes) {
      const node = this.roster.find(name);
      if (node?.isLive() === true) this.roster.change(node, "dead", "silent", this.outbox);
      this.roster.remove(name);
    }
    const others = this.deleted.filter((name) => !nodes.includes(name));
    this.deleted = [...others, ...nodes].slice(-LIMITS.deletedNodes);
  }
}

function lowerCase(request: NodeRequest): NodeRequest {
  if (request.kind === "add" || request.kind === "delete")
    return { ...request, nodes: [...new Set(request.nodes.map((name) => name.toLowerCase()))] };
  return { ...request, node: request.node.toLowerCase() };
}

const NODE_NAME = /^[a-z0-9_](?:[a-z0-9._-]{0,98}[a-z0-9_])?$/;
const MAX_WEIGHT = 1_000_000;
// eslint-disable-next-line no-control-regex -- control characters are what it rejects
const SITE = /^[^\u0000-\u001f\u007f]{1,64}$/;

/** Names in a field, in lower case and without duplicates. Invalid names are left out. */
function namesIn(message: Message, field: string): readonly string[] {
  const words = (textField(message, field) ?? "").toLowerCase().split(/[ \t]+/);
  return [...new Set(words.filter((word) => NODE_NAME.test(word)))].slice(0, LIMITS.nodes);
}

/** The change that a message requests. Undefined: the request is not valid. */
function requestOf(type: string, message: Message): NodeRequest | undefined {
  const node = textField(message, "node")?.toLowerCase();
  switch (type) {
    case "addnode":
      return { kind: "add", nodes: namesIn(message, "nodelist") };
    case "delnode":
      return { kind: "delete", nodes: namesIn(message, "nodelist") };
    case "setweight": {
      const weight = numberField(message, "weight", 10);
      return node === undefined || weight === undefined ? undefined : { kind: "weight", node, weight };
    }
    case "setsite": {
      const site = textField(message, "site");
      return node === undefined || site === undefined ? undefined : { kind: "site", node, site };
    }
    default:
      return undefined;
  }
}

/** The message that tells the peers about a change. */
function messageOf(request: NodeRequest): Message {
  switch (request.kind) {
    case "add":
      return textMessage({ t: "addnode", nodelist: nameList(request.nodes) });
    case "delete":
      return textMessage({ t: "delnode", nodelist: nameList(request.nodes) });
    case "weight":
      return textMessage({ t: "setweight", node: request.node, weight: String(request.weight) });
    case "site":
      return textMessage({ t: "setsite", node: request.node, site: request.site });
  }
}

/** heartbeat's format for lists: a space after each name, and a single space for an empty list. */
function nameList(names: readonly string[]): string {
  return names.length === 0 ? " " : names.map((name) => `${name} `).join("");
}

/** Why a change must be refused, as a sentence. Undefined: it may be made. */
function objectionTo(request: NodeRequest, roster: Roster): string | undefined {
  switch (request.kind) {
    case "add":
      return objectionToAdding(request.nodes, roster);
    case "delete":
      return objectionToDeleting(request.nodes, roster);
    case "weight":
      if (!roster.names().includes(request.node)) return `there is no node ${request.node}`;
      return Number.isInteger(request.weight) && request.weight >= 0 && request.weight <= MAX_WEIGHT
        ? undefined
        : `a weight is a whole number from 0 to ${MAX_WEIGHT}`;
    case "site":
      if (!roster.names().includes(request.node)) return `there is no node ${request.node}`;
      return SITE.test(request.site) ? undefined : "a site is a word of at most 64 characters";
  }
}

function objectionToAdding(nodes: readonly string[], roster: Roster): string | undefined {
  const bad = nodes.find((name) => !NODE_NAME.test(name));
  if (nodes.length === 0) return "no node is named";
  if (bad !== undefined) return `"${bad}" cannot be a node's name`;
  const fresh = nodes.filter((name) => !roster.names().includes(name));
  const ping = fresh.find((name) => roster.find(name) !== undefined);
  if (ping !== undefined) return `${ping} is a ping node`;
  return roster.names().length + fresh.length > LIMITS.nodes
    ? `there can be at most ${LIMITS.nodes} nodes`
    : undefined;
}

// As in heartbeat: a node must be dead to be deleted, and all other nodes must be alive to learn about it.
function objectionToDeleting(nodes: readonly string[], roster: Roster): string | undefined {
  if (nodes.length === 0) return "no node is named";
  if (nodes.includes(roster.own.name)) return `${roster.own.name} is this node and runs; stop it first`;
  for (const name of nodes) {
    const node = roster.peers.find((peer) => peer.name === name);
    if (node === undefined) return `there is no node ${name}`;
    // A node that has only just started cannot tell yet whether a peer runs.
    if (node.isLive() || (node.state === "init" && roster.own.state !== "active"))
      return `${name} is not offline; stop it first`;
  }
  const absent = roster.peers.find((peer) => !nodes.includes(peer.name) && !peer.isLive());
  return absent === undefined
    ? undefined
    : `${absent.name} is unreachable, and cannot be informed; start it, or restore the connection`;
}
