// A new daemon takes the place of this one and adopts its groups: at `systole restart-daemon`, where this process becomes the program that is installed
// now and keeps its process id, and at `systemctl restart`, where systemd starts another process.
import type { Logger } from "@systole/core/ports";
import type { Machine } from "../../kit/machine.js";
import { after } from "../../kit/time.js";
import type { Answer } from "../control/cluster-handle.js";
import type { DaemonHost } from "./daemon-host.js";
import { isRestartJob } from "./systemd.js";

/** Time for the answer to the operator. */
const ANSWER_MS = 20;

interface Replacement {
  /** Refuses if the new daemon could not take over. */
  readonly depart: () => Promise<Answer>;
  /** Writes the last entry of the journal. */
  readonly writeFinalEntry: () => void;
  /** The environment with which this process was started. */
  readonly environment: Readonly<Record<string, string | undefined>>;
}

/** Resolves shortly before the process is replaced, or when that is refused. */
export async function replaceDaemon(
  machine: Machine,
  host: Pick<DaemonHost, "execute">,
  init: Replacement,
): Promise<Answer> {
  const answer = await init.depart();
  if (!answer.ok) return answer;
  after(machine.clock, ANSWER_MS, () => {
    init.writeFinalEntry();
    // A failure ends this daemon as a crash does, and the address guard removes the addresses in time.
    host.execute(init.environment);
  });
  return answer;
}

/** Whether this process may end at once, because systemd is about to start the next daemon: `systemctl restart`. Otherwise the groups must stop. */
export async function isSucceeded(
  machine: Machine,
  { depart, writeFinalEntry }: Omit<Replacement, "environment">,
  log: Logger,
): Promise<boolean> {
  if (!(await isRestartJob(machine))) return false;
  const answer = await depart().catch((error: unknown) => ({ ok: false, reason: String(error) }));
  if (answer.ok) writeFinalEntry();
  else log.warn("daemon.not-succeeded", { reason: answer.reason });
  return answer.ok;
}
