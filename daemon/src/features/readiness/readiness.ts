// Runs the sources of problems, each in a loop of its own, and passes their findings to the status and to placement.
import { typed } from "@systole/core/events";
import { errorText, type OperatorRequest, type Clock } from "@systole/core/ports";
import * as v from "valibot";
import { timeLimit, waitFor, pause } from "../../kit/time.js";
import { livingPeers } from "../../node/peers/living-peers.js";
import { oncePerDaemon } from "../../node/peers/once-per-daemon.js";
import { roundsOf, type Rounds } from "../../node/peers/rounds.js";
import type { DaemonContext, Service } from "../../node/peers/service.js";
import type { DaemonTask } from "../../node/peers/lazy-providers.js";
import { certificates } from "./certificates.js";
import { cloudAddresses, movesInCloud, testCloudAddresses } from "./cloud-addresses.js";
import { directories } from "./directories.js";
import { fenceDevices } from "./fence-devices.js";
import { interfaces } from "./interfaces.js";
import { problemEvents } from "./problem-events.js";
import { revokedSenders } from "./revoked-senders.js";
import { silentCopies } from "./silent-copies.js";
import type { Findings, Source } from "./source.js";
import { stoppedServices } from "./stopped-services.js";

/** An examination that was slow twice in a row is followed by a pause this many times as long, up to `LONGEST_PAUSE_MS`. */
const PAUSE_FACTOR = 30;
const LONGEST_PAUSE_MS = 60_000;
/** The daemon first finds out what runs on this node. */
const FIRST_PAUSE_MS = 1000;
/** For this long after a failed start no examination is put off. If it finds the cause, the failure is forgotten when that cause has gone. */
const AFTER_FAILURE_MS = 10_000;

/** How long a request waits for new examinations, and then for their results to reach this node. */
const RENEW_MS = 5000;
const CLOUD_MS = 12_000;
const REPORTED_MS = 3000;
const LOOK_EVERY_MS = 50;
/** How long a daemon that stops waits for examinations under way. */
const STOP_MS = 2000;

const running = oncePerDaemon((): { task?: Readiness } => ({}));

/** Answers whether an obstacle has come or gone. With `"before-stop"`, the peers look as they do before a standby. */
export const readinessService: Service = {
  input: v.unknown(),
  forReaders: () => false,
  async answer(input, context) {
    if (input === "before-stop")
      return renewObstacles(context, { kind: "standby", set: "all" }, false).then(() => false);
    const renewed = running(context).task?.renew();
    return (
      await Promise.all([renewed, testCloudAddresses(context, timeLimit(context.machine.clock, CLOUD_MS))])
    ).includes(true);
  },
};

/** A request that follows a repair must not be refused for what was found before. Nor may it stop a service for a node that its cloud would not serve. */
async function renewObstacles(
  { machine, handle, model, call }: DaemonContext,
  request: OperatorRequest,
  hasObstacles: boolean,
): Promise<void> {
  // A stop is never refused, so it does not wait for a renewal.
  if (request.kind === "stop") return;
  const asksCloud = movesInCloud(request, model());
  // A status takes long with hundreds of addresses.
  if (!hasObstacles && !asksCloud) return;
  const known = (): readonly string[] =>
    handle.status().policy.groups.flatMap(({ obstacles = [] }) => obstacles.map(({ node }) => node));
  const before = known();
  const [nodes, timeoutMs] = asksCloud
    ? [[model().self, ...livingPeers(handle.status())], CLOUD_MS]
    : [[...new Set(before)], RENEW_MS];
  const answers = await Promise.all(nodes.map((node) => call(node, "readiness", null, { timeoutMs })));
  const changed = answers.flatMap((answer) => (answer.ok && answer.value === true ? answer.node : []));
  const countIn = (list: readonly string[], node: string): number =>
    list.filter((one) => one === node).length;
  const limit = timeLimit(machine.clock, REPORTED_MS);
  while (!limit.aborted && changed.some((node) => countIn(known(), node) === countIn(before, node)))
    await pause(machine.clock, LOOK_EVERY_MS, limit);
}

