// Test fixture: the API on a socket in its own directory, a cluster that only records messages, and a client that can send any message.
import { mkdtempSync, rmSync } from "node:fs";
import { connect, type Socket } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import {
  type Clock,
  type ClusterAccess,
  type ClusterHappening,
  type ClusterSituation,
  type Logger,
  type Message,
  type MessageCodec,
  type NodeView,
  type OperatorRequest,
  textField,
  textMessage,
  timeLimit,
} from "@systole/sdk";
import { ApiClient } from "../api-client.js";
import type { ApiConfig } from "../api-config.js";
import { HeartbeatApi } from "../heartbeat-api.js";
import type { Credentials } from "../sign-on.js";
import { frame, FrameReader } from "../socket-frames.js";

export function nodeView(name: string, more: Partial<NodeView> = {}): NodeView {
  return {
    name,
    kind: "normal",
    state: "active",
    reason: "started",
    generation: 1,
    dialect: "systole",
    links: [{ name: "eth0", state: "up" }],
    heardAtMs: 0,
    ...more,
  };
}

export const SITUATION: ClusterSituation = {
  node: "alpha",
  nodes: [
    nodeView("alpha", { uuid: new Uint8Array(16).fill(7) }),
    nodeView("bravo", { weight: 50, site: "north" }),
    nodeView("10.0.0.1", { kind: "ping", state: "ping", links: [{ name: "10.0.0.1", state: "up" }] }),
  ],
  stable: true,
  why: "",
  groups: [],
};

/** A simple codec. It encodes text fields only, because the tests use no others. */
export const TEXT_CODEC: MessageCodec = {
  encode: ({ fields }) => {
    const lines = fields.map((field) => `${field.name}=${field.type === "string" ? field.value : ""}\n`);
    return Buffer.from(`>>>\n${lines.join("")}<<<\n`, "latin1");
  },
  decode: (bytes) => {
    const lines = Buffer.from(bytes).toString("latin1").replace(/\0$/, "").split("\n");
    if (lines[0] !== ">>>" || lines.at(-2) !== "<<<") return undefined;
    const pairs = lines.slice(1, -2).map((line) => {
      const at = line.indexOf("=");
      return [line.slice(0, at), line.slice(at + 1)] as const;
    });
    return textMessage(Object.fromEntries(pairs));
  },
};

export const REAL_CLOCK: Clock = {
  nowMs: () => performance.now(),
  wallMs: () => Date.now(),
  wakeAt: (atMs, wake) => {
    const timer = setTimeout(wake, Math.max(0, atMs - performance.now()));
    return () => clearTimeout(timer);
  },
};

/** Records what the API sends and requests. Tests change the situation and trigger events with `emit`. */
export class QuietCluster implements ClusterAccess {
  situation: ClusterSituation = SITUATION;
  readonly sent: { readonly message: Message; readonly to: string | undefined }[] = [];
  readonly requested: OperatorRequest[] = [];
  private readonly listeners = new Set<(happening: ClusterHappening) => void>();

  view(): ClusterSituation {
    return this.situation;
  }

  watch(listener: (happening: ClusterHappening) => void): () => void {
    this.listeners.add(listener);
    return () => void this.listeners.delete(listener);
  }

  send(message: Message, to?: string): void {
    this.sent.push({ message, to });
  }

  request(request: OperatorRequest): Promise<{ ok: boolean; reason: string }> {
    this.requested.push(request);
    return Promise.resolve({ ok: true, reason: "done" });
  }

  emit(happening: ClusterHappening): void {
    for (const listener of this.listeners) listener(happening);
  }
}

export const ROOT: Credentials = { pid: 1, uid: 0, gid: 0 };

export interface ApiFixture {
  readonly cluster: QuietCluster;
  readonly api: HeartbeatApi;
  readonly path: string;
  /** Names of all logged events. */
  readonly logged: string[];
  /** Sets the credentials that the kernel reports for the next client. */
  setCredentials(credentials: Credentials): void;
  signOnCasual(): Promise<ApiClient | undefined>;
  close(): Promise<void>;
}

export async function openApi(config: Partial<ApiConfig> = {}): Promise<ApiFixture> {
  const directory = mkdtempSync(join(tmpdir(), "systole-api-"));
  const path = join(directory, "heartbeat", "register");
  const cluster = new QuietCluster();
  const logged: string[] = [];
  let next: Credentials = ROOT;
  const note = (name: string): void => void logged.push(name);
  const log: Logger = { debug: note, info: note, warn: note, error: note, child: () => log };
  const api = new HeartbeatApi({
    config: {
      socket: path,
      nodes: ["10.0.0.1", "alpha", "bravo"],
      keepaliveMs: 1000,
      deadMs: 6000,
      parameters: { keepalive: "1", logfacility: "local0" },
      access: [],
      heardOver: [],
      builtIn: [],
      ...config,
    },
    cluster,
    codec: TEXT_CODEC,
    log,
    clock: REAL_CLOCK,
    credentials: () => next,
    readAccess: () => ({
      rules: config.access ?? [],
      users: new Map([
        ["root", 0],
        ["hacluster", 103],
      ]),
      groups: new Map([["haclient", 106]]),
    }),
  });
  await api.start();
  return {
    cluster,
    api,
    path,
    logged,
    setCredentials: (credentials) => (next = credentials),
    signOnCasual: () => ApiClient.signOn(path, TEXT_CODEC, timeLimit(5000)),
    close: async () => {
      await api.stop();
      rmSync(directory, { recursive: true });
    },
  };
}

/** A client that can also send invalid messages. */
export class RawClient {
  readonly received: Message[] = [];
  ended = false;
  private readonly reader = new FrameReader(1024 * 1024);
  private wake: () => void = () => undefined;

  private constructor(readonly socket: Socket) {
    socket.on("data", (bytes: Buffer) => {
      this.reader.push(bytes);
      for (let body = this.reader.next(); body instanceof Uint8Array; body = this.reader.next()) {
        const message = TEXT_CODEC.decode(body);
        if (message !== undefined) this.received.push(message);
      }
      this.wake();
    });
    socket.on("error", () => undefined);
    socket.on("close", () => {
      this.ended = true;
      this.wake();
    });
  }

  static open(path: string): RawClient {
    return new RawClient(connect(path));
  }

  send(fields: Readonly<Record<string, string>>): void {
    this.socket.write(frame(TEXT_CODEC.encode(textMessage(fields))));
  }

  signOn(name: string): Promise<Message> {
    this.send({ t: "hbapi-req", reqtype: "signon", pid: "4711", from_id: name });
    return this.waitFor((message) => textField(message, "reqtype") === "signon");
  }

  /** Waits for the first message that matches, and removes it from `received`. Rejects if the connection ends before. */
  async waitFor(matches: (message: Message) => boolean): Promise<Message> {
    for (;;) {
      const index = this.received.findIndex(matches);
      const [message] = index < 0 ? [] : this.received.splice(index, 1);
      if (message !== undefined) return message;
      if (this.ended) throw new Error("the connection ended");
      await new Promise<void>((resolve) => (this.wake = resolve));
    }
  }

  async waitForEnd(): Promise<void> {
    while (!this.ended) await new Promise<void>((resolve) => (this.wake = resolve));
  }
}

/** Returns all text fields of a message by name. */
export function fieldsOf(message: Message): Readonly<Record<string, string>> {
  return Object.fromEntries(
    message.fields.flatMap((field) => (field.type === "string" ? [[field.name, field.value] as const] : [])),
  );
}
