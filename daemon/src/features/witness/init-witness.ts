// `systole witness init`: makes this machine a witness, and prints what a node needs to use it.
import { randomBytes } from "node:crypto";
import { dirname, join } from "node:path";
import { advised, commandLine } from "@systole/core/command-lines";
import { errorText } from "@systole/core/errors";
import type { Files } from "@systole/core/files";
import { Systemctl } from "@systole/sdk/node";
import { clusterKey, isClusterName } from "@systole/witness";
import { EXIT_CODES } from "../../kit/exit-codes.js";
import type { Machine, System } from "../../kit/machine.js";
import { sanitize, type Terminal } from "../../kit/terminal.js";
import { timeLimit, pause } from "../../kit/time.js";
import { readConfigFile } from "../../node/config/config-file.js";
import { greet } from "../../kit/greet-witness.js";
import { LISTEN, secretOf, usageError, type WitnessOptions } from "./witness.js";

/** The machine. Tests replace it. */
export interface WitnessMachine {
  readonly root: string;
  /** Throws if the command fails. Undefined: the machine has no systemd. */
  readonly systemctl: ((...args: readonly string[]) => Promise<void>) | undefined;
}

const UNIT = "systole-witness.service";
const SECRET_FILE = "/etc/systole/witness.secret";
/** Sorts before the `override.conf` of `systemctl edit`, which therefore wins. */
const DROP_IN = `/etc/systemd/system/${UNIT}.d/listen.conf`;
const EVERYWHERE = "0.0.0.0:8470";
const START_MS = 30_000;

export async function initWitness(
  machine: Machine,
  cluster: string,
  options: Partial<WitnessOptions> & { readonly json?: boolean },
  terminal: Terminal,
  { root, systemctl }: WitnessMachine = {
    root: "/",
    systemctl: machine.systemd.isRunning() ? (...args) => runSystemctl(machine, ...args) : undefined,
  },
): Promise<number> {
  const before = readConfigFile(machine.files, join(root, DROP_IN));
  const listen =
    options.listen ?? (before.ok ? /LISTEN=(\S+)/.exec(before.text)?.[1] : undefined) ?? EVERYWHERE;
  const [, address6, address4, port] = LISTEN.exec(listen) ?? [];
  if (port === undefined)
    return usageError(terminal, `write --listen HOST:PORT, e.g. --listen ${EVERYWHERE}`);
  if (!isClusterName(cluster))
    return usageError(terminal, "the name of a cluster has at most 100 letters, digits, _ . and -");
  if ((options.secretFile ?? options.store ?? options.tlsCert ?? options.tlsKey) !== undefined)
    return usageError(
      terminal,
      `init takes only --listen; set other options with ${advised`systemctl edit ${UNIT}`}`,
    );
  try {
    if (systemctl === undefined)
      throw new Error(
        "this machine has no systemd; run `systole witness` in the foreground (witness/README.md)",
      );
    const secretFile = join(root, SECRET_FILE);
    const isNew = !machine.files.blocking.exists(secretFile);
    if (isNew) await create(machine.files, secretFile, `${randomBytes(32).toString("hex")}\n`, 0o600);
    const key = await clusterKey(await secretOf(machine, { secretFile }, {}), cluster);
    const dropIn = `[Service]\nEnvironment=LISTEN=${listen}\n`;
    const isChanged = !before.ok || before.text !== dropIn;
    if (isChanged) await create(machine.files, join(root, DROP_IN), dropIn, 0o644);
    await systemctl("daemon-reload");
    await systemctl("enable", UNIT);
    await systemctl(isNew || isChanged ? "restart" : "start", UNIT);
    const host = address4 ?? `[${address6}]`;
    const isEverywhere = host === "0.0.0.0" || host === "[::]";
    const url = `http://${isEverywhere ? ownAddress(machine.system) : host}:${port}/`;
    await untilAnswering(machine, isEverywhere ? `http://127.0.0.1:${port}/` : url, cluster, key);
    const reason = `The witness listens on ${listen}.`;
    const json = JSON.stringify({ ok: true, changed: isNew || isChanged, reason, url, key });
    const text = `${reason} On one node of ${cluster}, run this and enter the key:
  ${commandLine`systole witness add ${url} --cluster ${cluster}`}
The key, which is secret: ${key}`;
    terminal.out.write(`${options.json === true ? json : text}\n`);
    return EXIT_CODES.ok;
  } catch (error) {
    terminal.err.write(`systole witness init: ${sanitize(errorText(error))}\n`);
    return EXIT_CODES.error;
  }
}

/** An address of this machine that others may reach. */
function ownAddress(system: System): string {
  const addresses = Object.values(system.interfaces()).flat();
  return addresses.find((one) => one?.family === "IPv4" && !one.internal)?.address ?? system.hostname();
}

async function create(files: Files, path: string, text: string, mode: number): Promise<void> {
  await files.makeDirectory(dirname(path), 0o755);
  await files.replace(path, text, { mode });
}

/** The greeting also starts the time for which the witness grants nothing to a new cluster. */
async function untilAnswering(machine: Machine, url: string, cluster: string, key: string): Promise<void> {
  for (const signal = timeLimit(machine.clock, START_MS); ; await pause(machine.clock, 200)) {
    const failure = await greet(machine, { url, cluster, key }, signal).then(() => undefined, errorText);
    if (failure === undefined) return;
    if (signal.aborted)
      throw new Error(`nothing answers at ${url}; ${advised`journalctl -u ${UNIT}`} shows why`);
  }
}

async function runSystemctl(machine: Machine, ...args: readonly string[]): Promise<void> {
  const ran = await new Systemctl(machine.processes).ask(args, timeLimit(machine.clock, START_MS));
  if (!ran.ok) throw new Error(ran.answer.reason);
}
