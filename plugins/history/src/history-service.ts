// Keeps the history of this node in the file history.json of the state directory, and answers the call `history` with it.
// The time of the file's last modification says when the daemon was alive last, so that a cluster at rest writes no data.
import { join } from "node:path";
import { errnoOf, errorText, Mutex, parsedJson } from "@systole/core/ports";
import { since } from "@systole/core/spans";
import * as v from "valibot";
import {
  after,
  background,
  type Cancel,
  every,
  JOURNAL_LIMITS,
  type JournalEntry,
  oncePerDaemon,
  waitFor,
} from "@systole/daemon/internal/host";
import type { DaemonContext, DaemonTask, Service } from "@systole/daemon/internal";
import { noteAction, noteJob } from "./job-notes.js";
import { type Action, type Job, NodeHistory, type Unreachable } from "./node-history.js";
import { noteUnreachable } from "./unreachable.js";

/** A change is saved within the first time. Without one, the time of the file is renewed after the second. */
const SAVE = { changedMs: 500, aliveMs: 15_000 } as const;

const Question = v.object({ sinceMs: v.number() });
type Question = v.InferOutput<typeof Question>;

export const historyService: Service<Question> = {
  input: Question,
  forReaders: () => true,
  answer: async (question, context) => (await taskOf(context)).since(question.sinceMs),
};

interface Notes {
  readonly jobs: Job[];
  readonly actions: Action[];
  readonly unreachable: Unreachable[];
}

const running = oncePerDaemon((): { task?: Promise<HistoryTask> } => ({}));

/** One for each daemon. */
export function taskOf(context: DaemonContext): Promise<HistoryTask> {
  const path = join(context.directories.state, "history.json");
  return (running(context).task ??= restore(path, context).then(
    (notes) => new HistoryTask(notes, path, context),
  ));
}

/** Gives the daemon the tracks of the file, and returns its notes. Never rejects. A file that cannot be used is moved aside. */
async function restore(path: string, { machine, log, handle }: DaemonContext): Promise<Notes> {
  try {
    const history = v.parse(NodeHistory, parsedJson(await machine.files.text(path)));
    const aliveAtMs = Math.min(machine.clock.wallMs(), Math.ceil((await machine.files.info(path)).mtimeMs));
    handle.spans.restore(history, aliveAtMs, history.members);
    const { jobs, actions = [], unreachable = [] } = history;
    // This daemon examines its groups again, and reports no end of what the last one has found.
    for (const one of unreachable) one.toMs ??= aliveAtMs;
    return { jobs, actions, unreachable };
  } catch (error) {
    if (errnoOf(error) === "ENOENT") return { jobs: [], actions: [], unreachable: [] };
    const advice = `the history of the other nodes is used. The damaged file is kept as ${path}.damaged`;
    log.warn("state.damaged", { path, advice });
    await machine.files.rename(path, `${path}.damaged`).catch(() => undefined);
    return { jobs: [], actions: [], unreachable: [] };
  }
}

class HistoryTask implements DaemonTask {
  private readonly endListening: () => void;
  private readonly writes = new Mutex();
  private readonly endSaving: Cancel;
  private cancelSave: Cancel | undefined;
  private noteChanges = 0;
  /** What the file has. Undefined: it must be written. */
  private saved: string | undefined;
  private hasFailed = false;

  constructor(
    private readonly notes: Notes,
    private readonly path: string,
    private readonly context: DaemonContext,
  ) {
    this.endSaving = every(background(context.machine.clock), SAVE.aliveMs, () => void this.save());
    for (const entry of context.events.after(0).entries) this.hear(entry);
    this.endListening = context.events.listen((entry) => this.hear(entry));
  }

  since(sinceMs: number): NodeHistory {
    const { watch, groups, ...rest } = this.history();
    const tracks = groups.map(({ name, track }) => ({ name, track: since(track, sinceMs) }));
    return { ...rest, watch: since(watch, sinceMs), groups: tracks };
  }

  async stop(): Promise<void> {
    this.endListening();
    this.endSaving();
    this.cancelSave?.();
    this.context.handle.spans.end(this.context.machine.clock.wallMs(), this.members());
    await waitFor(this.context.machine.clock, this.save(), { limitMs: JOURNAL_LIMITS.flushMs });
  }

  private members(): string[] {
    return this.context.handle.status().nodes.flatMap(({ name, kind }) => (kind === "normal" ? name : []));
  }

  private history(): NodeHistory {
    return { version: 1, members: this.members(), ...this.context.handle.spans.tracks, ...this.notes };
  }

  private hear(entry: JournalEntry): void {
    const { jobs, actions, unreachable } = this.notes;
    if (noteJob(jobs, entry) || noteAction(actions, entry) || noteUnreachable(unreachable, entry))
      this.noteChanges += 1;
    this.cancelSave ??= after(background(this.context.machine.clock), SAVE.changedMs, () => {
      this.cancelSave = undefined;
      void this.save();
    });
  }

  /** Never rejects. After a failure the next call tries again. */
  private save(): Promise<void> {
    const { path, context } = this;
    return this.writes.run(async () => {
      const history = this.history();
      const state = [context.handle.spans.revision, this.noteChanges, ...history.members].join();
      try {
        if (state === this.saved)
          await this.context.machine.files.change(path, { modifiedMs: this.context.machine.clock.wallMs() });
        else await this.context.machine.files.replace(path, JSON.stringify(history), { mode: 0o600 });
        [this.saved, this.hasFailed] = [state, false];
      } catch (error) {
        if (!this.hasFailed)
          context.log.error("daemon.service.failed", { service: "history", reason: errorText(error) });
        [this.saved, this.hasFailed] = [undefined, true];
      }
    });
  }
}
