// `systole keys new` and `systole keys revoke`: change the key files of this node, and notify the running daemon.
import { join } from "node:path";
import { commandLine } from "@systole/core/command-lines";
import { isNodeName } from "@systole/sdk/internal/key-directory";
import { SecretKey } from "@systole/sdk/internal/node-keys";
import { SystoleError } from "@systole/core/ports";
import { EXIT_CODES } from "../../kit/exit-codes.js";
import type { Machine } from "../../kit/machine.js";
import { keysAt } from "../../kit/stored.js";
import { sanitize, type Terminal } from "../../kit/terminal.js";
import { readConfigFile } from "../../node/config/config-file.js";
import { factsOf } from "../../node/config/machine-facts.js";
import { readConfig } from "../../node/config/read-config.js";
import { keyDirectory } from "../../node/config/security.js";
import { selfName } from "../../node/config/self-name.js";
import type { ControlResponse } from "../../node/control/answer-schema.js";
import { askDaemon } from "../../node/control/control-client.js";
import type { ControlRequest } from "../../node/control/protocol.js";
import { controlSocketPath } from "../../node/control/run-directory.js";
import { askNodes, unlessDaemonIsDown } from "../../node/peers/ask-nodes.js";
import { valueAt } from "../../node/config/systole-yaml/plain-settings.js";
import { settingsOf } from "../../node/config/systole-yaml/reader.js";

export interface NewKeyOptions {
  readonly haDir: string;
  readonly node?: string;
  readonly replace?: boolean;
}

export interface RevokeOptions {
  readonly haDir: string;
  readonly runDir: string;
  readonly force?: boolean;
}

const TIMEOUT_MS = 10_000;

/** The directory of the keys: `security.keys` of systole.yaml, or `keys` beside that file. */
function directoryOf(machine: Machine, haDir: string): string {
  const path = join(haDir, "systole.yaml");
  const file = readConfigFile(machine.files, path);
  const configured = file.ok ? valueAt(settingsOf(file.text), ["security", "keys"]) : undefined;
  return typeof configured === "string" ? configured : keyDirectory(haDir);
}

/** Makes this node's key. Throws `KEYS_INVALID` if it cannot be written. */
export async function newKey(
  machine: Machine,
  { haDir, node, replace }: NewKeyOptions,
  terminal: Terminal,
): Promise<number> {
  const directory = keysAt(machine.files, directoryOf(machine, haDir));
  const { draft } = await readConfig(machine, { haDirectory: haDir, node });
  const name = draft?.self ?? selfName(machine.files, haDir, node, factsOf(machine)).name;
  if (!isNodeName(name)) {
    terminal.err.write(
      `systole keys new: "${sanitize(name)}" is not a valid node name; set one with --node\n`,
    );
    return EXIT_CODES.error;
  }
  if (directory.hasSecret() && replace !== true) {
    terminal.err.write(
      `systole keys new: ${directory.secretPath} exists; use \`systole keys rotate\` to replace the key of a running cluster, or --replace to discard it\n`,
    );
    return EXIT_CODES.error;
  }
  const key = SecretKey.generate();
  await directory.writeSecret(name, [key]);
  await directory.writePublic(name, [key.public]);
  const publicPath = join(directory.path, `${name}.pub`);
  terminal.out.write(`The key of ${name} is ${key.public.id}.
  ${directory.secretPath}  secret; keep it on this node
  ${publicPath}  for the other nodes: ${commandLine`scp ${publicPath} OTHER:${directory.path}/`}
`);
  return EXIT_CODES.ok;
}

