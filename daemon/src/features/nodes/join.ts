// `systole join`: makes this machine a node of the cluster that has invited it.
import { type ClusterModel, unsupportedRelease } from "@systole/core";
import { once } from "node:events";
import { isIP } from "node:net";
import { join, resolve } from "node:path";
import { advised } from "@systole/core/command-lines";
import type { KeyDirectory } from "@systole/sdk/internal/key-directory";
import { SecretKey } from "@systole/sdk/internal/node-keys";
import { errnoOf, errorText } from "@systole/core/ports";
import { unknownOutcome } from "../../kit/exit-codes.js";
import type { Socket, Machine, System } from "../../kit/machine.js";
import { expectSupported } from "../../kit/supported.js";
import { orUndefined } from "../../kit/or-undefined.js";
import { askSecret, confirmation } from "../../kit/questions.js";
import { keysAt, storeIn } from "../../kit/stored.js";
import { type Terminal, wrappedText } from "../../kit/terminal.js";
import { timeLimit, unlessAborted, pause } from "../../kit/time.js";
import { STOP_OR_HANGUP, untilInterrupted } from "../../kit/until-interrupted.js";
import { DEFAULT_UDP_PORT } from "../../node/config/cluster-settings.js";
import { factsOf } from "../../node/config/machine-facts.js";
import { keyDirectory } from "../../node/config/security.js";
import { selfName } from "../../node/config/self-name.js";
import { valueAt } from "../../node/config/systole-yaml/plain-settings.js";
import { readYaml } from "../../node/config/systole-yaml/reader.js";
import { NewcomerFile } from "../../node/reconfigure/newcomer-file.js";
import { askNodes } from "../../node/peers/ask-nodes.js";
import { fetchPlugin, missingAmong, outsideEntriesIn } from "../../node/reconfigure/plugin-copies.js";
import type { StatusDocument } from "../../node/status/status-schema.js";
import { addressesIn } from "../../node/reconfigure/edit-systole-yaml.js";
import { keyIn, keyText } from "../../node/reconfigure/member-keys.js";
import { KEEPS_FILES } from "../../node/service-files/sync-rule.js";
import { askOwnDaemon } from "./edit-members.js";
import { type JoinChannel, openChannel } from "./join-channel.js";
import { type Admitted, expected, type FromMachine, FromNode, type OwnAddress } from "./join-messages.js";
import { type DataOptions, JoiningServices } from "./joining-services.js";
import { NewNode } from "./new-node.js";
import { firstMedium } from "./offer.js";
import { type Outcome, report } from "./outcome.js";
import { quorumSentence } from "../../node/config/quorum-sentence.js";
import { checkedToken, tokensIn } from "./tokens.js";

export interface JoinOptions extends DataOptions {
  readonly node?: string;
  readonly address?: readonly string[];
  readonly tokenFile?: string;
  /** Milliseconds. */
  readonly wait?: number;

  readonly force?: boolean;
}

const CONNECT_MS = 10_000;
const RETRY_MS = 2000;
const MINUTE_MS = 60_000;
/** How long the new daemon has to hear all nodes. */
const HEARD_MS = 20_000;
/** How long a daemon with old files has to reach a peer. After the shortest `initdead` of the presets it could serve alone. */
const ACCEPTED_MS = 8000;
/** How long a machine waits for an inviting node that was lost at the end of the join. */
const OUTCOME_MS = 60_000;
/** The node may be busy with other machines for long. */
const SILENCE_MS = 900_000;

interface Target {
  readonly host: string;
  readonly port: number;
}

