// Runs the operator's shell commands, and records which resources are started, because commands alone cannot tell.
import { createHash } from "node:crypto";
import { existsSync, mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import {
  type Logger,
  Mutex,
  type OperationResult,
  type Processes,
  type ProcessRequest,
  programNotStarted,
  type ResourceSpec,
  waitFor,
  withoutSecrets,
} from "@systole/sdk";
import { reportTo } from "./events.js";

export type Failure = Extract<OperationResult, { ok: false }>;

/** @limit Resources: Time of a command of `agent-command`. The command is ended. */
const LONGEST_MS = 600_000;
/** A slower notification continues in the background, so that it cannot hold up a failover. */
const NOTIFY_WAIT_MS = 2000;
const SHOWN_CHARACTERS = 300;

/** Shared by both agents, whose resources may name the same `queue`. */
const notifications = new Mutex();

export const ABORTED: Failure = { ok: false, kind: "timeout", reason: "the operation was cancelled" };

export class Shell {
  constructor(
    private readonly processes: Processes,
    private readonly log: Logger,
  ) {}

  /** Resolves to undefined if the command exits with 0, or if there is none. */
  async run(
    text: string | undefined,
    signal: AbortSignal,
    options: Partial<Pick<ProcessRequest, "timeoutMs" | "scope">> = {},
  ): Promise<Failure | undefined> {
    if (signal.aborted) return ABORTED;
    if (text === undefined) return undefined;
    // The text is no argument of the shell: a check such as `pgrep -f nginx` would find the shell itself.
    const request = {
      command: "sh",
      args: ["-c", 'eval "$SYSTOLE_COMMAND"'],
      env: { SYSTOLE_COMMAND: text },
    };
    try {
      const result = await this.processes.run({ ...request, timeoutMs: LONGEST_MS, ...options }, signal);
      if (result.timedOut) return { ok: false, kind: "timeout", reason: "the command did not end in time" };
      if (result.exitCode === 0) return undefined;
      const end = `the command ended with ${result.signal ?? `exit code ${result.exitCode}`}`;
      // Masked before it is cut, which could remove the name in front of a secret.
      const output = withoutSecrets(result.stderr || result.stdout)
        .trim()
        .slice(-SHOWN_CHARACTERS);
      return { ok: false, kind: "error", reason: output === "" ? end : `${end}: ${output}` };
    } catch (error) {
      return programNotStarted(error);
    }
  }

  /** Runs the command in this parameter, after the earlier notifications of the same `queue`. A failure is only logged. */
  async notify({ name, parameters }: ResourceSpec, parameter: string): Promise<void> {
    if (parameters[parameter] === undefined) return;
    const run = async (): Promise<void> => {
      const failure = await this.run(parameters[parameter], new AbortController().signal, { scope: name });
      if (failure !== undefined)
        reportTo(this.log)("command.notification-failed", {
          resource: name,
          parameter,
          reason: failure.reason,
        });
    };
    await waitFor(notifications.run(run, parameters["queue"] ?? name), { limitMs: NOTIFY_WAIT_MS });
  }
}

/** A file name has at most 255 bytes. */
const LONGEST_FILE_STEM = 255 - ".state".length;

/** One word for each started resource, in a file, so that the next daemon can adopt or stop the resource. */
export class StateFiles {
  /** By path: what a full or read-only disk has not taken. Undefined: the removal. */
  private readonly unwritten = new Map<string, string | undefined>();

  constructor(private readonly directory: string) {}

  read(resource: ResourceSpec): string | undefined {
    const path = this.path(resource);
    if (this.unwritten.has(path)) return this.unwritten.get(path);
    return existsSync(path) ? readFileSync(path, "utf8") : undefined;
  }

  write(resource: ResourceSpec, state: string): void {
    this.unwritten.delete(this.path(resource));
    try {
      mkdirSync(this.directory, { recursive: true, mode: 0o700 });
      writeFileSync(this.path(resource), state);
    } catch {
      // An empty file may be left. The next daemon then stops the resource, and starts it again.
      this.unwritten.set(this.path(resource), state);
    }
  }

  remove(resource: ResourceSpec): void {
    this.unwritten.delete(this.path(resource));
    try {
      rmSync(this.path(resource), { force: true });
    } catch {
      this.unwritten.set(this.path(resource), undefined);
    }
  }

  private path({ name }: ResourceSpec): string {
    // `encodeURIComponent` throws at half of a surrogate pair, and writes up to twelve bytes for a character.
    const encoded = encodeURIComponent(name.replaceAll(/\p{Cs}/gu, "\ufffd"));
    const fits = encoded.length <= LONGEST_FILE_STEM;
    return join(this.directory, `${fits ? encoded : createHash("sha256").update(name).digest("hex")}.state`);
  }
}
