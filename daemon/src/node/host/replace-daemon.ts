// A new daemon takes the place of this one and adopts its groups: at `systole restart-daemon`, where this process becomes the program that is installed
// now and keeps its process id, and at `systemctl restart`, where systemd starts another process.
import type { Logger } from "@systole/core/ports";
import { EXIT_CODES } from "../../kit/exit-codes.js";
import { loadKoffi } from "../../kit/koffi.js";
import type { Answer } from "../control/cluster-handle.js";
import { isRestartJob } from "./systemd.js";

/** Time for the answer to the operator. */
const ANSWER_MS = 20;

interface Replacement {
  /** Returns why the new daemon could not take over. Undefined: it can. */
  readonly obstacle: () => Promise<string | undefined>;
  readonly depart: () => Promise<Answer>;
  /** Writes the last entry of the journal. */
  readonly writeFinalEntry: () => void;
  /** The environment with which this process was started. */
  readonly environment: Readonly<Record<string, string | undefined>>;
}

/** Resolves shortly before the process is replaced, or when that is refused. */
export async function replaceDaemon(init: Replacement): Promise<Answer> {
  const execute = loadExecute();
  if (execute === undefined)
    return { ok: false, reason: "this needs the native library koffi, which cannot be loaded here" };
  const obstacle = await init.obstacle();
  if (obstacle !== undefined) return { ok: false, reason: obstacle };
  const answer = await init.depart();
  if (!answer.ok) return answer;
  setTimeout(() => {
    init.writeFinalEntry();
    execute(init.environment);
    // The address guard removes the addresses in time.
    process.exit(EXIT_CODES.software);
  }, ANSWER_MS);
  return answer;
}

/** Whether this process may end at once, because systemd is about to start the next daemon: `systemctl restart`. Otherwise the groups must stop. */
export async function isSucceeded(
  { obstacle, depart, writeFinalEntry }: Omit<Replacement, "environment">,
  log: Logger,
): Promise<boolean> {
  if (!(await isRestartJob())) return false;
  const reason = await obstacle().catch((error: unknown) => String(error));
  const answer = reason === undefined ? await depart() : { ok: false, reason };
  if (answer.ok) writeFinalEntry();
  else log.warn("daemon.not-succeeded", { reason: answer.reason });
  return answer.ok;
}

const STANDARD_DESCRIPTORS = [0, 1, 2] as const;
const F_SETFD = 2;

type Execute = (environment: Replacement["environment"]) => void;

/** The function that replaces this process. It returns only when that has failed. */
export function loadExecute(): Execute | undefined {
  try {
    const library = loadKoffi().load("libc.so.6");
    const execve = library.func("int execve(const char *path, const char **argv, const char **envp)");
    const fcntl = library.func("int fcntl(int fd, int command, int flags)");
    return (environment) => {
      const variables = Object.entries(environment).flatMap(([name, value]) =>
        value === undefined ? [] : [`${name}=${value}`],
      );
      const words = [process.execPath, ...process.execArgv, ...process.argv.slice(1)];
      // Node.js has set close-on-exec on these, but the new daemon logs to them.
      for (const descriptor of STANDARD_DESCRIPTORS) fcntl(descriptor, F_SETFD, 0);
      execve(process.execPath, [...words, null], [...variables, null]);
    };
  } catch {
    return undefined;
  }
}
