// `systole init`: collects the answers, and asks only for what it cannot find out. It then makes this machine a cluster, or writes files for the nodes
// that are named.
import { join } from "node:path";
import type { Files } from "@systole/core/files";
import type { Machine } from "../../kit/machine.js";
import { type Ask, askText, hasTerminal } from "../../kit/questions.js";
import { holds } from "../../kit/subnets.js";
import { expectSupported } from "../../kit/supported.js";
import type { Terminal } from "../../kit/terminal.js";
import { NODE_NAME } from "../../node/config/cluster-settings.js";
import { SERVICE_AGENTS } from "../../node/config/known-services.js";
import { isGuest, factsOf, type MachineFacts } from "../../node/config/machine-facts.js";
import { selfName } from "../../node/config/self-name.js";
import type { PresetName } from "../../node/config/timings.js";
import { DEFAULT_WATCHDOG } from "../../node/config/watchdog-config.js";
import { agentAndInstance, agentCalled, proposalsFor } from "../../node/plugins/standalone-setup.js";
import { loadFounding, type Outcome } from "../nodes/index.js";
import {
  clusterNameFor,
  DATABASE_GROUP,
  hasMajority,
  judgeAddress,
  judgeCluster,
  judgeInterface,
  judgeNode,
  judgePing,
  judgePreset,
  judgeTogether,
  judgeYesOrNo,
  nodeOf,
  type Answers,
  type Judge,
  type NodeAnswer,
} from "./answers.js";
import { cloudHint } from "./cloud-hints.js";
import { type CloudOptions, examineCloud } from "./cloud.js";
import { expectNoDataIn, writeForCopying } from "./copied-files.js";
import { found, foundAlready, type FoundOptions } from "./found.js";
import { networkOf, type OwnNetwork, ownNetworks, withoutPrefix, withPrefix } from "./own-networks.js";

export interface InitOptions extends FoundOptions, CloudOptions {
  readonly cluster?: string;
  /** `NAME=ADDRESS`, or `NAME` if this machine knows its address. A single other node is added to this one. */
  readonly node?: readonly string[];
  readonly interface?: string;
  /** With the length of the prefix, or without it if the address is in a network of this machine. */
  readonly address?: readonly string[];
  readonly standbyAddress?: readonly string[];
  readonly service?: readonly string[];
  readonly preset?: string;
  readonly everywhere?: boolean;
  /** Fence by watchdog. Undefined: ask where that is possible. */
  readonly watchdog?: boolean;
}

/** The parts of the process that tests replace. */
interface InitParts {
  readonly facts: MachineFacts;
  /** The machine is the real one, so the check also asks the agents whether they can run here. */
  readonly isReal?: true;
  readonly ask: Ask;
  /** Standard input and output are a terminal, so questions can be asked. */
  readonly isTerminal: boolean;
  readonly gateway: string | undefined;
  readonly networks: readonly OwnNetwork[];
  readonly isCloud?: boolean;
}

const CANCELLED = "cancelled; nothing was written";

function processParts(machine: Machine): InitParts {
  const gateway = defaultGateway(machine.files);
  const networks = ownNetworks(machine.system).toSorted(
    (one, other) => Number(holds(other, gateway)) - Number(holds(one, gateway)),
  );
  return {
    facts: factsOf(machine),
    isReal: true,
    ask: askText,
    isTerminal: hasTerminal(machine),
    gateway,
    networks,
  };
}

export async function init(
  machine: Machine,
  given: InitOptions,
  shown: Terminal,
  ofProcess: InitParts = processParts(machine),
): Promise<number> {
  const parts = { ...ofProcess, isCloud: given.cloud !== undefined };
  const { report } = await loadFounding();
  return report(machine.clock, "init", given, shown, async (terminal): Promise<Outcome> => {
    const options = completed(machine.files, given, parts);
    expectValid(options);
    const self = ownName(machine.files, options, parts);
    const isFirst = (options.node ?? []).every((text) => nodeOf(text).name === self);
    if (isFirst) expectSupported(machine.system);
    const already =
      isFirst && options.force !== true ? await foundAlready(machine, options, terminal) : undefined;
    if (already !== undefined) return already;
    expectNoFile(machine.files, options);
    const inCloud = parts.isReal && !parts.isCloud ? cloudHint(machine.files) : undefined;
    if (inCloud !== undefined) terminal.err.write(`warning: ${inCloud}\n`);
    const answers = await answersOf(machine, options, isFirst, parts);
    if (isFirst) return found(machine, answers, options, terminal);
    const facts = parts.isReal ? undefined : parts.facts;
    const isHere = answers.nodes.some(({ name }) => name === self);
    if (isHere && parts.isReal && options.leaveData !== true)
      await expectNoDataIn(machine, answers, options.haDir);
    const hint = watchdogHint(answers, options, parts);
    return writeForCopying(machine, answers, { haDir: options.haDir, facts, isHere, hint }, terminal);
  });
}

