// The inviting node's side of a join. The cluster changes only after the machine has checked its configuration, and no group goes to the new node before the
// end. Whatever fails in between is withdrawn, if need be by the next daemon of this node. The new daemon takes no peer for dead before it has heard all,
// because behind a firewall it would serve after `initdead`.
import { join } from "node:path";
import { advised } from "@systole/core/command-lines";
import { isNodeName } from "@systole/sdk/internal/key-directory";
import { specOf, unsupportedRelease } from "@systole/core";
import { flushDirectory } from "@systole/core/files";
import {
  errorText,
  type MemberChange,
  type NodeMode,
  parsedJson,
  type RecordChange,
} from "@systole/core/ports";
import * as v from "valibot";
import { timeLimit, pause } from "../../kit/time.js";
import { newAuthor, type Author } from "../../node/control/author.js";
import { checked, unansweredAmong, unansweredSentences } from "../../node/control/call-answers.js";
import type { Answer, NodeEdit } from "../../node/control/cluster-handle.js";
import type { DaemonContext } from "../../node/peers/service.js";
import { unsupportedPeer } from "../../node/peers/unsupported-peers.js";
import { answerCopy, outsideEntriesIn } from "../../node/reconfigure/plugin-copies.js";
import type { SettingChange } from "../../node/reconfigure/change-log.js";
import { addressesIn } from "../../node/reconfigure/edit-systole-yaml.js";
import { keyDirectoryOf } from "../../node/reconfigure/member-keys.js";
import { whyBusy } from "../jobs/index.js";
import { loadTrustedKeys } from "../keys/index.js";
import type { Guest } from "./invitations.js";
import { expected, FromMachine, type Hello, type Invitation } from "./join-messages.js";
import { offerFor } from "./offer.js";
import { hasQuorum } from "../../node/config/quorum-sentence.js";
import { loadSync } from "../../node/service-files/sync.js";
import { reachabilityOf } from "../../node/peers/reachability.js";

/** Time limit for each change of the cluster. */
const STEP_MS = 60_000;
const LOOK_EVERY_MS = 100;

/** How a node sees the others. */
export const Members = v.object({
  configured: v.array(v.string()),
  active: v.array(v.string()),
  /** Only sent: without it a 1.2 peer would not put keys into the cluster state. */
  followsRecord: v.boolean(),
  /** The node whose join it has neither completed nor withdrawn yet. */
  joining: v.optional(v.string()),
});
export type Members = v.InferOutput<typeof Members>;

/** What must be known to withdraw a join. It is kept in the file `joining` of the state directory while the join is under way. */
const Pending = v.object({
  node: v.string(),
  /** Absent: the configuration did not have the node. */
  addresses: v.optional(v.array(v.string())),
  mode: v.picklist(["online", "standby", "maintenance"]),
});
type Pending = v.InferOutput<typeof Pending>;

const PENDING = "joining";

export async function pendingJoin({ machine, directories }: DaemonContext): Promise<Pending | undefined> {
  const saved = parsedJson(await machine.files.text(join(directories.state, PENDING)).catch(() => ""));
  return v.is(Pending, saved) ? saved : undefined;
}

export class Admission {
  private readonly pendingPath: string;
  /** Of the present join, which is one entry of the history, or none if it is withdrawn. */
  private author: Author | undefined;

  /** `signal` aborts when the daemon stops. */
  constructor(
    private readonly context: DaemonContext,
    private readonly invite: (systoleYaml: string) => Promise<Invitation>,
    private readonly signal: AbortSignal,
  ) {
    this.pendingPath = join(context.directories.state, PENDING);
  }

