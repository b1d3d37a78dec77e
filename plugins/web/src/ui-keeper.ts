// The daemon's task and service that keep this node's web UI as the key `web` says, and tell why it is not served.
import { X509Certificate } from "node:crypto";
import { resolve } from "node:path";
import { isSameData } from "@systole/core";
import type { Files } from "@systole/core/files";
import { errorText, Mutex } from "@systole/core/ports";
import * as v from "valibot";
import {
  newAlert,
  oncePerDaemon,
  operatorSocketPath,
  pause,
  readerSocketPath,
  recordedIn,
  timeLimit,
  wantedIn,
} from "@systole/daemon/internal/host";
import type { DaemonContext, DaemonTask, Service } from "@systole/daemon/internal";
import { operatorsOf, UiUnit, readNamedFile } from "./ui-unit.js";
import { deleteUnusedFiles, isMadeFile } from "./secret-files.js";
import { DEFAULT_PORT, type WebYaml } from "./settings.js";

const EVERY_MS = 5000;
/** How long the web UI may take to start. */
const START_MS = 20_000;
const CONNECT_EVERY_MS = 250;
/** `systole web` reads its web.yml every second. */
const REREAD_MS = 1500;

export const SET_UP_BY_HAND =
  "systole-web.service was set up by hand, and stays as it is; to replace that web UI, run `systemctl disable --now systole-web` there";

/** `problem`: why the web UI is not as configured. `instruction`: what the operator must do, because the node has no unit. */
export const UiState = v.object({
  isByHand: v.optional(v.boolean()),
  problem: v.optional(v.string()),
  instruction: v.optional(v.string()),
});
export type UiState = v.InferOutput<typeof UiState>;

/** `unit` changes nothing. `settle` is answered when the web UI is as configured, or cannot be. */
const Question = v.picklist(["unit", "settle"]);
export type UiSetupQuestion = v.InferOutput<typeof Question>;

export const setupService: Service<UiSetupQuestion> = {
  input: Question,
  forReaders: () => false,
  answer: async (question, context): Promise<UiState> =>
    question === "unit"
      ? { isByHand: (await new UiUnit(context.machine, context.directories).state()) === "foreign" }
      : keeperOf(context).look(true),
};

const keeperOf = oncePerDaemon((context) => new UiKeeper(context));

/** A question may have made the keeper before the web UI was enabled. */
export function taskOf(context: DaemonContext): DaemonTask {
  const keeper = keeperOf(context);
  keeper.reconfigured();
  return keeper;
}

class UiKeeper implements DaemonTask {
  private readonly stopping = new AbortController();
  private readonly looks = new Mutex();
  private readonly unit: UiUnit;
  /** `web` at the last look. */
  private web: WebYaml | undefined;
  private state: UiState = {};

  constructor(private readonly context: DaemonContext) {
    this.unit = new UiUnit(context.machine, context.directories);
    this.web = context.model().web;
    context.handle.problemSources.add(() => {
      const { problem: reason } = this.state;
      return reason === undefined
        ? []
        : [newAlert("page-not-served", [], { node: context.model().self, reason })];
    });
    void this.run();
  }

  reconfigured(): void {
    if (!isSameData(this.web, this.context.model().web)) void this.look(true);
  }

  stop(): void {
    this.stopping.abort();
  }

  /** `starts`: a web UI that somebody has stopped is started. Never rejects. */
  look(starts: boolean): Promise<UiState> {
    return this.looks.run(async () => {
      if (!this.stopping.signal.aborted)
        this.state = await this.settle(starts).catch((error: unknown) => ({ problem: errorText(error) }));
      return this.state;
    });
  }

  private async run(): Promise<void> {
    const { signal } = this.stopping;
    await this.look(true);
    for (; !signal.aborted; await pause(this.context.machine.clock, EVERY_MS, signal))
      if (this.web !== undefined || this.state.problem !== undefined) await this.look(false);
  }

  private async settle(starts: boolean): Promise<UiState> {
    const { directories, handle, model } = this.context;
    const [before, { web }] = [this.web, model()];
    this.web = web;
    if (web === undefined) {
      // A node that returns gets the record and its files before it uses the change that enables the web UI.
      const { state } = recordedIn(handle.status()) ?? {};
      const isComing =
        before === undefined && Object.keys((state && wantedIn(state).files) ?? {}).some(isMadeFile);
      return isComing ? {} : this.unit.remove().then(() => ({}));
    }
    // Only now, because the files of a change arrive before the change.
    if (!isSameData(before, web)) await deleteUnusedFiles(this.context.machine.files, directories.ha, web);
    const isChanged = await this.unit.writeWebYml(web);
    const state = await this.unit.state();
    if (state === "foreign") return { problem: SET_UP_BY_HAND };
    if (state === "missing")
      return {
        instruction: `systemd has no systole-web.service for this daemon; link the unit (docs/reference/daemon.md), or keep this running: ${this.unit.commandLine(web)}`,
      };
    await this.unit.configure(web, starts);
    if (isChanged) await pause(this.context.machine.clock, REREAD_MS, this.stopping.signal);
    const problem =
      missingAccess(this.context.machine.files, web, directories.run) ??
      (await this.silence(web, starts || isChanged || state === "free"));
    return problem === undefined ? {} : { problem };
  }

  /** Undefined: the port answers with the configured certificate. */
  private async silence(
    { port = DEFAULT_PORT, cert }: WebYaml,
    isStarting: boolean,
  ): Promise<string | undefined> {
    const own = new X509Certificate(
      await readNamedFile(this.context.machine.files, resolve(this.context.directories.ha, cert)),
    );
    const limit = timeLimit(
      this.context.machine.clock,
      isStarting || this.state.problem === undefined ? START_MS : CONNECT_EVERY_MS,
      this.stopping.signal,
    );
    for (; !limit.aborted; await pause(this.context.machine.clock, CONNECT_EVERY_MS, limit))
      if (
        (await (await this.context.machine.sockets.http()).fingerprintAt(port, limit)) === own.fingerprint256
      )
        return undefined;
    return `port ${port} does not answer with its certificate; \`journalctl -u systole-web\` has the reason`;
  }
}

function missingAccess(files: Files, web: WebYaml, run: string): string | undefined {
  if (!files.blocking.exists(readerSocketPath(run))) return "systole.yaml lacks `security.readers`";
  const mayAct = operatorsOf(web).length === 0 || files.blocking.exists(operatorSocketPath(run));
  return mayAct ? undefined : "actions need `security.operators` in systole.yaml";
}
