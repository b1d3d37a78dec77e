// Keeps the forecast of the status: the groups that would not be served if any one node or witness were lost. It is computed when a status asks for
// it and the cluster has changed. A large cluster takes too long for that, so there the status gets the last one, and the next is made in slices.
import { type Forecaster, type GroupForecast, type Loss, REPORT_PREFIX } from "@systole/core";
import type { Clock } from "@systole/core/ports";
import type { Forecast, Risk } from "./forecast.js";

/** @limit Commands: Groups times the square of the nodes, up to which a status waits for its forecast. The status shows the last one, which may be some seconds old. */
const MAX_AT_ONCE = 300;
const SLICE_MS = 4;
/** The pause after each slice, which leaves the processor to a failover. */
const PAUSE_MS = 16;

type Work<Result> = Generator<number, Result, undefined>;

export class ForecastWatch {
  /** By peer: why the last tests of its fence devices have failed. */
  readonly fenceFailures = new Map<string, string>();
  private last: { readonly basis: string; readonly forecast: readonly Forecast[] } | undefined;
  private isWorking = false;

  constructor(
    private readonly cluster: {
      forecaster(fenceFailures: ReadonlyMap<string, string>): Forecaster | undefined;
    },
    private readonly clock: Pick<Clock, "nowMs" | "wakeAt">,
  ) {}

  /** Undefined: the policy cannot tell, or the first one is not finished. */
  current(): readonly Forecast[] | undefined {
    if (this.isWorking) return this.last?.forecast;
    const forecaster = this.cluster.forecaster(this.fenceFailures);
    if (forecaster === undefined) return undefined;
    // The reports of copies change with every commit.
    const basis = JSON.stringify(forecaster.basis(), (key, value: unknown) =>
      key.startsWith(REPORT_PREFIX) ? undefined : value,
    );
    if (basis === this.last?.basis) return this.last.forecast;
    const work = this.renew(forecaster, basis);
    if (forecaster.served.size * forecaster.names.length ** 2 <= MAX_AT_ONCE) Array.from(work);
    else void this.inSlices(work, PAUSE_MS).catch(() => (this.last = undefined));
    return this.last?.forecast;
  }

  /** For a command: asks about the cluster as it is now. Undefined: the policy cannot tell. */
  asker(): { after(losses: readonly Loss[]): Promise<readonly GroupForecast[]> } | undefined {
    const forecaster = this.cluster.forecaster(this.fenceFailures);
    return forecaster && { after: (losses) => this.inSlices(forecaster.after(losses), 1) };
  }

  private *renew(forecaster: Forecaster, basis: string): Work<void> {
    const served = [...forecaster.served].filter(([, nodes]) => nodes.length > 0);
    const risksOf = new Map(served.map(([group]) => [group, [] as Risk[]]));
    this.isWorking = true;
    try {
      for (const name of forecaster.names)
        for (const { group, hindrance, mayLose } of yield* forecaster.after([{ how: "lost", name }]))
          if (hindrance !== undefined) risksOf.get(group)?.push({ without: name, ...hindrance, mayLose });
    } finally {
      this.isWorking = false;
    }
    this.last = {
      basis,
      forecast: [...risksOf].map(([group, risks]) => ({ group, isSafe: risks.length === 0, risks })),
    };
  }

  private async inSlices<Result>(work: Work<Result>, pauseMs: number): Promise<Result> {
    const { clock } = this;
    for (let untilMs = clock.nowMs() + SLICE_MS; ;) {
      const next = work.next();
      if (next.done === true) return next.value;
      if (clock.nowMs() < untilMs) continue;
      await new Promise<void>((resolve) => void clock.wakeAt(clock.nowMs() + pauseMs, resolve));
      untilMs = clock.nowMs() + SLICE_MS;
    }
  }
}
