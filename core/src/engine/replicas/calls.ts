// Calls from one node to others, carried in the status that each node publishes: a call stays in the caller's status until it is answered, and the
// answer stays in the callee's status until the call is gone. Lost messages need no retry, and whatever a node has published before its answer, such as
// an attribute, arrives no later than the answer.
import type { CopyNotification, Transition } from "../../ports/index.js";
import { isReached, type World } from "../ownership/world.js";

export type Call =
  /** Sets an attribute of the callee until its reboot. */
  | { readonly kind: "write"; readonly name: string; readonly value?: string }
  /** Monitors the copies of a group now, so that their promotion scores are fresh. */
  | { readonly kind: "rate"; readonly group: string }
  | NotifyCall;

export interface NotifyCall extends CopyNotification {
  readonly kind: "notify";
  readonly resource: string;
  readonly transition: Transition;
  /** Of `post` `stop`: the copy was promoted until then, so the others get `post` `demote` first. */
  readonly wasPromoted?: boolean;
}

export interface OpenCall {
  /** Unique in the cluster. */
  readonly id: string;
  /** Absent: every node, the caller included. */
  readonly to?: string;
  readonly call: Call;
}

export interface CallsStatus {
  readonly calls: readonly OpenCall[];
  /** Ids of the calls that the node has answered. */
  readonly answers: readonly string[];
}

export class Calls {
  private own: readonly OpenCall[] = [];
  private count = 0;
  /** By peer. */
  private readonly heard = new Map<string, CallsStatus>();
  /** The open calls to this node that `take` has returned, by id: whether each is answered. */
  private readonly taken = new Map<string, boolean>();

  constructor(private readonly self: string) {}

  /** Returns the id of the call. It stays open until `end`. */
  make(call: Call, nowMs: number, to?: string): string {
    // The time tells this daemon's calls from those of the one before it.
    const id = `${this.self} ${Math.round(nowMs)} ${(this.count += 1)}`;
    this.own = [...this.own, { id, call, ...(to !== undefined && { to }) }];
    return id;
  }

  end(id: string | undefined): void {
    this.own = this.own.filter((one) => one.id !== id);
  }

  /** Undefined: the peer is dead. */
  hear(from: string, status: CallsStatus | undefined): void {
    if (status === undefined) this.heard.delete(from);
    else this.heard.set(from, status);
  }

  /** The calls to this node, whether it has answered them or not. */
  open(): readonly OpenCall[] {
    const all = [...this.own, ...[...this.heard.values()].flatMap(({ calls }) => calls)];
    return all.filter(({ to = this.self }) => to === this.self);
  }

  /** Returns each call to this node once. */
  take(): readonly OpenCall[] {
    const open = this.open();
    const ids = new Set(open.map(({ id }) => id));
    for (const id of this.taken.keys()) if (!ids.has(id)) this.taken.delete(id);
    const fresh = open.filter(({ id }) => !this.taken.has(id));
    for (const { id } of fresh) this.taken.set(id, false);
    return fresh;
  }

  answer(id: string | undefined): void {
    if (id !== undefined && this.taken.has(id)) this.taken.set(id, true);
  }

  hasAnswered(node: string, id: string): boolean {
    return node === this.self
      ? this.taken.get(id) === true
      : this.heard.get(node)?.answers.includes(id) === true;
  }

  /** The nodes that can answer a call, this one included. */
  callees({ peers }: World): readonly string[] {
    const able = peers.filter(
      (peer) => isReached(peer) && peer.isArbiter !== true && this.heard.has(peer.name),
    );
    return [this.self, ...able.map(({ name }) => name)];
  }

  isAnsweredByAll(id: string, world: World): boolean {
    return this.callees(world).every((node) => this.hasAnswered(node, id));
  }

  published(): CallsStatus {
    return {
      calls: this.own,
      answers: [...this.taken].flatMap(([id, isAnswered]) => (isAnswered ? [id] : [])),
    };
  }
}