  /** Resolves to whether the machine has joined. Never rejects. */
  async admit({ channel, address: source, signal }: Guest): Promise<boolean> {
    const { log, directories, model, handle } = this.context;
    let name = source;
    try {
      const hello = expected("hello", await channel.receive(FromMachine));
      name = hello.name.replaceAll(/[^ -~]/g, "?");
      if (hello.readsOverrides !== true) throw new Error(unsupportedRelease(name));
      await this.withdrawPending();
      this.author = { id: newAuthor(this.context.machine).id };
      await this.expectRoomFor(name);
      const systoleYaml = await this.systoleYaml();
      const hasPlacement = model().placement !== undefined;
      const { offer, addresses, changes } = await offerFor(this.context.machine, {
        systoleYaml,
        haDirectory: directories.ha,
        hasPlacement,
        hello,
        source,
      });
      channel.send({ ...offer, briefings: await briefingsOf(this.context, signal) });
      log.info("join.offered", { node: name, from: source, has: "the configuration and its secret files" });
      expected("ready", await answerQuestions(this.context, channel, systoleYaml));
      // The operator of the machine may have taken minutes to answer.
      await this.expectRoomFor(name);
      const mode = handle.status().policy.record?.modes[name] ?? "online";
      const pending: Pending = {
        node: name,
        addresses: addressesIn(systoleYaml).get(name)?.slice(),
        mode,
      };
      await this.context.machine.files.replace(this.pendingPath, JSON.stringify(pending), { mode: 0o600 });
      await this.enter(hello, addresses, changes);
      const { trustedIn } = await loadTrustedKeys();
      const generation = handle.status().nodes.find((node) => node.name === name)?.generation ?? 0;
      channel.send({
        say: "admitted",
        ...trustedIn(keyDirectoryOf(this.context.machine.files, this.context)),
        generation,
      });
      expected("started", await channel.receive(FromMachine));
      const sentences = await this.complete(hello, mode);
      signal.throwIfAborted();
      await this.forgetPending();
      log.info("join.done", { node: name, from: source });
      const next = hello.invitesNext ? await this.invite(systoleYaml).catch(() => undefined) : undefined;
      channel.send({ say: "joined", sentences, next });
      return true;
    } catch (error) {
      const left = await this.withdrawPending().then(
        () => "",
        (cause: unknown) => `; ${errorText(cause)}`,
      );
      const reason = errorText(error) + left;
      log.warn("join.failed", { node: name, from: source, reason });
      channel.send({ say: "failed", reason, isPending: left !== "" });
      return false;
    }
  }

  /** Undoes the join that has not ended, if there is one. */
  async withdrawPending(): Promise<void> {
    const pending = await pendingJoin(this.context);
    if (pending === undefined) return;
    const { node, addresses, mode } = pending;
    const members = { keys: { [node]: [] } };
    try {
      // A join whose outcome was unknown must not take effect after its withdrawal.
      if (this.context.handle.status().policy.agreement?.by === "consensus")
        await this.record({ kind: "barrier" });
      await this.context.requests.shared?.followed();
      const isListed = this.context.model().nodes.includes(node);
      if (addresses === undefined && isListed) {
        // The machine serves nothing, and the cluster may have no majority without it.
        const force = this.context.model().nodes.length === 2;
        await this.edit({ edit: { kind: "delete", nodes: [node] }, stop: true, members, force });
      }
      if (addresses !== undefined && isListed) {
        await this.list(node, addresses, members);
        await this.setMode(node, mode);
      }
    } catch (error) {
      throw new Error(
        `the join of ${node} is not undone yet (${errorText(error)}); the next join tries again, or run ${advised`systole node delete ${node}`}`,
        { cause: error },
      );
    }
    await this.forgetPending();
    this.context.log.info("join.withdrawn", { node });
  }

  /** If a loss of power brought the file back, the next daemon would delete a node that has joined. */
  private async forgetPending(): Promise<void> {
    const { machine, directories } = this.context;
    await machine.files.remove(this.pendingPath);
    await flushDirectory(machine.files, directories.state);
  }

  /** Whether the cluster has this node and its key. One that waits to be replaced has no key. */
  hasJoined(name: string): boolean {
    const { self, nodes } = this.context.model();
    const peers = this.context.handle.status().keys?.peers ?? [];
    return (
      name === self ||
      (nodes.includes(name) && peers.some(({ node, keys }) => node === name && keys.length > 0))
    );
  }

