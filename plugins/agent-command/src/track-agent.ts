// The agent `track`: runs health checks on every node, and reports their result as the promotion score. Groups that are bound to the promoted instance
// therefore run on the healthiest node, and never move to a node whose checks fail.
import { existsSync } from "node:fs";
import {
  type Clock,
  type Logger,
  type NetworkLinks,
  type OperationResult,
  programNotStarted,
  type ResourceAgent,
  type ResourceSpec,
  waitFor,
} from "@systole/sdk";
import { hostAndPort, httpUrl, requestProblem, statusPattern } from "@systole/sdk/node";
import * as v from "valibot";
import { ABORTED, type Failure, type Shell, type StateFiles } from "./shell.js";
import { reportTo } from "./events.js";

/** @limit Resources: Checks of one resource of `agent-command`. */
const MAX_CHECKS = 64;
const MAX_WEIGHT = 254;
/** Keeps the score above zero with any weights, because a negative score forbids the node. */
const BASE_SCORE = 20_000;
/** The parameters that belong to no check. */
const OWN_PARAMETERS = new Set(["on-backup", "on-fault", "on-stop", "queue", "preempt-delay"]);
/** A slower check continues in the background, so that it does not delay the others. */
const CHECK_WAIT_MS = 200;
/** The score of a node that may be promoted, but only if no other node can be. */
const LAST_RESORT = 1;

function numberFrom(least: number, most: number) {
  const advice = `write a number from ${least} to ${most}`;
  return v.pipe(
    v.string(),
    v.transform(Number),
    v.number(advice),
    v.minValue(least, advice),
    v.maxValue(most, advice),
  );
}

function textOf(parse: (text: string) => unknown, advice: string) {
  return v.optional(
    v.pipe(
      v.string(),
      v.check((text) => parse(text) !== undefined, advice),
    ),
  );
}

const Check = v.pipe(
  v.strictObject(
    {
      command: v.optional(v.string()),
      interface: v.optional(v.string()),
      http: textOf(httpUrl, "write an http or https URL without a password"),
      "expect-status": textOf(statusPattern, "write codes and classes, such as 204,3xx"),
      "expect-body": v.optional(v.string()),
      tcp: textOf(hostAndPort, "write a host and a port, such as 127.0.0.1:5432"),
      weight: v.optional(numberFrom(-MAX_WEIGHT, MAX_WEIGHT), "0"),
      reverse: v.optional(v.picklist(["true", "false"], "write true or false")),
      interval: v.optional(numberFrom(0.1, 86_400), "1"),
      timeout: v.optional(numberFrom(0.1, 86_400)),
      rise: v.optional(numberFrom(1, 1000), "1"),
      fall: v.optional(numberFrom(1, 1000), "1"),
    },
    "write the name of a check, a dot, and command, interface, http, expect-status, expect-body, tcp, weight, reverse, interval, timeout, rise or fall",
  ),
  v.check(
    (check) =>
      [check.command, check.interface, check.http, check.tcp].filter((one) => one !== undefined).length === 1,
    "a check needs one of command, interface, http and tcp",
  ),
  v.check(
    (check) => check.http !== undefined || (check["expect-status"] ?? check["expect-body"]) === undefined,
    "expect-status and expect-body apply to a page; add http",
  ),
);
type Check = v.InferOutput<typeof Check>;
const Checks = v.pipe(
  v.map(v.string(), Check),
  v.maxSize(MAX_CHECKS, `at most ${MAX_CHECKS} checks are possible`),
);

const PreemptDelay = v.optional(numberFrom(0, 86_400), "0");

/** Parameters are `CHECK.KEY`. */
function checksOf({ parameters }: ResourceSpec): v.SafeParseResult<typeof Checks> {
  const checks = new Map<string, Record<string, string>>();
  for (const [parameter, value] of Object.entries(parameters)) {
    if (OWN_PARAMETERS.has(parameter)) continue;
    const dot = parameter.lastIndexOf(".");
    const name = dot < 0 ? "check" : parameter.slice(0, dot);
    checks.set(name, { ...checks.get(name), [parameter.slice(dot + 1)]: value });
  }
  return v.safeParse(Checks, checks);
}

interface Health {
  readonly passes: boolean;
  /** Why it failed last. */
  readonly reason: string | undefined;
  /** Results in a row that contradict `passes`. */
  readonly contrary: number;
  readonly dueAtMs: number;
}

/** What is known about one resource while it runs. */
interface Tracked {
  /** By check. */
  readonly health: Map<string, Health>;
  readonly underWay: Set<string>;
  /** Ends the checks that are under way. */
  readonly stopping: AbortController;
  /** The score that was reported last, and since when the checks have given a higher one. */
  reported?: number;
  risenAtMs?: number | undefined;
}