export function joinCluster(
  machine: Machine,
  address: string,
  given: string | undefined,
  options: JoinOptions,
  shown: Terminal,
): Promise<number> {
  // Takes the token out of the list of processes.
  machine.process.setTitle("systole join");
  const work = async (terminal: Terminal, signal: AbortSignal): Promise<Outcome> => {
    expectSupported(machine.system);
    const node = new NewNode(machine, options, terminal, signal);
    const { name } = selfName(machine.files, options.haDir, options.node, factsOf(machine));
    const target = targetOf(address);
    const sentences = [`${name} is a node of this cluster already.`];
    // The files of a machine that was replaced or deleted while it was off still name it. The node makes an offer only if it has no key of that name.
    let mayBeMember = await isMember(machine, name, target, options);
    const hasDaemon = !new NewcomerFile(machine.files, options.stateDir).exists() && (await node.hasDaemon());
    if (mayBeMember && hasDaemon && (await isAccepted(machine, options.runDir, name)))
      return { changed: false, sentences };
    if (!mayBeMember && hasDaemon)
      throw new Error(
        "a daemon runs on this machine; remove this node from its cluster, or stop it with `systole stop`",
      );
    const typed = given ?? (await askForToken(machine, options));
    const onOffer = (): void => void (mayBeMember = false);
    try {
      const waitMs = mayBeMember ? 0 : (options.wait ?? 0);
      const { socket, channel } = await reach(
        machine,
        target,
        await tokenOf(machine, typed, options, terminal),
        waitMs,
        signal,
      );
      const services = new JoiningServices(machine, node, options, signal);
      const init = { name, node, services, channel, options, onOffer, signal };
      const joining = new Join(machine, { ...init, invitesNext: typed !== undefined });
      const joined = await joining.run().finally(() => socket.destroy());
      return services.replicated.length === 0 ? joined : await withCopies(machine, joined, init);
    } catch (error) {
      if (!mayBeMember || signal.aborted) throw error;
      const changed = await node.start();
      if (await isAcceptedSoon(machine, options.runDir, name, signal)) return { changed, sentences };
      await node.undo();
      throw new Error(
        `${name} has the files of this cluster, but no other node answers it, so it may have been deleted or replaced. It cannot join again: ${errorText(error)}`,
        { cause: error },
      );
    }
  };
  return report(machine.clock, "join", options, shown, (terminal) =>
    untilInterrupted(machine, (signal) => work(terminal, signal), STOP_OR_HANGUP),
  );
}

/** Says that the machine has joined, and waits for its copies of the data. */
async function withCopies(
  machine: Machine,
  { sentences, invitation }: Outcome,
  { name, node, services, options }: Pick<JoinInit, "name" | "node" | "services" | "options">,
): Promise<Outcome> {
  // The last one is about the quorum, which promises less for a replicated service.
  const [joined, beganMs] = [sentences.slice(0, -1), machine.clock.nowMs()];
  if (options.json !== true) for (const sentence of joined) node.say(wrappedText(sentence, "").trimEnd());
  const copied = await services.follow(name);
  const promise = await askOwnDaemon<string>(machine, options.runDir, { ask: "quorum" }).catch(() => []);
  const forMs =
    (invitation?.forMs ?? 0) - Math.floor((machine.clock.nowMs() - beganMs) / MINUTE_MS) * MINUTE_MS;
  return {
    changed: true,
    sentences: [options.json === true ? joined : [], copied, promise].flat(),
    invitation: invitation && forMs > 0 ? { ...invitation, forMs } : undefined,
  };
}

/** `HOST`, `HOST:PORT`, or `[ADDRESS]:PORT`. */
function targetOf(text: string): Target {
  const [, bracketed, plain, port] = /^(?:\[(.+)\]|([^:]+))(?::(\d{1,5}))?$/.exec(text) ?? [];
  return { host: bracketed ?? plain ?? text, port: Number(port ?? DEFAULT_UDP_PORT) };
}

/** Throws if the machine has the files of another cluster or node. */
async function isMember(
  machine: Machine,
  name: string,
  { host }: Target,
  { haDir, stateDir, force }: JoinOptions,
): Promise<boolean> {
  if (machine.files.blocking.exists(join(haDir, "ha.cf")))
    throw new Error(`${join(haDir, "ha.cf")} exists; move heartbeat's files away first`);
  const path = join(haDir, "systole.yaml");
  const text = await machine.files.text(path).catch(() => undefined);
  if (text === undefined || force === true || new NewcomerFile(machine.files, stateDir).exists())
    return false;
  const nodes = addressesIn(text);
  const address = isIP(host) === 0 ? factsOf(machine).addressOf(host) : host;
  const isKnown = ([node, addresses]: [string, readonly string[]]): boolean =>
    node === host || addresses.length === 0 || addresses.includes(address ?? host);
  if (!nodes.has(name) || ![...nodes].some(isKnown))
    throw new Error(
      `${path} belongs to a cluster without ${nodes.has(name) ? host : name}; --force moves it aside`,
    );
  const owner = orUndefined(() => ownerOfKey(keysAt(machine.files, keyDirectory(haDir)))) ?? name;
  if (owner === name) return true;
  throw new Error(`${haDir} has the files of ${owner}, as on a copy of its disk; --force moves them aside`);
}