  /** The text by which this node runs. Throws if no machine can join with it. */
  async systoleYaml(): Promise<string> {
    const { directories, isSealed, model } = this.context;
    if (this.context.machine.files.blocking.exists(join(directories.ha, "ha.cf")))
      throw new Error(
        "the configuration is in heartbeat's files, which nodes cannot share; run `systole convert` first",
      );
    if (!isSealed())
      throw new Error(
        "machines can only join a cluster with encrypted traffic; run `systole keys seal` first",
      );
    const { shared } = this.context.requests;
    const edited = (await shared?.edited()) ?? [];
    if (edited.length > 0)
      throw new Error(
        `${model().self} has unapplied changes (${edited.join(", ")}); see them with \`systole plan\` there, and apply or undo them first`,
      );
    return shared?.text() ?? "";
  }

  /** Throws unless the name is free, and all other nodes answer. */
  private async expectRoomFor(name: string): Promise<void> {
    const { handle, model } = this.context;
    this.expectSupportedPeers();
    if (!isNodeName(name))
      throw new Error(`"${name}" cannot be the name of a node; choose another with --node`);
    const busy = await whyBusy(this.context);
    if (busy !== undefined) throw new Error(`${busy} on a node; join when it has ended`);
    if (!hasQuorum(model()) && !model().nodes.includes(name))
      throw new Error("the cluster needs a quorum before it grows; `systole invite` on a node adds one");
    const { nodes } = handle.status();
    const arbiter = nodes.find(({ kind }) => kind === "arbiter");
    if (arbiter?.name === name) throw new Error(`${name} is the arbiter; choose another name with --node`);
    if (arbiter !== undefined && arbiter.state !== "active")
      throw new Error(
        `a new node must reach the arbiter ${arbiter.name}, which does not answer; see \`systole status\``,
      );
    const state = nodes.find((node) => node.name === name)?.state;
    if (state === "up" || state === "active")
      throw new Error(
        `the cluster has a running node ${name}; give this machine another host name, or add --node NAME`,
      );
    if (this.hasJoined(name))
      throw new Error(
        `the cluster has a node ${name} already; if this machine takes its place, run ${advised`systole node replace ${name}`} on a node`,
      );
    await this.membersOnPeers(name);
  }

  private expectSupportedPeers(): void {
    const unsupported = unsupportedPeer(this.context.handle.status());
    if (unsupported !== undefined) throw new Error(unsupported);
  }

  private async enter(
    { name, key }: Hello,
    addresses: readonly string[],
    overrides: SettingChange[],
  ): Promise<void> {
    await this.list(name, addresses, { join: { node: name, key } }, overrides);
    // Each node answers when it has followed the record.
    await this.until(`not all nodes know ${name}`, async () =>
      (await this.membersOnPeers(name)).every(({ configured }) => configured.includes(name)),
    );
  }

  private async complete({ name, keepsFiles }: Hello, mode: NodeMode): Promise<string[]> {
    const isHeard = async (): Promise<boolean> =>
      (await this.membersOnPeers(name)).every(({ active }) => active.includes(name));
    await this.until(`not all nodes can reach ${name}`, isHeard);
    this.expectSupportedPeers();
    const sync = keepsFiles ? undefined : await loadSync(this.context.machine);
    const copied = (await sync?.copyFilesTo(name, this.context)) ?? [];
    await this.setMode(name, mode);
    const kept =
      mode === "online"
        ? []
        : [`It is in ${mode}, as before; ${advised`systole node online ${name}`} ends that.`];
    const warnings = await reachabilityOf(this.context.machine)?.warningsFor(name, this.context);
    return [...copied, ...kept, ...(warnings ?? [])];
  }

