// heartbeat's client API. Listens while this node takes part in the cluster, and forwards messages between client programs and the cluster.
import { createServer, type Server, type Socket } from "node:net";
import {
  type Clock,
  type ClusterAccess,
  type ClusterHappening,
  type Companion,
  type Field,
  type GroupSet,
  type Logger,
  type Message,
  type MessageCodec,
  type OperatorRequest,
  textField,
  textMessage,
} from "@systole/sdk";
import { type AccessTables, type AskCredentials, checkSignOn, signOnAnswer } from "./sign-on.js";
import { answersTo, withHeartbeatLinks, badRequest, ClientQueries, success, noticeOf } from "./answers.js";
import { Client, FILTER_KEEP, listenAt } from "./client-socket.js";
import { type ApiConfig, LIMITS } from "./api-config.js";
import { reportTo } from "./events.js";

export interface ApiParts {
  readonly config: ApiConfig;
  readonly cluster: ClusterAccess;
  readonly codec: MessageCodec;
  readonly log: Logger;
  readonly clock: Clock;
  readonly credentials: AskCredentials;
  readonly readAccess: () => AccessTables;
}

/** The companion `api-heartbeat`. */
export class HeartbeatApi implements Companion {
  private readonly registry = new Registry();
  private readonly queries: ClientQueries;
  private server: Server | undefined;
  private release = (): void => undefined;
  private endWatch: (() => void) | undefined;
  private tables: AccessTables | undefined;
  private opening: Promise<void> | undefined;

  constructor(private readonly parts: ApiParts) {
    this.queries = new ClientQueries({
      cluster: parts.cluster,
      isOnline: (name) => this.registry.named(name) !== undefined || parts.config.builtIn.includes(name),
    });
  }

  async start(): Promise<void> {
    this.endWatch = this.parts.cluster.watch((happening) => this.receiveHappening(happening));
    if (this.parts.cluster.view().nodes[0]?.state === "active") this.open();
    await this.opening;
  }

  async stop(): Promise<void> {
    this.endWatch?.();
    await this.opening;
    this.registry.endAll("the daemon ends");
    const { server } = this;
    this.server = undefined;
    this.release();
    if (server?.listening === true) await new Promise<void>((resolve) => server.close(() => resolve()));
  }

  private open(): void {
    this.opening ??= this.listen().catch((error: unknown) => this.reportOff(String(error)));
  }

  private async listen(): Promise<void> {
    const { config, log } = this.parts;
    this.tables = this.parts.readAccess();
    const server = createServer((socket) => this.connected(socket));
    server.maxConnections = LIMITS.clients;
    this.release = await listenAt(server, config.socket);
    server.on("error", (error) => log.error("api.failed", { reason: error.message }));
    this.server = server;
    log.info("api.listening", { socket: config.socket });
  }

  private reportOff(reason: string): void {
    reportTo(this.parts.log)("api.off", { socket: this.parts.config.socket, reason });
  }

  private connected(socket: Socket): void {
    const { credentials, codec, clock } = this.parts;
    const peer = credentials(socket);
    if (peer === undefined) return void socket.destroy();
    const events = {
      message: (client: Client, message: Message) => this.received(client, message),
      gone: (client: Client, reason: string) => this.gone(client, reason),
    };
    this.registry.add(new Client({ socket, credentials: peer, codec, clock, events }));
  }

  private gone(client: Client, reason: string): void {
    const { identity } = client;
    if (!this.registry.remove(client) || identity === undefined) return;
    this.queries.forget(identity.id);
    if (identity.casual) return;
    this.parts.log.info("api.client-left", { client: identity.id, reason });
    this.announce("leave", identity, reason);
  }

  /** Tells the cluster and the other clients that a named client has signed on or left. */
  private announce(st: "join" | "leave", client: { id: string; generation: number }, info: string): void {
    const { cluster } = this.parts;
    const message = clientStatus(st, client, cluster.view().node, info);
    cluster.send(message);
    this.registry.deliver(message, client.id);
  }

  private received(client: Client, message: Message): void {
    const request = textField(message, "t") === "hbapi-req" ? textField(message, "reqtype") : undefined;
    if (request === "signon") return this.signOn(client, message);
    if (client.identity === undefined) return client.end("the client has not signed on");
    if (request === undefined) return this.forward(client, message);
    this.answer(client, request, message);
  }

