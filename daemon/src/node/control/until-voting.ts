// Waits for the vote of a witness or an arbiter that was just added, because the operator's next step may be to switch a machine off.
import { setTimeout as pause } from "node:timers/promises";
import { errorText } from "@systole/core/errors";
import type { StatusDocument } from "../status/status-schema.js";
import { ownStatus } from "./control-client.js";

const LOOK_EVERY_MS = 200;

/** Polls the status for at most `withinMs`. Resolves to undefined when the member votes, and otherwise to the reason why it does not. */
export async function untilVoting(
  runDir: string,
  withinMs: number,
  whatIsMissing: (status: StatusDocument) => string | undefined,
): Promise<string | undefined> {
  const endMs = performance.now() + withinMs;
  for (;;) {
    const answer = await ownStatus(runDir).catch(errorText);
    if (typeof answer === "string") return answer;
    const missing = whatIsMissing(answer.status);
    if (missing === undefined || performance.now() > endMs) return missing;
    await pause(LOOK_EVERY_MS);
  }
}
