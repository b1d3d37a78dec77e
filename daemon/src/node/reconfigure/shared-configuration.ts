// Joins the parts by which nodes share one systole.yaml: `Proposer` records a change, each node's `Follower` runs it, and the `Coordinator` decides
// whether it stays. A daemon with heartbeat's files loads none of them.
import type { Answer } from "@systole/core";
import { after, waitFor } from "../../kit/time.js";
import { errorsAmong, sentenceOf } from "../config/problem.js";
import { newAuthor } from "../control/author.js";
import type { ApplyHow } from "../control/cluster-handle.js";
import { readChanges } from "./change-log.js";
import { ownFile } from "./check-own-files.js";
import { RevisionCheck } from "./check-revision.js";
import type { ExamineRequest, Examined } from "./configuration-change.js";
import { Coordinator } from "./coordinator.js";
import { secretsFor } from "./fetch-revision.js";
import { Follower } from "./follower.js";
import { heardPeers } from "./new-daemon.js";
import { outcomeOf, progressOf } from "./outcome.js";
import { OwnFiles } from "./own-files.js";
import { answerCopy } from "./plugin-copies.js";
import { Proposer } from "./propose.js";
import type { InUse, Own, Progress, Question, Ticket } from "./questions.js";
import { RevisionKeeper } from "./revision-keeper.js";
import { digestsOf } from "./secret-files.js";
import type { SharedContext } from "./shared-context.js";
import { fingerprintOf, secretFilesIn, textFor } from "./start-settings.js";
import type { StartingConfiguration } from "./starting-configuration.js";
import { LOADED, localState } from "./stored-state.js";

/** How long a question about the progress of a change waits for its end. */
const PROGRESS_MS = 1000;
/** A disk that hangs must not hold up a plan. */
const DISK_MS = 1000;

export class SharedConfiguration {
  readonly follower: Follower;
  readonly proposer: Proposer;
  private readonly context: SharedContext;
  private readonly keeper: RevisionKeeper;
  private readonly check: RevisionCheck;
  /** By revision: the end of the change that a command waits for. */
  private watched: { readonly id: string; readonly outcome: Promise<Progress["answer"]> } | undefined;

  constructor(around: Omit<SharedContext, "ownFiles">, started: Omit<StartingConfiguration, "loaded">) {
    const context = (this.context = { ...around, ownFiles: new OwnFiles(around) });
    this.keeper = new RevisionKeeper(context, started.stored);
    this.follower = new Follower(context, this.keeper, started);
    this.check = new RevisionCheck(context);
    this.proposer = new Proposer(context, this.follower, this.check);
    context.configuration.keysChanged = () =>
      this.keeper.keysChanged().finally(() => void context.ownFiles.look());
    void this.follower.wake();
    void new Coordinator(context).run();
  }

  async answer(question: Question, from: string): Promise<unknown> {
    const { context } = this;
    const { machine, directories, configuration, model } = context;
    switch (question.ask) {
      case "check":
        return this.check.answer(question, from);
      case "report":
        return this.follower.report();
      case "in-use":
        return this.inUse();
      case "own": {
        const { text = "" } = configuration;
        const files = await digestsOf(
          machine.files,
          directories.ha,
          secretFilesIn(text, directories.ha, model()),
        );
        return { text, files } satisfies Own;
      }
      case "history":
        return readChanges(machine.files, directories.state);
      case "progress":
        return this.progress(question.ticket);
      case "secrets":
        return secretsFor(context, question);
      case "archive":
      case "piece":
        return answerCopy(machine, question, directories.ha);
    }
  }

  async inUse(): Promise<InUse> {
    const { machine, directories, configuration, ownFiles } = this.context;
    await this.follower.wake();
    await waitFor(machine.clock, ownFiles.look(), { limitMs: DISK_MS });
    const { current, candidate, dropped } = this.follower.state() ?? {};
    const { text = "", revision, path } = configuration;
    const isEdited = (): boolean =>
      fingerprintOf(ownFile(machine.files, this.context).text) !== fingerprintOf(text);
    return {
      haDir: directories.ha,
      text:
        current === undefined || current.id === revision?.id
          ? text
          : textFor(machine.installation, current, text),
      revision: current?.id ?? "",
      edited: current === undefined ? (isEdited() ? [path] : []) : ownFiles.editedPaths(),
      isChanging: candidate !== undefined || this.follower.isRestartDue,
      dropped,
    };
  }

  /** What an operator's file may lack. Undefined: it is meant to replace whatever the cluster has. */
  async historyFor({ overwrite, base }: ApplyHow): Promise<ExamineRequest["history"]> {
    const { machine, directories, ownFiles } = this.context;
    await this.follower.wake();
    if (overwrite === true || base !== undefined) return undefined;
    const read = async (): Promise<ExamineRequest["history"]> => {
      await ownFiles.look();
      return {
        changes: await readChanges(machine.files, directories.state),
        behindSinceMs: ownFiles.behindSinceMs,
      };
    };
    return waitFor(machine.clock, read(), { limitMs: DISK_MS });
  }

  /** `systole apply --local`, on a node whose daemon runs. */
  async load({ change, problems, files = {} }: Examined, { author }: ApplyHow): Promise<Answer> {
    const { machine, handle, model } = this.context;
    const errors = change?.blockers ?? errorsAmong(problems);
    if (change === undefined || errors.length > 0)
      return { ok: false, reason: `nothing was changed: ${errors.map(sentenceOf).join("; ")}` };
    if (heardPeers(handle.status()).length === model().nodes.length - 1 && model().nodes.length > 1)
      return {
        ok: false,
        reason:
          "nothing was changed, because this node reaches all its peers; run `systole apply` without --local",
      };
    const by = { ...(author ?? newAuthor(machine)), node: model().self };
    const state = localState(this.keeper.stored, { text: change.next.systoleYamlText ?? "", files }, by);
    // The answer must leave before the daemon is replaced.
    after(machine.clock, PROGRESS_MS / 10, () => void this.follower.load(state));
    return { ok: true, reason: LOADED, changed: true };
  }

  private async progress(ticket: Ticket): Promise<Progress> {
    const { context, follower } = this;
    if (this.watched?.id !== ticket.id)
      this.watched = { id: ticket.id, outcome: outcomeOf(context, follower, ticket, context.signal) };
    const answer = await waitFor(context.machine.clock, this.watched.outcome, { limitMs: PROGRESS_MS });
    return {
      lines: await progressOf(context, follower, ticket),
      answer: context.signal.aborted ? undefined : answer,
    };
  }
}
