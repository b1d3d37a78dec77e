// Routes calls of services: runs those for this node, sends the others to their nodes, and refuses at once those that cannot succeed.
import { errorText } from "@systole/core/errors";
import type { Message, NodeView } from "@systole/core/ports";
import { type Cancel, after } from "../../kit/time.js";
import { failure, type CallFailure, type NodeAnswer, type Outcome } from "../control/call-answers.js";
import type { CallQuestion } from "../control/protocol.js";
import { isRequest, readCallMessage, writeCallMessage, type CallMessage } from "./call-messages.js";
import { IncomingCalls } from "./incoming-calls.js";
import { OutgoingCalls, REFUSALS } from "./outgoing-calls.js";
import { DEFAULT_CALL_MS, MAX_BODY_BYTES, type CallOptions, type DaemonContext } from "./service.js";
import type { PeerService } from "@systole/sdk/daemon";
import { BadInput } from "./lazy-providers.js";

/** Limit of the concurrent requests of readers, which leaves room for those of root. */
const MAX_READER_REQUESTS = 16;
/** The answers of all nodes to one request must fit into a line of the control socket. */
const MAX_ANSWERS_BYTES = 1.75 * MAX_BODY_BYTES;

export class Calls {
  private readonly incoming: IncomingCalls;
  private readonly outgoing: OutgoingCalls;
  private readonly underWay = new Set<AbortController>();
  private readerRequests = 0;
  private isClosed = false;

  constructor(
    private readonly context: DaemonContext,
    private readonly acceptsCrc: () => boolean,
    private readonly serviceNamed: (name: string) => PeerService | undefined,
  ) {
    this.incoming = new IncomingCalls(context.machine, this.send, (...call) => this.run(...call));
    this.outgoing = new OutgoingCalls(context.machine, this.send);
  }

  heard(from: string, heard: Message): void {
    const message = readCallMessage(heard);
    if (message === undefined || this.isClosed) return;
    if (!isRequest(message)) this.outgoing.heard(from, message);
    else if (this.isForgeable()) this.send({ kind: "refused", call: message.call, code: "insecure" }, from);
    else this.incoming.heard(from, message);
  }

  nodeDied(node: string): void {
    this.outgoing.nodeDied(node);
  }

  /** Never rejects. */
  async call(node: string, service: string, input: unknown, options: CallOptions = {}): Promise<NodeAnswer> {
    const isOwn = node === this.context.model().self;
    const start = (signal: AbortSignal) =>
      isOwn ? this.run(service, input, node, signal) : this.outgoing.call(node, service, input, signal);
    const obstacle = isOwn ? undefined : this.obstacle(node);
    return { node, ...(obstacle ?? (await this.limited(start, options))) };
  }

  /** Makes the calls of a command. */
  async request(question: CallQuestion, isReader: boolean): Promise<readonly NodeAnswer[]> {
    const { service, input, timeoutMs } = question;
    const nodes = [...new Set(question.nodes ?? this.nodes().map(({ name }) => name))];
    if (isReader) this.readerRequests += 1;
    try {
      const refusal = isReader ? await this.refusalOfReader(question) : undefined;
      if (refusal !== undefined) return nodes.map((node) => ({ node, ...refusal }));
      let bytes = 0;
      const ask = async (node: string): Promise<NodeAnswer> => {
        const answer = await this.call(node.toLowerCase(), service, input, { timeoutMs });
        bytes += Buffer.byteLength(JSON.stringify(answer));
        if (bytes <= MAX_ANSWERS_BYTES) return answer;
        return {
          node,
          ...failure("too-large", "the answers of all nodes together are too long; ask this node alone"),
        };
      };
      return await Promise.all(nodes.map(ask));
    } finally {
      if (isReader) this.readerRequests -= 1;
    }
  }

  close(): void {
    this.isClosed = true;
    this.incoming.close();
    for (const call of this.underWay) call.abort();
  }

