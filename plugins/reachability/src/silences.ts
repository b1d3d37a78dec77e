// A service that has had ports on the addresses of its group, and answers on none now, has failed, whatever its agent says. Each check of the agent is
// followed by a look at the ports. That runs beside the check, so that it never makes one slow, and a later check reports the result.
import { errorText } from "@systole/core/errors";
import {
  background,
  everywhereOf,
  groupOfMember,
  oncePerDaemon,
  pause,
  runsEverywhere,
  SERVICE_AGENTS,
} from "@systole/daemon/internal/host";
import type { DaemonContext, Review } from "@systole/daemon/internal";
import { addressesOf } from "./examine.js";
import { Hang } from "./hang.js";
import { knownPortsOf } from "./known-ports.js";
import { isLoadedSince, isSilent, openPortsOf, type Share } from "./open-ports.js";
import { isProbed } from "./settings.js";

const LOOK_MS = { first: 250, longest: 4000 } as const;
/** How long a silence may last. Those of a service that may still be starting double with each failure, so that a slow one comes up in the end. */
const PATIENCE_MS = { lost: 6000, settled: 10_000, starting: 120_000, withoutSockets: 600_000 } as const;

/** A service since its last start. */
interface Run {
  readonly group: string;
  readonly resource: string;
  readonly startLimitMs: number;
  readonly checkNow: () => void;
  readonly hang: Hang;
  hasProcess?: boolean;
  isFollowed?: boolean;
  /** The last answer, by the wall clock. */
  answeredAtMs?: number;
  silence?: string | undefined;
  hasFailed?: boolean;
}

export const silencesOf: (context: DaemonContext) => Silences = oncePerDaemon(
  (context) => new Silences(context),
);

class Silences {
  /** A silence has begun or ended, or a service has other ports. */
  onChange: (() => void) | undefined;
  /** Both by resource. */
  private readonly runs = new Map<string, Run>();
  private readonly failures = new Map<string, number>();

  constructor(private readonly context: DaemonContext) {
    context.handle.reviews.add(this.review);
  }

  stop(): void {
    this.context.handle.reviews.delete(this.review);
    this.runs.clear();
  }

  /** Why the addresses of groups with `everywhere` are better on another node, by the first of them. */
  obstacles(): readonly { readonly resource: string; readonly reason: string }[] {
    const model = this.context.model();
    return [...this.runs.values()].flatMap(({ group, silence: reason }) =>
      reason === undefined || !runsEverywhere(model, group)
        ? []
        : { resource: model.groups.find(({ key }) => key === group)?.resources[0]?.name ?? "", reason },
    );
  }

  private readonly review: Review = async (result, { resource, action, withinMs, checkNow }) => {
    const { machine, model, log } = this.context;
    const group = groupOfMember(model(), resource);
    if (action === "stop") this.runs.delete(resource);
    if (group === undefined || !result.ok || result.state !== "running" || result.pausedBy !== undefined)
      return result;
    const run: Run = this.runs.get(resource) ?? {
      group,
      resource,
      startLimitMs: withinMs,
      checkNow,
      hang: new Hang(),
    };
    this.runs.set(resource, run);
    run.hasProcess = result.pid !== undefined;
    if (run.isFollowed !== true) {
      run.isFollowed = true;
      void this.follow(run)
        .catch((error: unknown) =>
          log.error("daemon.service.failed", { service: "reachability", reason: errorText(error) }),
        )
        .finally(() => (run.isFollowed = false));
    }
    if (action !== "status") return result;
    const pid = isProbed(group, model()) ? result.pid : undefined;
    const reason =
      run.hasFailed === true ? run.silence : pid && (await run.hang.look(machine, pid, this.portsOf(run)));
    return reason ? { ...result, state: "failed", reason } : result;
  };

  private portsOf({ group, resource }: Run): readonly string[] {
    return knownPortsOf(this.context).of(group)?.of?.[resource] ?? [];
  }

