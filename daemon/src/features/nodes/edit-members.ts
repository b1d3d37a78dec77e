// `systole invite`, `systole node replace` and `systole node delete`: the commands on a node that change who is a member.
import { errorText } from "@systole/core/errors";
import type { Terminal } from "../../kit/terminal.js";
import { type NodeAnswer, unansweredAmong, unansweredSentences } from "../../node/control/call-answers.js";
import type { Answer } from "../../node/control/cluster-handle.js";
import { askDaemon } from "../../node/control/control-client.js";
import { type OperateOptions, printResult, requestOperation } from "../../node/control/operate.js";
import { controlSocketPath } from "../../node/control/run-directory.js";
import { askNode, askNodes } from "../../node/peers/ask-nodes.js";
import type { StatusDocument } from "../../node/status/status-schema.js";
import { loadRollingEdit } from "../rolling-edit/index.js";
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

export async function statusOf(runDir: string): Promise<StatusDocument> {
  const answer = await askDaemon(controlSocketPath(runDir), { command: "status" }, { timeoutMs: ANSWER_MS });
  if (answer.ok && answer.status !== undefined) return answer.status;
  throw new Error(answer.reason);
}

/** Asks the daemon of this machine. Throws its refusal. */
export async function askOwnDaemon<Value>(runDir: string, question: NodesQuestion): Promise<Value> {
  const answer = await askNode(runDir, (await statusOf(runDir)).node, "nodes", question, ANSWER_MS);
  if (answer.ok) return answer.value as Value;
  throw new Error(answer.reason);
}

/** Opens the tokens, or a new one if there are none. */
export async function invitation(
  { runDir, for: forMs = TOKEN_MS.usual }: InviteOptions,
  tokens: readonly string[],
): Promise<Invited> {
  if (forMs > TOKEN_MS.longest)
    throw new Error("a token lasts for at most a day; write a shorter time after --for");
  const invited = await askOwnDaemon<Invited>(runDir, { ask: "invite", tokens: [...tokens], forMs });
  return tokens.length === 0 ? invited : { ...invited, token: "" };
}

export async function givenTokens({
  tokenFile,
}: Pick<InviteOptions, "tokenFile">): Promise<readonly string[]> {
  return tokenFile === undefined ? [] : tokensIn(tokenFile);
}

export function invite(options: InviteOptions, terminal: Terminal): Promise<number> {
  return report("invite", options, terminal, async (): Promise<Outcome> => {
    if (options.revoke === true) {
      const ended = await askOwnDaemon<number>(options.runDir, { ask: "revoke" });
      return { changed: ended > 0, sentences: ["No token of this node is valid any more."] };
    }
    const node = options.unlessJoined?.toLowerCase();
    if (node !== undefined && (await askOwnDaemon<boolean>(options.runDir, { ask: "has-joined", node })))
      return { changed: false, sentences: [`${node} is a node of this cluster already.`] };
    const tokens = await givenTokens(options);
    const added = await addMajority(options.runDir);
    const invited = await invitation(options, tokens);
    const dead = (await statusOf(options.runDir)).nodes.filter(
      ({ kind, state }) => kind === "normal" && state === "dead",
    );
    const sentences = [
      ...(added ? ["The cluster had no quorum; it has a majority now."] : []),
      await askOwnDaemon<string>(options.runDir, { ask: "quorum" }),
      ...dead.map(
        ({ name }) =>
          `No further node can join while ${name} is dead; start it, or run \`systole node replace ${name}\` or \`systole node delete ${name}\`.`,
      ),
    ];
    return { changed: added || invited.changed, sentences, invitation: invited };
  });
}

/** Gives a cluster without a quorum one before it grows, so that three nodes are never without it. Resolves to whether it has changed a node. */
async function addMajority(runDir: string): Promise<boolean> {
  const hasQuorum = await askOwnDaemon<boolean>(runDir, { ask: "may-invite" });
  const { editAllNodes } = await loadRollingEdit();
  // Also if this node has a quorum, because an interrupted run may have left another without it.
  const { ok, reason, changed } = await editAllNodes(
    { name: "majority" },
    { runDir, timeout: ANSWER_MS / 1000 },
  );
  if (ok || hasQuorum) return changed === true;
  throw new Error(`the cluster needs a quorum before it grows, and none was added: ${reason}`);
}