  private readonly send = (message: CallMessage, to: string): void => {
    if (!this.isClosed) this.context.handle.access.send(writeCallMessage(message), to);
  };

  private isForgeable(): boolean {
    return this.acceptsCrc() && !this.context.isSealed();
  }

  private nodes(): readonly NodeView[] {
    return this.context.handle.status().nodes.filter(({ kind }) => kind === "normal");
  }

  private obstacle(name: string): CallFailure | undefined {
    const nodes = this.nodes();
    const node = nodes.find((one) => one.name === name);
    if (node === undefined)
      return failure(
        "unknown-node",
        `the cluster has no such node; its nodes are ${nodes.map((one) => one.name).join(", ")}`,
      );
    if (node.state === "dead")
      return failure("dead", node.reason === "stopped" ? "its daemon is stopped" : "the node is offline");
    if (node.heardAtMs === undefined) return failure("dead", "the node has not been reachable yet");
    if (node.dialect === "heartbeat") return failure("unsupported", "the node runs heartbeat");
    if (this.context.handle.status().policy.unheardBy?.includes(name) === true)
      return failure("silent", "it does not reach this node");
    const links = node.links.filter(({ state }) => state === "up");
    // A serial line is named by the path of its device.
    if (links.length > 0 && links.every((link) => link.name.startsWith("/")))
      return failure(
        "unsupported",
        "the node is reachable only on a serial line, which is too slow for this",
      );
    return this.isForgeable() ? REFUSALS.insecure : undefined;
  }

  /** Resolves in time even if `start` ignores its signal. */
  private async limited(
    start: (signal: AbortSignal) => Promise<Outcome>,
    { timeoutMs = DEFAULT_CALL_MS, signal }: CallOptions,
  ): Promise<Outcome> {
    const cancelled = failure("lost", "the call was cancelled");
    if (this.isClosed || signal?.aborted === true) return cancelled;
    const call = new AbortController();
    const abort = () => call.abort();
    let cancelLimit: Cancel | undefined;
    this.underWay.add(call);
    signal?.addEventListener("abort", abort);
    const outcome = await new Promise<Outcome>((resolve) => {
      cancelLimit = after(this.context.machine.clock, timeoutMs, () =>
        resolve(failure("timeout", `its daemon needs more than ${timeoutMs / 1000} s`)),
      );
      call.signal.addEventListener("abort", () => resolve(cancelled));
      start(call.signal).catch(failed).then(resolve, abort);
    });
    cancelLimit?.();
    signal?.removeEventListener("abort", abort);
    this.underWay.delete(call);
    abort();
    return outcome;
  }

  private async refusalOfReader({ service, input }: CallQuestion): Promise<CallFailure | undefined> {
    if (this.readerRequests > MAX_READER_REQUESTS) return REFUSALS.busy;
    return this.with(service, async (found) => {
      const { forReaders } = found;
      if (typeof forReaders === "function" ? await forReaders.call(found, input) : forReaders)
        return undefined;
      return failure(
        "not-permitted",
        "this user may only read the state; run the command as the daemon's user, usually root",
      );
    });
  }

  private run(name: string, input: unknown, from: string, signal: AbortSignal): Promise<Outcome> {
    return this.with(name, async (service): Promise<Outcome> => {
      return { ok: true, value: (await service.answer(input, signal, from)) ?? null };
    });
  }

  private async with<Result>(
    name: string,
    use: (service: PeerService) => Promise<Result>,
  ): Promise<Result | CallFailure> {
    try {
      const service = this.serviceNamed(name);
      if (service === undefined)
        return failure("unsupported", `its version of Systole has no service ${name}`);
      return await use(service);
    } catch (error) {
      if (!(error instanceof BadInput)) return failed(error);
      return failure("bad-input", `its service ${name} does not accept the value of \`${error.message}\``);
    }
  }
}

function failed(error: unknown): CallFailure {
  return failure("failed", errorText(error));
}
