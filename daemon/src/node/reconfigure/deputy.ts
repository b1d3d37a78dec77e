// Undoes a failed `apply` whose daemon has died before it could. Every node that has checked the change is a deputy of that daemon, and asks it from
// time to time whether the trial goes on. A deputy must not take back what the operator was told is done. It may have been cut off at that
// moment, so it asks all nodes once more before it acts.
import { type Clock, textField, textMessage } from "@systole/core/ports";
import { background, pause, pauseWhile, timeLimit, unlessAborted } from "../../kit/time.js";
import type { Answer, ClusterHandle } from "../control/cluster-handle.js";
import type { Accepted } from "./joint-check.js";
import { applyOrUndo, type ChangeOnTrial, LONGEST_WATCH_MS } from "./undo-change.js";

const TYPE = "systole_trial";
const ASK_EVERY_MS = 1000;
/** Deputies act one after the other, because an earlier one may have restarted. */
const TURN_MS = 3000;
/** A node that takes a group over does not try its new services, so they may fail only after their start, and at their first monitor. */
const AFTER_REST_MS = 15_000;
/** The number of ended trials that a daemon remembers. */
const REMEMBERED = 100;

/** A deputy sends `ask`. `over`: the operator has an answer. `lost`: the daemon that answers does not know the trial. Its own daemon is silent while it goes on. */
type Word = "ask" | "over" | "lost";

interface ForeignTrial extends Pick<Accepted, "by" | "text"> {
  readonly isInForce: () => boolean;
  isLost: boolean;
}

export class Deputy {
  /** The ids of the trials that this daemon runs, and of the last ones that are over. */
  private readonly own = new Set<string>();
  private readonly over = new Set<string>();
  private readonly foreign = new Map<string, ForeignTrial>();

  constructor(
    private readonly clock: Clock,
    private readonly handle: Pick<ClusterHandle, "access" | "status" | "request">,
  ) {
    handle.access.watch((happening) => {
      if (happening.kind !== "message.heard" || textField(happening.message, "t") !== TYPE) return;
      const [word, id = ""] = ["say", "trial"].map((name) => textField(happening.message, name));
      const [{ from }, trial] = [happening, this.foreign.get(id)];
      if (word === "ask" && !this.own.has(id)) this.send(this.over.has(id) ? "over" : "lost", id, from);
      if (word === "over") this.end(id);
      if (word === "lost" && trial?.by === from) trial.isLost = true;
    });
  }

  /** Runs a trial of this daemon, and dismisses its deputies afterwards. */
  async during(id: string, trial: () => Promise<Answer>): Promise<Answer> {
    this.own.add(id);
    try {
      return await trial();
    } finally {
      this.end(id);
      this.send("over", id);
    }
  }

  /**
   * Whether the configuration `text` is in force, and its trial is not over. A second `apply` of that configuration must wait: its daemon does not know
   * which groups were served before the change, and its reservation would delay the undo.
   */
  isTrying(text: string): boolean {
    return [...this.foreign.values()].some((trial) => trial.text === text && trial.isInForce());
  }

  /** Forgets the trials whose change is not in force. Called when a new change begins, which may have the same text. */
  forgetUnrecorded(): void {
    for (const [id, trial] of this.foreign) if (!trial.isInForce()) this.foreign.delete(id);
  }

  /** Called before the change is recorded. */
  async standBy(
    id: string,
    { by, text, release }: Accepted,
    change: Omit<ChangeOnTrial, "apply">,
  ): Promise<void> {
    const [clock, { handle, foreign }] = [background(this.clock), this];
    const signal = timeLimit(clock, LONGEST_WATCH_MS);
    const before = change.view().groups;
    const trial: ForeignTrial = { by, text, isInForce: change.isInForce, isLost: false };
    const isOpen = (): boolean => foreign.has(id) && !signal.aborted;
    const isInForce = (): boolean => isOpen() && change.isInForce();
    const apply = async (until: AbortSignal): Promise<Answer> => {
      await unlessAborted(handle.request({ kind: "record", change: { kind: "barrier" } }, until), until);
      await pause(clock, AFTER_REST_MS, until);
      return { ok: true, reason: "", mayStillHappen: true };
    };
    const undo = async (why: string): Promise<Answer> => {
      const isIsolated = (): boolean => handle.status().policy.coordinator === undefined;
      await pauseWhile(clock, () => isInForce() && isIsolated(), ASK_EVERY_MS, signal);
      this.send("ask", id);
      const turn = this.living()
        .filter((name) => name !== by)
        .indexOf(handle.status().self);
      await pause(clock, ASK_EVERY_MS + turn * TURN_MS, signal);
      return (isInForce() ? await change.undo?.(why) : undefined) ?? { ok: true, reason: "" };
    };
    foreign.set(id, trial);
    try {
      // Without consensus, a change that only that node has recorded comes into force when it returns.
      do {
        await pause(clock, ASK_EVERY_MS, signal);
        trial.isLost ||= !this.living().includes(by);
        if (trial.isLost) release();
        else if (isOpen()) this.send("ask", id, by);
      } while (isOpen() && !(trial.isLost && isInForce()));
      // The loss of that node can leave a group unserved by itself, so only a failure counts against the change.
      if (isOpen())
        await applyOrUndo(clock, { ...change, before, needsFailure: true, apply, isInForce, undo }, signal);
    } finally {
      foreign.delete(id);
    }
  }

  private end(id: string): void {
    this.own.delete(id);
    this.foreign.delete(id);
    this.over.add(id);
    for (const old of [...this.over].slice(0, -REMEMBERED)) this.over.delete(old);
  }

  private living(): readonly string[] {
    const { nodes } = this.handle.status();
    return nodes
      .flatMap(({ name, kind, state }) => (kind === "normal" && state !== "dead" ? name : []))
      .toSorted();
  }

  private send(say: Word, trial: string, to?: string): void {
    this.handle.access.send(textMessage({ t: TYPE, say, trial }), to);
  }
}
