// Keeps the history of this node in the file history.json of the state directory, and answers the call `history` with it.
// The time of the file's last modification says when the daemon was alive last, so that a cluster at rest writes no data.
import { readFile, rename, stat, utimes } from "node:fs/promises";
import { join } from "node:path";
import { replaceFile } from "@systole/core/files";
import { errnoOf, errorText, Mutex, parsedJson, waitFor } from "@systole/core/ports";
import * as v from "valibot";
import { JOURNAL_LIMITS, type JournalEntry } from "../../node/journal/journal-entry.js";
import type { DaemonContext, DaemonTask, Service } from "../../node/peers/service.js";
import { Correction, NodeHistory, since } from "./node-history.js";
import { Recorder } from "./recorder.js";

const MAY_CHANGE =
  /^(group\.seen|(node|record)\.changed|isolation\.|self\.(cut-off|reconnected)|update\.|drill\.)/;
/** The journal leaves out events of one name for up to 10 s, so the status is read again and again for that long. */
const BUSY = { everyMs: 500, forMs: 11_000 } as const;
const IDLE_EVERY_MS = 15_000;

const Question = v.union([v.object({ sinceMs: v.number() }), v.object({ corrections: v.array(Correction) })]);
type Question = v.InferOutput<typeof Question>;

export const historyService: Service<Question> = {
  input: Question,
  forReaders: (question) => "sinceMs" in question,
  answer: async (question, context) => (await taskOf(context)).answer(question, context.from),
};

const tasks = new WeakMap<object, Promise<HistoryTask>>();

/** One for each daemon. */
export function taskOf(context: DaemonContext): Promise<HistoryTask> {
  const path = join(context.directories.state, "history.json");
  const task =
    tasks.get(context.handle) ??
    recorderOf(path, context).then((recorder) => new HistoryTask(recorder, path, context));
  tasks.set(context.handle, task);
  return task;
}

/** Never rejects. A file that cannot be used is moved aside. */
async function recorderOf(path: string, { log }: DaemonContext): Promise<Recorder> {
  try {
    const history = v.parse(NodeHistory, parsedJson(await readFile(path, "utf8")));
    return new Recorder({ history, aliveAtMs: Math.min(Date.now(), Math.ceil((await stat(path)).mtimeMs)) });
  } catch (error) {
    if (errnoOf(error) === "ENOENT") return new Recorder();
    const advice = `the history of the other nodes is used. The damaged file is kept as ${path}.damaged`;
    log.warn("state.damaged", { path, advice });
    await rename(path, `${path}.damaged`).catch(() => undefined);
    return new Recorder();
  }
}

class HistoryTask implements DaemonTask {
  private readonly endListening: () => void;
  private readonly writes = new Mutex();
  private savedRevision = 0;
  private isSaving = false;
  private hasFailed = false;
  private busyUntilMs = performance.now() + BUSY.forMs;
  private soon: NodeJS.Immediate | undefined;
  private timer: NodeJS.Timeout | undefined;

  constructor(
    private readonly recorder: Recorder,
    private readonly path: string,
    private readonly context: DaemonContext,
  ) {
    for (const entry of context.events.after(0).entries) recorder.hear(entry);
    this.endListening = context.events.listen((entry) => this.hear(entry));
    this.planRound();
  }

  answer(question: Question, from: string): NodeHistory | null {
    this.look();
    if ("corrections" in question) {
      for (const correction of question.corrections) this.recorder.correct(correction, from);
      return null;
    }
    const { sinceMs } = question;
    const { watch, groups, ...rest } = this.recorder.history;
    const tracks = groups.map(({ name, track }) => ({ name, track: since(track, sinceMs) }));
    return { ...rest, watch: since(watch, sinceMs), groups: tracks };
  }

  async stop(): Promise<void> {
    this.endListening();
    clearImmediate(this.soon);
    clearTimeout(this.timer);
    this.recorder.end(Date.now());
    await waitFor(this.save(), { limitMs: JOURNAL_LIMITS.flushMs });
  }

  private hear(entry: JournalEntry): void {
    this.recorder.hear(entry);
    if (!MAY_CHANGE.test(entry.name) && entry.name !== "log.suppressed") return;
    const wasIdle = performance.now() >= this.busyUntilMs;
    this.busyUntilMs = performance.now() + BUSY.forMs;
    if (wasIdle) this.planRound();
    this.soon ??= setImmediate(() => this.look());
  }

  private look(): void {
    clearImmediate(this.soon);
    this.soon = undefined;
    const { handle, model, call } = this.context;
    this.recorder.look(handle.status(), Date.now());
    const corrections = this.recorder.corrections.splice(0);
    if (corrections.length === 0) return;
    for (const node of model().nodes) if (node !== model().self) void call(node, "history", { corrections });
  }

  private planRound(): void {
    const round = (): void => {
      this.look();
      if (!this.isSaving) void this.save();
      this.planRound();
    };
    clearTimeout(this.timer);
    this.timer = setTimeout(
      round,
      performance.now() < this.busyUntilMs ? BUSY.everyMs : IDLE_EVERY_MS,
    ).unref();
  }

  /** Never rejects. After a failure the next call tries again. */
  private save(): Promise<void> {
    const { path, recorder } = this;
    return this.writes.run(async () => {
      const { revision } = recorder;
      this.isSaving = true;
      try {
        if (revision !== this.savedRevision || this.hasFailed)
          await replaceFile(path, JSON.stringify(recorder.history), { mode: 0o600 });
        else if (revision > 0) await utimes(path, new Date(), new Date());
        [this.savedRevision, this.hasFailed] = [revision, false];
      } catch (error) {
        if (!this.hasFailed)
          this.context.log.error("daemon.service.failed", { service: "history", reason: errorText(error) });
        this.hasFailed = true;
      } finally {
        this.isSaving = false;
      }
    });
  }
}
