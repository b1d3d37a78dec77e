// `systole update`: starts, shows, continues and abandons an update. The nodes do the work, so this command may end at any time.
import { advised } from "@systole/core/command-lines";
import { secretsIn } from "@systole/core";
import { withoutSecrets } from "@systole/core/ports";
import { EXIT_CODES, refusal } from "../../kit/exit-codes.js";
import type { Machine } from "../../kit/machine.js";
import { sanitize, wrappedText, type Output, type Terminal, jsonText } from "../../kit/terminal.js";
import { ownStatus } from "../../node/control/control-client.js";
import { unsupportedNode } from "../../node/peers/unsupported-peers.js";
import type { StatusDocument } from "../../node/status/status-schema.js";
import {
  changed,
  changeText,
  hasEnded,
  isForAllNodes,
  JOB_LIMITS,
  procedureOf,
  type Job,
  type JobChange,
  type UpdateOrder,
} from "./job.js";
import { askThrough, JobClient, linesText, type JobStart } from "./job-client.js";
import { nodesIn } from "./worker-host.js";

const WAIT_EVERY_MS = 3000;

/** Times are milliseconds. */
export interface UpdateOptions {
  readonly runDir: string;
  readonly reboot: UpdateOrder["reboot"];
  readonly commandTimeout: number;
  readonly rebootTimeout: number;
  readonly wait?: number;
  readonly nodes?: readonly string[];
  readonly local?: boolean;
  readonly ignore?: readonly string[];
  readonly status?: boolean;
  readonly follow?: boolean;
  readonly continue?: boolean;
  readonly abandon?: boolean;
  readonly json?: boolean;
}

/** Returns the exit code. */
export async function update(
  machine: Machine,
  command: readonly string[],
  options: UpdateOptions,
  terminal: Terminal,
): Promise<number> {
  const isNew = ![options.status, options.follow, options.continue, options.abandon].includes(true);
  if (isNew !== command.length > 0)
    throw refusal(
      "give either a command, as in `systole update -- apt-get -y upgrade`, or one of --status, --follow, --continue and --abandon",
      EXIT_CODES.usage,
    );
  const jobs = new JobClient(machine, askThrough(machine, options.runDir));
  const { status, version } = await ownStatus(machine, options.runDir);
  const unsupported = isNew ? unsupportedNode(status, version) : undefined;
  if (unsupported !== undefined) throw refusal(unsupported);
  const out = options.json === true ? undefined : terminal.out;
  let job = await (isNew
    ? begin(jobs, startOf(command, options, status), options.wait ?? 0, terminal)
    : latestJob(jobs, options, terminal.err));
  // The end of a procedure is shown nowhere else once its terminal has gone.
  const isShown = job && (!hasEnded(job) || options.abandon === true || procedureOf(job) !== undefined);
  if (job !== undefined && isForAllNodes(job) && isShown && out !== undefined)
    return showChange(job, options.follow === true ? jobs : undefined, status.node, out);
  if (job?.order.kind !== "update" || isForAllNodes(job)) {
    terminal.out.write(
      out === undefined ? '{"schemaVersion":1,"state":"none"}\n' : "no update is under way\n",
    );
    return EXIT_CODES.ok;
  }
  const { order } = job;
  const line = order.command.join(" ");
  out?.write(
    `${sanitize(`update of ${order.nodes.join(", ")}, started on ${job.by}: ${withoutSecrets(line, secretsIn(line))}`)}\n`,
  );
  if (isNew)
    out?.write("It continues without this terminal; `systole update --follow` shows it on any node.\n");
  if (options.status === true) out?.write(linesText(job));
  else if (options.abandon !== true)
    job = await jobs.follow(job, status.node, out, options.continue === true ? job.revision - 1 : -1);
  const isGood = job.state === "done" || job.state === "running" || options.abandon === true;
  if (out === undefined) terminal.out.write(jsonText(documentOf(job, order)));
  else
    (isGood ? out : terminal.err).write(
      summaryText(job, order, (await ownStatus(machine, options.runDir)).status),
    );
  return isGood ? EXIT_CODES.ok : EXIT_CODES.error;
}

/** `jobs`: follow it to its end. */
async function showChange(
  begun: Job,
  jobs: JobClient | undefined,
  self: string,
  out: Output,
): Promise<number> {
  out.write(`${sanitize(changeText(begun))}\n${jobs === undefined ? linesText(begun) : ""}`);
  const { problem, result } = (await jobs?.follow(begun, self, out)) ?? begun;
  const end = problem ?? result?.reason;
  if (end !== undefined) out.write(wrappedText(end, ""));
  return problem === undefined ? EXIT_CODES.ok : EXIT_CODES.error;
}

