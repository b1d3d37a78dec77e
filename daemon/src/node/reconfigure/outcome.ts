// Reports the result of a recorded change. This code only reads, so a new daemon can continue the wait.
import { everyNodeBut, firstOnes } from "@systole/core";
import { pause, pauseWhile, waitFor } from "../../kit/time.js";
import { livingNodes, unheardNodes } from "../peers/living-peers.js";
import { readChanges } from "./change-log.js";
import type { Examined } from "./configuration-change.js";
import { Report } from "./decide.js";
import type { Follower } from "./follower.js";
import { whyUnserved } from "./lost-groups.js";
import { isOfStart } from "./plan-document.js";
import { type Ticket, ask } from "./questions.js";
import { type SharedState, goalOf } from "./revision.js";
import type { SharedContext } from "./shared-context.js";
import { fingerprintOf, namesOf } from "./start-settings.js";
import type { Answer } from "../control/cluster-handle.js";

const LOOK_EVERY_MS = 100;
const REPORT_MS = 5000;

const NOT_AT_REST = {
  ok: false,
  reason: "the cluster has not settled after the change; see `systole status`",
  changed: true,
  mayStillHappen: true,
};

type Outcome = Answer & { readonly changed: boolean };

export function ticketOf(id: string, { change, settings = [] }: Examined): Omit<Ticket, "awaitsRest"> {
  const { groups = [], rules = [], startKeys = [], mixing } = change ?? {};
  const ofStart = settings.filter((one) => isOfStart(one, startKeys));
  return {
    id,
    changed: settings.length > 0 || mixing !== undefined,
    summary: [firstOnes(groups.map(({ group, kind }) => `${group} ${kind}`)), rules].flat().join(", "),
    what: mixing === undefined ? "" : namesOf(ofStart) || "settings",
    groups: groups.flatMap(({ group, kind }) => (kind === "removed" ? [] : group)),
  };
}

/** `joining`: a node that need not answer. */
export async function outcomeOf(
  context: SharedContext,
  follower: Follower,
  ticket: Ticket,
  signal: AbortSignal,
  joining?: string,
): Promise<Outcome> {
  const { machine, handle, directories } = context;
  const isOpen = ({ candidate }: Partial<SharedState> = {}): boolean =>
    candidate !== undefined && goalOf(candidate).id === ticket.id;
  await pauseWhile(machine.clock, () => isOpen(follower.state()), LOOK_EVERY_MS, signal);
  const reports = await settledReports(context, follower, signal, joining);
  if (reports === undefined) return NOT_AT_REST;
  const { current, dropped } = follower.state() ?? {};
  if (dropped?.id === ticket.id) {
    await rest(context, signal);
    const former = await machine.files.text(`${context.configuration.path}.former`).catch(() => "");
    const where = fingerprintOf(former) === dropped.source ? "; your version is in systole.yaml.former" : "";
    return { ok: false, reason: `the change was undone, because ${dropped.why}${where}`, changed: false };
  }
  const isKnown =
    [current?.id, current?.parent].includes(ticket.id) ||
    (await readChanges(machine.files, directories.state)).some(({ step }) => step === ticket.id);
  if (!isKnown)
    return { ...NOT_AT_REST, reason: "another change has replaced this one; see `systole config history`" };
  const failures = reports.flatMap(({ revision, why }) => (revision === ticket.id && why) || []);
  if (failures.length > 0) return { ...NOT_AT_REST, reason: failures.join(", ") };

  const { baseline } = ticket;
  const lost = (): string | undefined =>
    baseline && whyUnserved(baseline, handle.status().policy.groups, false);
  const isAtRest = !ticket.awaitsRest || (await rest(context, signal, () => lost() !== undefined));
  if (lost() !== undefined) return { ...NOT_AT_REST, reason: `the change stays, but ${lost()}` };
  return isAtRest ? resultOf(context, ticket, joining) : NOT_AT_REST;
}

/** A line for each node that has a new daemon with the change. */
export async function progressOf(
  context: SharedContext,
  follower: Follower,
  { id }: Ticket,
): Promise<string[]> {
  const { current, candidate } = follower.state() ?? {};
  const isHalfway = candidate?.revision.id === id && candidate.revision.by?.id === current?.by?.id;
  const reports = await reportsOf(context);
  const done = [...reports].filter(([, report]) => report?.revision === id && report.state === "running");
  return [
    ...(isHalfway ? ["the nodes have a first step, between the old and the new settings"] : []),
    ...done.map(([node]) => `${node} uses the new settings`),
  ];
}

async function reportsOf(
  context: SharedContext,
  joining?: string,
): Promise<ReadonlyMap<string, Report | undefined>> {
  const nodes = livingNodes(context.handle.status()).filter((node) => node !== joining);
  const answers = await Promise.all(
    nodes.map((node) => ask(context, node, { ask: "report" }, Report, { timeoutMs: REPORT_MS })),
  );
  return new Map(answers.map((answer) => [answer.node, answer.ok ? answer.value : undefined]));
}

/** Resolves when each living node runs the current revision and has written its files, or has failed to. Undefined: `signal` has aborted. */
async function settledReports(
  context: SharedContext,
  follower: Follower,
  signal: AbortSignal,
  joining: string | undefined,
): Promise<readonly Report[] | undefined> {
  const first = follower.state();
  for (; !signal.aborted; await pause(context.machine.clock, LOOK_EVERY_MS, signal)) {
    const reports = [...(await reportsOf(context, joining)).values()];
    const state = follower.state();
    // The next change has begun.
    if (state?.candidate !== undefined || state?.current.id !== first?.current.id) return [];
    const isSettled = (report: Report | undefined): report is Report =>
      report !== undefined &&
      report.revision === state?.current.id &&
      ["running", "failed"].includes(report.state);
    if (reports.every(isSettled)) return reports;
  }
  return undefined;
}

/** Resolves to whether the cluster has come to rest, before `signal` has aborted or `isHopeless` holds. */
async function rest(
  { machine, handle }: SharedContext,
  signal: AbortSignal,
  isHopeless = (): boolean => false,
): Promise<boolean> {
  const answered = handle.request({ kind: "record", change: { kind: "barrier" } }, signal);
  for (;;) {
    const answer = await waitFor(machine.clock, answered, { limitMs: LOOK_EVERY_MS, signal });
    if (answer !== undefined || signal.aborted || isHopeless()) return answer?.ok === true;
  }
}

/** A group that does not run now will not start by itself. */
function resultOf(
  { handle, model }: SharedContext,
  { summary, what, groups, changed }: Ticket,
  joining: string | undefined,
): Outcome {
  const status = handle.status();
  const absent = unheardNodes(
    status,
    model().nodes.filter((node) => node !== joining),
  );
  const uses = `${everyNodeBut(absent)} uses the new ${what || "configuration"}`;
  const down = status.policy.groups.filter(
    ({ key, copyOf, state, disabledBy }) =>
      (copyOf ?? disabledBy) === undefined && groups.includes(key) && state !== "started",
  );
  if (down.length === 0)
    return { ok: true, reason: summary === "" ? uses : `${uses}${what ? ";" : ":"} ${summary}`, changed };
  const why = firstOnes(down.map(({ key, why: reason }) => `${key} does not run: ${reason}`)).join("; ");
  return { ...NOT_AT_REST, reason: `${uses}, but ${why}; see \`systole status\`` };
}
