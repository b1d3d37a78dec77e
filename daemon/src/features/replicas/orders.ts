// `systole promote` and `recopy`: each states the possible loss, asks for consent, sends the order to the copy's node, and waits for the result.
import { advised } from "@systole/core/command-lines";
import type { Machine } from "../../kit/machine.js";
import { confirmation, hasTerminal } from "../../kit/questions.js";
import { sanitize, type Terminal, wrappedText } from "../../kit/terminal.js";
import { pause } from "../../kit/time.js";
import { newAuthor } from "../../node/control/author.js";
import { checked } from "../../node/control/call-answers.js";
import { ownStatus } from "../../node/control/control-client.js";
import { type OperateOptions, printResult, type Result } from "../../node/control/operate.js";
import { askCosts, warnOf } from "../../node/peers/ask-forecast.js";
import { askNode } from "../../node/peers/ask-nodes.js";
import { PeerAnswer } from "../../node/peers/routed-operations.js";
import { copyText } from "../../node/status/replication.js";
import type { StatusDocument } from "../../node/status/status-schema.js";
import { lossesOf, mayLoseOf, type Target, targetOf, whyNotCopied, whyNotPromoted } from "./consequences.js";
import type { Order } from "./replica-service.js";

export interface OrderOptions extends OperateOptions {
  readonly acceptLoss?: boolean;
  readonly replaceData?: boolean;
  readonly yes?: boolean;
}

/** Longer than the node waits for its copy to begin. */
const ORDER_MS = 70_000;
const LOOK_EVERY_MS = 200;
const TELL_EVERY_MS = 2000;
/** Until then, a copy that is shown as blocked may have left that state already. */
const BLOCKED_MS = 10_000;

export function promote(
  machine: Machine,
  name: string,
  node: string,
  options: OrderOptions,
  terminal: Terminal,
): Promise<number> {
  const work = async (target: Target, status: StatusDocument): Promise<Result> => {
    const refusal = whyNotPromoted(target, status);
    if (refusal !== undefined) return unchanged(refusal);
    const [{ group }, to, mayLose] = [target.replication, target.copy.node, mayLoseOf(target)];
    terminal.err.write(wrappedText(lossesOf(target).join("\n"), ""));
    const isAccepted =
      options.acceptLoss === true ||
      (canAsk(machine, options) && (await agrees(machine, "Accept that loss?")));
    if (!isAccepted) return { ...unchanged("to continue, add --accept-loss"), details: { mayLose } };
    const answer = await order(machine, "promote", target, options);
    if (!answer.ok) return answer;
    const result = target.isDisabled
      ? done(`the cluster will use the data on ${to}; ${advised`systole enable ${group}`} starts it`)
      : await follow(machine, target, isServing, `${group} is promoted on ${to}`, options, terminal);
    return { ...result, details: { mayLose } };
  };
  return printResult(
    machine.clock,
    "promote",
    () => withTarget(machine, name, node, options, work),
    options,
    terminal,
  );
}

export function recopy(
  machine: Machine,
  name: string,
  node: string,
  options: OrderOptions,
  terminal: Terminal,
): Promise<number> {
  const work = async (target: Target, { node: self }: StatusDocument): Promise<Result> => {
    const refusal = whyNotCopied(target);
    if (refusal !== undefined) return unchanged(refusal);
    const [{ group, primary }, { copy }] = [target.replication, target];
    // Until it is complete, the new copy is as useless as a banned one.
    warnOf(
      await askCosts(machine, options.runDir, self, [{ how: "ban", name: copy.node, group }]),
      terminal.err,
    );
    const isAgreed = options.yes === true || options.replaceData === true;
    if (!isAgreed && canAsk(machine, options)) {
      const question = `${copyText(group, copy)}. Replace its data with that of ${primary}?`;
      if (!(await agrees(machine, sanitize(question)))) return unchanged("you have not agreed");
    } else if (!isAgreed && copy.state === "blocked")
      return unchanged(`${copyText(group, copy)}; to replace that data, add --yes`);
    const answer = await order(machine, "recopy", target, options);
    if (!answer.ok) return answer;
    // This node may hear of the order later than it has its answer.
    let hasBegun = false;
    const follows = ({ copy: { state } }: Target): boolean =>
      (hasBegun ||= state !== "following") && state === "following";
    return follow(
      machine,
      target,
      follows,
      `${copy.node} has a new replica of ${group}, which follows the primary`,
      options,
      terminal,
    );
  };
  return printResult(
    machine.clock,
    "recopy",
    () => withTarget(machine, name, node, options, work),
    options,
    terminal,
  );
}

