// Undoes a failed `apply` whose daemon has died before it could. Every node that has checked the change is a deputy of that daemon, and asks it from
// time to time whether the trial goes on. A deputy does nothing while the daemon lives, so it cannot take back what the operator was told is done.
import { type Clock, textField, textMessage } from "@systole/core/ports";
import { background, pause, timeLimit, unlessAborted } from "../../kit/time.js";
import type { Answer, ClusterHandle } from "../control/cluster-handle.js";
import type { Accepted } from "./joint-check.js";
import { applyOrUndo, type ChangeOnTrial, LONGEST_WATCH_MS } from "./undo-change.js";

const TYPE = "systole_trial";
const ASK_EVERY_MS = 1000;
/** Deputies act one after the other, because an earlier one may be of release 1.1, or may have restarted. */
const TURN_MS = 3000;
/** A daemon can say of so many of its trials that they are over. */
const REMEMBERED = 100;

/** A deputy sends `ask`. `over`: the operator has an answer. `lost`: the daemon that answers is a later one. While the trial goes on, none answers. */
type Word = "ask" | "over" | "lost";

interface ForeignTrial {
  readonly text: string;
  readonly isInForce: () => boolean;
  isLost: boolean;
}

export class Deputy {
  /** By id: whether a trial of this daemon is over. */
  private readonly own = new Map<string, boolean>();
  private readonly foreign = new Map<string, ForeignTrial>();

  constructor(
    private readonly clock: Clock,
    private readonly handle: Pick<ClusterHandle, "access" | "status" | "request">,
  ) {
    handle.access.watch((happening) => {
      if (happening.kind !== "message.heard" || textField(happening.message, "t") !== TYPE) return;
      const [word, id = ""] = ["say", "trial"].map((name) => textField(happening.message, name));
      const [isOver, trial] = [this.own.get(id), this.foreign.get(id)];
      if (word === "ask" && isOver !== false) this.send(isOver ? "over" : "lost", id, happening.from);
      if (word === "over") this.foreign.delete(id);
      if (word === "lost" && trial !== undefined) trial.isLost = true;
    });
  }

  /** Runs a trial of this daemon, and dismisses its deputies afterwards. */
  async during(id: string, trial: () => Promise<Answer>): Promise<Answer> {
    this.own.set(id, false);
    try {
      return await trial();
    } finally {
      this.own.set(id, true);
      for (const old of [...this.own.keys()].slice(0, -REMEMBERED)) this.own.delete(old);
      this.send("over", id);
    }
  }

  /** That text is in force and on trial. A second `apply` of it would not know what was served before, and would keep the undo waiting. */
  isTrying(text: string): boolean {
    return [...this.foreign.values()].some((trial) => trial.text === text && trial.isInForce());
  }

  /** Another change begins, so one that is not in force by now must not be mistaken for it. */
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
    const trial: ForeignTrial = { text, isInForce: change.isInForce, isLost: false };
    const isOpen = (): boolean => foreign.has(id) && !signal.aborted;
    const isInForce = (): boolean => isOpen() && change.isInForce();
    const apply = async (until: AbortSignal): Promise<Answer> => {
      await unlessAborted(handle.request({ kind: "record", change: { kind: "barrier" } }, until), until);
      return { ok: true, reason: "", mayStillHappen: true };
    };
    const undo = async (why: string): Promise<Answer> => {
      const turn = this.living()
        .filter((name) => name !== by)
        .indexOf(handle.status().self);
      await pause(clock, turn * TURN_MS, signal);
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
