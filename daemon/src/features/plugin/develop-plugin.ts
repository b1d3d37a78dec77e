// `systole plugin dev`: builds a plugin and runs it in a daemon with directories and a cluster of its own, and again after each change.
import { join, relative, resolve } from "node:path";
import { commandLine } from "@systole/core/command-lines";
import { errorText } from "@systole/core/errors";
import { EXIT_CODES } from "../../kit/exit-codes.js";
import type { Child, Machine } from "../../kit/machine.js";
import { paint, type Terminal } from "../../kit/terminal.js";
import { after, type Cancel } from "../../kit/time.js";
import { inline, keyText } from "../../kit/yaml-text.js";
import { loadPlugin } from "../../node/plugins/load-plugins.js";
import { linkSdk, packageAt } from "../../node/plugins/own-sdk.js";
import { PLUGIN_KINDS } from "./plugin-kinds.js";
import { providersOf, subjectsOf, type Provided } from "./test-plugin.js";

/** The directory for the configuration of the cluster, relative to the package. */
const CONFIGURATION = "dev";
/** Debounces changes, because editors write a file in several steps. */
const QUIET_MS = 150;
const STOP_MS = 15_000;
/** For the state, the sockets and the key, relative to the package. */
const STORAGE = "node_modules/.systole-dev";
const DEBUGGER_PORT = 9229;

export interface DevelopOptions {
  readonly twoNodes?: boolean;
  readonly inspect?: boolean;
}

/** The directory of each node's systole.yaml, relative to the package. */
const ONE_NODE = { dev: CONFIGURATION };
const TWO_NODES = { alpha: `${CONFIGURATION}/alpha`, bravo: `${CONFIGURATION}/bravo` };

/** Resolves to the exit code when `signal` aborts. Throws `PLUGIN_MISSING` if there is no package in the directory. */
export async function developPlugin(
  machine: Machine,
  path: string,
  options: DevelopOptions,
  terminal: Terminal,
  signal: AbortSignal,
): Promise<number> {
  const directory = packageAt(machine.files, path);
  linkSdk(machine, directory);
  const sandbox = new Sandbox(machine, directory, options, terminal);
  // npm forwards Ctrl-C, so it arrives twice. The second signal must not interrupt the shutdown.
  const endIgnoring = machine.process.onSignal("SIGINT", () => undefined);
  // Watches do not keep the process alive.
  const endWaiting = after(machine.clock, Infinity, () => undefined);
  const changes = new Changes(machine, directory);
  for (const name of ["src", "package.json"]) changes.watch(name);
  try {
    while (!signal.aborted) {
      await sandbox.renew();
      // Not before, because the first start writes the configuration.
      changes.watch(CONFIGURATION);
      await changes.next(signal);
    }
  } finally {
    changes.close();
    await sandbox.close();
    endWaiting();
    endIgnoring();
  }
  return EXIT_CODES.ok;
}

/** Waits for changes of the package's files. */
class Changes {
  private seen = false;
  private wake: () => void = () => undefined;
  private readonly watchers = new Map<string, Cancel>();

  constructor(
    private readonly machine: Machine,
    private readonly directory: string,
  ) {}

  /** Watches a file or directory of the package from now on, if it exists. */
  watch(name: string): void {
    const path = join(this.directory, name);
    if (this.watchers.has(name) || !this.machine.files.blocking.exists(path)) return;
    this.watchers.set(
      name,
      this.machine.files.watch(path, () => this.note(), { recursive: true }),
    );
  }

  /** Resolves when files have changed since the last call, and none has for a moment; or when the signal aborts. */
  async next(signal: AbortSignal): Promise<void> {
    while (!this.seen && !signal.aborted) await this.woken(signal);
    while (this.seen && !signal.aborted) {
      this.seen = false;
      await this.woken(signal, QUIET_MS);
    }
  }

  close(): void {
    for (const end of this.watchers.values()) end();
  }

  private note(): void {
    this.seen = true;
    this.wake();
  }

  private woken(signal: AbortSignal, timeoutMs?: number): Promise<void> {
    return new Promise((done) => {
      const cancelLimit =
        timeoutMs === undefined ? undefined : after(this.machine.clock, timeoutMs, () => this.wake());
      this.wake = () => {
        cancelLimit?.();
        signal.removeEventListener("abort", this.wake);
        done();
      };
      signal.addEventListener("abort", this.wake);
    });
  }
}

/** The daemons that run the plugin, each with a directory of its own for its state and its sockets. */
class Sandbox {
  private readonly storage: string;
  private readonly nodes: Readonly<Record<string, string>>;
  private daemons: readonly Running[] = [];

  constructor(
    private readonly machine: Machine,
    private readonly directory: string,
    private readonly options: DevelopOptions,
    private readonly terminal: Terminal,
  ) {
    this.storage = join(directory, STORAGE);
    this.nodes = options.twoNodes === true ? TWO_NODES : ONE_NODE;
    machine.files.blocking.makeDirectory(this.storage);
    machine.files.blocking.write(join(this.storage, "key"), machine.system.randomBytes(32).toString("hex"), {
      mode: 0o600,
    });
  }

  /** Builds the plugin and restarts the daemons. The old ones keep running if the build fails. */
  async renew(): Promise<void> {
    if (!(await this.build())) return;
    await this.stop();
    if (await this.configure())
      this.daemons = Object.entries(this.nodes).map((node, at) => this.start(...node, at));
  }

