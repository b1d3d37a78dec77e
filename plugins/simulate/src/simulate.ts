// `systole simulate`: runs this machine's configuration on a virtual clock, with the faults that were asked for or with random ones.
import { commandLine } from "@systole/core/command-lines";
import type { ClusterModel } from "@systole/core";
import { durationText } from "@systole/core/durations";
import type { Clock } from "@systole/core/ports";
import { USERS } from "@systole/sim";
import {
  composeBlueprint,
  EXIT_CODES,
  hasErrors,
  jsonText,
  type LoadedConfig,
  type Machine,
  type Output,
  type Problem,
  Problems,
  randomShare,
  readConfig,
  refusals,
  refuseConfiguration,
  type Terminal,
  WHOLE_FILE,
} from "@systole/daemon/internal/host";
import { DEFAULT_RUN_DIRECTORY, type MachineFacts } from "@systole/daemon/internal";
import { offlineNodes } from "./present-state.js";
import { type Start, startOf } from "./running-cluster.js";
import { RandomLives, type Findings } from "./random-lives.js";
import { formatFindings, formatLine, formatSetting, formatWhatIf, widthOf } from "./report.js";
import { settingOf, type Setting, type ConfiguredNode } from "./simulated-cluster.js";
import { inOrder, objectionTo, SIMULATE_DEFAULTS, type Step, SIMULATE_LIMITS } from "./steps.js";
import { whatIf } from "./what-if.js";

export interface SimulateOptions extends ConfigurationOptions {
  /** What is to be done, in the order of the command line; empty: random lives. */
  readonly steps: readonly Step[];
  /** Where the daemon is asked for the present state. Absent: the usual place. */
  readonly runDir?: string;
  readonly seed?: number;
  readonly lives?: number;
  readonly hours?: number;
  readonly agentsTake: number;
  readonly verbose?: boolean;
  readonly json?: boolean;
}

const HOUR_MS = 3_600_000;
const SEEDS = SIMULATE_LIMITS.seed + 1;
/** Requested faults always happen to the same cluster. */
const WHAT_IF_SEED = 1;

/** Resolves to the exit code: 0, or 1 when a guarantee of the configuration was violated. `signal` ends random lives. */
export async function simulate(
  machine: Machine,
  options: SimulateOptions,
  terminal: Terminal,
  signal: AbortSignal,
  facts?: MachineFacts,
): Promise<number> {
  const configuration = await readConfiguration(machine, options, facts);
  if (!configuration.ok) return refuseConfiguration(configuration, terminal.err, "nothing is simulated, ");
  const setting = settingOf(configuration.nodes, configuration.signs, options.agentsTake * 1000);
  if (options.steps.length === 0) return liveAtRandom(machine, setting, options, terminal, signal);
  return printWhatIf(
    setting,
    await startOf(machine, options.runDir ?? DEFAULT_RUN_DIRECTORY, configuration.model),
    options,
    terminal,
  );
}

function printWhatIf(
  setting: Setting,
  start: Start,
  options: SimulateOptions,
  { out, err }: Terminal,
): number {
  const steps = inOrder(options.steps);
  const { nodes, ends = [] } = setting.scene;
  const offline = "status" in start ? offlineNodes(start.status).map(({ name }) => name) : [];
  const excess = (["lives", "hours"] as const).find((name) => options[name] !== undefined);
  const objection =
    excess === undefined
      ? objectionTo(steps, nodes, [...ends, USERS], offline)
      : `--${excess} is for random faults; remove it, or remove --${options.steps[0]?.deed ?? ""}`;
  if (objection !== undefined) {
    err.write(`systole: ${objection}\n`);
    return EXIT_CODES.usage;
  }
  const seed = options.seed ?? WHAT_IF_SEED;
  const result = whatIf(setting, start, steps, seed);
  if (options.json === true) {
    const document = { kind: "what-if", seed, assumptions: setting.assumptions, ...result };
    out.write(jsonText(document));
  } else out.write(formatSetting(setting, out) + formatWhatIf(result, setting, out));
  return result.complaint === undefined ? EXIT_CODES.ok : EXIT_CODES.error;
}

async function liveAtRandom(
  machine: Machine,
  setting: Setting,
  options: SimulateOptions,
  terminal: Terminal,
  signal: AbortSignal,
): Promise<number> {
  const { out, err } = terminal;
  const first = options.seed ?? Math.floor(randomShare(machine.system) * SEEDS);
  const wanted =
    options.hours === undefined ? (options.lives ?? SIMULATE_DEFAULTS.lives) : Number.POSITIVE_INFINITY;
  const wantedMs = options.hours === undefined ? Number.POSITIVE_INFINITY : options.hours * HOUR_MS;
  const lives = new RandomLives(setting);
  const progress = new Progress(machine.clock, err, wanted, wantedMs);
  if (options.json !== true) out.write(`${formatSetting(setting, out)}Seeds from ${first}.\n`);
  const width = widthOf(setting);
  const isVerbose = options.verbose === true && options.json !== true;
  for (
    let count = 0;
    count < wanted && lives.findings().simulatedMs < wantedMs && !signal.aborted;
    count += 1
  ) {
    const seed = (first + count) % SEEDS;
    if (isVerbose) out.write(`Run ${seed}\n`);
    lives.live(seed, isVerbose ? (line) => out.write(formatLine(line, width, out)) : undefined);
    progress.show(lives.findings());
    // Yields to the event loop, so that Ctrl-C is handled.
    await machine.process.nextTurn();
  }
  progress.clear();
  const findings = lives.findings();
  const isInterrupted = signal.aborted;
  if (options.json === true) {
    const { assumptions } = setting;
    const document = {
      kind: "random-lives",
      firstSeed: first,
      interrupted: isInterrupted,
      assumptions,
      ...findings,
    };
    out.write(jsonText(document));
  } else {
    if (isInterrupted) out.write("Interrupted; so far:\n");
    out.write(formatFindings(findings, setting, adviceOf(options), out));
  }
  return findings.complaints.length === 0 ? EXIT_CODES.ok : EXIT_CODES.error;
}

