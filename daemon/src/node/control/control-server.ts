// The server of the control socket: answers questions and performs operations. Sockets for groups of users accept fewer requests.
import { type FieldsOf, logEvent, newEvent } from "@systole/core/events";
import { isRecord, type Logger } from "@systole/core/ports";
import type { Socket, ListenOptions, OpenPort, Machine } from "../../kit/machine.js";
import { declared } from "../../kit/schemas.js";
import { secretNames } from "../../kit/secret-names.js";
import { timeLimit, unlessAborted } from "../../kit/time.js";
import type { RunningProgram } from "../../kit/version.js";
import type { RecentEntries } from "../journal/journal.js";
import { statusDocument } from "../status/status-document.js";
import type { StatusDocument } from "../status/status-schema.js";
import { type ControlResponse, type FailureCode, KeyDocument } from "./answer-schema.js";
import type { Answer, ClusterHandle, DaemonRequests, PeerAccess, ApplyAnswer } from "./cluster-handle.js";
import { Connection, followEvents } from "./connection.js";
import { fenceDocument } from "./fence-document.js";
import { policyRequest } from "./policy-request.js";
import {
  DEFAULT_TIMEOUT_MS,
  endsDaemon,
  isFenceQuestion,
  isRecordOperation,
  isRoutine,
  MAX_CONNECTIONS,
  MAX_FOLLOWERS,
  MAX_OWNER_REQUEST_BYTES,
  MAX_REQUEST_BYTES,
  onlyReads,
  type ControlRequest,
  type Operation,
} from "./protocol.js";
import {
  controlSocketPath,
  operatorSocketPath,
  prepareRunDirectory,
  readerSocketPath,
} from "./run-directory.js";
import { claimSocket, type Release } from "./socket-claim.js";

const NO_ATTRIBUTES = "the policy of this cluster has no attributes";
const NOT_SEALED = "this node only signs its packets; to encrypt them, run `systole keys seal`";
/** How long `close` waits for pending answers. */
const CLOSE_GRACE_MS = 1000;

export interface ControlServerOptions extends RunningProgram {
  /** Full path of the socket, in a directory that `prepareRunDirectory` accepted. */
  readonly path: string;
  readonly log: Logger;
  /** The id of a group whose members may connect, and may only ask questions. Absent: only root may connect, and every request is accepted. */
  readonly readers?: number;
  /** That group may also request routine operations. */
  readonly mayOperate?: boolean;
  /** Absent: clients cannot follow events. */
  readonly events?: RecentEntries;
}

function failure(code: FailureCode, reason: string): ControlResponse {
  return { ok: false, code, reason };
}

function unknownPeer(handle: ClusterHandle): string {
  const others = handle.fencing.nodes().map(({ node }) => node);
  return `this node has no peer of that name; its peers are ${others.join(", ") || "none"}`;
}

export class ControlServer {
  private readonly connections = new Set<Connection>();
  private readonly underWay = new Set<Promise<ControlResponse>>();
  private readonly closing = new AbortController();
  private readonly options: ControlServerOptions;
  private release: Release | undefined;
  private attached: Attached | undefined;
  private followers = 0;

  private constructor(
    private readonly machine: Machine,
    options: ControlServerOptions,
  ) {
    this.options = options;
  }

  /** Throws `CONTROL_REFUSED` when a daemon already listens at the path. Until `attach`, most requests are refused with `starting`. */
  static async open(machine: Machine, options: ControlServerOptions): Promise<ControlServer> {
    const control = new ControlServer(machine, options);
    // Half-open, so that `echo '{"command":"status"}' | nc -U` is answered.
    const how: ListenOptions = {
      allowHalfOpen: true,
      maxConnections: MAX_CONNECTIONS,
      failed: (error) => options.log.error("control.failed", { error }),
    };
    const listen = (path: string): Promise<OpenPort> =>
      machine.sockets.listen({ path }, (socket) => control.accept(socket), how);
    control.release = await claimSocket(machine, listen, options.path, options.readers);
    return control;
  }

  attach(handle: ClusterHandle, requests: DaemonRequests, services?: PeerAccess): void {
    this.attached = { handle, requests, services };
  }

