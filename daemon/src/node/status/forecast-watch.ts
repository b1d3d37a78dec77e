// Keeps the forecast of the status: the groups that would not be served if any one node or witness were lost. It is computed when a status asks for
// it and the cluster has changed. A large cluster takes too long for that, so there it is made in slices.
import {
  type Cluster,
  type Forecaster,
  type GroupForecast,
  type Loss,
  REPORT_PREFIX,
  type LocalView,
} from "@systole/core";
import type { Clock } from "@systole/core/ports";
import type { Forecast, Risk } from "./forecast.js";

/** @limit Commands: Time for which a status waits for the forecast of a large cluster that has changed. The status has none, and a later one shows it. */
const WAIT_MS = 200;
/** Groups times the square of the nodes, up to which a forecast is made in one piece. */
const MAX_AT_ONCE = 300;
const SLICE_MS = 4;
/** The pause after each slice, which leaves the processor to a failover. */
const PAUSE_MS = 16;

type Work<Result> = Generator<number, Result, undefined>;

interface Made {
  readonly basis: string;
  readonly forecast: readonly Forecast[];
}

export class ForecastWatch {
  /** By peer: why the last tests of its fence devices have failed. */
  readonly fenceFailures = new Map<string, string>();
  /** The last two, the later first: one with the local views of the peers and one without may be wanted in turns. */
  private made: readonly Made[] = [];
  private working: Promise<unknown> | undefined;

  constructor(
    private readonly cluster: Pick<Cluster, "forecaster">,
    private readonly clock: Pick<Clock, "nowMs" | "wakeAt">,
  ) {}

  /** Undefined: the policy cannot tell. */
  forecaster(told: readonly LocalView[] = []): Forecaster | undefined {
    return this.cluster.forecaster(this.fenceFailures, told);
  }

  /** By what this node knows itself. In a large cluster it is the last one, until the next is finished. */
  latest(): readonly Forecast[] | undefined {
    if (this.working !== undefined) return this.made[0]?.forecast;
    const forecaster = this.forecaster();
    return forecaster && (this.finished(forecaster) ?? this.made[0]?.forecast);
  }

  /** Undefined: it is not finished in time. */
  async current(forecaster: Forecaster): Promise<readonly Forecast[] | undefined> {
    const forecast = this.finished(forecaster);
    if (forecast !== undefined) return forecast;
    await Promise.race([this.working, this.pause(WAIT_MS)]);
    return this.finished(forecaster);
  }

  /** For a command. */
  after(forecaster: Forecaster, losses: readonly Loss[]): Promise<readonly GroupForecast[]> {
    return this.inSlices(forecaster.after(losses), 1);
  }

  /** Begins the forecast, unless it is known or another is being made. */
  private finished(forecaster: Forecaster): readonly Forecast[] | undefined {
    // The reports of copies change with every commit.
    const basis = JSON.stringify(forecaster.basis(), (key, value: unknown) =>
      key.startsWith(REPORT_PREFIX) ? undefined : value,
    );
    const known = (): Made | undefined => this.made.find((one) => one.basis === basis);
    if (known() === undefined && this.working === undefined) {
      const work = this.make(forecaster, basis);
      if (forecaster.served.size * forecaster.names.length ** 2 <= MAX_AT_ONCE) Array.from(work);
      else
        this.working = this.inSlices(work, PAUSE_MS)
          .catch(() => (this.made = []))
          .finally(() => (this.working = undefined));
    }
    return known()?.forecast;
  }

  private *make(forecaster: Forecaster, basis: string): Work<void> {
    const served = [...forecaster.served].filter(([, nodes]) => nodes.length > 0);
    const risksOf = new Map(served.map(([group]) => [group, [] as Risk[]]));
    const early = new Set<string>();
    for (const name of forecaster.names)
      for (const { group, blocker, mayLose, isEarly } of yield* forecaster.after([{ how: "lost", name }])) {
        if (blocker !== undefined) risksOf.get(group)?.push({ without: name, ...blocker, mayLose });
        if (isEarly) early.add(group);
      }
    const forecast = [...risksOf].map(([group, risks]) => ({
      group,
      isSafe: risks.length === 0,
      risks,
      ...(early.has(group) && { isEarly: true }),
    }));
    this.made = [{ basis, forecast }, ...this.made.slice(0, 1)];
  }

  private pause(ms: number): Promise<void> {
    return new Promise((resolve) => void this.clock.wakeAt(this.clock.nowMs() + ms, resolve));
  }

  private async inSlices<Result>(work: Work<Result>, pauseMs: number): Promise<Result> {
    const { clock } = this;
    for (let untilMs = clock.nowMs() + SLICE_MS; ;) {
      const next = work.next();
      if (next.done === true) return next.value;
      if (clock.nowMs() < untilMs) continue;
      await this.pause(pauseMs);
      untilMs = clock.nowMs() + SLICE_MS;
    }
  }
}