  /** Gives the node these addresses in the configuration of all nodes. */
  private list(
    node: string,
    addresses: readonly string[],
    members: MemberChange,
    overrides: SettingChange[] = [],
  ): Promise<void> {
    return this.edit({
      edit: { kind: "add", nodes: [node] },
      addresses: { [node]: addresses },
      members,
      overrides,
    });
  }

  private async edit(edit: NodeEdit): Promise<void> {
    expectOk(
      await this.context.requests.editNodes(
        { ...edit, author: this.author },
        timeLimit(this.context.machine.clock, STEP_MS, this.signal),
      ),
    );
  }

  private setMode(node: string, mode: NodeMode): Promise<void> {
    return this.record({ kind: "mode", node, mode });
  }

  private async record(change: RecordChange): Promise<void> {
    expectOk(await this.context.handle.request({ kind: "record", change, recordOnly: true }, this.signal));
  }

  private async until(problem: string, isDone: () => Promise<boolean>): Promise<void> {
    const limit = timeLimit(this.context.machine.clock, STEP_MS, this.signal);
    while (!(await isDone())) {
      if (limit.aborted) throw new Error(problem);
      await pause(this.context.machine.clock, LOOK_EVERY_MS, limit);
    }
  }

  private membersOnPeers(but: string): Promise<readonly Members[]> {
    return this.askAllBut(but, "nodes", { ask: "members" }, Members);
  }

  /** Calls a service on all other nodes, this one included. Throws unless each has answered. */
  private async askAllBut<Value>(
    but: string,
    service: string,
    input: unknown,
    schema: v.GenericSchema<unknown, Value>,
  ): Promise<readonly Value[]> {
    const { call, model } = this.context;
    const nodes = model().nodes.filter((node) => node !== but);
    const answers = await Promise.all(
      nodes.map(async (node) => checked(await call(node, service, input, { timeoutMs: STEP_MS }), schema)),
    );
    const missing = unansweredSentences(unansweredAmong(answers));
    if (missing.length === 0) return answers.flatMap((answer) => (answer.ok ? [answer.value] : []));
    throw new Error(
      `${missing.join("; ")}; a new node must reach every other one, so start it, or restore the connection`,
    );
  }
}

function expectOk({ ok, reason }: Answer): void {
  if (!ok) throw new Error(reason);
}

/** What each resource's agent tells the joining machine. A briefing that fails is left out, and the machine's agent says what it could not check. */
async function briefingsOf(
  { machine, model, handle }: DaemonContext,
  signal: AbortSignal,
): Promise<Record<string, string>> {
  const { groups, nodes, nodeAddresses = {} } = model();
  const addresses = nodes.flatMap((name) => nodeAddresses[name] ?? name);
  const briefings: Record<string, string> = {};
  for (const { name, agent } of groups.flatMap(({ resources }) => resources)) {
    const [spec, provider] = [specOf(model(), name), handle.agent?.(agent)];
    if (spec === undefined || provider?.brief === undefined || spec.name in briefings) continue;
    const text = await provider
      .brief(spec, addresses, timeLimit(machine.clock, STEP_MS, signal))
      .catch(() => undefined);
    if (text !== undefined) briefings[spec.name] = text;
  }
  return briefings;
}

/** Answers the machine's questions about the plugins and files of the configuration, and returns its next other message. */
async function answerQuestions(
  context: DaemonContext,
  channel: Guest["channel"],
  systoleYaml: string,
): Promise<FromMachine> {
  const names = outsideEntriesIn(context.machine, systoleYaml).map(({ use }) => use);
  for (;;) {
    const message = await channel.receive(FromMachine);
    if (message.say === "compares") {
      channel.send({
        say: "answers",
        answer: (await (await loadSync(context.machine))?.comingFiles(message.group, context)) ?? [],
      });
      continue;
    }
    if (message.say !== "asks") return message;
    const { question } = message;
    if (question.ask === "archive" && !names.includes(question.entry.use))
      throw new Error("the machine asks for a plugin that the cluster does not have");
    channel.send({
      say: "answers",
      answer: await answerCopy(context.machine, question, context.directories.ha),
    });
  }
}
