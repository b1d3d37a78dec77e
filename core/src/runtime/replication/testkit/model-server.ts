// A model of a server that replicates a log, and its agent. It knows nothing of terms: it streams from whom it is told to, and acknowledges a write when
// its confirmers have it.
import type {
  Confirmers,
  CopySource,
  CopyState,
  OperationResult,
  ReplicatingAgent,
  ResourceSpec,
} from "../../../ports/index.js";
import type { CopySettings } from "../../../ports/replication.js";

export interface ServerContext {
  /** Takes a random time, and now and then fails. */
  work(signal: AbortSignal): Promise<void>;
  sleep(signal?: AbortSignal): Promise<void>;
  /** Undefined: there is no connection to its server. */
  reach(from: string, to: string): ModelServer | undefined;
  newEntry(): number;
  /** `log` ends with a write that a client takes for done. */
  acknowledge(node: string, log: readonly number[]): void;
}

export class ModelServer {
  /** On the disk. */
  identity: string | undefined;
  copyId: string;
  log: number[] = [];
  isPrimary = true;
  settings: CopySettings = {};
  noteBeside: string | undefined;
  confirmers: Confirmers = { nodes: [], count: 0 };
  /** In memory. */
  state: "stopped" | "starting" | "running" = "stopped";
  isFrozen = false;
  /** Its disk hangs: it answers, but writes nothing, and no step of its agent ends. */
  isHung = false;
  /** It applies nothing. */
  isHeldUp = false;
  /** It has data that is in no log, and that a crash or a start as a standby loses. */
  hasUnlogged = false;
  /** A promotion restarts it, and it stays in this state until the field is cleared. */
  restartsAs: "stopped" | "starting" | undefined;
  /** See `CopyState`. */
  lacks: string | undefined;
  /** It could keep its former data beside a new copy. */
  hasRoom = true;
  private isDormant = false;
  private applied = 0;
  private source: CopySource | undefined;
  /** By standby: how much it has confirmed. */
  private flushed = new Map<string, number>();
  private streaming = new Map<string, ModelServer>();
  /** Positions of the writes whose clients wait. */
  private waiting: number[] = [];

  constructor(
    readonly name: string,
    public isUsed: boolean,
    private readonly around: ServerContext,
  ) {
    this.identity = this.copyId = String(around.newEntry());
  }

  crash(): void {
    this.hasUnlogged &&= this.state === "stopped";
    this.shutDown();
  }

  private shutDown(): void {
    this.isDormant = false;
    [this.state, this.isFrozen, this.waiting, this.source] = ["stopped", false, [], undefined];
    [this.flushed, this.streaming] = [new Map(), new Map()];
  }

  /** As an operator may in maintenance. */
  promoteByHand(): void {
    [this.isPrimary, this.confirmers, this.source] = [true, { nodes: [], count: 0 }, undefined];
  }

  write(): void {
    if (this.isPrimary && !this.isHung && this.answers())
      this.waiting.push(this.log.push(this.around.newEntry()));
  }

  /** `share`: of what it lacks, and of what it has not applied. */
  advance(share: number): void {
    if (this.state === "stopped" || this.isFrozen || this.isHung) return;
    if (this.isPrimary && this.restartsAs !== undefined) return;
    this.state = "running";
    if (this.isPrimary) return this.release();
    if (!this.isHeldUp) this.applied += Math.ceil((this.log.length - this.applied) * share);
    if (this.source === undefined) return;
    const [{ self }, source] = [this.source, this.around.reach(this.name, this.source.node)];
    // As in PostgreSQL, a standby that has diverged gets nothing.
    if (
      source?.answers() !== true ||
      source.identity !== this.identity ||
      source.log[this.log.length - 1] !== this.log.at(-1)
    )
      return;
    this.log.push(
      ...source.log.slice(
        this.log.length,
        this.log.length + Math.ceil((source.log.length - this.log.length) * share),
      ),
    );
    if (source.isPrimary) source.flushed.set(self, this.log.length);
    if (source.isPrimary && this.log.length === source.log.length) source.streaming.set(self, this);
  }