/** Options that are needed to repeat a life by its seed. */
function adviceOf({ haDir, node, insecure, agentsTake, attribute = [] }: SimulateOptions): {
  readonly options: string;
} {
  const options = [
    ...(haDir === SIMULATE_DEFAULTS.haDir ? [] : [commandLine`--ha-dir ${haDir}`]),
    ...(node === undefined ? [] : [commandLine`--node ${node}`]),
    ...(insecure === true ? ["--insecure"] : []),
    ...(agentsTake === SIMULATE_DEFAULTS.agentsTakeSeconds ? [] : [`--agents-take ${agentsTake}`]),
    ...attribute.map((setting) => commandLine`--attribute ${setting}`),
  ];
  return { options: options.map((option) => ` ${option}`).join("") };
}

const EVERY_MS = 200;

/** The progress of random lives, on one line that is overwritten; only on a terminal. */
class Progress {
  private dueMs = 0;
  private shown = 0;

  constructor(
    private readonly clock: Clock,
    private readonly output: Output,
    private readonly lives: number,
    private readonly simulatedMs: number,
  ) {}

  show({ lives, simulatedMs, livesWithTwo, worstOutage }: Findings): void {
    if (this.output.isLive !== true || this.clock.nowMs() < this.dueMs) return;
    this.dueMs = this.clock.nowMs() + EVERY_MS;
    const share = Math.min(1, Math.max(lives / this.lives, simulatedMs / this.simulatedMs));
    const worst = worstOutage === undefined ? "none" : durationText(worstOutage.lastsMs);
    const line = `${Math.floor(share * 100)} %: ${lives} runs, ${durationText(simulatedMs)}; split brain in ${livesWithTwo}; worst outage ${worst} (Ctrl-C ends it)`;
    this.output.write(`\r${line.padEnd(this.shown)}`);
    this.shown = line.length;
  }

  clear(): void {
    if (this.shown > 0) this.output.write(`\r${" ".repeat(this.shown)}\r`);
    this.shown = 0;
  }
}

interface ConfigurationOptions {
  /** Attributes to assume: `NAME=VALUE` or `NODE:NAME=VALUE`. */
  readonly attribute?: readonly string[];
  readonly haDir: string;
  readonly node?: string;
  readonly insecure?: boolean;
}

type Configuration =
  | {
      readonly ok: true;
      /** As this machine has it, without assumed attributes. */
      readonly model: ClusterModel;
      readonly nodes: readonly [ConfiguredNode, ...ConfiguredNode[]];
      readonly signs: boolean;
    }
  | { readonly ok: false; readonly problems: readonly Problem[]; readonly sources: LoadedConfig["sources"] };

/**
 * Reads the configuration as every node of the cluster would read it. Throws a `SystoleError` when another node's plugins cannot be made although
 * this one's can.
 */
export async function readConfiguration(
  machine: Machine,
  options: ConfigurationOptions,
  facts: MachineFacts | undefined,
): Promise<Configuration> {
  const load = (node: string | undefined, isElsewhere: boolean): Promise<LoadedConfig> =>
    readConfig(machine, { haDirectory: options.haDir, insecure: options.insecure, isElsewhere, node, facts });
  const own = await load(options.node, false);
  const { model, sources } = own;
  const problems = [...own.problems, ...(await refusals(machine, own, options.haDir)), ...nothingToDo(own)];
  if (model === undefined || hasErrors(problems)) return { ok: false, problems, sources };
  const nodes: ConfiguredNode[] = [];
  for (const name of model.nodes) {
    const loaded = name === model.self ? own : await load(name, true);
    if (loaded.model === undefined) return { ok: false, problems: loaded.problems, sources };
    const assumed = withAttributes(loaded.model, options.attribute ?? []);
    nodes.push({ model: assumed, blueprint: await composeBlueprint(machine, assumed) });
  }
  const [first, ...others] = nodes;
  if (first === undefined) return { ok: false, problems, sources };
  if (model.arbiter !== undefined) {
    const ofArbiter = { ...first.model, self: model.arbiter.name };
    others.push({ model: ofArbiter, blueprint: await composeBlueprint(machine, ofArbiter) });
  }
  return { ok: true, model, nodes: [first, ...others], signs: model.providers.authenticator !== undefined };
}

/** Simulated agents set no attributes. Later settings replace earlier ones. */
function withAttributes(model: ClusterModel, settings: readonly string[]): ClusterModel {
  const { placement } = model;
  if (placement === undefined) return model;
  const nodes = placement.nodes.map((node) => {
    const pairs = settings.flatMap((setting) => {
      const owner = model.nodes.find((name) => setting.startsWith(`${name}:`));
      const [name = "", ...value] = setting.slice(owner === undefined ? 0 : owner.length + 1).split("=");
      return (owner ?? node.name) === node.name ? [[name, value.join("=")] as const] : [];
    });
    return { ...node, attributes: { ...node.attributes, ...Object.fromEntries(pairs) } };
  });
  return { ...model, placement: { ...placement, nodes } };
}

function nothingToDo({ model, resourcesPath }: LoadedConfig): readonly Problem[] {
  if (model === undefined || model.groups.length > 0) return [];
  const problems = new Problems(resourcesPath);
  const message =
    "there is no group, and so nothing to simulate; write a line such as `NODE 192.0.2.10/24/eth0 nginx`";
  problems.error(WHOLE_FILE, "haresources.no-resource", message);
  return problems.found;
}