export interface TrackParts {
  readonly shell: Shell;
  readonly states: StateFiles;
  readonly log: Logger;
  readonly clock: Clock;
  readonly links: Pick<NetworkLinks, "list">;
}

export class TrackAgent implements ResourceAgent {
  readonly supports = { announce: false, promote: true, handover: true };
  private readonly tracked = new Map<string, Tracked>();

  private readonly watchers = new Set<() => void>();

  constructor(private readonly parts: TrackParts) {}

  /** A check that counts against this node. With a weight it only lowers the score, but an operator must know before the group goes there. */
  async obstacle(resource: ResourceSpec): Promise<string | undefined> {
    const checks = checksOf(resource);
    for (const [name, check] of checks.success ? checks.output : []) {
      const health = this.tracked.get(resource.name)?.health.get(name);
      if (health === undefined || pointsOf(check, health.passes) > pointsOf(check, !health.passes)) continue;
      return health.passes
        ? `the reversed check ${name} passes`
        : `the check ${name} fails: ${health.reason}`;
    }
    return undefined;
  }

  watch(changed: () => void): () => void {
    this.watchers.add(changed);
    return () => void this.watchers.delete(changed);
  }

  start(resource: ResourceSpec, signal: AbortSignal): Promise<OperationResult> {
    return this.update(resource, this.parts.states.read(resource) === "promoted", signal);
  }

  status(resource: ResourceSpec, signal: AbortSignal): Promise<OperationResult> {
    if (this.parts.states.read(resource) === undefined)
      return Promise.resolve({ ok: true, state: "stopped" });
    return this.start(resource, signal);
  }

  /** Checks carry no connections, so a switchover has nothing to prepare or to wait for. */
  warm(resource: ResourceSpec): Promise<OperationResult> {
    const state = this.parts.states.read(resource);
    if (state === undefined) return Promise.resolve({ ok: true, state: "stopped" });
    return Promise.resolve({ ok: true, state: "running", ...(state === "promoted" && { role: state }) });
  }

  promote(resource: ResourceSpec, signal: AbortSignal): Promise<OperationResult> {
    return this.update(resource, true, signal);
  }

  demote(resource: ResourceSpec, signal: AbortSignal): Promise<OperationResult> {
    return this.update(resource, false, signal);
  }

  async stop(resource: ResourceSpec): Promise<OperationResult> {
    const { states, shell } = this.parts;
    if (states.read(resource) !== undefined) await shell.notify(resource, "on-stop");
    states.remove(resource);
    this.tracked.get(resource.name)?.stopping.abort();
    this.tracked.delete(resource.name);
    return { ok: true, state: "stopped" };
  }

  validate(resource: ResourceSpec): Promise<readonly string[]> {
    const problems = (checksOf(resource).issues ?? []).map(
      (issue) => `${v.getDotPath(issue) ?? "parameters"}: ${issue.message}`,
    );
    for (const { message } of v.safeParse(PreemptDelay, resource.parameters["preempt-delay"]).issues ?? [])
      problems.push(`preempt-delay: ${message}`);
    if (resource.promotable === undefined) problems.push("its group needs `promotable: {}`");
    return Promise.resolve(problems);
  }

  async remarks(resource: ResourceSpec): Promise<readonly string[]> {
    const checks = checksOf(resource);
    const known = new Set((await this.parts.links.list()).map(({ name }) => name));
    return [...(checks.success ? checks.output : [])].flatMap(
      ([name, { interface: device, command = "" }]) => {
        const [program] = /^\/[\w./-]+(?= |$)/.exec(command) ?? [];
        if (program !== undefined && !existsSync(program))
          return [`the check ${name} fails, because this node has no ${program}`];
        return device === undefined || known.has(device)
          ? []
          : [`the check ${name} fails, because this node has no interface ${device}`];
      },
    );
  }

  /** Runs the checks that are due, records the state, and notifies of a new one. */
  private async update(
    resource: ResourceSpec,
    isPromoted: boolean,
    signal: AbortSignal,
  ): Promise<OperationResult> {
    const { states, shell } = this.parts;
    const checks = checksOf(resource);
    if (!checks.success) return { ok: false, kind: "error", reason: checks.issues[0].message };
    const tracked: Tracked = this.tracked.get(resource.name) ?? {
      health: new Map(),
      underWay: new Set(),
      stopping: new AbortController(),
    };
    this.tracked.set(resource.name, tracked);
    const points = await Promise.all(
      [...checks.output].map(async ([name, check]) =>
        pointsOf(check, await this.passes(resource.name, tracked, name, check, signal)),
      ),
    );
    if (signal.aborted) return ABORTED;
    const score = Math.max(-1, Math.round(points.reduce((sum, one) => sum + one, BASE_SCORE)));
    const promotionScore = this.delayed(
      score,
      tracked,
      isPromoted ? 0 : Number(resource.parameters["preempt-delay"] ?? 0),
    );
    const unpromoted = promotionScore < 0 ? "fault" : "backup";
    const state = isPromoted ? "promoted" : unpromoted;
    if (states.read(resource) !== state) {
      states.write(resource, state);
      if (!isPromoted) await shell.notify(resource, `on-${state}`);
    }
    return { ok: true, state: "running", promotionScore, ...(isPromoted && { role: "promoted" }) };
  }

