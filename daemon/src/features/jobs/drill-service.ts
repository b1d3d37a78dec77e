// The daemon's part in `systole drill`: starts a drill now or at a planned time, and lists the reports.
import { randomUUID } from "node:crypto";
import { errorText } from "@systole/core/errors";
import { FileStore } from "@systole/core/node";
import * as v from "valibot";
import type { DaemonContext, Service } from "../../node/peers/service.js";
import { statusDocument } from "../../node/status/status-document.js";
import { DrillRequest, planDrill } from "./drill-plan.js";
import { keepReport, momentText, readReports, type DrillReport } from "./drill-report.js";
import type { DrillOrder, Job } from "./job.js";
import { JobClient, refusal } from "./job-client.js";
import { STORED } from "./stored-names.js";
import { oncePerDaemon, readStored, writeStored } from "./worker-process.js";

/** The time of day is read again and again, because it may be set meanwhile. */
const LOOK_EVERY_MS = 1000;
/** A drill that could not begin by then is left out: it would come at a time that the operator did not choose. */
const MAX_LATE_MS = 5 * 60_000;

const Planned = v.object({ request: DrillRequest, atMs: v.number() });
type Planned = v.InferOutput<typeof Planned>;

const Input = v.variant("action", [
  v.object({ action: v.picklist(["list", "cancel"]) }),
  v.object({ action: v.literal("start"), request: DrillRequest }),
  v.object({ action: v.literal("plan"), planned: Planned }),
]);
export type DrillInput = v.InferOutput<typeof Input>;

export interface DrillAnswer {
  readonly job?: Job;
  readonly planned?: Planned | undefined;
  readonly reports?: readonly DrillReport[];
}

export const drillService: Service<DrillInput> = {
  input: Input,
  forReaders: ({ action }) => action === "list",
  async answer(input, context): Promise<DrillAnswer> {
    const planner = await plannerOf(context);
    const { planned } = planner;
    switch (input.action) {
      case "list": {
        const reports =
          context.from === context.model().self ? await readReports(context.directories.state) : [];
        // Readers must not see a password in the URL.
        return {
          reports,
          planned: planned && { ...planned, request: { ...planned.request, url: undefined } },
        };
      }
      case "start":
        return { job: await start(input.request, context) };
      case "cancel":
        await planner.set(undefined);
        return { planned };
      case "plan":
        if (planned !== undefined)
          throw refusal(
            `a drill is already planned for ${momentText(planned.atMs)}; \`systole drill --cancel\` removes it`,
          );
        // Refuses now what would be refused then.
        orderOf(input.planned.request, context);
        await planner.set(input.planned);
        return {};
    }
  },
};

function orderOf(request: DrillRequest, { model, handle }: DaemonContext): DrillOrder {
  return planDrill(request, model(), statusDocument(handle.status()));
}

async function start(request: DrillRequest, context: DaemonContext): Promise<Job> {
  const order = orderOf(request, context);
  const jobs = JobClient.at(context.directories.run);
  const begun = await jobs.begin({
    order,
    by: context.model().self,
    node: order.observer,
    ignore: request.ignore,
  });
  if (typeof begun === "string") throw refusal(begun);
  return begun;
}

export const plannerOf = oncePerDaemon(async (context) => {
  const store = new FileStore(context.directories.state);
  return new Planner(context, store, await readStored(store, STORED.plannedDrill, Planned));
});

/** Keeps the one planned drill of this node. It takes the lock only when its time has come. */
class Planner {
  private timer: NodeJS.Timeout | undefined;

  constructor(
    private readonly context: DaemonContext,
    private readonly store: FileStore,
    public planned: Planned | undefined,
  ) {
    void context.handle.done.then(() => this.stop());
    this.watch();
  }

  stop(): void {
    clearInterval(this.timer);
  }

  async set(planned: Planned | undefined): Promise<void> {
    if (planned === undefined) await this.store.remove(STORED.plannedDrill);
    else await writeStored(this.store, STORED.plannedDrill, planned);
    this.planned = planned;
    this.watch();
  }

  private watch(): void {
    const { planned } = this;
    this.stop();
    if (planned === undefined) return;
    this.timer = setInterval(() => {
      if (Date.now() >= planned.atMs) void this.begin(planned);
    }, LOOK_EVERY_MS).unref();
  }

  /** Never rejects. */
  private async begin({ request, atMs }: Planned): Promise<void> {
    this.stop();
    try {
      await this.set(undefined);
      if (Date.now() - atMs > MAX_LATE_MS) throw refusal("the daemon did not run at the planned time");
      await start(request, this.context);
    } catch (error) {
      const about = {
        id: randomUUID(),
        beganAt: new Date(atMs).toISOString(),
        fault: request.fault,
        group: request.name,
      };
      await keepReport(
        { schemaVersion: 1, ...about, result: "refused", problem: errorText(error), steps: [] },
        this.context,
      );
    }
  }
}
