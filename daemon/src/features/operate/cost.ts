// Commands that take a node from the cluster or from a group. Each first warns of what the forecast says would be lost.
import { advised } from "@systole/core/command-lines";
import type { Loss } from "@systole/core";
import { EXIT_CODES } from "../../kit/exit-codes.js";
import type { Machine } from "../../kit/machine.js";
import type { Terminal } from "../../kit/terminal.js";
import { askReading } from "../../node/control/control-client.js";
import { operate, type OperateOptions, printResult } from "../../node/control/operate.js";
import type { Operation } from "../../node/control/protocol.js";
import { askCosts, warnOf } from "../../node/peers/ask-forecast.js";
import { askNode } from "../../node/peers/ask-nodes.js";
import { copyText, replicationBehind, replicationOf, successorsOf } from "../../node/status/replication.js";
import type { Replication } from "../../node/status/replication-schema.js";
import type { StatusDocument } from "../../node/status/status-schema.js";
import { switchoverCosts, switchoverText } from "../../node/status/switchover-costs.js";

export type CostOptions = OperateOptions & { readonly yes?: boolean };

type Removal = Extract<Operation, { readonly command: "stop" | "node-mode" | "ban" | "ban-promotion" }>;
type Move = Extract<Operation, { readonly command: "move" | "standby" | "takeover" }>;

/** A daemon that is only busy must not let a command go on without its warning. */
const STATUS_MS = 10_000;
/** The other nodes may have to ask a cloud whether they could take over. */
const RENEW_MS = 16_000;

export async function takeOut(
  machine: Machine,
  request: Removal,
  options: CostOptions,
  terminal: Terminal,
): Promise<number> {
  const status = await statusOf(machine, options);
  if (status === undefined) return operate(machine, request, options, terminal);
  if (request.command === "stop")
    await askNode(machine, options.runDir, status.node, "readiness", "before-stop", RENEW_MS).catch(
      () => undefined,
    );
  const costs = (await askCosts(machine, options.runDir, status.node, lossesOf(request, status))) ?? [];
  const keepsVote = "; `systole node standby` moves its groups away and keeps its vote";
  warnOf(
    costs.map(({ of, cause, text }) => ({
      text: of === "service" && cause === "quorum" ? text + keepsVote : text,
    })),
    terminal.err,
  );
  // One of three nodes is stopped too often for a question. A ban may be meant to stop a group, but hardly a database.
  const isGrave = costs.some(({ of, cause }) => of !== "spare" || cause !== "quorum");
  const asks = isGrave && (!("group" in request) || replicationBehind(request.group, status) !== undefined);
  const needsYes = request.command !== "stop" && costs.some(({ of }) => of === "subscribers");
  const lacksFiles = await warnOfFiles(machine, request, status, options, terminal);
  return asks || lacksFiles
    ? operateIfAgreed(machine, request, needsYes, options, terminal)
    : operate(machine, request, options, terminal);
}

/** For the commands that may make another copy the primary, and take no node away. */
export async function moveGroups(
  machine: Machine,
  request: Move,
  options: CostOptions,
  terminal: Terminal,
): Promise<number> {
  const status = await statusOf(machine, options);
  const costs = (status?.replication ?? []).flatMap((one) => {
    const to = status && successorIn(request, one, status);
    const { lacks } = one.copies.find(({ node }) => node === to) ?? {};
    return [
      ...switchoverCosts(one, to === undefined ? [] : [to]).map((cost) => ({
        text: switchoverText(one.group, cost),
        // Nobody gets anything from a primary that hangs.
        needsYes: cost.of === "subscribers" && one.outage === undefined,
      })),
      ...(lacks === undefined
        ? []
        : [{ text: `the replica of ${one.group} on ${to} lacks ${lacks}`, needsYes: false }]),
    ];
  });
  const lacksFiles = status !== undefined && (await warnOfFiles(machine, request, status, options, terminal));
  if (costs.length === 0 && !lacksFiles) return operate(machine, request, options, terminal);
  warnOf(costs, terminal.err);
  return operateIfAgreed(
    machine,
    request,
    costs.some(({ needsYes }) => needsYes),
    options,
    terminal,
  );
}