  /** Sends pending answers, then closes every connection. `systole stop` waits for this, and receives `result`. Idempotent. */
  async close(result?: Answer): Promise<void> {
    if (this.release === undefined) return;
    const closed = this.release();
    this.release = undefined;

    const grace = timeLimit(this.machine.clock, CLOSE_GRACE_MS);
    await unlessAborted(Promise.allSettled(this.underWay), grace);
    this.closing.abort();
    await Promise.allSettled(this.underWay);
    // Answers are written one turn of the event loop later.
    await this.machine.process.nextTurn();
    const last =
      result?.ok === true
        ? { ...this.accepted(), reason: result.reason }
        : result && failure("refused", result.reason);
    for (const connection of this.connections) connection.close(last);
    await closed;
  }

  private accept(socket: Socket): void {
    const connection = new Connection(
      socket,
      (request) => this.track(this.respond(request).then((response) => this.masked(response))),
      (follower, afterSeq) => this.follow(follower, afterSeq),
      this.options.readers === undefined ? MAX_OWNER_REQUEST_BYTES : MAX_REQUEST_BYTES,
    );
    this.connections.add(connection);
    socket.on("close", () => this.connections.delete(connection));
  }

  private mayFollow(): ControlResponse | undefined {
    if (this.options.events === undefined)
      return failure("refused", "this daemon keeps no event log, so events cannot be followed");
    if (this.followers < MAX_FOLLOWERS) return undefined;
    return failure(
      "busy",
      `${MAX_FOLLOWERS} clients already follow the events, which is the limit; end one of them`,
    );
  }

  private follow(socket: Socket, afterSeq: number | undefined): () => void {
    const { events } = this.options;
    if (events === undefined) return () => undefined;
    this.followers += 1;
    const end = followEvents(socket, events, afterSeq);
    return () => {
      this.followers -= 1;
      end();
    };
  }

  private track(response: Promise<ControlResponse>): Promise<ControlResponse> {
    this.underWay.add(response);
    void response.finally(() => this.underWay.delete(response));
    return response;
  }

  /** Services give root the text of the configuration, which must stay as it is. */
  private masked(response: ControlResponse): ControlResponse {
    return "answers" in response && this.options.readers === undefined
      ? response
      : secretNames(this.machine).masked(response);
  }

  /** A request may name a group or a resource as the status shows it, if only one is shown so. */
  private withWholeNames<Request extends object>(request: Request): Request {
    const whole = (key: string, value: unknown): unknown => {
      if (key === "input" && isRecord(value) && !Array.isArray(value)) return this.withWholeNames(value);
      if (typeof value !== "string" || !value.includes("***")) return value;
      const groups = this.attached?.handle.status().policy.groups ?? [];
      const names = new Set(
        groups.flatMap((group) => [group.key, ...group.resources.map(({ name }) => name)]),
      );
      const meant = [...names].filter((name) => secretNames(this.machine).masked(name) === value);
      return meant.length === 1 ? meant[0] : value;
    };
    return Object.fromEntries(
      Object.entries(request).map(([key, value]) => [key, whole(key, value)]),
    ) as Request;
  }