/** Revokes the keys of `node` on this node, and on those that answer. Throws `KEYS_INVALID` if `keys/revoked` cannot be written. */
export async function revokeKey(
  machine: Machine,
  node: string,
  options: RevokeOptions,
  terminal: Terminal,
): Promise<number> {
  const name = node.toLowerCase();
  const refuse = (reason: string) => {
    terminal.err.write(`systole keys revoke: ${sanitize(reason)}\n`);
    return EXIT_CODES.error;
  };
  const before = await ifRunning(machine, options.runDir, { command: "keys" });
  const report = before?.ok === true ? before.keys : undefined;
  if (report?.own.node === name) return refuse(`${name} is this node; revoke its key on the other nodes`);
  const peer = report?.peers.find((one) => one.node === name);
  if (peer !== undefined && peer.keys.length > 0 && peer.sends !== "nothing" && options.force !== true) {
    return refuse(
      `packets from ${name} still arrive with this key, and ${name} would take over the groups of this node; stop its daemon first, or add --force if another machine sends them`,
    );
  }
  const directory = keysAt(machine.files, directoryOf(machine, options.haDir));
  const { nodes, revoked } = directory.readPublic();
  if (nodes.has(name)) {
    const keys = await directory.revoke(name);
    terminal.out.write(`Revoked: ${keys.map(({ id }) => id).join(", ")} of ${name}.\n`);
  } else if (revoked.some((one) => one.node === name))
    terminal.out.write(`The key of ${name} is revoked already.\n`);
  else return refuse(`there is no key of ${name} in ${directory.path}`);
  const answer = await ifRunning(machine, options.runDir, { command: "keys-reload", timeoutMs: TIMEOUT_MS });
  if (answer?.ok === false) return refuse(`the daemon did not reload the keys: ${answer.reason}`);
  if (report !== undefined && answer !== undefined && (await stillAccepts(machine, options.runDir, name)))
    return refuse(
      `the daemon still accepts a key of ${name}, because it does not read ${directory.path}; give its directory with --ha-dir`,
    );
  if (answer === undefined)
    terminal.out.write("No daemon runs on this node; the change applies when it starts.\n");
  const others = report?.peers.flatMap((one) => (one.node === name ? [] : one.node));
  terminal.out.write(await revokeOn(machine, others, name, options.runDir));
  if (report !== undefined && report.mode !== "enforce")
    terminal.out.write(
      `This node still accepts signed packets (mode ${report.mode}): change authkeys as well.\n`,
    );
  return EXIT_CODES.ok;
}

/** Takes no lock, because a stolen key cannot wait for a job. Returns what the operator must know. Without `nodes`, they are unknown. */
async function revokeOn(
  machine: Machine,
  nodes: readonly string[] | undefined,
  name: string,
  runDir: string,
): Promise<string> {
  if (nodes?.length === 0) return "";
  const answers =
    nodes &&
    (await unlessDaemonIsDown(
      askNodes(machine, runDir, "trusted-keys", { ask: "revoke", node: name }, { nodes }),
    ));
  const advice = (where: string): string =>
    `Run this on ${where} too: ${commandLine`systole keys revoke ${name}`}\n`;
  const lines = answers?.map((one) =>
    one.ok ? `${one.node} has revoked it too.\n` : advice(`${one.node} (${sanitize(one.reason)})`),
  );
  return lines?.join("") ?? advice("every other node");
}

async function stillAccepts(machine: Machine, runDir: string, name: string): Promise<boolean> {
  const answer = await ifRunning(machine, runDir, { command: "keys" });
  return (
    answer?.ok === true &&
    answer.keys?.peers.some(({ node, keys }) => node === name && keys.length > 0) === true
  );
}

/** The answer of the daemon; undefined if no daemon runs. */
async function ifRunning(
  machine: Machine,
  runDir: string,
  request: ControlRequest,
): Promise<ControlResponse | undefined> {
  try {
    return await askDaemon(machine, controlSocketPath(runDir), request, { timeoutMs: TIMEOUT_MS });
  } catch (error) {
    const mayBeAbsent =
      error instanceof SystoleError && error.code === "CONTROL_UNREACHABLE" && error.retryable;
    // A daemon that is silent still runs, and still accepts the key.
    if (mayBeAbsent && error.details["exitCode"] !== EXIT_CODES.timeout) return undefined;
    throw error;
  }
}
