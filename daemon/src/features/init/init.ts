// `systole init`: writes a first configuration and its key, and then checks it as `systole check` does. It asks only for what it cannot find out.
import { randomBytes } from "node:crypto";
import { existsSync, mkdirSync, readFileSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { BlockList, isIP } from "node:net";
import { networkInterfaces } from "node:os";
import { join } from "node:path";
import { hasSystemd } from "@systole/core/systemd";
import { isCancel, text } from "@clack/prompts";
import { EXIT_CODES } from "../../kit/exit-codes.js";
import type { Terminal } from "../../kit/terminal.js";
import { NODE_NAME } from "../../node/config/cluster-settings.js";
import { thisMachine, type Machine } from "../../node/config/local-machine.js";
import type { PresetName } from "../../node/config/timings.js";
import { DEFAULT_WATCHDOG } from "../../node/config/watchdog-config.js";
import { loadCheck } from "../check/index.js";
import {
  fileOf,
  hasMajority,
  judgeAddress,
  judgeCluster,
  judgeInterface,
  judgeNode,
  judgePing,
  judgePreset,
  judgeTogether,
  judgeYesOrNo,
  KEY_FILE,
  nodeOf,
  type Answers,
  type Judge,
  type NodeAnswer,
} from "./answers.js";

export interface InitOptions {
  readonly haDir: string;
  readonly cluster?: string;
  /** `NAME=ADDRESS`, or `NAME` if this machine knows its address. A single other node is added to this one. */
  readonly node?: readonly string[];
  readonly interface?: string;
  /** With the length of the prefix, or without it if the address is in a network of this machine. */
  readonly address?: readonly string[];
  readonly service?: readonly string[];
  readonly preset?: string;
  readonly ping?: string;
  /** Fence by watchdog. Undefined: ask where that is possible. */
  readonly watchdog?: boolean;
  /** Ask no questions; a missing answer is an error. */
  readonly yes?: boolean;
  readonly force?: boolean;
}

/** The parts of the process that tests replace. */
interface InitParts {
  readonly machine: Machine;
  /** The machine is the real one, so the check also asks the agents whether they can run here. */
  readonly isReal?: true;
  readonly ask: Ask;
  /** Standard input and output are a terminal, so questions can be asked. */
  readonly isTerminal: boolean;
  readonly gateway: string | undefined;
  readonly networks: readonly OwnNetwork[];
}

/** An IPv4 network to which this machine is connected. */
interface OwnNetwork {
  readonly interface: string;
  /** The address of this machine in it. */
  readonly address: string;
  readonly prefix: number;
}

const KEY_BYTES = 32;
const DEFAULT_HA_DIRECTORY = "/etc/ha.d";
const CANCELLED = "cancelled; nothing was written";

function processParts(): InitParts {
  const isTerminal = process.stdin.isTTY === true && process.stdout.isTTY === true;
  const gateway = defaultGateway();
  const networks = ownNetworks().toSorted(
    (one, other) => Number(holds(other, gateway)) - Number(holds(one, gateway)),
  );
  return { machine: thisMachine(), isReal: true, ask: askOnTerminal, isTerminal, gateway, networks };
}

function ownNetworks(): readonly OwnNetwork[] {
  return Object.entries(networkInterfaces()).flatMap(([name, held]) =>
    (held ?? [])
      .filter(({ family, internal }) => family === "IPv4" && !internal)
      .map(({ address, cidr }) => ({ interface: name, address, prefix: Number(cidr?.split("/")[1] ?? 32) })),
  );
}

/** Whether the address is in the network. */
function holds({ address: own, prefix }: OwnNetwork, address: string | undefined): boolean {
  if (address === undefined || isIP(address) !== 4) return false;
  const network = new BlockList();
  network.addSubnet(own, prefix);
  return network.check(address);
}

/** Resolves to the exit code of `systole check` for the new configuration; 1 if nothing was written. */
export async function init(
  given: InitOptions,
  terminal: Terminal,
  parts: InitParts = processParts(),
): Promise<number> {
  const options = completed(given, parts);
  const refused = invalidOption(options) ?? existingFile(options);
  if (refused !== undefined) return refuse(refused, terminal);
  const asked = await askFor(options, parts);
  if (typeof asked === "string") return refuse(asked, terminal);
  const watchdog = options.watchdog ?? (await offerWatchdog(asked, options, parts));
  if (watchdog === undefined) return refuse(CANCELLED, terminal);
  const answers: Answers = {
    ...asked,
    watchdog,
    preset: (options.preset ?? "lan") as PresetName,
    ping: options.ping ?? (asked.nodes.length === 2 ? parts.gateway : undefined),
  };
  const problem = judgeTogether(answers);
  if (problem !== undefined) return refuse(problem, terminal);
  writeFiles(options, answers, terminal);
  const self = answers.nodes[0]?.name ?? "";
  const isHere = answers.nodes.some(({ name }) => name === parts.machine.hostname().toLowerCase());
  const { check } = await loadCheck();
  const machine = parts.isReal ? undefined : parts.machine;
  const code = await check({ haDir: options.haDir, ...(!isHere && { node: self }) }, terminal, machine);
  if (code === EXIT_CODES.ok)
    terminal.out.write(watchdogHint(answers, options, parts) + nextSteps(options.haDir, answers));
  return code;
}

/** Adds to the options what this machine knows. */
function completed(options: InitOptions, parts: InitParts): InitOptions {
  const { node, address } = options;
  const nodes = node?.map((text) => withAddress(text, parts));
  const own = ownNode(parts, [...(nodes ?? []).map((text) => nodeOf(text).address), ...(address ?? [])]);
  const isAnother = nodes?.length === 1 && own !== undefined && nodeOf(nodes[0] ?? "").name !== own.name;
  return {
    ...options,
    ...(nodes !== undefined && { node: isAnother ? [`${own.name}=${own.address}`, ...nodes] : nodes }),
    ...(address !== undefined && { address: address.map((text) => withPrefix(text, parts)) }),
  };
}

/** `NAME=ADDRESS` for a name that this machine can resolve. */
function withAddress(text: string, { machine }: InitParts): string {
  if (text.includes("=") || !NODE_NAME.test(text)) return text;
  const address = machine.addressOf(text);
  return address === undefined ? text : `${text}=${address}`;
}

/** `ADDRESS/PREFIX` for an address in a network of this machine. */
function withPrefix(text: string, { networks }: InitParts): string {
  const network = networks.find((one) => holds(one, text));
  return network === undefined ? text : `${text}/${network.prefix}`;
}

/** The first network of this machine that has one of the addresses. */
function networkOf(addresses: readonly string[], { networks }: InitParts): OwnNetwork | undefined {
  const found = addresses.map((address) => networks.find((one) => holds(one, address.split("/")[0])));
  return found.find((network) => network !== undefined);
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
function ownNode(parts: InitParts, near: readonly string[] = []): NodeAnswer | undefined {
  const address = (networkOf(near, parts) ?? parts.networks[0])?.address;
  return address === undefined ? undefined : { name: parts.machine.hostname().toLowerCase(), address };
}

function refuse(message: string, { err }: Terminal): number {
  err.write(`systole: ${message}\n`);
  return EXIT_CODES.error;
}

/** A message about the first invalid option. */
function invalidOption(options: InitOptions): string | undefined {
  const judged: readonly (readonly [string, string | undefined, Judge])[] = [
    ["--cluster", options.cluster, judgeCluster],
    ["--interface", options.interface, judgeInterface],
    ["--preset", options.preset, judgePreset],
    ["--ping", options.ping, judgePing],
    ...(options.node ?? []).map((text) => ["--node", text, judgeNode] as const),
    ...(options.address ?? []).map((text) => ["--address", text, judgeAddress] as const),
  ];
  for (const [flag, value, judge] of judged) {
    const problem = value === undefined ? undefined : judge(value);
    if (problem !== undefined) return `${flag} ${value ?? ""}: ${problem}`;
  }
  return undefined;
}

function existingFile({ haDir, force }: InitOptions): string | undefined {
  if (existsSync(join(haDir, "ha.cf")))
    return `${join(haDir, "ha.cf")} exists: run \`systole convert\` to make systole.yaml from it`;
  if (force === true || !existsSync(join(haDir, "systole.yaml"))) return undefined;
  return `${join(haDir, "systole.yaml")} exists already; replace it with --force`;
}

/** The answers, or a message that says why there are none. */
async function askFor(options: InitOptions, parts: InitParts): Promise<Asked | string> {
  const own = ownNode(parts, options.address);
  const nodes = (options.node ?? []).map(nodeOf);
  const { cluster = "web", interface: device, address: addresses, service: services } = options;
  if (mayAsk(options, parts)) {
    const given = { cluster, nodes, interface: device, addresses, services };
    return (await askAll(given, own, parts)) ?? CANCELLED;
  }
  const members = nodes.length === 0 && own !== undefined ? [own] : nodes;
  const chosen = device ?? interfaceFor(addresses ?? [], members, parts);
  const missing = [
    ...(members.length === 0 ? ["--node NAME=ADDRESS, once for each"] : []),
    ...(chosen === undefined ? ["--interface"] : []),
    ...(addresses === undefined ? ["--address"] : []),
  ];
  if (chosen === undefined || addresses === undefined || missing.length > 0)
    return `missing options: ${missing.join(", ")}. They are required with --yes and without a terminal; \`systole init --help\` has an example`;
  return { cluster, nodes: members, interface: chosen, addresses, services: services ?? [] };
}

/** Writes systole.yaml and the key. An existing key is kept, because other nodes may use it. */
function writeFiles({ haDir }: InitOptions, answers: Answers, { out }: Terminal): void {
  mkdirSync(haDir, { recursive: true });
  const keyPath = join(haDir, KEY_FILE);
  if (existsSync(keyPath)) out.write(`kept  ${keyPath}\n`);
  else {
    writeNew(keyPath, `${randomBytes(KEY_BYTES).toString("hex")}\n`, 0o600);
    out.write(`wrote ${keyPath}, readable only by its owner\n`);
  }
  const path = join(haDir, "systole.yaml");
  writeNew(path, fileOf(answers), 0o644);
  out.write(`wrote ${path}\n\n`);
}

/** Writes the whole file or nothing. It has its final mode from the start, so that a key is never readable by others. */
function writeNew(path: string, text: string, mode: number): void {
  const temporary = `${path}.${process.pid}.tmp`;
  try {
    writeFileSync(temporary, text, { flag: "wx", mode });
    renameSync(temporary, path);
  } finally {
    rmSync(temporary, { force: true });
  }
}

/** Only looks at the device: to open it would arm it. */
function hasWatchdog({ machine }: InitParts): boolean {
  return machine.isDevice(DEFAULT_WATCHDOG);
}

function mayAsk({ yes }: InitOptions, { isTerminal }: InitParts): boolean {
  return yes !== true && isTerminal;
}

/** Nothing for an operator who has declined. */
function watchdogHint({ nodes, watchdog }: Answers, options: InitOptions, parts: InitParts): string {
  if (watchdog)
    return `\nEvery node needs a ${DEFAULT_WATCHDOG} that no other program uses.\nWhen the cluster runs, \`systole drill --freeze-daemon\` tests it.\n`;
  const hasDeclined = options.watchdog === false || (hasMajority(nodes) && mayAsk(options, parts));
  if (hasDeclined || nodes.length === 1 || !hasWatchdog(parts)) return "";
  const how = hasMajority(nodes)
    ? "add `fencing: { watchdog: true }`, as --watchdog does"
    : "add a witness as the third vote, and `fencing: { watchdog: true }`";
  return `\nThis machine has a watchdog, which can fence it without a power switch.\nTo use it, ${how} (docs/watchdog.md).\n`;
}

function nextSteps(haDir: string, { nodes }: Answers): string {
  const [, ...others] = nodes.map(({ name }) => name);
  // The Debian package and the RPM have installed the unit.
  const usual =
    hasSystemd() && process.execPath.startsWith("/usr/lib/systole/")
      ? "systemctl enable --now systole"
      : "systole run";
  const start = haDir === DEFAULT_HA_DIRECTORY ? usual : `systole run --ha-dir ${haDir}`;
  if (others.length === 0)
    return `\nNext: start the daemon:\n  ${start}\n\n\`systole node add\` adds the node that takes over.\n`;
  const files = `${join(haDir, "systole.yaml")} ${join(haDir, KEY_FILE)}`;
  const copies = others.map(
    (name) => `  ssh root@${name} mkdir -p ${haDir}\n  scp -p ${files} root@${name}:${haDir}/\n`,
  );
  return `
Next: install Systole on ${others.join(" and ")} too, copy both files there, and start the daemon on each node:
${copies.join("")}  ${start}
`;
}

const ROUTES = "/proc/net/route";

/** The gateway of this machine's default route for IPv4. */
function defaultGateway(): string | undefined {
  try {
    const rows = readFileSync(ROUTES, "utf8")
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

// The questions. Those that options answer are skipped.

/** Answers from the options. */
interface Suggestions {
  readonly cluster: string;
  readonly nodes: readonly NodeAnswer[];
  readonly interface?: string | undefined;
  readonly addresses?: readonly string[] | undefined;
  readonly services?: readonly string[] | undefined;
}

interface Question {
  readonly message: string;
  readonly judge: Judge;
  readonly initial?: string | undefined;
  readonly placeholder?: string;
}

/** Undefined when the user has cancelled. */
export type Ask = (question: Question) => Promise<string | undefined>;

const askOnTerminal: Ask = async ({ message, judge, initial, placeholder }) => {
  const answer = await text({
    message,
    ...(initial !== undefined && { initialValue: initial }),
    ...(placeholder !== undefined && { placeholder }),
    validate: (written) => judge((written ?? "").trim()),
  });
  return isCancel(answer) ? undefined : answer.trim();
};

type Asked = Omit<Answers, "preset" | "ping" | "watchdog">;

/** Asks for what neither the options nor this machine answer. */
async function askAll(
  given: Suggestions,
  own: NodeAnswer | undefined,
  parts: InitParts,
): Promise<Asked | undefined> {
  const { ask } = parts;
  const nodes = given.nodes.length > 0 ? given.nodes : await askNodes(own, parts);
  if (nodes === undefined) return undefined;
  const addresses = given.addresses ?? (await askAddresses(parts));
  if (addresses === undefined) return undefined;
  const device =
    given.interface ??
    interfaceFor(addresses, nodes, parts) ??
    (await ask({
      message: "Which interface connects the nodes?",
      judge: judgeInterface,
      placeholder: "eth0",
    }));
  if (device === undefined) return undefined;
  const services = given.services ?? (await askServices(ask));
  if (services === undefined) return undefined;
  return { cluster: given.cluster, nodes, interface: device, addresses, services };
}

async function askNodes(
  own: NodeAnswer | undefined,
  parts: InitParts,
): Promise<readonly NodeAnswer[] | undefined> {
  const complete = (line: string) => wordsOf(line).map((word) => withAddress(word, parts));
  const written = await parts.ask({
    message:
      "Which nodes belong to the cluster? Write NAME or NAME=ADDRESS for each, separated by blanks, this node first",
    judge: (line) =>
      complete(line)
        .map(judgeNode)
        .find((problem) => problem !== undefined),
    initial: own === undefined ? undefined : `${own.name}=${own.address} `,
    placeholder: "alpha=192.0.2.11 bravo=192.0.2.12",
  });
  return written === undefined ? undefined : complete(written).map(nodeOf);
}

async function askAddresses(parts: InitParts): Promise<readonly string[] | undefined> {
  const complete = (line: string) => wordsOf(line).map((word) => withPrefix(word, parts));
  const written = await parts.ask({
    message: "Which address should the cluster keep on one of its nodes? Separate several by blanks",
    judge: (line) =>
      complete(line)
        .map(judgeAddress)
        .find((problem) => problem !== undefined) ??
      (wordsOf(line).length === 0 ? judgeAddress("") : undefined),
    placeholder: "192.0.2.10/24",
  });
  return written === undefined ? undefined : complete(written);
}

async function askServices(ask: Ask): Promise<readonly string[] | undefined> {
  const written = await ask({
    message: "Which services run with the address? Write their names as in haresources, or leave this empty",
    judge: () => undefined,
    initial: "nginx",
  });
  return written === undefined ? undefined : wordsOf(written);
}

/** False where the question cannot be asked, or has only one answer. */
async function offerWatchdog(
  { nodes }: Asked,
  options: InitOptions,
  parts: InitParts,
): Promise<boolean | undefined> {
  if (!mayAsk(options, parts) || !hasMajority(nodes) || !hasWatchdog(parts)) return false;
  const written = await parts.ask({
    message:
      "Fence by watchdog? A node that hangs is then reset before another takes over, as shared disks and databases need. Takeovers take longer, and every node needs a watchdog",
    judge: judgeYesOrNo,
    initial: "no",
  });
  return written === undefined ? undefined : /^y/i.test(written);
}

function wordsOf(line: string): readonly string[] {
  return line.split(/[\s,]+/).filter((word) => word !== "");
}
