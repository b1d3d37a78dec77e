// Builds the answers to clients' requests and the notices about nodes and links, in the format of heartbeat's client API.
import {
  binaryField,
  type ClusterAccess,
  type ClusterHappening,
  type ClusterSituation,
  type Field,
  type Message,
  type NodeKind,
  type NodeView,
  textField,
  textMessage,
  sameBytes,
} from "@systole/sdk";
import { LIMITS } from "./api-config.js";

/** The data from which requests are answered. */
export interface Facts {
  readonly situation: ClusterSituation;
  /** Names of all nodes, in the order of the configuration. */
  readonly order: readonly string[];
  /** Values of `ha.cf` for `getparm`. */
  readonly parameters: Readonly<Record<string, string>>;
}

/** The answer to one request. A list has one message for each item. */
export type Answers = readonly Message[];

const NO_NODE_NAMED = "no query node name found";

export function answer(request: string, fields: readonly Field[]): Message {
  return { fields: [text("t", "hbapi-resp"), text("reqtype", request), ...fields] };
}

/** A client knows only bytes, so it gets UTF-8 for a text that Latin-1 cannot hold. */
export function text(name: string, value: string): Field {
  const isLatin1 = !/[\u0100-\uffff]/.test(value);
  return { name, type: "string", value: isLatin1 ? value : Buffer.from(value).toString("latin1") };
}

export function success(request: string, ...fields: readonly Field[]): Message {
  return answer(request, [...fields, text("result", "OK")]);
}

export function badRequest(request: string, info?: string): Message {
  return answer(request, [text("result", "badreq"), ...(info === undefined ? [] : [text("info", info)])]);
}

/** Answers a request for information. Returns undefined for any other request. */
export function answersTo(request: string, message: Message, facts: Facts): Answers | undefined {
  const { situation } = facts;
  switch (request) {
    case "nodelist":
      return list(
        request,
        ordered(facts).map((node) => [text("node", node.name), ...describe(node)]),
      );
    case "nodestatus":
      return [aboutNode(request, message, facts, (node) => [text("st", node.state)])];
    case "nodetype":
      return [aboutNode(request, message, facts, (node) => [text("nodetype", node.kind)])];
    case "nodeweight":
      return [aboutNode(request, message, facts, (node) => [text("weight", String(node.weight ?? 100))])];
    case "nodesite":
      return [aboutNode(request, message, facts, (node) => [text("site", node.site ?? "")])];
    case "numnodes": {
      const count = situation.nodes.filter(({ kind }) => kind === "normal").length;
      return [success(request, text("numnodes", String(count)))];
    }
    case "iflist":
      return linkList(request, nodeOf(message, facts));
    case "ifstatus": {
      const link = linkOf(message, nodeOf(message, facts));
      return [link === undefined ? badRequest(request, "EINVAL") : success(request, text("st", link))];
    }
    case "getparm":
      return [parameter(request, message, facts)];
    case "getrsc":
      return [success(request, text("rsc_hold", holdingOf(situation)))];
    case "getuuid":
      return [uuidByName(request, message, facts)];
    case "getnodename":
      return [nameByUuid(request, message, facts)];
    default:
      return undefined;
  }
}

function ordered({ situation, order }: Facts): readonly NodeView[] {
  const position = (node: NodeView): number => {
    const index = order.indexOf(node.name);
    return index < 0 ? order.length : index;
  };
  return situation.nodes.toSorted((left, right) => position(left) - position(right));
}

function describe(node: NodeView): readonly Field[] {
  return [text("nodetype", node.kind), text("st", node.state)];
}

/** Each message but the last has the result `ok/more`, which announces another message. */
function list(request: string, items: readonly (readonly Field[])[]): Answers {
  return items.map((item, index) =>
    answer(request, [...item, text("result", index === items.length - 1 ? "OK" : "ok/more")]),
  );
}