async function answersOf(
  machine: Machine,
  options: InitOptions,
  isFirst: boolean,
  parts: InitParts,
): Promise<Answers> {
  const asked = await askFor(machine.files, options, isFirst, parts);
  if (!isFirst) await expectCopyable(machine, asked.services);
  const proposals = await proposalsFor(machine, asked.services);
  const standbyAddresses = options.standbyAddress ?? [];
  const watchdog = options.watchdog ?? (await offerWatchdog(asked, options, parts));
  const cloud = await cloudAnswer(
    machine,
    [...asked.addresses, ...standbyAddresses],
    options,
    isFirst,
    parts,
  );
  const usual = isFirst && isGuest(machine) ? "vm" : undefined;
  const answers: Answers = {
    ...asked,
    ...(proposals.some(({ isReplicated }) => isReplicated) && { cluster: options.cluster ?? DATABASE_GROUP }),
    proposals,
    standbyAddresses,
    watchdog,
    everywhere: options.everywhere,
    cloud,
    preset: (options.preset as PresetName | undefined) ?? (cloud === undefined ? usual : "cloud"),
    ping: options.ping ?? (hasMajority(asked.nodes) ? undefined : parts.gateway),
    isLocal:
      options.interface === undefined &&
      [...asked.addresses, ...standbyAddresses].every((one) => networkOf([one], parts) !== undefined),
  };
  const problem = judgeTogether(answers);
  if (problem !== undefined) throw new Error(problem);
  return answers;
}

async function cloudAnswer(
  machine: Machine,
  addresses: readonly string[],
  options: InitOptions,
  isFirst: boolean,
  parts: InitParts,
): Promise<Answers["cloud"]> {
  const { cloud, cloudOption, cloudTokenFile, fence } = options;
  if (cloud === undefined) {
    if (fence === true || (cloudOption ?? cloudTokenFile) !== undefined)
      throw new Error("--fence, --cloud-option and --cloud-token-file need --cloud");
    return undefined;
  }
  if (!isFirst)
    throw new Error(
      "--cloud cannot write files for copying; leave out --node, and run `systole join` on the other machines",
    );
  const examined = await examineCloud(machine, cloud, options, addresses.map(withoutPrefix));
  if (fence !== undefined || !mayAsk(options, parts)) return { ...examined, fences: fence === true };
  const message =
    "Fence through the cloud? An unreachable node is then powered off before another takes over, as shared disks need. Takeovers take longer";
  return { ...examined, fences: await askYesOrNo(message, parts) };
}

/** A service that its agent sets up needs `join` on the other machines. */
async function expectCopyable(machine: Machine, services: readonly string[]): Promise<void> {
  for (const service of services)
    if ((await agentCalled(machine, agentAndInstance(service)[0] ?? ""))?.agent.propose !== undefined)
      throw new Error(
        `${service} cannot be set up with files for copying; leave out --node, and run \`systole join\` on the other machines`,
      );
}

function ownName(files: Files, { haDir }: InitOptions, { facts }: InitParts): string {
  return selfName(files, haDir, undefined, facts).name;
}