  /** Each step takes time before its effect and after it, so a daemon can end in between. */
  agent(): ReplicatingAgent {
    const { around } = this;
    const step = async <Value>(signal: AbortSignal, effect: () => Value): Promise<Value> => {
      await around.work(signal);
      while (this.isHung) await around.sleep();
      signal.throwIfAborted();
      const value = effect();
      await around.work(signal);
      return value;
    };
    const operation =
      (effect: () => void) =>
      (_: ResourceSpec, signal: AbortSignal): Promise<OperationResult> =>
        step(signal, effect).then(() => ({ ok: true, state: "running" }));
    const onServer = (signal: AbortSignal, effect: () => void): Promise<void> =>
      step(signal, () =>
        (this.state === "stopped" && !this.isDormant) || this.isFrozen
          ? refuse("the server does not answer")
          : effect(),
      );
    return {
      supports: { announce: false, replication: true },
      validate: async () => [],
      status: operation(() => undefined),
      start: operation(() => this.startAsStandby(undefined)),
      stop: operation(() => this.shutDown()),
      keepDormant: async (_, signal) =>
        this.hasUnlogged && step(signal, () => (this.isDormant = this.state === "stopped" && this.isPrimary)),
      restart: async (_, signal) => {
        await onServer(signal, () => this.shutDown());
        await step(signal, () => void (this.state = "running"));
      },
      inspect: async () => ({ ...this.inspect(), settings: this.settings }),
      takeSettings: (_, settings, signal) => step(signal, () => void (this.settings = settings)),
      keepNote: async (_, text) => void (this.noteBeside = text),
      readNote: async () => this.noteBeside,
      found: (_, signal) => step(signal, () => undefined),
      follow: (_, source, signal) =>
        onServer(signal, () => (this.isDormant && !source ? undefined : this.startAsStandby(source))),
      lead: async (_, confirmers, signal) => {
        await onServer(signal, () => this.promote(confirmers));
        if (this.restartsAs !== undefined) await this.restartSlowly(signal);
      },
      confirm: async (_, confirmers, signal) => {
        await onServer(signal, () => void (this.confirmers = confirmers));
        for (
          const { length } = this.log;
          this.isHung || (confirmers.nodes.length > 0 && !this.isConfirmed(length));
          await around.sleep(signal)
        )
          if (this.state === "stopped") refuse("the server has ended");
      },
      rewind: (_, source, signal) => this.replace(source, signal, true),
      copy: async (_, source, signal, expendable) => {
        const mustKeep = expendable === undefined && this.isUsed && this.identity !== undefined;
        return mustKeep && !this.hasRoom ? false : void (await this.replace(source, signal, false));
      },
    };
  }

  private promote(confirmers: Confirmers): void {
    [this.isPrimary, this.confirmers, this.source] = [true, confirmers, undefined];
    if (this.isDormant) [this.state, this.isDormant] = ["running", false];
    else this.log.push(this.around.newEntry());
  }

  private async restartSlowly(signal: AbortSignal): Promise<void> {
    for (this.shutDown(); this.restartsAs !== undefined; await this.around.sleep(signal))
      this.state = this.restartsAs;
    this.state = "running";
  }

  private startAsStandby(source: CopySource | undefined): void {
    if (this.state === "stopped") {
      [this.state, this.applied] = ["starting", Math.max(0, this.log.length - 5)];
      this.isPrimary = this.isDormant = this.hasUnlogged = false;
    }
    this.source = source;
  }

  /** The result may lack the last writes, as a copy that was made a moment ago. */
  private async replace(source: CopySource, signal: AbortSignal, isRewind: boolean): Promise<boolean> {
    const primary = (): ModelServer => {
      const found = this.around.reach(this.name, source.node);
      return found?.answers() === true && found.isPrimary ? found : refuse("no primary answers");
    };
    await this.around.work(signal);
    const { log, identity } = primary();
    const { length } = log;
    if (isRewind && this.identity === undefined) return false;
    this.crash();
    [this.identity, this.log] = [undefined, []];
    for (let count = 0; count < 5; count += 1) await this.around.work(signal);
    primary();
    [this.identity, this.log, this.isPrimary] = [identity, log.slice(0, length), false];
    [this.copyId, this.isUsed] = [String(this.around.newEntry()), true];
    await this.around.work(signal);
    return true;
  }

  private inspect(): CopyState {
    const { identity, copyId, isPrimary, isUsed, state, confirmers, log } = this;
    const ofData = {
      ...(identity !== undefined && { identity, copyId, isPrimary, isUsed }),
      ...(this.isHung && (state === "running" || state === this.restartsAs) && { stall: "its disk hangs" }),
    };
    if (this.isDormant)
      return {
        ...ofData,
        server: "running",
        isDormant: true,
        isPrimary: false,
        isDrained: true,
        position: log.length,
      };
    if (this.isFrozen || state !== "running") return { ...ofData, server: this.isFrozen ? "silent" : state };
    if (!isPrimary)
      return {
        ...ofData,
        server: state,
        position: this.applied,
        ...(this.lacks && { lacks: this.lacks }),
        ...(this.source === undefined && { receivedUpTo: log.length }),
        isDrained: this.source === undefined && this.applied === log.length,
      };
    for (const [self, { name, source }] of this.streaming)
      if (source?.self !== self || this.around.reach(name, source.node) !== this) this.streaming.delete(self);
    return {
      ...ofData,
      server: state,
      position: log.length,
      confirmers,
      awaitsConfirmation: this.waiting.length > 20,
      followers: Object.fromEntries([...this.streaming].map(([self]) => [self, 0])),
    };
  }

  private answers(): boolean {
    return this.state === "running" && !this.isFrozen;
  }

  private isConfirmed(position: number): boolean {
    return (
      this.confirmers.nodes.filter((node) => (this.flushed.get(node) ?? -1) >= position).length >=
      this.confirmers.count
    );
  }

  private release(): void {
    const last = this.waiting.findLast((position) => this.isConfirmed(position));
    if (last === undefined) return;
    this.waiting = this.waiting.filter((position) => position > last);
    this.around.acknowledge(this.name, this.log.slice(0, last));
  }
}

export function refuse(reason: string): never {
  throw new Error(reason);
}