/** Finds the node that a field names. As in heartbeat, upper and lower case are the same. */
function nodeOf(message: Message, { situation }: Facts, field = "node"): NodeView | undefined {
  const name = textField(message, field)?.toLowerCase();
  return situation.nodes.find((node) => node.name.toLowerCase() === name);
}

function aboutNode(
  request: string,
  message: Message,
  facts: Facts,
  fieldsOf: (node: NodeView) => readonly Field[],
): Message {
  const node = nodeOf(message, facts);
  return node === undefined ? badRequest(request, "EINVAL") : success(request, ...fieldsOf(node));
}

function linkList(request: string, node: NodeView | undefined): Answers {
  if (node === undefined || node.links.length === 0) return [badRequest(request, "EINVAL")];
  return list(
    request,
    node.links.map(({ name, state }) => [text("ifname", name), text("st", state)]),
  );
}

function linkOf(message: Message, node: NodeView | undefined): string | undefined {
  const name = textField(message, "ifname");
  return node?.links.find((link) => link.name === name)?.state;
}

/** Answers `getparm`. The answer for a parameter that is not set has no value. */
function parameter(request: string, message: Message, { parameters }: Facts): Message {
  const name = textField(message, "pname");
  if (name === undefined) return badRequest(request, "EINVAL");
  const value = Object.hasOwn(parameters, name) ? parameters[name] : undefined;
  return success(request, ...(value === undefined ? [] : [text("pvalue", value)]));
}

function uuidByName(request: string, message: Message, facts: Facts): Message {
  const uuid = nodeOf(message, facts, "queryname")?.uuid;
  if (uuid === undefined) return badRequest(request, NO_NODE_NAMED);
  return success(request, { name: "queryuuid", type: "binary", value: uuid });
}

function nameByUuid(request: string, message: Message, { situation }: Facts): Message {
  const wanted = binaryField(message, "queryuuid");
  const node = situation.nodes.find(
    ({ uuid }) => wanted !== undefined && uuid !== undefined && sameBytes(uuid, wanted),
  );
  return node === undefined
    ? badRequest(request, NO_NODE_NAMED)
    : success(request, text("queryname", node.name));
}

interface QueriesInit {
  readonly cluster: ClusterAccess;
  /** Returns whether a program is signed on under this name at this node. */
  readonly isOnline: (name: string) => boolean;
}

type Reply = (answer: Message) => void;

const REQUEST = "clientstatus";

/** Answers whether a program is signed on at some node: asks that node, and answers the questions of other nodes. */
export class ClientQueries {
  /** Questions to other nodes that have no answer yet, the oldest first. `id` is that of the client. */
  private readonly pending: { readonly id: string; readonly reply: Reply }[] = [];

  constructor(private readonly init: QueriesInit) {}

  /** Answers `clientstatus`. If the other node does not answer, nothing is sent to the client, whose library has its own timeout. */
  ask(id: string, message: Message, reply: Reply): void {
    const { cluster, isOnline } = this.init;
    const situation = cluster.view();
    const name = textField(message, "cn");
    const wanted = textField(message, "node")?.toLowerCase();
    const node = situation.nodes.find((candidate) => candidate.name.toLowerCase() === wanted);
    if (node === undefined || name === undefined) return reply(badRequest(REQUEST, "EINVAL"));
    if (node.name === situation.node) return reply(statusAnswer(isOnline(name) ? "online" : "offline"));
    if (node.kind !== "normal" || node.state !== "active") return reply(statusAnswer("offline"));
    if (this.pending.length >= LIMITS.questions) this.pending.shift();
    this.pending.push({ id, reply });
    cluster.send(textMessage({ t: "query-cstatus", cn: name, from_id: id }), node.name);
  }

  /** Drops the questions of a client that has left. */
  forget(id: string): void {
    const kept = this.pending.filter((entry) => entry.id !== id);
    this.pending.splice(0, this.pending.length, ...kept);
  }