export function replaceNode(written: string, options: InviteOptions, terminal: Terminal): Promise<number> {
  return report("node replace", options, terminal, async (): Promise<Outcome> => {
    const name = written.toLowerCase();
    const { nodes, fencing = [] } = await statusOf(options.runDir);
    const members = nodes.filter(({ kind }) => kind === "normal");
    const state = members.find((node) => node.name === name)?.state;
    if (state === undefined)
      throw new Error(
        `there is no node ${name}; the nodes are ${members.map((node) => node.name).join(", ")}`,
      );
    if (state !== "dead")
      throw new Error(
        `${name} ${state === "init" ? "may still be starting" : "is running"}; only a dead or stopped node can be replaced`,
      );
    if (fencing.some(({ node }) => node === name))
      throw new Error(
        `${name} is not fenced, so it may still run its groups; make sure that it is off, and run \`systole fence confirm ${name}\``,
      );
    const others = members.flatMap((node) => (node.name === name ? [] : node.name));
    expectAll(
      await askNodes(options.runDir, "nodes", { ask: "members" }, { nodes: others }),
      "start it first, or delete both nodes and let both machines join",
    );
    const invited = await invitation(options, await givenTokens(options));
    const isRevoked = await revokeKeys([name], options.runDir, others);
    const sentences = [
      `The key of ${name} is revoked; the old machine must never start Systole again.`,
      `The new one needs the host name ${name}, or --node ${name}.`,
    ];
    return { changed: isRevoked || invited.changed, sentences, invitation: invited };
  });
}

export function deleteNodes(
  written: readonly string[],
  options: OperateOptions,
  terminal: Terminal,
): Promise<number> {
  const { runDir } = options;
  const names = written.map((name) => name.toLowerCase());
  const work = async (): Promise<Answer> => {
    const { nodes } = await statusOf(runDir);
    const request = { command: "node", edit: { kind: "delete", nodes: names }, stop: true } as const;
    const answer = await requestOperation(request, options, terminal);
    if (!answer.ok) return answer;
    const keys = await askDaemon(controlSocketPath(runDir), { command: "keys" }, { timeoutMs: ANSWER_MS });
    const revoked = keys.ok && (await revokeKeys(names, runDir).catch(errorText));
    const unaware = nodes.flatMap(({ name, state }) =>
      names.includes(name) && state === "dead" ? name : [],
    );
    const parts = [
      answer.reason,
      revoked === true ? `the key of ${names.join(" and of ")} is revoked` : revoked,
      revoked === true && "run `systemctl disable systole` there",
      keys.ok &&
        unaware.length > 0 &&
        `${unaware.join(" and ")} could not be told, and must never start Systole with its old files`,
    ];
    // A daemon of an earlier release has no such service.
    const quorum = await askOwnDaemon<string>(runDir, { ask: "quorum" }).catch(() => "");
    const reason = `${parts.filter(Boolean).join("; ")}. ${quorum}`.trimEnd();
    return { ok: true, reason, changed: answer.changed !== false || revoked === true };
  };
  return printResult("node delete", work, options, terminal);
}

/** On `nodes`, or on all. Resolves to whether any of them had a key. */
async function revokeKeys(
  names: readonly string[],
  runDir: string,
  nodes?: readonly string[],
): Promise<boolean> {
  let hadKey = false;
  for (const node of names) {
    const answers = await askNodes(runDir, "trusted-keys", { ask: "revoke", node }, { nodes });
    expectAll(answers, `run \`systole keys revoke ${node}\` there`);
    hadKey ||= answers.some((answer) => answer.ok && answer.value === true);
  }
  return hadKey;
}

function expectAll(answers: readonly NodeAnswer[], advice: string): void {
  const missing = unansweredSentences(unansweredAmong(answers));
  if (missing.length > 0) throw new Error(`${missing.join("; ")}; ${advice}`);
}