  /** Never rejects. */
  private async respond(asked: ControlRequest): Promise<ControlResponse> {
    try {
      const request = this.withWholeNames(asked);
      const good = this.accepted();
      const { build, readers, mayOperate = false } = this.options;
      if (readers !== undefined && !onlyReads(request) && !(mayOperate && isRoutine(request)))
        return failure(
          "not-permitted",
          `this user may only ${mayOperate ? "move and restart groups" : "read the state"}; run the command as the daemon's user, usually root`,
        );
      if (request.command === "ping") return good;
      if (request.command === "events") return this.mayFollow() ?? good;
      const { attached } = this;
      if (attached === undefined)
        return failure("starting", "the daemon is still starting; try again in a moment");
      const { handle } = attached;
      if (request.command === "status") return { ...good, build, status: await statusFor(request, attached) };
      if (request.command === "keys") {
        const { keys } = handle.status();
        if (keys === undefined) return failure("refused", NOT_SEALED);
        return { ...good, keys: declared(KeyDocument, { schemaVersion: 1, ...keys }) };
      }
      if (request.command === "attributes") {
        const { attributes } = handle.status().policy;
        return attributes === undefined ? failure("refused", NO_ATTRIBUTES) : { ...good, attributes };
      }
      if (request.command === "call") {
        const answers = await attached.services?.request(request, this.options.readers !== undefined);
        return answers === undefined
          ? failure("refused", "this daemon has no services")
          : { ...good, answers };
      }
      if (request.command === "plan")
        return { ...good, plan: await attached.requests.plan(request.systoleYaml, request) };
      if (isFenceQuestion(request)) {
        const fence = await fenceDocument(handle, request);
        return fence === undefined ? failure("refused", unknownPeer(handle)) : { ...good, fence };
      }
      const answer = await this.operate(attached, request);
      if ("code" in answer) return answer;
      const { reason, changed, ticket }: ApplyAnswer = answer;
      const told = {
        reason,
        ...(changed !== undefined && { changed }),
        ...(ticket !== undefined && { ticket }),
      };
      return { ...good, ...told, ...(endsDaemon(request) && { resultFollows: true }) };
    } catch (error) {
      this.options.log.error("control.answer.failed", { command: asked.command, error });
      return failure("internal", "the daemon failed to answer; see its log for the reason");
    }
  }

  private accepted() {
    return { ok: true, pid: this.machine.process.pid, version: this.options.version } as const;
  }

  private async operate(
    attached: Attached,
    operation: Operation,
  ): Promise<Answer | (ControlResponse & { ok: false })> {
    const { log } = this.options;
    const fields = fieldsOf(operation);
    const timeoutMs = operation.timeoutMs ?? DEFAULT_TIMEOUT_MS;
    const timeout = timeLimit(this.machine.clock, timeoutMs);
    const signal = AbortSignal.any([timeout, this.closing.signal]);
    logEvent(log, newEvent("operator.requested", fields));
    const answer = await unlessAborted(perform(attached, operation, signal), signal);
    if (answer?.ok === true) {
      logEvent(log, newEvent("operator.done", { ...fields, reason: answer.reason }));
      return answer;
    }
    const refusal = { ok: false, ...this.refusal(answer, timeoutMs, attached.handle) } as const;
    logEvent(log, newEvent("operator.refused", { ...fields, code: refusal.code, reason: refusal.reason }));
    return refusal;
  }

  private refusal(
    answer: ApplyAnswer | undefined,
    timeoutMs: number,
    handle: ClusterHandle,
  ): { code: FailureCode; reason: string; isCollision?: true } {
    if (answer?.isCollision === true) return { code: "refused", reason: answer.reason, isCollision: true };
    if (answer !== undefined)
      return { code: answer.mayStillHappen === true ? "timeout" : "refused", reason: answer.reason };
    if (this.closing.signal.aborted) return { code: "stopping", reason: "the daemon is stopping" };
    const reason = `not done within ${timeoutMs / 1000} s${awaited(handle)}; it may still take effect`;
    return { code: "timeout", reason };
  }
}

/** What the cluster waits for, as the continuation of a sentence. Empty if it is stable. */
function awaited(handle: ClusterHandle): string {
  const { stable, why, groups } = handle.status().policy;
  if (stable) return "";
  const stuck = groups
    .flatMap(({ state, resources }) => (state === "stopping" ? resources : []))
    .find(({ state }) => state === "failed");
  return stuck === undefined
    ? `: ${why}`
    : `: ${why}, and ${stuck.name} has failed: ${stuck.reason ?? "it gave no reason"}`;
}

async function statusFor(
  { look, peers }: Extract<ControlRequest, { command: "status" }>,
  { handle, services }: Attached,
): Promise<StatusDocument> {
  const looking = handle.look();
  // Without `look`, this answer has the results of the previous check.
  const looked = look === true ? looking : undefined;
  const [withPeers] = await Promise.all([peers === true ? services?.withPeers(looked) : undefined, looked]);
  return withPeers ?? statusDocument(handle.status());
}