  /** Handles a message of another node. Returns false if it is neither such a question nor an answer. */
  receive(from: string, message: Message): boolean {
    switch (textField(message, "t")) {
      case "query-cstatus":
        this.answerNode(from, message);
        return true;
      case "respond-cstatus":
        this.forwardAnswer(message);
        return true;
      default:
        return false;
    }
  }

  private answerNode(from: string, message: Message): void {
    const name = textField(message, "cn");
    const clientId = textField(message, "from_id");
    if (name === undefined || clientId === undefined) return;
    const cs = this.init.isOnline(name) ? "online" : "offline";
    this.init.cluster.send(
      textMessage({ t: "respond-cstatus", result: "OK", cn: name, to_id: clientId, cs }),
      from,
    );
  }

  private forwardAnswer(message: Message): void {
    const id = textField(message, "to_id");
    const index = this.pending.findIndex((entry) => entry.id === id);
    const [entry] = index < 0 ? [] : this.pending.splice(index, 1);
    const cs = textField(message, "cs");
    if (entry === undefined) return;
    entry.reply(
      textField(message, "result") === "OK" && cs !== undefined
        ? statusAnswer(cs)
        : badRequest(REQUEST, "EINVAL"),
    );
  }
}

function statusAnswer(cs: string): Message {
  return success(REQUEST, text("subt", "respond-cstatus"), text("cs", cs));
}

type Holding = "none" | "local" | "foreign" | "all" | "transition";

/**
 * Returns which resources this node holds, as `cl_status rscstatus` shows it. `local` are groups whose home is this node, `foreign` all others.
 * Without any local groups they count as held. Without any foreign groups they count as held if no other node is active.
 */
export function holdingOf(situation: ClusterSituation): Holding {
  const { node: self, nodes, groups, stable } = situation;
  if (!stable) return "transition";
  const mine = groups.filter((group) => group.home === self);
  const others = groups.filter((group) => group.home !== self);
  const alone = !nodes.some(
    ({ name, kind, state }) => kind === "normal" && name !== self && state === "active",
  );
  const local = mine.every((group) => group.owner === self);
  const foreign = others.length === 0 ? alone : others.every((group) => group.owner === self);
  if (local && foreign) return "all";
  if (local) return "local";
  return foreign ? "foreign" : "none";
}

/**
 * Changes the states of this node's own links to those that heartbeat reports. heartbeat reports such a link as up only if the node hears itself over
 * it, which it does with broadcast but not with unicast. Programs that compare the output of `cl_status` must find the same here.
 */
export function withHeartbeatLinks(
  situation: ClusterSituation,
  heardOver: readonly string[],
): ClusterSituation {
  return {
    ...situation,
    nodes: situation.nodes.map((node) =>
      node.name === situation.node
        ? {
            ...node,
            links: node.links.map(({ name }) => ({ name, state: heardOver.includes(name) ? "up" : "dead" })),
          }
        : node,
    ),
  };
}

type Change = Exclude<ClusterHappening, { kind: "message.heard" }>;

/** Returns the message by which heartbeat notifies its clients of a changed node or link, or undefined if heartbeat sends none. */
export function noticeOf(change: Change, kindOfNode: NodeKind, wallMs: number): Message | undefined {
  const ts = Math.floor(wallMs / 1000).toString(16);
  if (change.kind === "link.changed")
    return textMessage({ t: "ifstat", node: change.node, ifname: change.link, st: change.to });
  const { node: src, to } = change;
  switch (to) {
    case "init":
      return undefined;
    case "ping":
      return textMessage({ t: "NS_st", st: "ping", info: "ping", src, ts });
    case "up":
    case "active":
      return textMessage({ t: "status", st: to, protocol: "1", src, seq: "1", ts });
    case "dead": {
      const dead = { t: "status", seq: "1", ts, src, st: "dead" };
      return textMessage(kindOfNode === "ping" ? { ...dead, info: "ping" } : dead);
    }
  }
}