async function withTarget(
  machine: Machine,
  name: string,
  node: string,
  { runDir }: OrderOptions,
  work: (target: Target, status: StatusDocument) => Promise<Result>,
): Promise<Result> {
  const { status } = await ownStatus(machine, runDir);
  const target = targetOf(name, node.toLowerCase(), status);
  return typeof target === "string" ? unchanged(target) : work(target, status);
}

function unchanged(why: string): Result {
  return { ok: false, reason: `nothing was changed: ${why}`, changed: false };
}

function done(reason: string): Result {
  return { ok: true, reason, changed: true };
}

function canAsk(machine: Machine, { json }: OrderOptions): boolean {
  return json !== true && hasTerminal(machine);
}

async function agrees(machine: Machine, question: string): Promise<boolean> {
  return (await confirmation(machine, {}, false)(question)) === true;
}

async function order(
  machine: Machine,
  kind: Order["kind"],
  { replication, copy }: Target,
  { runDir, replaceData }: OrderOptions,
): Promise<Result> {
  const input: Order = { kind, resource: replication.resource, author: newAuthor(machine), replaceData };
  const answer = checked(await askNode(machine, runDir, copy.node, "replicas", input, ORDER_MS), PeerAnswer);
  if (answer.ok)
    return answer.value.ok || answer.value.mayStillHappen ? answer.value : unchanged(answer.value.reason);
  const reason = `no answer from ${copy.node}: ${answer.reason}`;
  const isUnknown = answer.code === "lost" || answer.code === "timeout";
  return isUnknown
    ? { ok: false, reason: `${reason}; \`systole status\` shows the result`, mayStillHappen: true }
    : unchanged(reason);
}

function isServing({ replication, copy }: Target, { groups }: StatusDocument): boolean {
  const { primary, group, boundGroups } = replication;
  const bound = groups.filter(({ key, disabledBy }) => boundGroups.includes(key) && disabledBy === undefined);
  const isPromoted = groups.some(({ copyOf, role }) => copyOf === group && role === "promoted");
  return primary === copy.node && isPromoted && bound.every(({ state }) => state === "started");
}

/** Shows what the copy does until it `isDone`, or the time is over. */
async function follow(
  machine: Machine,
  { replication: { group }, copy: { node } }: Target,
  isDone: (now: Target, status: StatusDocument) => boolean,
  success: string,
  { runDir, timeout, json }: OrderOptions,
  { err }: Terminal,
): Promise<Result> {
  const [beganMs, untilMs] = [machine.clock.nowMs(), machine.clock.nowMs() + timeout * 1000];
  for (let told = { text: "", atMs: -Infinity }; ; await pause(machine.clock, LOOK_EVERY_MS)) {
    const { status } = await ownStatus(machine, runDir);
    const [now, atMs] = [targetOf(group, node, status), machine.clock.nowMs()];
    if (typeof now !== "string" && isDone(now, status)) return done(success);
    const text = typeof now === "string" ? now : copyText(group, now.copy);
    if (typeof now !== "string" && now.copy.state === "blocked" && atMs - beganMs >= BLOCKED_MS)
      return { ok: false, reason: text };
    if (atMs >= untilMs)
      return {
        ok: false,
        reason: `${text}; it continues, and \`systole status\` shows it`,
        changed: true,
        mayStillHappen: true,
      };
    if (json === true || text === told.text || atMs - told.atMs < TELL_EVERY_MS) continue;
    err.write(`${sanitize(text)}\n`);
    told = { text, atMs };
  }
}
