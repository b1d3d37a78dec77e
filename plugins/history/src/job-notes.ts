// Notes when updates, drills and operators' commands began, and how they ended.
import { typed } from "@systole/core/events";
import { HISTORY_LIMITS } from "@systole/core/spans";
import { wallMsOf, type JournalEntry } from "@systole/daemon/internal/host";
import type { Action, Job } from "./node-history.js";

/** Returns whether the entry is about a job. */
export function noteJob(jobs: Job[], entry: JournalEntry): boolean {
  const { name, fields } = typed(entry);
  const [kind, step = ""] = name.split(".");
  if ((kind !== "update" && kind !== "drill") || !("job" in fields) || fields.job === undefined) return false;
  const atMs = wallMsOf(entry);
  const job: Job = {
    id: fields.job,
    kind,
    fromMs: atMs,
    atMs,
    result: ("result" in fields && fields.result) || (step === "started" ? "running" : step),
    ...("fault" in fields && { group: fields.group, fault: fields.fault }),
    ...("gapMs" in fields && { gapMs: fields.gapMs }),
  };
  const known = jobs.find((one) => one.id === job.id);
  if (known === undefined) jobs.push(job);
  else Object.assign(known, job, { fromMs: known.fromMs });
  jobs.splice(0, jobs.length - HISTORY_LIMITS.jobs);
  return true;
}

/** Returns whether the entry is about a command of a known user. */
export function noteAction(actions: Action[], entry: JournalEntry): boolean {
  const { name, fields } = typed(entry);
  if (name !== "operator.requested" && name !== "operator.done" && name !== "operator.refused") return false;
  const { kind: command, user } = fields;
  if (command === undefined || user === undefined) return false;
  if (name === "operator.requested") actions.push({ command, user, fromMs: wallMsOf(entry) });
  else {
    const open = actions.findLast(
      (one) => one.command === command && one.user === user && one.toMs === undefined,
    );
    if (open !== undefined) open.toMs = wallMsOf(entry);
  }
  actions.splice(0, actions.length - HISTORY_LIMITS.actions);
  return true;
}