  /** A higher score counts only after the delay. A node that has recovered is the last resort meanwhile. */
  private delayed(score: number, tracked: Tracked, delaySeconds: number): number {
    const { reported = score } = tracked;
    if (delaySeconds > 0 && score > reported) {
      const nowMs = this.parts.clock.nowMs();
      tracked.risenAtMs ??= nowMs;
      if (nowMs < tracked.risenAtMs + delaySeconds * 1000) return Math.max(LAST_RESORT, reported);
    }
    tracked.risenAtMs = undefined;
    tracked.reported = score;
    return score;
  }

  /** Runs the check if it is due. Waits for its first result, and only briefly for later ones. */
  private async passes(
    resource: string,
    tracked: Tracked,
    name: string,
    check: Check,
    signal: AbortSignal,
  ): Promise<boolean> {
    const { clock } = this.parts;
    const { health, underWay, stopping } = tracked;
    const before = health.get(name);
    if (before === undefined) await this.run(resource, health, name, check, signal);
    else if (!underWay.has(name) && clock.nowMs() >= before.dueAtMs) {
      const running = this.run(resource, health, name, check, stopping.signal).finally(() =>
        underWay.delete(name),
      );
      underWay.add(name);
      await waitFor(running, { limitMs: CHECK_WAIT_MS, clock });
    }
    return health.get(name)?.passes === true;
  }

  /** The first result counts at once, later ones after `rise` or `fall` of them in a row. */
  private async run(
    resource: string,
    health: Map<string, Health>,
    name: string,
    check: Check,
    signal: AbortSignal,
  ): Promise<void> {
    const { clock, log } = this.parts;
    const before = health.get(name);
    const failure = await this.failureOf(check, signal).catch(programNotStarted);
    // A check that could not run keeps its last result.
    if (signal.aborted || (failure?.isShortage === true && before !== undefined)) return;
    const reason = failure?.reason;
    const result = reason === undefined;
    const contrary = before === undefined || before.passes === result ? 0 : before.contrary + 1;
    const counts = contrary === 0 || contrary >= (result ? check.rise : check.fall);
    const passes = counts ? result : !result;
    const dueAtMs = clock.nowMs() + (check.interface === undefined ? check.interval * 1000 : 0);
    health.set(name, { passes, reason: reason ?? before?.reason, contrary: counts ? 0 : contrary, dueAtMs });
    if (passes !== before?.passes) for (const changed of this.watchers) changed();
    if (passes === (before?.passes ?? true)) return;
    if (reason === undefined) reportTo(log)("track.check-passed", { resource, check: name });
    else reportTo(log)("track.check-failed", { resource, check: name, reason });
  }

  private async failureOf(
    check: Check,
    signal: AbortSignal,
  ): Promise<Pick<Failure, "reason" | "isShortage"> | undefined> {
    const { command, timeout, interval } = check;
    const timeoutMs = (timeout ?? interval) * 1000;
    if (command !== undefined) return this.parts.shell.run(command, signal, { timeoutMs });
    const reason = await this.problemOf(check, timeoutMs, signal);
    return reason === undefined ? undefined : { reason };
  }

  private async problemOf(check: Check, timeoutMs: number, signal: AbortSignal): Promise<string | undefined> {
    const { links, clock } = this.parts;
    const { http, tcp, "expect-status": expectStatus = "", "expect-body": expectBody = "" } = check;
    if (http !== undefined)
      return requestProblem({ http, expectStatus, expectBody }, timeoutMs, clock, signal);
    if (tcp !== undefined) return requestProblem({ tcp }, timeoutMs, clock, signal);
    const found = (await links.list()).find(({ name }) => name === check.interface);
    return found?.up === true && found.running ? undefined : `${check.interface} has no link`;
  }
}

/** A positive weight counts while the check passes, a negative one while it fails. Without a weight, a failure forbids the node. */
function pointsOf({ weight, reverse }: Check, passes: boolean): number {
  const isReversed = reverse === "true";
  if (weight === 0) return passes === isReversed ? Number.NEGATIVE_INFINITY : 0;
  if (passes !== weight > 0) return 0;
  return isReversed ? -weight : weight;
}