/** Whether another node answers the daemon of this machine, and so has its key. Also true if there is no other. */
async function isAccepted(machine: Machine, runDir: string, name: string): Promise<boolean> {
  const answers = await askNodes(machine, runDir, "nodes", { ask: "members" }).catch(() => []);
  const undoing = answers.find((one) => one.ok && valueAt(one.value, ["joining"]) === name);
  if (undoing !== undefined)
    throw new Error(
      `an earlier join of ${name} has not ended, and ${undoing.node} is about to undo it; try again in a minute`,
    );
  return answers.length === 1 || answers.filter(({ ok }) => ok).length > 1;
}

/** Every node has this one, and none is about to undo its join. */
async function isKeptByAll(machine: Machine, runDir: string, name: string): Promise<boolean> {
  const answers = await askNodes(machine, runDir, "nodes", { ask: "members" }).catch(() => []);
  const keeps = (members: unknown): boolean => {
    const configured = valueAt(members, ["configured"]);
    return Array.isArray(configured) && configured.includes(name) && valueAt(members, ["joining"]) !== name;
  };
  return answers.length > 1 && answers.every((one) => one.ok && keeps(one.value));
}

async function isAcceptedSoon(
  machine: Machine,
  runDir: string,
  name: string,
  signal: AbortSignal,
): Promise<boolean> {
  const limit = timeLimit(machine.clock, ACCEPTED_MS, signal);
  while (!(await isAccepted(machine, runDir, name))) {
    if (limit.aborted) return false;
    await pause(machine.clock, RETRY_MS, limit);
  }
  return true;
}

/** The node whose secret key the directory has. */
function ownerOfKey(directory: KeyDirectory): string | undefined {
  const { own, nodes } = directory.read();
  return [...nodes].find(([, keys]) => keys.some(({ id }) => id === own[0]?.public.id))?.[0];
}

/** Undefined: the token is in a file, or on standard input. */
async function askForToken(machine: Machine, { tokenFile }: JoinOptions): Promise<string | undefined> {
  if (tokenFile !== undefined || !machine.process.input().isTTY) return undefined;
  const answer = await askSecret("Token");
  if (answer === undefined) throw new Error("cancelled");
  return checkedToken(answer, "that");
}

async function tokenOf(
  machine: Machine,
  typed: string | undefined,
  { tokenFile }: JoinOptions,
  terminal: Terminal,
): Promise<string> {
  if (typed !== undefined) return checkedToken(typed, "the second argument");
  const [token = "", ...others] = await tokensIn(machine, tokenFile ?? "-", terminal);
  if (others.length > 0) throw new Error("there are several tokens; give each machine one of its own");
  return token;
}

/** Tries again until `waitMs` have passed, for a cluster that is being made at the same time. */
export async function reach(
  machine: Machine,
  { host, port }: Target,
  token: string,
  waitMs: number,
  signal: AbortSignal,
): Promise<{ socket: Socket; channel: JoinChannel<FromMachine> }> {
  const untilMs = machine.clock.nowMs() + waitMs;
  for (;;) {
    const socket = machine.sockets.connect({ host, port }).on("error", () => undefined);
    socket.setTimeout(CONNECT_MS).on("timeout", () => socket.destroy(new Error("it does not answer")));
    let reason = `${host} does not know this token, so it is mistyped, used or expired; run \`systole invite\` there for a new one`;
    try {
      await once(socket, "connect", { signal });
      const channel = await openChannel<FromMachine>(socket, token);
      if (channel !== undefined)
        return { socket: socket.setTimeout(SILENCE_MS).setKeepAlive(true, 5000), channel };
    } catch (error) {
      reason =
        errnoOf(error) === "ECONNREFUSED"
          ? `${host} has no open invitation on TCP port ${port}, so the token is used or expired, or a firewall is in the way; run \`systole invite\` there for a new one`
          : `TCP port ${port} of ${host} cannot be used (${errorText(error)}); check the address and the firewall (docs/reference/daemon.md), and try again`;
    }
    socket.destroy();
    if (signal.aborted || machine.clock.nowMs() + RETRY_MS > untilMs)
      throw new Error(signal.aborted ? "interrupted" : reason);
    await pause(machine.clock, RETRY_MS, signal);
  }
}