  private signOn(client: Client, message: Message): void {
    const { config, cluster, log } = this.parts;
    if (this.tables === undefined || client.identity !== undefined) return client.send(badRequest("signon"));
    const isTaken = (name: string): boolean =>
      this.registry.named(name) !== undefined || config.builtIn.includes(name);
    const { id, casual, refused } = checkSignOn(message, client.credentials, this.tables, isTaken);
    const self = cluster.view().node;
    const identity = { id, casual, generation: this.registry.nextGeneration() };
    const { pid, uid, gid } = client.credentials;
    if (refused !== undefined) {
      log.warn("api.client-refused", { client: id, pid, uid, gid, reason: refused });
      client.send(signOnAnswer(self, config, refused));
      if (!casual) client.send(clientStatus("leave", identity, self, refused));
      return client.end(refused);
    }
    client.identity = identity;
    if (!casual) {
      log.info("api.client-joined", { client: id, pid, uid });
      this.announce("join", identity, "signon");
    }
    client.send(signOnAnswer(self, config, undefined));
  }

  private answer(client: Client, request: string, message: Message): void {
    switch (request) {
      case "signoff":
        return client.end("signoff");
      case "setfilter": {
        const mask = textField(message, "fmask");
        if (mask === undefined || !/^[0-9a-f]{1,8}$/i.test(mask))
          return client.send(badRequest(request, "EINVAL"));
        client.filter = Number.parseInt(mask, 16);
        return client.send(success(request));
      }
      case "setsignal":
        // Signals for new messages are not supported, because no program uses them any more. 0 means that the client wants none.
        return client.send(
          textField(message, "signal") === "0" ? success(request) : badRequest(request, "EINVAL"),
        );
      case "set_sendqlen":
        return; // The length of the queue cannot be changed.
      case "clientstatus":
        return this.queries.ask(client.identity?.id ?? "", message, (reply) => client.send(reply));
      default: {
        const { cluster, config } = this.parts;
        const situation = withHeartbeatLinks(cluster.view(), config.heardOver);
        const facts = { situation, order: config.nodes, parameters: config.parameters };
        for (const reply of answersTo(request, message, facts) ?? [badRequest(request)]) client.send(reply);
      }
    }
  }

  private forward(client: Client, message: Message): void {
    const { identity } = client;
    const { cluster, codec, log } = this.parts;
    if (identity === undefined) return;
    if (identity.casual) return client.end("a client without a name may not send messages to the cluster");
    client.charge(LIMITS.clusterMessageCost);
    const action = actionFor(message, { name: identity.id, generation: identity.generation });
    if (action.kind === "request") {
      log.info("api.requested", { client: identity.id, ...action.request });
      void cluster
        .request(action.request)
        .then(({ ok, reason }) => log.info("api.answered", { client: identity.id, ok, reason }));
      return;
    }
    const tooLarge =
      action.kind === "send" && codec.encode(action.message).length > LIMITS.clusterMessageBytes;
    if (action.kind === "refused" || tooLarge) {
      const reason = action.kind === "refused" ? action.reason : "the message is too large";
      return log.warn("api.message-refused", { client: identity.id, type: textField(message, "t"), reason });
    }
    const self = cluster.view().node;
    if (action.to !== self) cluster.send(action.message, action.to);
    if (action.to === undefined || action.to === self) this.loopBack(action.message, self, identity.id);
  }

  /** Sends a client's message back to it, as heartbeat does. */
  private loopBack(message: Message, self: string, id: string): void {
    const ts = Math.floor(this.parts.clock.wallMs() / 1000).toString(16);
    const stamp = [
      { name: "src", type: "string", value: self },
      { name: "ts", type: "string", value: ts },
    ] as const;
    this.registry.deliver({ fields: [...message.fields, ...stamp] }, id);
  }

  private receiveHappening(happening: ClusterHappening): void {
    const { cluster, clock } = this.parts;
    if (happening.kind === "message.heard") {
      const { from, message } = happening;
      if (this.queries.receive(from, message)) return;
      return this.registry.deliver(message, textField(message, "to_id"));
    }
    const { node: self, nodes } = cluster.view();
    if (happening.kind === "node.changed" && happening.node === self && happening.to === "active")
      this.open();
    const kindOfNode = nodes.find(({ name }) => name === happening.node)?.kind ?? "normal";
    const notice = noticeOf(happening, kindOfNode, clock.wallMs());
    if (notice !== undefined) this.registry.deliver(notice, undefined);
  }
}

