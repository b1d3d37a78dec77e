// `systole invite`, `systole node replace` and `systole node delete`: the commands on a node that change who is a member.
import { advised } from "@systole/core/command-lines";
import { errorText } from "@systole/core/errors";
import { unknownOutcome } from "../../kit/exit-codes.js";
import type { Machine } from "../../kit/machine.js";
import { confirmation } from "../../kit/questions.js";
import type { Terminal } from "../../kit/terminal.js";
import { type NodeAnswer, unansweredAmong, unansweredSentences } from "../../node/control/call-answers.js";
import type { Answer } from "../../node/control/cluster-handle.js";
import { askDaemon } from "../../node/control/control-client.js";
import { type OperateOptions, printResult, requestOperation } from "../../node/control/operate.js";
import { whyNoMachine } from "../../node/control/policy-request.js";
import { controlSocketPath } from "../../node/control/run-directory.js";
import { askCosts, commitsAtStake, warnOf } from "../../node/peers/ask-forecast.js";
import { askNode, askNodes } from "../../node/peers/ask-nodes.js";
import { inSteps } from "../../node/peers/every-node.js";
import { withMajority } from "../../node/reconfigure/quorum-edits.js";
import { offlineMembers } from "../../node/status/remedies.js";
import type { StatusDocument } from "../../node/status/status-schema.js";
import { loadRequestApply } from "../apply/index.js";
import type { Invited, NodesQuestion } from "./nodes-service.js";
import { type Outcome, report } from "./outcome.js";
import { TOKEN_MS, tokensIn } from "./tokens.js";

const ANSWER_MS = 60_000;

export interface InviteOptions {
  readonly runDir: string;
  readonly json?: boolean;
  readonly tokenFile?: string;
  /** Milliseconds. */
  readonly for?: number;
  readonly revoke?: boolean;
  readonly unlessJoined?: string;
}

export async function statusOf(machine: Machine, runDir: string): Promise<StatusDocument> {
  const answer = await askDaemon(
    machine,
    controlSocketPath(runDir),
    { command: "status" },
    { timeoutMs: ANSWER_MS },
  );
  if (answer.ok && answer.status !== undefined) return answer.status;
  throw new Error(answer.reason);
}

/** Asks the daemon of this machine. Throws its refusal. */
export async function askOwnDaemon<Value>(
  machine: Machine,
  runDir: string,
  question: NodesQuestion,
): Promise<Value> {
  const answer = await askNode(
    machine,
    runDir,
    (await statusOf(machine, runDir)).node,
    "nodes",
    question,
    ANSWER_MS,
  );
  if (answer.ok) return answer.value as Value;
  throw new Error(answer.reason);
}

/** Opens the tokens, or a new one if there are none. */
export async function invitation(
  machine: Machine,
  { runDir, for: forMs = TOKEN_MS.usual }: InviteOptions,
  tokens: readonly string[],
): Promise<Invited> {
  if (forMs > TOKEN_MS.longest)
    throw new Error("a token lasts for at most a day; write a shorter time after --for");
  const invited = await askOwnDaemon<Invited>(machine, runDir, { ask: "invite", tokens: [...tokens], forMs });
  return tokens.length === 0 ? invited : { ...invited, token: "" };
}

export async function givenTokens(
  machine: Machine,
  { tokenFile }: Pick<InviteOptions, "tokenFile">,
  terminal: Terminal,
): Promise<readonly string[]> {
  return tokenFile === undefined ? [] : tokensIn(machine, tokenFile, terminal);
}

export function invite(machine: Machine, options: InviteOptions, terminal: Terminal): Promise<number> {
  return report(machine.clock, "invite", options, terminal, async (): Promise<Outcome> => {
    if (options.revoke === true) {
      const ended = await askOwnDaemon<number>(machine, options.runDir, { ask: "revoke" });
      return { changed: ended > 0, sentences: ["No token of this node is valid any more."] };
    }
    const node = options.unlessJoined?.toLowerCase();
    if (
      node !== undefined &&
      (await askOwnDaemon<boolean>(machine, options.runDir, { ask: "has-joined", node }))
    )
      return { changed: false, sentences: [`${node} is a node of this cluster already.`] };
    const tokens = await givenTokens(machine, options, terminal);
    const added = await addMajority(machine, options.runDir, terminal);
    const invited = await invitation(machine, options, tokens);
    const offline = offlineMembers((await statusOf(machine, options.runDir)).nodes);
    const sentences = [
      ...(added ? ["The cluster had no quorum; it has a majority now."] : []),
      await askOwnDaemon<string>(machine, options.runDir, { ask: "quorum" }),
      ...offline.map(
        (name) => `No further node can join while ${name} is offline; start it, or restore the connection.`,
      ),
    ];
    return { changed: added || invited.changed, sentences, invitation: invited };
  });
}