interface JoinInit {
  readonly name: string;
  readonly node: NewNode;
  readonly services: JoiningServices;
  readonly channel: JoinChannel<FromMachine>;
  readonly options: JoinOptions;
  /** The operator has pasted a line or a token, and gets the next one. */
  readonly invitesNext: boolean;
  /** Called when the node has room for this machine, before anything is changed. */
  readonly onOffer: () => void;
  readonly signal: AbortSignal;
}

/** The machine's side of join-messages.ts. */
class Join {
  private readonly key = SecretKey.generate();
  /** The node's next message, while it is awaited. */
  private next: Promise<FromNode> | undefined;
  private hasEnded = false;
  /** The cluster may have this node. */
  private isPending = false;
  private isConnected = true;
  /** The cluster may have completed the join, so this machine does not undo it. */
  private stays = false;

  constructor(
    private readonly machine: Machine,
    private readonly init: JoinInit,
  ) {}

  async run(): Promise<Outcome> {
    const { node, channel } = this.init;
    try {
      return await this.steps();
    } catch (error) {
      if (this.stays) throw error;
      await node.undo();
      channel.send({ say: "failed", reason: errorText(error) });
      // The node answers when it has undone its part.
      const limit = timeLimit(this.machine.clock, SILENCE_MS);
      while (!this.hasEnded && !limit.aborted) await this.receive(limit).catch(() => undefined);
      if (!this.isPending) throw error;
      throw unknownOutcome(
        `${errorText(error)}; this machine is unchanged, but the cluster may list ${this.init.name} until the inviting node has undone the join. If \`systole status\` there still shows it, run ${advised`systole node delete ${this.init.name}`}`,
      );
    }
  }

  private async steps(): Promise<Outcome> {
    const { name, node, services, channel, options, invitesNext, signal } = this.init;
    const own = {
      name,
      key: keyText(this.key.public),
      addresses: ownAddresses(this.machine.system),
      chosen: [...(options.address ?? [])],
    };
    channel.send({
      say: "hello",
      ...own,
      keepsFiles: options.keepFiles === true,
      invitesNext,
      readsOverrides: true,
    });
    const { systoleYaml, files, listsFiles, briefings = {} } = expected("offer", await this.receive(signal));
    this.init.onOffer();
    if (listsFiles !== true) throw new Error(unsupportedRelease("the cluster"));
    await node.stopDaemon();
    await node.setAsideFormerCluster();
    for (const [path, content] of Object.entries(files))
      await node.write(path, Buffer.from(content, "base64"), 0o600);
    await this.fetchPlugins(systoleYaml);
    const model = await node.check(systoleYaml, name);
    await services.admit(model, briefings, async (group) => {
      channel.send({ say: "compares", group });
      return expected("answers", await this.receive(signal)).answer;
    });
    await node.takeUnits(model, confirmation(this.machine, options), true);
    channel.send({ say: "ready" });
    this.isPending = true;
    node.say(`waiting for every node to check and take the configuration with ${name}`);
    const admitted = expected("admitted", await this.receive(signal));
    await this.install(model, admitted);
    await node.write("systole.yaml", systoleYaml, readYaml(systoleYaml).secrets.size > 0 ? 0o600 : 0o644);
    await services.prepare();
    await node.start();
    // A daemon waits for initdead if a ping node does not answer.
    const activeMs = HEARD_MS + (model.pingNodes.length > 0 ? model.timings.initialDeadMs : 0);
    expectHeard(await node.statusWhen(isActive, activeMs), firstMedium(systoleYaml).port);
    channel.send({ say: "started" });
    const last = await this.receive(signal);
    const { sentences, next } =
      this.isConnected || !(await this.hasJoinedAnyway()) ? expected("joined", last) : { sentences: [] };
    const joined = [`${name} has joined. The nodes are ${model.nodes.join(", ")}.`, ...sentences];
    return { changed: true, sentences: [...joined, quorumSentence(model)], invitation: next };
  }

