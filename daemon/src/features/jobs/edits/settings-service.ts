// The service `settings`: what a node runs with, its log of changes, and the secret files that a configuration names.
import { join } from "node:path";
import * as v from "valibot";
import { waitFor } from "../../../kit/time.js";
import { Author } from "../../../node/control/author.js";
import type { DaemonContext, Service } from "../../../node/peers/service.js";
import {
  keyOf,
  logChanges,
  LoggedChange,
  readChanges,
  SettingChange,
} from "../../../node/reconfigure/change-log.js";
import { recordedIn, digestOf } from "../../../node/reconfigure/recorded-text.js";
import { hasOpenJob } from "../stored-names.js";
import { readMatched } from "./matched.js";

/** A disk that hangs must not hold up a plan. */
const DISK_MS = 1000;
const Texts = v.array(v.string());
/** `onlyMissing`: files that are there stay until the record has their new digests. */
const Fetch = v.object({
  ask: v.literal("fetch"),
  from: v.string(),
  paths: Texts,
  overwrite: v.boolean(),
  onlyMissing: v.optional(v.boolean()),
});

/** As `ApplyHow`. */
export const CommitOptions = v.object({
  author: Author,
  settings: v.array(SettingChange),
  files: v.optional(v.record(v.string(), v.string())),
  undo: v.optional(v.boolean()),
  force: v.optional(v.boolean()),
});
const Commit = v.object({ ask: v.literal("commit"), text: v.string(), how: CommitOptions });
export const Committed = v.object({
  ok: v.boolean(),
  reason: v.string(),
  mayStillHappen: v.optional(v.boolean()),
});

const Question = v.variant("ask", [
  /** Answered with `Running`. */
  v.object({ ask: v.literal("text") }),
  /** Answered with `Comparison`. `known`: the keys of the changes that the caller has. */
  v.object({ ask: v.literal("compare"), known: Texts }),
  /** The change is in force in the cluster. */
  v.object({ ask: v.literal("log"), change: v.omit(LoggedChange, ["atMs"]) }),
  /** Answered with why an edited secret file does not work, or with null. */
  v.object({ ask: v.literal("try") }),
  /** The files are being applied. Answered with the paths of those that have changed. */
  v.object({ ask: v.literal("remember"), paths: Texts }),
  /** Gets the files from that node. Answered with `Fetched`. */
  Fetch,
  /** Answered with the paths of those that `apply` would change. */
  v.object({ ask: v.literal("edited"), paths: Texts }),
  /** Answered with `Digests.files`. */
  v.object({ ask: v.literal("digests"), paths: Texts, changed: Texts }),
  /** Answered with that file, and what others have applied since it was made. */
  v.object({ ask: v.literal("merge"), file: v.object({ path: v.string(), text: v.string() }) }),
  /** For the worker of a job, which has the lock. Answered with `Committed`. */
  Commit,
  v.object({ ask: v.literal("files"), paths: Texts, address: v.string() }),
]);
export type SettingsQuestion = v.InferOutput<typeof Question>;

/** The text by which the daemon runs, and its directory. */
export const Running = v.object({
  text: v.string(),
  haDir: v.string(),
  /** How much of it the record has. */
  recorded: v.picklist(["nothing", "shared", "whole"]),
  /** A job has given it settings, and has not committed them. */
  isOnTrial: v.optional(v.boolean()),
  /** The start settings of the record, and those that this node has matched last, if they differ. */
  agreed: v.optional(v.array(v.string())),
});
export type Running = v.InferOutput<typeof Running>;

export const Comparison = v.object({
  changes: v.array(LoggedChange),
  settings: v.record(v.string(), v.unknown()),
  isBusy: v.boolean(),
  keepaliveMs: v.number(),
});
export type Compared = v.InferOutput<typeof Comparison> & { readonly peer: string };

export const settingsService: Service<SettingsQuestion> = {
  input: Question,
  forReaders: () => false,
  async answer(question, context) {
    const { requests, directories } = context;
    // Whoever may apply a configuration can run programs here anyway.
    if (requests.acceptsApply?.() !== true) throw new Error("it accepts no configuration from other nodes");
    switch (question.ask) {
      case "text":
        return runningOf(context);
      case "merge":
        return requests.shared?.merged?.(question.file);
      case "commit":
        return requests.apply(
          { path: join(directories.ha, "systole.yaml.former"), text: question.text },
          context.signal,
          { ...question.how, overwrite: true },
        );
      case "edited":
        return (await import("./secret-files.js")).editedAmong(question.paths, context);
      case "digests":
        return (await import("./secret-files.js")).digestsToRecord(question.paths, question.changed, context);
      case "compare": {
        const all = await readChanges(context.machine.files, directories.state);
        const changes = all.filter((one) => !question.known.includes(keyOf(one)));
        const { keepaliveMs } = context.model().timings;
        return {
          changes,
          settings: mustBeAlike(context),
          isBusy: hasOpenJob(context.machine.files, directories.state),
          keepaliveMs,
          // Without it a 1.2 peer would not trust the record.
          followsWhole: true,
        };
      }
      case "log":
        return logChanges(context.machine, directories.state, [question.change]).then(() => null);
      case "try":
        return (await import("./try-secrets.js")).whySecretFails(context);
      case "remember":
        return (await import("./secret-files.js")).rememberFiles(question.paths, context);
      case "fetch":
        return (await import("./secret-files.js")).fetchFiles(question, context);
      case "files":
        return (await import("./secret-files.js")).filesFor(question, context);
    }
  },
};

async function runningOf(context: DaemonContext): Promise<Running> {
  const { text, digests } = recordedIn(context.handle.status());
  const { startSettingsOf } = await import("../../../node/reconfigure/start-settings.js");
  const { settings: matched, trialOf } =
    (await waitFor(context.machine.clock, readMatched(context), { limitMs: DISK_MS })) ?? {};
  const recorded = digests ? "whole" : text === "" ? "nothing" : "shared";
  return {
    text: runningText(context),
    haDir: context.directories.ha,
    recorded,
    isOnTrial: digests && trialOf === digests.settings,
    agreed:
      digests &&
      (matched !== undefined && digestOf(matched) === digests.settings
        ? [matched]
        : [startSettingsOf(context.machine.installation, text), matched ?? []].flat()),
  };
}

export const runningText = ({ requests }: DaemonContext): string => requests.shared?.text() ?? "";

/** The settings that decide when, and whether, a node takes over. The values are those of the model, because files can say the same in different ways. */
export function mustBeAlike({ model }: DaemonContext): Readonly<Record<string, unknown>> {
  const { timings, providers, isolation, fencing, plugins } = model();
  const majority = plugins.find(({ use }) => use === "quorum-majority")?.with;
  // The lines of heartbeat's `stonith` are meant for single nodes.
  const fence = providers.fenceDevices?.filter((name) => name !== "stonith") ?? [];
  const isFenced = fence.length > 0 || fencing?.byWatchdog === true;
  const quorum = [providers.quorums, majority];
  const all = { timings, quorum, isolation, fence, ...(isFenced && { fencing }) };
  return JSON.parse(JSON.stringify(all)) as Record<string, unknown>;
}