interface Sender {
  readonly name: string;
  /** Number of sign-ons at this node before this one. */
  readonly generation: number;
}

type Action =
  | { readonly kind: "send"; readonly message: Message; readonly to?: string }
  /** A request that operators can make too. */
  | { readonly kind: "request"; readonly request: OperatorRequest }
  | { readonly kind: "refused"; readonly reason: string };

/** Message types that only the daemon may send, because they would confuse other nodes if they came from a client. */
const DAEMON_TYPES: ReadonlySet<string> = new Set([
  "addnode",
  "delnode",
  "hbapi-clstat",
  "hbapi-req",
  "hbapi-resp",
  "ifstat",
  "ip-request",
  "ip-request-resp",
  "query-cstatus",
  "repnodes",
  "reqnodes",
  "resource",
  "respond-cstatus",
  "setsite",
  "setweight",
  "shutdone",
  "starting",
  "status",
  "stonith",
]);
/** Fields that the daemon sets. In a client's message they are removed. */
const DAEMON_FIELDS: ReadonlySet<string> = new Set([
  "auth",
  "client_gen",
  "dest",
  "destuuid",
  "from_id",
  "hg",
  "ld",
  "seq",
  "src",
  "srcuuid",
  "systole",
  "to_id",
  "ts",
  "ttl",
]);
const SETS: readonly string[] = ["all", "local", "foreign"] satisfies readonly GroupSet[];

/** Returns what to do with a client's message: send it to the cluster, make an operator's request, or refuse it. */
function actionFor(message: Message, sender: Sender): Action {
  const type = textField(message, "t");
  if (type === undefined || type === "") return { kind: "refused", reason: "the message has no type" };
  if (type === "ask_resources") return standby(message);
  if (type === "hb_takeover") return { kind: "request", request: { kind: "takeover", set: setOf(message) } };
  if (DAEMON_TYPES.has(type) || type.startsWith("NS_"))
    return { kind: "refused", reason: `only the daemon may send ${type}` };
  const to = textField(message, "dest")?.toLowerCase();
  return { kind: "send", message: withSender(message, type, sender), ...(to !== undefined && { to }) };
}

function standby(message: Message): Action {
  if (textField(message, "info") !== "me")
    return { kind: "refused", reason: "a client may request a standby only for this node" };
  return { kind: "request", request: { kind: "standby", set: setOf(message) } };
}

function setOf(message: Message): GroupSet {
  const named = textField(message, "rsc_hold");
  return (SETS.includes(named ?? "") ? named : "all") as GroupSet;
}

/** Returns the message with the type first, as peers expect it, then the client's own fields, and then the sender. */
function withSender(message: Message, type: string, { name, generation }: Sender): Message {
  const clientFields = message.fields.filter((field) => field.name !== "t" && !DAEMON_FIELDS.has(field.name));
  const text = (field: string, value: string): Field => ({ name: field, type: "string", value });
  return {
    fields: [
      text("t", type),
      ...clientFields,
      text("from_id", name),
      text("to_id", name),
      text("client_gen", String(generation)),
    ],
  };
}

/** The connected clients. */
class Registry {
  private readonly clients = new Set<Client>();
  private signOns = 0;

  add(client: Client): void {
    this.clients.add(client);
  }

  /** Returns false if the client was removed before. */
  remove(client: Client): boolean {
    return this.clients.delete(client);
  }

  nextGeneration(): number {
    return this.signOns++;
  }

  named(name: string): Client | undefined {
    return [...this.clients].find(({ identity }) => identity?.casual === false && identity.id === name);
  }

  /** Sends a message to the named client `toId`, or without it to all clients that want messages. */
  deliver(message: Message, toId: string | undefined): void {
    for (const client of this.clients) {
      const { identity } = client;
      if (identity === undefined || (client.filter & FILTER_KEEP) === 0) continue;
      if (toId === undefined || (identity.id === toId && !identity.casual)) client.send(message);
    }
  }

  endAll(reason: string): void {
    for (const client of this.clients) client.end(reason);
  }
}

/** The message by which heartbeat tells the cluster that a named client has signed on or left. */
function clientStatus(
  st: "join" | "leave",
  identity: { readonly id: string; readonly generation: number },
  self: string,
  info: string,
): Message {
  const { id, generation } = identity;
  const client = { from_id: id, to_id: id, src: self };
  return textMessage({ t: "hbapi-clstat", st, ...client, info, client_gen: String(generation) });
}
