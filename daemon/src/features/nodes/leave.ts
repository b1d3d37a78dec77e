// `systole leave`: takes this machine out of its cluster. A peer deletes it, which stops its daemon; only when that is committed is the machine
// given back. From then on the newcomer file marks it as an outsider, so that a second run continues an interrupted one.
import { join } from "node:path";
import { advised } from "@systole/core/command-lines";
import { errorText } from "@systole/core/ports";
import { unknownOutcome } from "../../kit/exit-codes.js";
import type { Machine } from "../../kit/machine.js";
import { confirmation } from "../../kit/questions.js";
import { randomShare } from "../../kit/random.js";
import type { Terminal } from "../../kit/terminal.js";
import { timeLimit, pause } from "../../kit/time.js";
import { STOP_OR_HANGUP, untilInterrupted } from "../../kit/until-interrupted.js";
import { readConfig } from "../../node/config/read-config.js";
import { type OperateOptions, requestOperation } from "../../node/control/operate.js";
import { NewcomerFile } from "../../node/reconfigure/newcomer-file.js";
import { takenUnits } from "../../node/host/taken-units.js";
import { askCosts } from "../../node/peers/ask-forecast.js";
import type { StatusDocument } from "../../node/status/status-schema.js";
import { copiesOf, isIndispensable } from "./copies.js";
import { statusOf } from "./edit-members.js";
import { giveBack, type GiveBackOptions } from "./give-back.js";
import { NewNode } from "./new-node.js";
import { type Outcome, report } from "./outcome.js";
import { Resignation } from "./resign.js";
import { loadSync } from "../../node/service-files/sync.js";

export interface LeaveOptions extends OperateOptions, GiveBackOptions {
  readonly force?: boolean;
  readonly yes?: boolean;
}

const LOOK_EVERY_MS = 20;
const RETRY_MS = 2000;
const ENDING_MS = 15_000;
const STILL_LISTED =
  "If `systole status` on another node still lists this machine, run `systole node delete` there.";
const IN_DOUBT =
  "no peer says whether it has deleted this node; restore the connection and run `systole leave` again, or leave with --force";

export function leave(machine: Machine, options: LeaveOptions, shown: Terminal): Promise<number> {
  return report(machine.clock, "leave", options, shown, async (terminal): Promise<Outcome> => {
    const { haDir, stateDir, runDir, force = false } = options;
    const node = new NewNode(machine, options, terminal, new AbortController().signal);
    const newcomer = new NewcomerFile(machine.files, stateDir);
    const resignation = new Resignation(machine, node, newcomer, options);
    if (machine.files.blocking.exists(join(haDir, "ha.cf")))
      throw new Error(
        "this node has heartbeat's files, which Systole does not remove; run `systole node delete` on another node, and `systemctl disable systole` here",
      );
    if (newcomer.isInDoubt() && !force) await resignation.isConfirmed();
    if (newcomer.isInDoubt() && !force) throw unknownOutcome(IN_DOUBT);
    const [hasDaemon, hasLeft] = [await node.hasDaemon(), newcomer.exists()];
    if (!hasDaemon && !hasLeft && !machine.files.blocking.exists(join(haDir, "systole.yaml")))
      return { changed: false, sentences: ["This machine is not a node of a cluster."] };
    const status = hasDaemon && !hasLeft ? await statusOf(machine, runDir) : undefined;
    if (!hasLeft) await expectDispensable(machine, status, options);
    const question = questionFor(status, await takenUnits(machine.files, stateDir));
    if ((await confirmation(machine, options, false)(question)) !== true)
      throw new Error("cancelled; nothing was changed");
    const peers = {
      onPeers:
        (status && (await (await loadSync(machine))?.groupsOnPeers(machine, runDir, status.node))) ?? [],
      areUnreachable: !hasLeft && (status === undefined || heardPeers(status).length === 0),
    };
    const told =
      status === undefined ? STILL_LISTED : await resign(machine, resignation, status, options, terminal);
    try {
      await stopForGood(machine, node, options, terminal);
      await untilInterrupted(machine, () => giveBack(machine, node, options, peers), STOP_OR_HANGUP);
    } catch (error) {
      throw unknownOutcome(`${errorText(error)}; correct that, and run \`systole leave\` again`);
    }
    return { changed: true, sentences: [`${status?.node ?? "This machine"} has left. ${told}`] };
  });
}

async function expectDispensable(
  machine: Machine,
  status: StatusDocument | undefined,
  { runDir, force }: LeaveOptions,
): Promise<void> {
  if (force === true) return;
  const obstacle = whyToStay(status) ?? (status && (await whyNeeded(machine, status, runDir)));
  if (obstacle !== undefined) throw new Error(`nothing was changed: ${obstacle}`);
}

