// `systole agents test`: starts and stops a resource on this machine, and checks the answers of its agent at each step.
import {
  Attributes,
  type Clock,
  type OperationResult,
  ResourceAgent,
  type ResourceSpec,
  type ResourceState,
} from "@systole/core/ports";
import { contractFor, runContract, type CaseResult, type ResourceAgentSubject } from "@systole/sdk/testkit";
import { EXIT_CODES } from "../../kit/exit-codes.js";
import type { Machine } from "../../kit/machine.js";
import { sanitize, paint, wrappedText, type Output, type Terminal, jsonText } from "../../kit/terminal.js";
import { timeLimit } from "../../kit/time.js";
import { whileStarted } from "../../node/plugins/standalone-providers.js";
import { localAgents, resourceOf, type LocalAgentsOptions } from "./compose-agents.js";

type Verb = "start" | "stop" | "status" | "promote" | "demote";

interface Step {
  /** E.g. `start`, `status`, `start again`. An operation that is repeated must change nothing. */
  readonly name: string;
  readonly verb: Verb;
  readonly expected: ResourceState | "promoted";
}

interface StepOutcome extends Step {
  /** The agent gave the expected answer. */
  readonly kept: boolean;
  /** The wrong answer, with the reason that the agent gives. Empty if `kept`. */
  readonly reason: string;
  readonly elapsedMs: number;
}

const step = (name: string, verb: Verb, expected: Step["expected"]): Step => ({ name, verb, expected });

/** The steps that start the resource. */
const START: readonly Step[] = [
  step("start", "start", "running"),
  step("status", "status", "running"),
  step("start again", "start", "running"),
  step("status", "status", "running"),
];
/** The steps that promote a promotable resource, and demote it again. */
const PROMOTION: readonly Step[] = [
  step("promote", "promote", "promoted"),
  step("status", "status", "promoted"),
  step("demote", "demote", "running"),
  step("status", "status", "running"),
];
/** The steps that stop the resource. They always run, so that nothing is left running. */
const END: readonly Step[] = [
  step("stop", "stop", "stopped"),
  step("status", "status", "stopped"),
  step("stop again", "stop", "stopped"),
  step("status", "status", "stopped"),
];

interface Subject {
  readonly agent: ResourceAgent;
  readonly resource: ResourceSpec;
  readonly clock: Clock;
  /** Time limit of each step. */
  readonly timeoutMs: number;
}

type Trial =
  /** Nothing was started, because the resource is running or its state is unknown. */
  | { readonly begun: false; readonly reason: string }
  | { readonly begun: true; readonly steps: readonly StepOutcome[] };

/**
 * Starts and stops the resource, and promotes it in between if it is promotable. A resource that is already running is not touched. After a failed
 * step, or when `signal` aborts, the remaining starts are skipped; the stops always run. `report` receives each outcome.
 */
async function tryOut(
  machine: Machine,
  subject: Subject,
  signal: AbortSignal,
  report: (outcome: StepOutcome) => void,
): Promise<Trial> {
  const before = await perform(machine, subject, step("status", "status", "stopped"), signal);
  if (!before.kept) return { begun: false, reason: before.reason };
  const steps = [before];
  report(before);
  const promotion = subject.resource.promotable === undefined ? [] : PROMOTION;
  for (const next of [...START, ...promotion]) {
    if (signal.aborted || !steps.every(({ kept }) => kept)) break;
    steps.push(await perform(machine, subject, next, signal));
    report(steps[steps.length - 1] ?? before);
  }
  for (const next of END) {
    steps.push(await perform(machine, subject, next, new AbortController().signal));
    report(steps[steps.length - 1] ?? before);
  }
  return { begun: true, steps };
}

async function perform(
  machine: Machine,
  subject: Subject,
  next: Step,
  signal: AbortSignal,
): Promise<StepOutcome> {
  const { agent, resource, clock, timeoutMs } = subject;
  const beganMs = clock.nowMs();
  const bounded = timeLimit(machine.clock, timeoutMs, signal);
  let result: OperationResult;
  try {
    result = (await agent[next.verb]?.(resource, bounded)) ?? CANNOT_PROMOTE;
  } catch (cause) {
    result = { ok: false, kind: "error", reason: `the agent threw an error: ${String(cause)}` };
  }
  const kept = stateIn(result) === next.expected;
  return { ...next, kept, reason: kept ? "" : answerText(result), elapsedMs: clock.nowMs() - beganMs };
}

const CANNOT_PROMOTE: OperationResult = {
  ok: false,
  kind: "error",
  reason: "the agent cannot promote resources",
};

function stateIn(result: OperationResult): Step["expected"] | undefined {
  if (!result.ok) return undefined;
  return result.state === "running" ? (result.role ?? "running") : result.state;
}

function answerText(result: OperationResult): string {
  return result.ok ? `it answers ${stateIn(result)}` : `${result.kind}: ${result.reason}`;
}

export interface TestAgentOptions extends LocalAgentsOptions {
  readonly json?: boolean;
  readonly contract?: boolean;
  /** Tests the resource as one of several copies, and also promotes it. */
  readonly promote?: boolean;
  /** Time limit of each step, in seconds. */
  readonly timeout: number;
}