/** Gives a cluster without a quorum one before it grows, so that three nodes are never without it. Resolves to whether it has changed a node. */
async function addMajority(machine: Machine, runDir: string, terminal: Terminal): Promise<boolean> {
  if (await askOwnDaemon<boolean>(machine, runDir, { ask: "may-invite" })) return false;
  const { applyEdit } = await loadRequestApply();
  const options = { runDir, timeout: ANSWER_MS / 1000, json: true };
  const { ok, reason, changed, mayStillHappen } = await inSteps(() =>
    applyEdit(machine, withMajority, options, terminal),
  );
  if (ok) return changed === true;
  if (mayStillHappen === true) throw unknownOutcome(reason);
  throw new Error(`the cluster needs a quorum before it grows, and none was added: ${reason}`);
}

/** Warns of what the deletion of these nodes costs. Resolves to a refusal if that includes commits, unless the operator accepts their loss. */
async function whyNotDeleted(
  machine: Machine,
  names: readonly string[],
  status: StatusDocument,
  { runDir, acceptLoss }: Pick<DeleteOptions, "runDir" | "acceptLoss">,
  { err }: Terminal,
): Promise<string | undefined> {
  const losses = names.map((name) => ({ how: "deleted", name }) as const);
  const costs = await askCosts(machine, runDir, status.node, losses);
  const stake = acceptLoss === true ? undefined : commitsAtStake(costs, status);
  if (stake === undefined) return void warnOf(costs, err);
  return `nothing was changed: ${stake}. Let another replica catch up first, or add --accept-loss to give those commits up`;
}

export type ReplaceOptions = InviteOptions & Pick<DeleteOptions, "acceptLoss">;

export function replaceNode(
  machine: Machine,
  written: string,
  options: ReplaceOptions,
  terminal: Terminal,
): Promise<number> {
  return report(machine.clock, "node replace", options, terminal, async (): Promise<Outcome> => {
    const name = written.toLowerCase();
    const status = await statusOf(machine, options.runDir);
    const { nodes, fencing = [] } = status;
    const members = nodes.filter(({ kind }) => kind === "normal");
    const state = members.find((node) => node.name === name)?.state;
    if (state === undefined)
      throw new Error(
        whyNoMachine(name, nodes) ??
          `there is no node ${name}; the nodes are ${members.map((node) => node.name).join(", ")}`,
      );
    if (state !== "dead")
      throw new Error(
        `${name} ${state === "init" ? "may still be starting" : "is running"}; only an offline or stopped node can be replaced`,
      );
    if (fencing.some(({ node }) => node === name))
      throw new Error(
        `${name} is not fenced, so it may still run its groups; make sure that it is off, and run ${advised`systole fence confirm ${name}`}`,
      );
    const others = members.flatMap((node) => (node.name === name ? [] : node.name));
    const answers = await askNodes(machine, options.runDir, "nodes", { ask: "members" }, { nodes: others });
    expectAll(answers, "the new machine must reach every other node, so start it, or restore the connection");
    const refusal = await whyNotDeleted(machine, [name], status, options, terminal);
    if (refusal !== undefined) throw new Error(refusal);
    const invited = await invitation(machine, options, await givenTokens(machine, options, terminal));
    const isRevoked = await vacate(machine, name, answers, options.runDir);
    const sentences = [
      `The key of ${name} is revoked; the old machine stops serving if it reaches a node.`,
      `The new one needs the host name ${name}, or --node ${name}.`,
    ];
    return { changed: isRevoked || invited.changed, sentences, invitation: invited };
  });
}