/** Warns if the next node would serve older files of a group that the request moves. Resolves to whether it has. */
async function warnOfFiles(
  machine: Machine,
  request: Removal | Move,
  { node: self, groups }: StatusDocument,
  { runDir }: CostOptions,
  { err }: Terminal,
): Promise<boolean> {
  if (request.command === "node-mode" && request.mode !== "standby") return false;
  const vacated = ("node" in request && request.node?.toLowerCase()) || self;
  const moved = groups.filter(({ key, copyOf, owner, resources }) =>
    "group" in request
      ? [key, copyOf, ...resources.map(({ name }) => name)].includes(request.group ?? key)
      : (owner === vacated) !== (request.command === "takeover"),
  );
  const names = moved.map(({ key, copyOf = key }) => copyOf);
  const texts = await (await import("./copy-warnings.js")).copyWarnings(machine, runDir, self, names);
  warnOf(
    texts.map((text) => ({ text })),
    err,
  );
  return texts.length > 0;
}

/** Undefined: the request does not concern this primary. */
function successorIn(request: Move, replication: Replication, status: StatusDocument): string | undefined {
  const [best] = successorsOf(replication, status.record);
  if (request.command === "standby") return replication.primary === status.node ? best : undefined;
  if (request.command !== "move") return status.node;
  const { key = request.group, copyOf = key } =
    status.groups.find(({ resources }) => resources.some(({ name }) => name === request.group)) ?? {};
  return replicationBehind(copyOf, status) === replication ? (request.to?.toLowerCase() ?? best) : undefined;
}

/** Only a person at a terminal is asked. A script goes on, unless it `needsYes`. */
async function operateIfAgreed(
  machine: Machine,
  request: Removal | Move,
  needsYes: boolean,
  options: CostOptions,
  terminal: Terminal,
): Promise<number> {
  const { confirmation, hasTerminal } = await import("../../kit/questions.js");
  if (needsYes && options.yes !== true && (options.json === true || !hasTerminal(machine))) {
    const reason = "nothing was changed: subscribers would be cut off; to go on, add --yes";
    return printResult(
      machine.clock,
      request.command,
      () => Promise.resolve({ ok: false, changed: false, reason }),
      options,
      terminal,
    );
  }
  const isAgreed = (await confirmation(machine, options, false)("Go on?")) === true;
  return isAgreed ? operate(machine, request, options, terminal) : EXIT_CODES.error;
}

/** For the end of a maintenance, which stops a server that was promoted by hand. `name`: absent for all groups. */
export async function warnOfForks(
  machine: Machine,
  name: string | undefined,
  options: OperateOptions,
  { err }: Terminal,
): Promise<void> {
  const status = await statusOf(machine, options);
  if (status === undefined) return;
  const meant = name === undefined ? status.replication : [replicationOf(name, status) ?? []].flat();
  for (const { group, primary, copies } of meant ?? []) {
    const copy = copies.find(({ state }) => state === "blocked");
    if (copy === undefined || primary !== undefined) continue;
    const text = `${copyText(group, copy)}; it does not serve until ${advised`systole promote ${group} ${copy.node}`} chooses its data`;
    warnOf([{ text }], err);
  }
}

/** If the daemon does not answer, the operation itself says so. */
async function statusOf(
  machine: Machine,
  { runDir, timeout }: OperateOptions,
): Promise<StatusDocument | undefined> {
  const asked = askReading(
    machine,
    runDir,
    { command: "status" },
    { timeoutMs: Math.min(STATUS_MS, timeout * 1000) },
  );
  const answer = await asked.catch(() => undefined);
  return answer?.ok === true ? answer.status : undefined;
}

/** None for a ban that names no node, unless the group has one place. The daemon refuses the others. */
function lossesOf(request: Removal, { node: self, groups }: StatusDocument): readonly Loss[] {
  if (request.command === "stop") return [{ how: "stopped", name: self }];
  const named = request.node?.toLowerCase();
  if (request.command === "node-mode")
    return request.mode === "online" ? [] : [{ how: request.mode, name: named ?? self }];
  const { command: how, group } = request;
  const owners = groups
    .filter(
      ({ key, copyOf = key, resources }) => copyOf === group || resources.some(({ name }) => name === group),
    )
    .flatMap(({ owner, role }) => (how === "ban" || role === "promoted" ? (owner ?? []) : []));
  const name = named ?? (owners.length === 1 ? owners[0] : undefined);
  return name === undefined ? [] : [{ how, name, group }];
}