  private start(node: string, haDirectory: string, position: number): Running {
    const [runtime, ...program] = this.machine.process.launcher;
    const [stateDir, runDir] = [join(this.storage, node, "state"), join(this.storage, node, "run")];
    const places = [
      "--ha-dir",
      join(this.directory, haDirectory),
      "--state-dir",
      stateDir,
      "--run-dir",
      runDir,
    ];
    const inspect = this.options.inspect === true ? [`--inspect=127.0.0.1:${DEBUGGER_PORT + position}`] : [];
    const args = [...inspect, ...program, "run", "--node", node, "--no-client-api", ...places];
    const daemon = new Running(this.machine, runtime, args, this.directory);
    this.say(
      "cyan",
      `started ${node}; for its status: ${commandLine`systole status --run-dir ${relative(resolve("."), runDir)}`}`,
    );
    void this.reportEnd(node, daemon);
    return daemon;
  }

  private async stop(): Promise<void> {
    await Promise.all(this.daemons.map((daemon) => daemon.stop()));
  }

  /** Returns whether the build succeeded. */
  private async build(): Promise<boolean> {
    const isBuilt =
      (await new Running(this.machine, "npm", ["run", "--silent", "build"], this.directory).ended) === 0;
    if (!isBuilt) this.say("red", "the build failed; waiting for a change");
    return isBuilt;
  }

  /** Writes a cluster for the plugin unless there is one, which authors change as they like. Returns whether there is one now. */
  private async configure(): Promise<boolean> {
    const { directory, nodes } = this;
    const pathIn = (place: string): string => join(directory, place, "systole.yaml");
    const lacks = (place: string): boolean => !this.machine.files.blocking.exists(pathIn(place));
    if (!Object.values(nodes).some(lacks)) return true;
    try {
      const loaded = await loadPlugin(this.machine, { use: ".", from: { specifier: directory, directory } });
      if ("problem" in loaded) throw new Error(loaded.problem);
      const { config, peerConfig = config } = await subjectsOf(this.machine, directory);
      const { provided, problems } = await providersOf(loaded.plugin, config);
      if (problems.length > 0) throw new Error(problems.join("\n"));
      for (const [at, place] of Object.values(nodes)
        .entries()
        .filter(([, one]) => lacks(one))) {
        this.machine.files.blocking.makeDirectory(join(directory, place));
        const text = clusterFor(
          provided,
          at === 0 ? config : peerConfig,
          Object.keys(nodes),
          relative(place, "."),
        );
        this.machine.files.blocking.write(pathIn(place), text);
        this.say("cyan", `wrote ${pathIn(place)}, the cluster in which the plugin runs`);
      }
      return true;
    } catch (error) {
      this.say("red", errorText(error));
      return false;
    }
  }

  async close(): Promise<void> {
    await this.stop();
    this.machine.files.blocking.remove(this.storage, "tree");
  }

  private async reportEnd(node: string, daemon: Running): Promise<void> {
    const code = await daemon.ended;
    if (!daemon.isStopping) this.say("red", `the daemon of ${node} ended with ${code}; waiting for a change`);
  }

  private say(style: "red" | "cyan", text: string): void {
    this.terminal.err.write(`${paint(this.terminal.err, style, `systole plugin dev: ${text}`)}\n`);
  }
}

/** A program that writes to this terminal. */
class Running {
  isStopping = false;
  /** The exit code; 1 after a signal, or if the program could not be started. */
  readonly ended: Promise<number>;
  private readonly child: Child;

  constructor(
    private readonly machine: Machine,
    command: string,
    args: readonly string[],
    cwd: string,
  ) {
    // In a process group of its own: Ctrl-C signals the terminal's whole foreground group, so the daemon would be signalled twice.
    this.child = machine.processes.start(command, args, {
      cwd,
      detached: true,
      stdio: ["ignore", "inherit", "inherit"],
    });
    this.ended = new Promise((done) => {
      this.child.on("error", () => done(EXIT_CODES.error));
      this.child.on("close", (code) => done(code ?? EXIT_CODES.error));
    });
  }

  async stop(): Promise<void> {
    this.isStopping = true;
    this.child.kill("SIGTERM");
    const cancelLimit = after(this.machine.clock, STOP_MS, () => this.child.kill("SIGKILL"));
    await this.ended;
    cancelLimit?.();
  }
}

/** The text of a systole.yaml that uses everything the plugin provides. `root`: the path from that file to the package. */
export function clusterFor(
  provided: readonly Provided[],
  config: unknown,
  nodes: readonly string[],
  root: string,
): string {
  const selections = PLUGIN_KINDS.map(({ port, use }) => {
    const names = provided.filter((one) => one.port === port).map(({ name }) => name);
    return names.length === 0 ? "" : use(use("").endsWith("[]\n") ? names.join(", ") : (names[0] ?? ""));
  });
  const agents = provided.filter(({ port }) => port === "resource-agent").map(({ name }) => name);
  const settings = config === undefined ? "" : `\n    with: ${inline(config)}`;
  const resources = agents.map(
    (name) => `  ${keyText(name)}: { agent: ${inline(name)}, monitor: { every: 2s } }\n`,
  );
  const groups = agents.length === 0 ? "" : `groups:\n  dev: { resources: ${inline(agents)} }\n`;
  return `# The cluster in which \`systole plugin dev\` runs this plugin. Change it as you like; docs/reference/systole-yaml.md explains the keys.
cluster: dev
nodes: ${inline(Object.fromEntries(nodes.map((node) => [node, {}])))}
media:
  - broadcast: { interface: lo, port: 16694 }
authentication: { method: sha1, key: { file: ${root}/${STORAGE}/key } }
plugins:
  - use: ${root}${settings}
${selections.join("")}${resources.length === 0 ? "" : `resources:\n${resources.join("")}`}${groups}`;
}
