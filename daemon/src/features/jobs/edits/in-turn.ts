// Lets commands that change the configuration wait for each other, as when a tool runs `systole apply` on all nodes at once.
import { SystoleError } from "@systole/core/errors";
import { join } from "node:path";
import { exitCodeOf, EXIT_CODES } from "../../../kit/exit-codes.js";
import type { Machine } from "../../../kit/machine.js";
import { pause } from "../../../kit/time.js";
import type { Author } from "../../../node/control/author.js";
import { ownStatus } from "../../../node/control/control-client.js";
import type { OperateOptions } from "../../../node/control/operate.js";
import { isCollision } from "../../../node/reconfigure/joint-check.js";
import { valueAt } from "../../../node/reconfigure/merge-configurations.js";
import { JobClient, askThrough } from "../job-client.js";
import { editsOf, changeText, SETTINGS_CHANGE, JUST_ENDED, type Job } from "../job.js";
import type { Answer } from "../../../node/control/cluster-handle.js";

const PAUSE_MS = 500;
/** A daemon that has left its state within this time is being replaced. */
const SUCCESSOR_MS = 10_000;

/** Calls `attempt` until no other change has disturbed it, for at most `timeout` seconds. */
export async function inTurn(
  machine: Machine,
  { runDir, timeout }: OperateOptions,
  author: Author,
  attempt: () => Promise<Answer>,
): Promise<Answer> {
  const { clock } = machine;
  const [jobs, endMs] = [new JobClient(machine, askThrough(machine, runDir)), clock.nowMs() + timeout * 1000];
  const isOthers = (job: Job | undefined): boolean =>
    job !== undefined && editsOf(job) !== undefined && valueAt(editsOf(job), ["change", "id"]) !== author.id;
  const latest = async (): Promise<Job | undefined> =>
    jobs.copyOn((await ownStatus(machine, runDir)).status.node);
  let awaited: string | undefined;
  const turn = async (isLast: boolean): Promise<Answer | undefined> => {
    const before = await latest();
    const isWaiting = isOthers(before) && before?.state === "running" && !isLast;
    if (isWaiting) return void (awaited = before.id);
    // The undo has taken the settings out of this node's file too.
    if (before?.state === "failed" && before.id === awaited)
      return {
        ok: false,
        changed: false,
        reason: `nothing was changed, because the ${changeText(before)}, has failed: ${before.problem}`,
      };
    const answer = await attempt();
    if (answer.ok || isLast) return answer;
    if (
      isCollision(answer.reason) ||
      answer.reason.includes(`a ${SETTINGS_CHANGE}, started`) ||
      answer.reason.includes(JUST_ENDED)
    )
      return undefined;
    // A command that has got as far as its own job is not repeated.
    const job = await latest().catch(async (error: unknown) =>
      answer.changed === undefined && (await isReplaced(machine, runDir, error))
        ? Promise.reject(error)
        : before,
    );
    return job?.id !== before?.id && isOthers(job) ? void (awaited = job?.id) : answer;
  };
  for (;;) {
    const isLast = clock.nowMs() >= endMs;
    const answer = await turn(isLast).catch(async (error: unknown) => {
      if (isLast || !(await isReplaced(machine, runDir, error))) throw error;
    });
    if (answer !== undefined) return answer;
    await pause(clock, PAUSE_MS + 2 * machine.system.randomBytes(1).readUInt8());
  }
}

/** Whether the error comes from a daemon that is about to have a successor. */
async function isReplaced({ files, clock }: Machine, runDir: string, error: unknown): Promise<boolean> {
  const left = await files.info(join(runDir, "successor.json")).catch(() => undefined);
  const isAway =
    error instanceof SystoleError &&
    error.code.startsWith("CONTROL_") &&
    exitCodeOf(error) !== EXIT_CODES.insufficientPrivileges;
  return isAway && left !== undefined && clock.wallMs() - left.mtimeMs <= SUCCESSOR_MS;
}
