// Why a resource cannot run on this node. `startProblemsOf` asks its agent whether it could start, for every part that wants to know. `Obstacles` adds
// what agents report by themselves, such as a lost link, and tells the engine.
import { firstOnes } from "../engine/index.js";
import { type FieldsOf, newEvent } from "../events/index.js";
import {
  type Clock,
  type EngineEvent,
  errorText,
  type ObstaclesChanged,
  type ResourceAgent,
  type ResourceSpec,
  Semaphore,
  timeLimit,
  waitFor,
} from "../ports/index.js";
import type { Target } from "./agent-operations.js";
import { agentText } from "./agent-text.js";
import { noAnswer } from "./plugin-call.js";

export const OBSTACLE_LIMITS = {
  /** Pause between two questions to an agent that cannot watch, or that has found an obstacle. */
  pollMs: 10_000,
  /** An agent that fails, or does not answer in this time, keeps its last answer. */
  answerMs: 5000,
  /** An obstacle counts until it has been gone for this long, so that a loose cable does not move groups back and forth. */
  holdMs: 2000,
  /** Questions to one agent at a time. */
  atOnce: 8,
} as const;

const START_ANSWER_MS = 20_000;

/**
 * - `certain`: what the agent's `test` finds, or `validate` if it has none. Only this may keep a group from a node, because `validate` also names faults
 *   that do not prevent a start.
 * - `all`: what `validate` finds, or else `test`. For stopping a resource that runs, and for telling an operator.
 * - `configured`: what `validate` finds. For a resource whose files may be yet to come.
 */
export type StartProblems = "certain" | "all" | "configured";

/** Why a resource could not start here, in its agent's words. Empty: it could. Undefined: no answer in time. Starts nothing, and never rejects. */
export async function startProblemsOf(
  { agent, spec }: Target,
  wanted: StartProblems,
  ...within: readonly AbortSignal[]
): Promise<readonly string[] | undefined> {
  const signal = timeLimit(START_ANSWER_MS, ...within);
  const ask = async (): Promise<readonly string[]> => {
    if (wanted !== "certain" || agent.test === undefined) {
      const found: unknown = await agent.validate(spec, signal);
      if (!Array.isArray(found)) return [noAnswer(agent, `validate ${spec.name}`, found)];
      if (found.length > 0 || wanted === "configured") return found.map(String);
    }
    const reason: unknown = await agent.test?.(spec, signal);
    return typeof reason === "string" ? [reason] : [];
  };
  const problems = await waitFor(
    ask().catch((error: unknown) => [errorText(error)]),
    { signal },
  );
  return signal.aborted ? undefined : problems?.map((problem) => agentText(problem, spec));
}

interface ObstaclesInit {
  readonly clock: Clock;
  /** This node has lost all links. Isolation decides about its groups then: no peer could be told, and a short cut must move nothing. */
  readonly isCutOff: () => boolean;
  readonly input: (input: ObstaclesChanged) => void;
  readonly event: (event: EngineEvent) => void;
}

type Reasons = ObstaclesChanged["obstacles"];

interface Found {
  readonly reason: string;
  /** When the agent first answered that it is gone. */
  readonly goneAtMs?: number;
}

/** An agent that has `obstacle`, with its resources by the names that the engine uses. */
interface Watched {
  readonly agent: ResourceAgent;
  readonly resources: Map<string, ResourceSpec>;
  state: "idle" | "asked" | "outdated";
  /** A failure of the agent is logged once, until it has answered for all its resources again. */
  hasFailed?: boolean;
  unwatch?: (() => void) | undefined;
  cancelTimer?: () => void;
}

export class Obstacles {
  private readonly found = new Map<string, Found>();
  private readonly watched = new Map<ResourceAgent, Watched>();
  private ofHost: ReadonlyMap<string, string> = new Map();
  /** Resources that had an obstacle while this node was cut off. */
  private readonly unreported = new Set<string>();
  private reported: Reasons = [];

  constructor(private readonly init: ObstaclesInit) {}

  /** Called at the start, and after each change of the configuration. */
  follow(targets: ReadonlyMap<string, Target>): void {
    this.close();
    for (const [name, { agent, spec }] of targets) {
      if (agent.obstacle === undefined) continue;
      const one = this.watched.get(agent) ?? { agent, resources: new Map(), state: "idle" };
      this.watched.set(agent, one);
      one.resources.set(name, spec);
    }
    for (const name of this.found.keys())
      if (targets.get(name)?.agent.obstacle === undefined) this.found.delete(name);
    // The engine may have new groups.
    this.report(this.reported.length > 0);
    for (const one of this.watched.values()) {
      one.unwatch = one.agent.watch?.(() => void this.examine(one));
      void this.examine(one);
    }
  }