  /** Learns the outcome from the cluster, when the last message was lost. Throws if it stays unknown. */
  private async hasJoinedAnyway(): Promise<boolean> {
    const { name, node, options, signal } = this.init;
    node.say(
      "the connection to the inviting node was lost; waiting to learn whether it has completed the join",
    );
    const limit = timeLimit(this.machine.clock, OUTCOME_MS, signal);
    // The daemon of a node that is deleted stops.
    while (!signal.aborted && (await node.hasDaemon())) {
      if (await isKeptByAll(this.machine, options.runDir, name)) return true;
      this.stays = limit.aborted && !signal.aborted;
      if (this.stays)
        throw unknownOutcome(
          `the inviting node became unreachable at the end of the join, and may undo it when it is back. ${name} remains a member until then. Run this command again at that point`,
        );
      await pause(this.machine.clock, RETRY_MS, limit);
    }
    return false;
  }

  private async fetchPlugins(systoleYaml: string): Promise<void> {
    const { node, channel, options, signal } = this.init;
    for (const entry of missingAmong(
      this.machine,
      outsideEntriesIn(this.machine, systoleYaml),
      options.haDir,
    )) {
      node.say(`fetching the plugin ${entry.use}`);
      const made = await fetchPlugin(this.machine, entry, resolve(options.haDir), async (question) => {
        channel.send({ say: "asks", question });
        return expected("answers", await this.receive(signal)).answer;
      });
      node.removeAtUndo(made);
    }
  }

  /** Everything but systole.yaml, without which no daemon starts. */
  private async install(model: ClusterModel, admitted: Admitted): Promise<void> {
    const { name, node, options } = this.init;
    await new NewcomerFile(this.machine.files, options.stateDir).write();
    if (options.keepFiles === true)
      await storeIn(this.machine.files, options.stateDir).write(KEEPS_FILES, Buffer.from("\n"));
    if (admitted.generation > this.machine.clock.wallMs() / 1000)
      await storeIn(this.machine.files, options.stateDir).write(
        "generation",
        Buffer.from(`${admitted.generation}\n`),
      );
    if (name !== selfName(this.machine.files, options.haDir, undefined, factsOf(this.machine)).name)
      await node.write("nodeinfo", `${name}\n`, 0o644);
    await this.writeKeys(await node.keyDirectory(model), admitted);
  }

  private async writeKeys(directory: KeyDirectory, { nodes, revoked }: Admitted): Promise<void> {
    await directory.writeSecret(this.init.name, [this.key]);
    for (const { node, keys } of revoked) {
      await directory.writePublic(node, keys.map(keyIn));
      await directory.revoke(node);
    }
    for (const { node, keys } of nodes) await directory.writePublic(node, keys.map(keyIn));
  }

  /** Throws if the signal aborts first. The message is then kept for the next call. */
  private async receive(signal: AbortSignal): Promise<FromNode> {
    this.next ??= this.init.channel.receive(FromNode).catch((error: unknown) => {
      this.isConnected = false;
      const reason = `the connection to the inviting node was lost: ${errorText(error)}`;
      return { say: "failed", isPending: this.isPending, reason };
    });
    const message = await unlessAborted(this.next, signal);
    if (message === undefined) throw new Error("interrupted");
    this.next = undefined;
    if (message.say === "failed") this.isPending &&= message.isPending === true;
    this.hasEnded = message.say === "failed" || message.say === "joined";
    return message;
  }
}

function ownAddresses(system: System): OwnAddress[] {
  return Object.entries(system.interfaces()).flatMap(([label, held = []]) =>
    held
      .filter(({ internal, address }) => !internal && !address.startsWith("fe80:"))
      .map(({ address, cidr }) => ({
        interface: label.split(":")[0] ?? label,
        address,
        prefix: Number(cidr?.split("/")[1] ?? 32),
      })),
  );
}

function isActive({ nodes: [own] }: StatusDocument): boolean {
  return own?.state === "active";
}

function expectHeard(status: StatusDocument, port: number): void {
  if (isActive(status)) return;
  const silent = status.nodes.filter(
    ({ kind, state }) => kind !== "ping" && (state === "init" || state === "dead"),
  );
  const who = silent.map(({ name }) => name).join(", ") || "the other nodes";
  throw new Error(
    `${status.node} and ${who} cannot reach each other; open UDP port ${port} in the firewalls in both directions, and run the command again`,
  );
}