export function startReadiness(context: DaemonContext): DaemonTask {
  const sources = {
    stoppedServices,
    silentCopies,
    directories,
    interfaces,
    cloudAddresses,
    fenceDevices: fenceDevices.bind(undefined, context.machine),
    certificates,
    revokedSenders,
    problemEvents,
  };
  const readiness = new Readiness(context.machine.clock, roundsOf(context), context);
  running(context).task = readiness;
  context.handle.beforeMoves.add((request, hasObstacles) => renewObstacles(context, request, hasObstacles));
  for (const [name, create] of Object.entries(sources)) readiness.add(name, create(context));
  return readiness;
}

export class Readiness implements DaemonTask {
  private readonly stopping = new AbortController();
  private readonly sources = new Map<string, Source>();
  private readonly loops: Promise<void>[] = [];
  private readonly found = new Map<string, Findings>();
  private readonly endListening: () => void;
  private failedAtMs = Number.NEGATIVE_INFINITY;

  constructor(
    private readonly clock: Clock,
    private readonly rounds: Rounds,
    private readonly context: Pick<DaemonContext, "handle" | "events" | "log">,
  ) {
    const { handle, events } = context;
    handle.problemSources.add(() => [...this.found.values()].flatMap(({ alerts = [] }) => alerts));
    this.endListening = events.listen((entry) => {
      const { name, fields } = typed(entry);
      if (name === "resource.started") this.started(fields.resource);
      if (name === "resource.start-failed") this.failedAtMs = clock.nowMs();
    });
  }

  async stop(): Promise<void> {
    this.stopping.abort();
    this.endListening();
    await waitFor(this.clock, Promise.all(this.loops), { limitMs: STOP_MS });
  }

  add(name: string, source: Source): void {
    this.sources.set(name, source);
    this.loops.push(this.run(name, source));
  }

  private async run(name: string, source: Source): Promise<void> {
    const { signal } = this.stopping;
    const isAfterFailure = (): boolean => this.clock.nowMs() < this.failedAtMs + AFTER_FAILURE_MS;
    await pause(this.clock, FIRST_PAUSE_MS, signal);
    let lastTookMs = 0;
    while (!signal.aborted) {
      const beganMs = this.clock.nowMs();
      try {
        this.take(name, await source.examine(signal, isAfterFailure()));
      } catch (error) {
        this.context.log.error("daemon.service.failed", { service: name, reason: errorText(error) });
      }
      const tookMs = source.isCostly === true ? this.clock.nowMs() - beganMs : 0;
      const dueAtMs =
        this.clock.nowMs() + Math.min(LONGEST_PAUSE_MS, PAUSE_FACTOR * Math.min(tookMs, lastTookMs));
      lastTookMs = tookMs;
      do await this.rounds.pause(source.everyMs, signal, this.found.get(name)?.awaitsEvent);
      while (this.clock.nowMs() < dueAtMs && !signal.aborted && !isAfterFailure());
    }
  }

  /** Repeats now the examinations that have found an obstacle to a start. Returns whether one has gone. */
  async renew(): Promise<boolean> {
    let hasGone = false;
    for (const [name, source] of this.sources) {
      const { obstacles = [] } = this.found.get(name) ?? {};
      if (!obstacles.some(({ ofStart }) => ofStart === true)) continue;
      const findings = await source.examine(this.stopping.signal, true);
      hasGone ||= (findings.obstacles?.length ?? 0) < obstacles.length;
      this.take(name, findings);
    }
    return hasGone;
  }

  private started(resource: unknown): void {
    for (const [name, { obstacles = [], ...rest }] of this.found) {
      const left = obstacles.filter((one) => one.resource !== resource || one.ofStart !== true);
      if (left.length < obstacles.length) this.take(name, { ...rest, obstacles: left });
    }
  }

  private take(name: string, findings: Findings): void {
    if (this.stopping.signal.aborted) return;
    this.found.set(name, findings);
    const all = [...this.found.values()].flatMap(({ obstacles = [] }) => obstacles);
    this.context.handle.setObstacles(
      new Map(all.map(({ resource, reason }) => [resource, reason])),
      "readiness",
    );
  }
}