  /** Returns when a port answers, or the run has ended. */
  private async follow(run: Run): Promise<void> {
    const { clock } = this.context.machine;
    let [sinceMs, pauseMs]: [number, number] = [Infinity, LOOK_MS.first];
    for (; this.runs.get(run.resource) === run; pauseMs = Math.min(1.5 * pauseMs, LOOK_MS.longest)) {
      const found = await this.look(run);
      sinceMs = typeof found === "string" ? Infinity : Math.min(sinceMs, clock.nowMs());
      const forMs = clock.nowMs() - sinceMs;
      const patienceMs = typeof found === "string" ? Infinity : await this.patienceMs(run, found);
      const silence = `${run.resource} does not answer on ${this.portsOf(run).join(", ")}, as it used to`;
      this.note(run, forMs >= PATIENCE_MS.lost / 3 ? silence : undefined, forMs >= patienceMs);
      if (found === "answers") return void (run.answeredAtMs = clock.wallMs());
      await pause(background(clock), pauseMs);
    }
  }

  /** Returns what the service has if it is silent. `waits`: the group is not started here, or is left to an operator. */
  private async look(run: Run): Promise<Share | "waits" | "answers"> {
    const { machine, model, handle } = this.context;
    const [{ group, resource }, known] = [run, this.portsOf(run)];
    if (known.length === 0 || addressesOf(group, model()).length === 0) return "answers";
    const own = model().nodeAddresses?.[model().self] ?? [];
    const [address] = runsEverywhere(model(), group) ? own : addressesOf(group, model());
    const port = known.find((one) => one.endsWith("/tcp"));
    // The cheap look of a cluster at rest.
    if (address && port && run.answeredAtMs !== undefined && run.silence === undefined)
      if ((await machine.sockets.probe(address, Number.parseInt(port))) === "open") return "answers";

    const { self, policy } = handle.status();
    const view = policy.groups.find(({ key }) => key === group);
    const here =
      policy.groups.find(({ copyOf, owner }) => copyOf === everywhereOf(group) && owner === self) ?? view;
    const { maintenance = [], modes = {} } = policy.record ?? {};
    const isLeft = maintenance === "cluster" || maintenance.includes(group) || modes[self] === "maintenance";
    if (view === undefined || here?.owner !== self || here.state !== "started" || isLeft) return "waits";
    const serves = view.owner === self && view.state === "started";
    const open = await openPortsOf(view, serves ? addressesOf(group, model()) : own, known, this.context);
    const share = open.services.get(resource);
    if (share !== undefined && isSilent(share, known, open.missing)) return share;
    if (open.missing.length > 0) this.onChange?.();
    return "answers";
  }

  private note(run: Run, silence: string | undefined, hasFailed: boolean): void {
    const [isOther, isNewFailure] = [run.silence !== silence, hasFailed && run.hasFailed !== true];
    Object.assign(run, { silence, hasFailed });
    if (isOther) this.onChange?.();
    if (!isNewFailure) return;
    if (run.answeredAtMs === undefined)
      this.failures.set(run.resource, (this.failures.get(run.resource) ?? 0) + 1);
    run.checkNow();
  }

  private async patienceMs(run: Run, { service, sockets }: Share): Promise<number> {
    const [{ resource, answeredAtMs }, known] = [run, this.portsOf(run)];
    const isOnLoopback = sockets.some(({ port, protocol }) => known.includes(`${port}/${protocol}`));
    if (answeredAtMs !== undefined && !(await isLoadedSince(service, answeredAtMs, this.context)))
      return PATIENCE_MS.lost;
    if (SERVICE_AGENTS.includes(service.name) || isOnLoopback) return PATIENCE_MS.settled;
    const usualMs =
      run.hasProcess && sockets.length === 0 ? PATIENCE_MS.withoutSockets : PATIENCE_MS.starting;
    return Math.max(usualMs, run.startLimitMs) * 2 ** (this.failures.get(resource) ?? 0);
  }
}