/** What `--force` overrides. Without a status no daemon runs. The peer that deletes this node checks the quorum. */
function whyToStay(status: StatusDocument | undefined): string | undefined {
  if (status === undefined)
    return "no daemon runs here, so the cluster cannot be told; run `systemctl start systole`, or leave with --force";
  const { node: self, groups, record } = status;
  if (isLast(status))
    return `${self} is the last node, so its groups would stop and their configuration be deleted; --force ends the cluster`;
  const peers = heardPeers(status);
  if (peers.length === 0)
    return `${self} cannot reach any other node, so the cluster cannot be told; restore the connection, or leave with --force`;
  const { modes = {}, maintenance = [] } = record ?? {};
  for (const { key, copyOf = key } of groups.filter(({ owner }) => owner === self))
    if (modes[self] === "maintenance" || maintenance === "cluster" || maintenance.includes(copyOf))
      return `${copyOf} is in maintenance on ${self}, so it would not be handed over; end the maintenance first`;
  return undefined;
}

async function whyNeeded(
  machine: Machine,
  { node, groups }: StatusDocument,
  runDir: string,
): Promise<string | undefined> {
  const costs = await askCosts(machine, runDir, node, [{ how: "deleted", name: node }]);
  const texts = costs?.flatMap(({ of, cause, text }) =>
    cause === "quorum" || of === "unreplicated" ? [] : text,
  );
  if (texts !== undefined)
    return texts.length === 0 ? undefined : `${texts.join("; ")}. Add --force to leave anyway`;
  // Without a forecast, the copies themselves are asked.
  const own = groups.filter(({ copyOf, home }) => copyOf !== undefined && home === node);
  for (const { name } of own.flatMap(({ resources }) => resources))
    if (isIndispensable(node, await copiesOf(machine, runDir, name)))
      return `${node} may have the only up-to-date data of ${name}; wait until \`systole status\` shows a replica that can become the primary. With --force the cluster may lose data`;
  return undefined;
}

function isLast({ nodes }: StatusDocument): boolean {
  return nodes.filter(({ kind }) => kind === "normal").length === 1;
}

function heardPeers({ node: self, nodes }: StatusDocument): readonly string[] {
  return nodes.flatMap(({ name, kind, state }) =>
    kind === "normal" && state === "active" && name !== self ? name : [],
  );
}

function questionFor(status: StatusDocument | undefined, units: readonly string[]): string {
  const what = status !== undefined && isLast(status) ? "End the cluster" : "Leave the cluster";
  const back = units.length === 0 ? "" : `, and give ${units.join(", ")} back to systemd`;
  return `${what}, delete its configuration and keys on this machine${back}?`;
}

/** Has a peer delete this node. Resolves to a sentence about the cluster when that is done, or if `--force` overrides a refusal. */
async function resign(
  machine: Machine,
  resignation: Resignation,
  status: StatusDocument,
  options: LeaveOptions,
  terminal: Terminal,
  limit: AbortSignal = timeLimit(machine.clock, options.timeout * 1000),
): Promise<string> {
  if (isLast(status)) return "It was the last node, so the cluster has ended.";
  const untold = `The cluster was not told; run ${advised`systole node delete ${status.node}`} on another node.`;
  const [peer] = heardPeers(status).toSorted();
  if (peer === undefined) return untold;
  const { model } = await readConfig(machine, { haDirectory: options.haDir });
  // One of two nodes that was deleted, and is cut off, would fence the other.
  const isFenced = model === undefined || (model.providers.fenceDevices ?? []).length > 0;
  const { ok, reason, mayStillHappen, isCollision } = await resignation.ask(peer);
  if (ok || (await resignation.isConfirmed(!isFenced))) return `${peer} has deleted it from the cluster.`;
  await pause(machine.clock, RETRY_MS * (1 + randomShare(machine.system)));
  const next = await statusOf(machine, options.runDir).catch(() => undefined);
  // Another node may be leaving at the same time.
  const isTransient = isCollision === true || (next?.nodes.length ?? 0) < status.nodes.length;
  if (next !== undefined && isTransient && !limit.aborted) {
    await expectDispensable(machine, next, options);
    return resign(machine, resignation, next, options, terminal, limit);
  }
  const said = `${peer} has not ${mayStillHappen ? "confirmed the deletion of" : "deleted"} ${status.node}: ${reason}`;
  if (options.force !== true)
    throw mayStillHappen === true ? unknownOutcome(`${said}; run \`systole leave\` again`) : new Error(said);
  terminal.err.write(`warning: ${said}\n`);
  return untold;
}

/** Throws if a resource may still run. */
async function stopForGood(
  machine: Machine,
  node: NewNode,
  options: LeaveOptions,
  terminal: Terminal,
): Promise<void> {
  await new NewcomerFile(machine.files, options.stateDir).write();
  // A daemon that a peer has stopped may end at any moment.
  const answer = await requestOperation(machine, { command: "stop" }, options, terminal).catch(
    () => undefined,
  );
  if (answer?.ok === true) node.say(answer.reason);
  // It refuses also when it is about to end by itself.
  const isRefused = answer?.ok === false && answer.mayStillHappen !== true;
  const limit = timeLimit(machine.clock, isRefused ? ENDING_MS : options.timeout * 1000);
  while (await node.hasDaemon().catch(() => true)) {
    if (limit.aborted)
      throw new Error(
        isRefused ? answer.reason : "the daemon has not stopped in time; `systole status` shows why",
      );
    await pause(machine.clock, LOOK_EVERY_MS, limit);
  }
}