// Operations.

/** The targets of operations. */
interface Attached {
  readonly handle: ClusterHandle;
  readonly requests: DaemonRequests;
  readonly services: PeerAccess | undefined;
}

/** The fields of an operation in the log. */
function fieldsOf(operation: Operation): FieldsOf<"operator.requested"> {
  const { command, timeoutMs: _timeoutMs, ...rest } = operation;
  if ("systoleYaml" in rest)
    return { kind: command, ...(rest.systoleYaml && { file: rest.systoleYaml.path }) };
  return {
    kind: command,
    ...("edit" in rest ? { ...rest.edit, kind: `${command} ${rest.edit.kind}` } : rest),
  };
}

function perform(attached: Attached, operation: Operation, signal: AbortSignal): Promise<Answer> {
  const proceed = (): Promise<Answer> => dispatch(attached, operation, signal);
  return attached.services?.wrap?.(operation, proceed) ?? proceed();
}

async function dispatch(
  { handle, requests, services }: Attached,
  operation: Operation,
  signal: AbortSignal,
): Promise<Answer> {
  const isRouted = operation.command === "restart" || operation.command === "cleanup";
  if (isRouted && services !== undefined) return services.route(operation, signal);
  if (isRecordOperation(operation) || isRoutine(operation)) {
    const request = policyRequest(operation, handle.status());
    return "refused" in request ? { ok: false, reason: request.refused } : handle.request(request, signal);
  }
  switch (operation.command) {
    case "keys-rotate":
      return handle.changeKeys({ kind: "rotate" });
    case "keys-reload":
      return requests.reloadKeys();
    case "reload":
      return requests.reload();
    case "restart-daemon":
      return requests.restart();
    case "apply":
      return requests.apply(operation.systoleYaml, signal, operation);
    case "node":
      return requests.editNodes(operation, signal);
    case "stop":
      return handle.request({ kind: "stop" }, signal);
    case "fence":
    case "fence-confirm":
      return handle.request({ kind: operation.command, node: operation.node }, signal);
  }
}

// The sockets.

interface ControlSocketsOptions extends RunningProgram {
  readonly runDirectory: string;
  readonly log: Logger;
  /** The id of the group whose members may ask questions; undefined: only root may. */
  readonly readers: number | undefined;
  /** The id of the group whose members may request routine operations. They reach the directory as readers. */
  readonly operators?: number | undefined;
  /** Absent: clients cannot follow events. */
  readonly events?: RecentEntries;
}

/** The socket for root, which accepts every request, and those for readers and operators. */
export class ControlSockets {
  private constructor(private readonly servers: readonly ControlServer[]) {}

  /** Throws `CONTROL_REFUSED`, and leaves nothing open, when the directory is not safe or a daemon already listens there. */
  static async open(machine: Machine, options: ControlSocketsOptions): Promise<ControlSockets> {
    const { runDirectory, version, build, log, readers, operators, events } = options;
    const common = { version, build, log, ...(events !== undefined && { events }) };
    prepareRunDirectory(machine, runDirectory, readers);
    const root = await ControlServer.open(machine, { path: controlSocketPath(runDirectory), ...common });
    if (readers === undefined) return new ControlSockets([root]);
    const servers = [root];
    try {
      servers.push(
        await ControlServer.open(machine, { path: readerSocketPath(runDirectory), ...common, readers }),
      );
      const path = operatorSocketPath(runDirectory);
      if (operators !== undefined)
        servers.push(
          await ControlServer.open(machine, { path, ...common, readers: operators, mayOperate: true }),
        );
      return new ControlSockets(servers);
    } catch (error) {
      await new ControlSockets(servers).close();
      throw error;
    }
  }

  attach(handle: ClusterHandle, requests: DaemonRequests, services?: PeerAccess): void {
    for (const server of this.servers) server.attach(handle, requests, services);
  }

  /** `result`: the answer to `systole stop`. */
  async close(result?: Answer): Promise<void> {
    // The socket for root closes last: `systole stop` waits for that.
    for (const server of this.servers.toReversed()) await server.close(result);
  }
}