/** Adds to the options what this machine knows. */
function completed(files: Files, options: InitOptions, parts: InitParts): InitOptions {
  const { node, address, standbyAddress } = options;
  const nodes = node?.map((text) => withAddress(text, parts));
  const own = ownNode(files, options, parts, [
    ...(nodes ?? []).map((text) => nodeOf(text).address),
    ...(address ?? []),
  ]);
  const isAnother = nodes?.length === 1 && own !== undefined && nodeOf(nodes[0] ?? "").name !== own.name;
  return {
    ...options,
    ...(nodes !== undefined && { node: isAnother ? [`${own.name}=${own.address}`, ...nodes] : nodes }),
    ...(address !== undefined && { address: address.map((text) => withPrefix(text, parts)) }),
    ...(standbyAddress && { standbyAddress: standbyAddress.map((text) => withPrefix(text, parts)) }),
  };
}

/** `NAME=ADDRESS` for a name that this machine can resolve. */
function withAddress(text: string, { facts }: InitParts): string {
  if (text.includes("=") || !NODE_NAME.test(text)) return text;
  const address = facts.addressOf(text);
  return address === undefined ? text : `${text}=${address}`;
}

/** The interface to the network of the cluster's addresses, or else to that of the nodes. */
function interfaceFor(
  addresses: readonly string[],
  nodes: readonly NodeAnswer[],
  parts: InitParts,
): string | undefined {
  return networkOf([...addresses, ...nodes.map(({ address }) => address)], parts)?.interface;
}

/** This machine, with its address in the network of one of the addresses, or else of the default route. */
function ownNode(
  files: Files,
  options: InitOptions,
  parts: InitParts,
  near: readonly string[] = [],
): NodeAnswer | undefined {
  // An IPv6 address of an interface may be a temporary one, so only the operator chooses such an address for a node.
  const networks = parts.networks.filter((one) => !one.address.includes(":"));
  const address = (networkOf(near, { networks }) ?? networks[0])?.address;
  return address === undefined ? undefined : { name: ownName(files, options, parts), address };
}

function expectValid(options: InitOptions): void {
  const judged: readonly (readonly [string, string | undefined, Judge])[] = [
    ["--cluster", options.cluster, judgeCluster],
    ["--interface", options.interface, judgeInterface],
    ["--preset", options.preset, judgePreset],
    ["--ping", options.ping, judgePing],
    ...(options.node ?? []).map((text) => ["--node", text, judgeNode] as const),
    ...(options.address ?? []).map((text) => ["--address", text, judgeAddress] as const),
    ...(options.standbyAddress ?? []).map((text) => ["--standby-address", text, judgeAddress] as const),
  ];
  for (const [flag, value, judge] of judged) {
    const problem = value === undefined ? undefined : judge(value);
    if (problem !== undefined) throw new Error(`${flag} ${value ?? ""}: ${problem}`);
  }
}

function expectNoFile(files: Files, { haDir, force }: InitOptions): void {
  if (files.blocking.exists(join(haDir, "ha.cf")))
    throw new Error(`${join(haDir, "ha.cf")} exists: run \`systole convert\` to make systole.yaml from it`);
  if (force !== true && files.blocking.exists(join(haDir, "systole.yaml")))
    throw new Error(
      `${join(haDir, "systole.yaml")} exists already; replace it with --force, or edit it and run \`systole apply\``,
    );
}

type Asked = Pick<Answers, "cluster" | "nodes" | "interface" | "addresses" | "services">;

/** Asks for what neither the options nor this machine answer. */
async function askFor(
  files: Files,
  options: InitOptions,
  isFirst: boolean,
  parts: InitParts,
): Promise<Asked> {
  const isAsking = mayAsk(options, parts);
  const addresses = options.address ?? (isAsking ? await askAddresses(parts) : undefined);
  const onInterface = parts.networks
    .filter((one) => one.interface === options.interface)
    .map(({ address }) => address);
  const own = ownNode(files, options, parts, [...onInterface, ...(addresses ?? [])]);
  const nodes = options.node?.map(nodeOf) ?? (own === undefined ? [] : [own]);
  const question = {
    message: "Which interface connects the nodes?",
    judge: judgeInterface,
    placeholder: "eth0",
  };
  const device =
    options.interface ??
    interfaceFor(addresses ?? [], nodes, parts) ??
    (isAsking ? answered(await parts.ask(question)) : undefined);
  const missing = [
    ...(nodes.length === 0 ? ["--node NAME=ADDRESS, once for each"] : []),
    ...(device === undefined ? ["--interface"] : []),
    ...(addresses === undefined ? ["--address"] : []),
  ];
  if (device === undefined || addresses === undefined || missing.length > 0)
    throw new Error(`missing options: ${missing.join(", ")}; \`systole init --help\` has an example`);
  const services = options.service ?? (isAsking ? await askServices(files, parts.ask) : []);
  // Scripts rely on the name web.
  const cluster = options.cluster ?? clusterNameFor(isFirst && isAsking ? services : []);
  return { cluster, nodes, interface: device, addresses, services };
}