/** Nodes with the fewest groups come first, so that a bad update shows where it costs least. Primaries come last, because a standby must not be older. */
function startOf(command: readonly string[], options: UpdateOptions, status: StatusDocument): JobStart {
  if (JSON.stringify(command).length > JOB_LIMITS.commandLength)
    throw refusal(
      `the command is longer than ${JOB_LIMITS.commandLength} characters; put it into a script on each node`,
      EXIT_CODES.usage,
    );
  if (/^[^/\s]+\s/.test(command[0] ?? ""))
    throw refusal(
      "the command runs without a shell; leave out the quotes, or write `systole update -- sh -c '…'`",
      EXIT_CODES.usage,
    );
  const all = nodesIn(status);
  const load = (node: string): number => status.groups.filter(({ owner }) => owner === node).length;
  const leads = (node: string): number =>
    Number(status.replication?.some(({ primary }) => primary === node) === true);
  // Among equal nodes this one is last, so that its terminal stays for as long as possible.
  const byLoad = [...all.slice(1), status.node].toSorted(
    (one, other) => leads(one) - leads(other) || load(one) - load(other),
  );
  const nodes = options.local === true ? [status.node] : [...new Set(options.nodes ?? byLoad)];
  const unknown = nodes.find((node) => !all.includes(node));
  if (unknown !== undefined) throw refusal(`there is no node ${unknown}; the nodes are ${all.join(", ")}`);
  const { reboot, commandTimeout: commandMs, rebootTimeout: rebootMs, ignore = [] } = options;
  const order = { kind: "update", command, nodes, reboot, commandMs, rebootMs } as const;
  return { order, by: status.node, node: nodes[0] ?? status.node, ignore };
}

async function begin(jobs: JobClient, start: JobStart, waitMs: number, { err }: Terminal): Promise<Job> {
  const deadlineMs = jobs.clock.nowMs() + waitMs;
  for (let shown = ""; ; await jobs.pause(WAIT_EVERY_MS)) {
    const begun = await jobs.begin(start);
    if (typeof begun !== "string") return begun;
    if (jobs.clock.nowMs() >= deadlineMs) throw refusal(`nothing was changed: ${sanitize(begun)}`);
    if (begun !== shown) err.write(`waiting: ${sanitize(begun)}\n`);
    shown = begun;
  }
}

/** The latest job, after `--continue` or `--abandon` has changed it. Nodes that do not answer are named on `err`. */
export async function latestJob(
  jobs: JobClient,
  options: Partial<UpdateOptions>,
  err?: Output,
): Promise<Job | undefined> {
  const { newest: job, nodes, failures } = await jobs.read();
  if (options.continue !== true)
    for (const failure of failures) err?.write(`systole update: no answer from ${sanitize(failure)}\n`);
  if (options.continue !== true && options.abandon !== true) return job;
  if (job?.order.kind !== "update" || hasEnded(job)) throw refusal("no update is under way");
  const write = async (change: JobChange, verb: string): Promise<Job | undefined> => {
    const line = `an operator on ${nodes[0]} ${verb} the update`;
    return (await jobs.write(changed(job, change, line, jobs.clock.wallMs()))).newest;
  };
  if (options.abandon === true) return write({ state: "abandoned" }, "abandons");
  if (job.state === "running") return job;
  if (failures.length > 0) throw refusal(`every node must answer; ${sanitize(failures.join("; "))}`);
  const ignore = [...new Set([...job.ignore, ...(options.ignore ?? [])])];
  return write({ state: "running", round: job.round + 1, problem: undefined, ignore }, "continues");
}

function progressOf({ state, node }: Job, { nodes }: UpdateOrder): { updated: string[]; waiting: string[] } {
  const position = state === "done" ? nodes.length : nodes.indexOf(node);
  return { updated: nodes.slice(0, position), waiting: nodes.slice(position + 1) };
}

function documentOf(job: Job, order: UpdateOrder): object {
  const { state, by, node, step, problem, beganAtMs } = job;
  const beganAt = new Date(beganAtMs).toISOString();
  const progress = { node, step, ...progressOf(job, order) };
  return { schemaVersion: 1, state, command: order.command, by, beganAt, ...progress, problem };
}

/** Where things stand, and what the operator can do. */
function summaryText(job: Job, order: UpdateOrder, { record }: StatusDocument): string {
  const { state, node, step } = job;
  const problem = job.problem === undefined || state === "abandoned" ? "" : wrappedText(job.problem, "  ");
  if (state === "done") return `the update is done: ${sanitize(order.nodes.join(", "))}\n`;
  if (state === "refused") return `the update did not begin, and nothing was changed:\n${problem}`;
  const { updated, waiting } = progressOf(job, order);
  const how = state === "running" ? "is" : state === "stopped" ? "has stopped" : "was abandoned";
  const lines = [
    `updated: ${updated.join(", ") || "no node"}; not begun: ${waiting.join(", ") || "no node"}`,
  ];
  if (record?.modes[node] === "standby")
    lines.push(
      `${node} is in standby${state === "abandoned" ? `; when it is fit, run ${advised`systole node online ${node}`}` : ""}`,
    );
  if (state === "stopped")
    lines.push(
      "`systole update --continue` repeats this step and continues.",
      "`systole update --abandon` ends the update and frees the lock.",
    );
  return `${sanitize(`the update ${how} at ${node}, in the step "${step}"`)}\n${problem}${wrappedText(lines.join("\n"), "")}`;
}