  /** They count where the agent names none. */
  setOfHost(reasons: ReadonlyMap<string, string>): void {
    this.ofHost = reasons;
    this.report(false);
  }

  close(): void {
    for (const { unwatch, cancelTimer } of this.watched.values()) {
      unwatch?.();
      cancelTimer?.();
    }
    this.watched.clear();
  }

  /** Asks about all resources of an agent, and again if it reports a change meanwhile. */
  private async examine(one: Watched): Promise<void> {
    const { clock, isCutOff } = this.init;
    if (one.state !== "idle") return void (one.state = "outdated");
    one.state = "asked";
    one.cancelTimer?.();
    const answers = await this.answersOf(one);
    if (this.watched.get(one.agent) !== one) return;
    const isOutdated = one.state !== "asked";
    one.state = "idle";
    const passed: string[] = [];
    if (isCutOff()) {
      for (const [name, reason] of answers) if (reason !== undefined) this.unreported.add(name);
    } else {
      for (const [name, reason] of answers) {
        this.note(name, reason);
        if (this.unreported.delete(name) && !this.found.has(name)) passed.push(name);
      }
    }
    this.report(passed.length > 0, passed);
    if (isOutdated) return this.examine(one);
    const pauseMs = this.pauseOf(one, answers.size < one.resources.size || isCutOff());
    if (pauseMs !== undefined)
      one.cancelTimer = clock.wakeAt(clock.nowMs() + pauseMs, () => void this.examine(one));
  }

  private async answersOf(one: Watched): Promise<ReadonlyMap<string, string | undefined>> {
    const { agent, resources } = one;
    const answers = new Map<string, string | undefined>();
    const signal = timeLimit(OBSTACLE_LIMITS.answerMs);
    const ask = async ([name, spec]: [string, ResourceSpec]): Promise<void> => {
      const reason: unknown = signal.aborted ? undefined : await agent.obstacle?.(spec, signal);
      if (!signal.aborted)
        answers.set(name, typeof reason === "string" ? agentText(reason, spec) : undefined);
    };
    const all = new Semaphore(OBSTACLE_LIMITS.atOnce).map([...resources], ([name, spec]) =>
      ask([name, spec]).catch((error: unknown) => {
        const fields = { resource: name, reason: agentText(errorText(error), spec) };
        if (one.hasFailed !== true) this.init.event(newEvent("obstacle.unknown", fields));
        one.hasFailed = true;
      }),
    );
    await waitFor(all, { limitMs: OBSTACLE_LIMITS.answerMs, clock: this.init.clock });
    if (answers.size === resources.size) one.hasFailed = false;
    return answers;
  }

  private note(name: string, reason: string | undefined): void {
    const nowMs = this.init.clock.nowMs();
    const before = this.found.get(name);
    if (reason !== undefined) this.found.set(name, { reason });
    else if (before === undefined) return;
    else if (before.goneAtMs === undefined) this.found.set(name, { ...before, goneAtMs: nowMs });
    else if (nowMs >= before.goneAtMs + OBSTACLE_LIMITS.holdMs) this.found.delete(name);
  }

  /** Undefined: the agent's next report of a change is soon enough. */
  private pauseOf({ agent, resources }: Watched, isIncomplete: boolean): number | undefined {
    const found = [...resources.keys()].flatMap((name) => this.found.get(name) ?? []);
    if (found.some(({ goneAtMs }) => goneAtMs !== undefined)) return OBSTACLE_LIMITS.holdMs;
    return isIncomplete || found.length > 0 || agent.watch === undefined ? OBSTACLE_LIMITS.pollMs : undefined;
  }

  private report(inAnyCase: boolean, passed: readonly string[] = []): void {
    const before = this.reported;
    const ofAgents = [...this.found].map(([name, { reason }]) => [name, reason] as const);
    const obstacles = [...new Map([...this.ofHost, ...ofAgents])];
    if (!inAnyCase && JSON.stringify(obstacles) === JSON.stringify(before)) return;
    this.reported = obstacles;
    const { event, input } = this.init;
    for (const fields of newReasons(obstacles, before)) event(newEvent("obstacle.found", fields));
    for (const fields of newReasons(before, obstacles)) event(newEvent("obstacle.gone", fields));
    input({ kind: "obstacles.changed", obstacles, ...(passed.length > 0 && { passed }) });
  }
}

/** The reasons in `these` that are not in `others`, each with its resources. */
function newReasons(these: Reasons, others: Reasons): readonly FieldsOf<"obstacle.found">[] {
  const reasons = new Set(these.map(([, reason]) => reason));
  for (const [, reason] of others) reasons.delete(reason);
  return [...reasons].map((reason) => {
    return { resources: firstOnes(these.flatMap(([name, one]) => (one === reason ? name : []))), reason };
  });
}
