// Waits for the automatic copy of a group's files, before a step that needs them on the other nodes.
import { pause } from "../../kit/time.js";
import { checked } from "../../node/control/call-answers.js";
import type { DaemonContext } from "../../node/peers/service.js";
import { fingerprintOf } from "./file-list.js";
import { Listing, type Question } from "./sync-calls.js";

const ASK_EVERY_MS = 500;

/** Resolves to why the changes on the serving `node` have not reached the others, if they should have. */
export async function whyNotCopied(
  group: string,
  node: string,
  { model, call, machine }: DaemonContext,
  signal: AbortSignal,
): Promise<string | undefined> {
  if (!model().sync?.some((one) => one.group === group && one.copy === "auto")) return undefined;
  for (let unless: string | undefined; ; await pause(machine.clock, ASK_EVERY_MS)) {
    const question: Question = { ask: "list", group, paths: [], unless, isSyncedOnly: true };
    const answer = checked(await call(node, "sync", question), Listing);
    if (!answer.ok) return `${node}: ${answer.reason}`;
    const { files, problem, isCopying } = answer.value;
    if (!isCopying) return problem;
    if (signal.aborted) return problem ?? "the copy is still under way";
    if (files !== undefined) unless = fingerprintOf(files);
  }
}