/** Only looks at the device: to open it would arm it. */
function hasWatchdog({ facts }: InitParts): boolean {
  return facts.isDevice(DEFAULT_WATCHDOG);
}

function mayAsk({ yes, json }: InitOptions, { isTerminal }: InitParts): boolean {
  return yes !== true && json !== true && isTerminal;
}

/** Nothing for an operator who has declined. */
function watchdogHint({ nodes, watchdog }: Answers, options: InitOptions, parts: InitParts): string {
  if (watchdog)
    return `\nEvery node needs a ${DEFAULT_WATCHDOG} that no other program uses.\nWhen the cluster runs, \`systole drill --freeze-daemon\` tests it.\n`;
  const hasDeclined = options.watchdog === false || (hasMajority(nodes) && mayAsk(options, parts));
  if (hasDeclined || !hasWatchdog(parts)) return "";
  const how = hasMajority(nodes)
    ? "add `fencing: { watchdog: true }`, as --watchdog does"
    : "add a witness as the third vote, and `fencing: { watchdog: true }`";
  return `\nThis machine has a watchdog, which can fence it without a power switch.\nTo use it, ${how} (docs/guides/fencing.md).\n`;
}

const ROUTES = "/proc/net/route";

/** The gateway of this machine's default route for IPv4. */
function defaultGateway(files: Files): string | undefined {
  try {
    const rows = files.blocking
      .text(ROUTES)
      .split("\n")
      .map((row) => row.split(/\s+/));
    const gateway = rows.find(([, destination]) => destination === "00000000")?.[2];
    const bytes = gateway
      ?.match(/../g)
      ?.map((byte) => Number.parseInt(byte, 16))
      .toReversed();
    return bytes === undefined || bytes.every((byte) => byte === 0) ? undefined : bytes.join(".");
  } catch {
    return undefined;
  }
}

function answered(written: string | undefined): string {
  if (written === undefined) throw new Error(CANCELLED);
  return written;
}

async function askAddresses(parts: InitParts): Promise<readonly string[]> {
  const complete = (line: string) => wordsOf(line).map((word) => withPrefix(word, parts));
  const written = await parts.ask({
    message: "Which virtual IP should the cluster keep on one of its nodes? Separate several with spaces",
    judge: (line) =>
      complete(line)
        .map(judgeAddress)
        .find((problem) => problem !== undefined) ??
      (wordsOf(line).length === 0 ? judgeAddress("") : undefined),
    placeholder: "192.0.2.10/24",
  });
  return complete(answered(written));
}

async function askServices(files: Files, ask: Ask): Promise<readonly string[]> {
  const written = await ask({
    message:
      "Which services run with the virtual IP? For example nginx, haproxy or systemd:UNIT; or leave this empty",
    judge: () => undefined,
    initial: SERVICE_AGENTS.filter((name) => files.blocking.exists(`/run/${name}.pid`)).join(" "),
  });
  return wordsOf(answered(written));
}

/** False where the question cannot be asked, or has only one answer. */
async function offerWatchdog({ nodes }: Asked, options: InitOptions, parts: InitParts): Promise<boolean> {
  if (!mayAsk(options, parts) || !hasMajority(nodes) || !hasWatchdog(parts)) return false;
  return askYesOrNo(
    "Fence by watchdog? A node that hangs is then reset before another takes over, as shared disks and databases need. Takeovers take longer, and every node needs a watchdog",
    parts,
  );
}

async function askYesOrNo(message: string, { ask }: InitParts): Promise<boolean> {
  return /^y/i.test(answered(await ask({ message, judge: judgeYesOrNo, initial: "no" })));
}

function wordsOf(line: string): readonly string[] {
  return line.split(/[\s,]+/).filter((word) => word !== "");
}