/** Revokes the key of a member, and resolves to whether it had one. `peers`: what the other members have answered to `members`. */
async function vacate(
  machine: Machine,
  node: string,
  peers: readonly NodeAnswer[],
  runDir: string,
): Promise<boolean> {
  const nodes = peers.map((peer) => peer.node);
  const unknown = (error: unknown): never => {
    throw unknownOutcome(
      `${errorText(error)}; \`systole keys status\` shows whether the key of ${node} is revoked`,
    );
  };
  const hadKey = await askOwnDaemon<boolean>(machine, runDir, { ask: "has-joined", node });
  const { ok, reason, mayStillHappen } = await askOwnDaemon<Answer>(machine, runDir, {
    ask: "vacate",
    node,
  }).catch(unknown);
  if (!ok) throw mayStillHappen === true ? unknown(reason) : new Error(reason);
  await askNodes(machine, runDir, "nodes", { ask: "members" }, { nodes }).catch(() => undefined);
  return hadKey;
}

export interface DeleteOptions extends OperateOptions {
  readonly force?: boolean;
  readonly acceptLoss?: boolean | undefined;
  readonly yes?: boolean;
}

export function deleteNodes(
  machine: Machine,
  written: readonly string[],
  options: DeleteOptions,
  terminal: Terminal,
): Promise<number> {
  const { runDir, force, yes = false } = options;
  const names = written.map((name) => name.toLowerCase());
  const work = async (): Promise<Answer> => {
    const status = await statusOf(machine, runDir);
    const { node: self, nodes } = status;
    const heard = nodes.flatMap(({ name, kind, state }) =>
      kind === "normal" && (state === "active" || name === self) ? name : [],
    );
    // `--force` says that the machines are off for good, so their commits are gone already.
    const acceptLoss = options.acceptLoss ?? (force === true && !names.some((name) => heard.includes(name)));
    const refusal = await whyNotDeleted(machine, names, status, { runDir, acceptLoss }, terminal);
    if (refusal !== undefined) return { ok: false, reason: refusal, changed: false };
    const question = `If ${names.join(" or ")} still runs, two clusters will serve the same groups, and what was changed there is lost. Have you made sure that each is off?`;
    if (force === true && (await confirmation(machine, { yes }, false)(question)) !== true)
      return { ok: false, reason: "cancelled; nothing was changed", changed: false };
    const keys = await askDaemon(
      machine,
      controlSocketPath(runDir),
      { command: "keys" },
      { timeoutMs: ANSWER_MS },
    );
    const request = { command: "node", edit: { kind: "delete", nodes: names }, stop: true, force } as const;
    const answer = await requestOperation(machine, request, options, terminal);
    if (!answer.ok) return answer;
    const machines = names.filter(
      (name) => !nodes.some((node) => node.name === name && node.kind === "arbiter"),
    );
    const staying = heard.filter((name) => !names.includes(name));
    // Each answers when it uses the configuration of its record.
    await askNodes(machine, runDir, "nodes", { ask: "members" }, { nodes: staying }).catch(() => undefined);
    // Nodes with heartbeat's files or in another mode than `enforce` do not take keys from the record.
    const revoked = keys.ok && (await revokeKeys(machine, names, runDir, staying).catch(errorText));
    const changed = answer.changed !== false || revoked === true;
    const unaware = machines.filter((name) => !heard.includes(name));
    const parts = [
      answer.reason,
      typeof revoked === "string"
        ? revoked
        : keys.ok &&
          changed &&
          `the key of ${names.join(" and of ")} is revoked; ${machines.length > 0 ? "run `systole leave` there" : "delete the function"}`,
      keys.ok &&
        changed &&
        unaware.length > 0 &&
        `${unaware.join(" and ")} could not be told; a deleted machine stops serving when it reaches a node`,
    ];
    const quorum = await askOwnDaemon<string>(machine, runDir, { ask: "quorum" }).catch(() => "");
    return { ok: true, reason: `${parts.filter(Boolean).join("; ")}. ${quorum}`.trimEnd(), changed };
  };
  return printResult(machine.clock, "node delete", work, options, terminal);
}

/** Resolves to whether any of `nodes` had a key. */
async function revokeKeys(
  machine: Machine,
  names: readonly string[],
  runDir: string,
  nodes: readonly string[],
): Promise<boolean> {
  let hadKey = false;
  for (const node of names) {
    const answers = await askNodes(machine, runDir, "trusted-keys", { ask: "revoke", node }, { nodes });
    expectAll(answers, `run ${advised`systole keys revoke ${node}`} there`);
    hadKey ||= answers.some((answer) => answer.ok && answer.value === true);
  }
  return hadKey;
}

function expectAll(answers: readonly NodeAnswer[], advice: string): void {
  const missing = unansweredSentences(unansweredAmong(answers));
  if (missing.length > 0) throw new Error(`${missing.join("; ")}; ${advice}`);
}