/** A promotable resource with two copies, of which one is promoted. */
const COPIES = { clone: { copies: 2, perNode: 1, instance: 0 }, promotable: { copies: 2, promoted: 1 } };

interface AgentReport {
  readonly resource: string;
  readonly resolvesTo: string;
  readonly keepsItsPromises: boolean;
  /** Why the resource was not started. Absent: it was. */
  readonly refused?: string;
  readonly problems: readonly string[];
  readonly steps: readonly StepOutcome[];
  readonly contract?: readonly CaseResult[];
}

/** Resolves to the exit code: 0 if every answer was right, 1 if one was wrong, or if the resource was not started. */
export async function testAgent(
  machine: Machine,
  words: readonly string[],
  options: TestAgentOptions,
  terminal: Terminal,
  signal: AbortSignal,
): Promise<number> {
  const { providers, pluginAgents } = await localAgents(machine, options, ResourceAgent);
  const { resolution, resource: written } = resourceOf(machine, words, options, pluginAgents);
  const resource = options.promote === true ? { ...written, ...COPIES } : written;
  const out = options.json === true ? { write: () => undefined, hasColours: false } : terminal.out;
  const compose = providers.get(resolution.agent);
  if (compose === undefined) throw new Error(`no plugin provides the agent ${resolution.agent}`);
  return whileStarted(compose, signal, async (composed) => {
    const { name } = resource;
    const { resolvesTo } = resolution;
    out.write(`${paint(out, "bold", sanitize(name))}  ${sanitize(resolvesTo)}\n`);
    const [agent, attributes] = [composed.get(ResourceAgent, resolution.agent), composed.get(Attributes)];
    const judged = await judge(machine, { agent, attributes, resource }, options, out, signal);
    const verdict = { resource: name, resolvesTo, ...judged };
    if (options.json === true) terminal.out.write(jsonText(verdict));
    else out.write(conclusion(verdict, out));
    return verdict.keepsItsPromises ? EXIT_CODES.ok : EXIT_CODES.error;
  });
}

async function judge(
  machine: Machine,
  subject: ResourceAgentSubject,
  options: TestAgentOptions,
  out: Output,
  signal: AbortSignal,
): Promise<Omit<AgentReport, "resource" | "resolvesTo">> {
  const { agent, resource } = subject;
  const timeoutMs = options.timeout * 1000;
  const problems = await agent.validate(resource, timeLimit(machine.clock, timeoutMs, signal));
  const refused = (reason: string) => ({ keepsItsPromises: false, refused: reason, problems, steps: [] });
  if (problems.length > 0) return refused("the agent cannot run this resource on this machine");
  const trial: Trial = await tryOut(
    machine,
    { agent, resource, clock: machine.clock, timeoutMs },
    signal,
    (outcome) => out.write(row(outcome, out)),
  );
  if (!trial.begun) {
    return refused(
      `the resource must be stopped first, so that the test interrupts no service; the agent reports: ${trial.reason}`,
    );
  }
  const { steps } = trial;
  const kept = !signal.aborted && steps.every((outcome) => outcome.kept);
  if (options.contract !== true || !kept) return { keepsItsPromises: kept, problems, steps };
  const contract = await runContract(contractFor("resource-agent"), {
    open: () => ({ ...subject, ...(resource.promotable && { promotable: resource }) }),
    close: async () => void (await agent.stop(resource, timeLimit(machine.clock, timeoutMs))),
    timeoutMs: 4 * timeoutMs,
  });
  out.write("\n");
  for (const result of contract) out.write(caseRow(result, out));
  return {
    keepsItsPromises: contract.every(({ outcome }) => outcome !== "failed"),
    problems,
    steps,
    contract,
  };
}

function row({ name, kept, expected, reason, elapsedMs }: StepOutcome, out: Output): string {
  const mark = kept ? paint(out, "green", "ok") : paint(out, "red", "NO");
  const line = `  ${mark}  ${name.padEnd(12)} ${expected.padEnd(8)} ${Math.round(elapsedMs).toString().padStart(7)} ms\n`;
  return kept ? line : line + wrappedText(`expected ${expected}: ${reason}`, "      ");
}

function caseRow({ id, name, outcome, reason }: CaseResult, out: Output): string {
  if (outcome === "not-applicable") return "";
  const mark = outcome === "passed" ? paint(out, "green", "ok") : paint(out, "red", "NO");
  return `  ${mark}  ${id.padEnd(22)} ${name}\n${reason === undefined ? "" : wrappedText(reason, "      ")}`;
}

function conclusion({ refused, problems, keepsItsPromises, steps }: AgentReport, out: Output): string {
  const listed = problems.map((problem) => wrappedText(`- ${problem}`, "  ")).join("");
  if (refused !== undefined) {
    return `${paint(out, "red", "Not tested")}: ${sanitize(refused)}.\n${listed}`;
  }
  if (keepsItsPromises) return `${paint(out, "green", "The agent passes the test")}.\n`;
  const last = steps.at(-1);
  const left =
    last?.kept === true ? "The resource has stopped." : "The resource may still be running: stop it by hand.";
  return `${paint(out, "red", "The agent fails the test")}. ${left}\n`;
}
