// The daemon's part in `systole drill`: starts a drill now or at a planned time, and lists the reports.
import { errorText } from "@systole/core/errors";
import type { Store } from "@systole/core/ports";
import * as v from "valibot";
import {
  askThrough,
  background,
  type Cancel,
  checked,
  type DrillOrder,
  every,
  type Job,
  JobClient,
  momentText,
  oncePerDaemon,
  randomUuid,
  readStored,
  refusal,
  secretNames,
  statusDocument,
  storeIn,
  writeStored,
} from "@systole/daemon/internal/host";
import { type DaemonContext, type Service, STORED } from "@systole/daemon/internal";
import { DrillRequest, planDrill } from "./drill-plan.js";
import { keepReport, readReports, type DrillReport } from "./drill-report.js";

/** The time of day is polled, because it may be set meanwhile. */
const POLL_MS = 1000;
/** A drill that is later than this is refused: it would come at a time that the operator did not choose. */
const MAX_LATE_MS = 5 * 60_000;

const Planned = v.object({ request: DrillRequest, atMs: v.number() });
type Planned = v.InferOutput<typeof Planned>;

export const DrillInput = v.variant("action", [
  v.object({ action: v.picklist(["list", "cancel"]) }),
  v.object({ action: v.literal("start"), request: DrillRequest }),
  v.object({ action: v.literal("plan"), planned: Planned }),
]);
export type DrillInput = v.InferOutput<typeof DrillInput>;

export interface DrillAnswer {
  readonly job?: Job;
  readonly planned?: Planned | undefined;
  readonly reports?: readonly DrillReport[];
}

/** One for each daemon. */
export const schedulerOf = oncePerDaemon(async (context) => {
  const scheduler = new DrillScheduler(context, storeIn(context.machine.files, context.directories.state));
  void context.handle.done.then(() => scheduler.stop());
  // A damaged plan must not keep other drills from running.
  await scheduler.start().catch((error: unknown) => {
    context.log.error("daemon.service.failed", { service: "drill", reason: errorText(error) });
  });
  return scheduler;
});

export const drillService: Service<DrillInput> = {
  input: DrillInput,
  forReaders: ({ action }) => action === "list",
  answer: async (input, context) => (await schedulerOf(context)).answer(input, context.from),
};

/** Keeps the one planned drill of this node, which takes the lock only when its time has come. */
export class DrillScheduler {
  private planned: Planned | undefined;
  private endWaiting: Cancel | undefined;

  constructor(
    private readonly context: DaemonContext,
    private readonly store: Store,
  ) {}

  async start(): Promise<void> {
    this.schedule(await readStored(this.store, STORED.plannedDrill, Planned));
  }

  stop(): void {
    this.endWaiting?.();
  }

  async answer(input: DrillInput, from: string): Promise<DrillAnswer> {
    const { planned, context } = this;
    switch (input.action) {
      case "list": {
        const reports =
          from === context.model().self
            ? await readReports(this.context.machine.files, context.directories.state)
            : [];
        // Readers must not see a password in the URL.
        return {
          reports,
          planned: planned && { ...planned, request: { ...planned.request, url: undefined } },
        };
      }
      case "start":
        return { job: await this.begin(input.request) };
      case "cancel":
        await this.cancel();
        return { planned };
      case "plan":
        if (planned !== undefined)
          throw refusal(
            `a drill is already planned for ${momentText(planned.atMs)}; \`systole drill --cancel\` removes it`,
          );
        // Throws now if the drill would be refused at its time.
        this.orderOf(input.planned.request);
        await writeStored(this.store, STORED.plannedDrill, input.planned);
        this.schedule(input.planned);
        return {};
    }
  }

  private orderOf(request: DrillRequest, ports?: readonly string[]): DrillOrder {
    const { machine, model, handle } = this.context;
    // The worker compares the names with those of the status and the journal, which are masked.
    const [asked, planned, status] = secretNames(machine).masked([
      request,
      model(),
      statusDocument(handle.status()),
    ] as const);
    return planDrill(asked, planned, status, ports);
  }

  /** Where the services of the group listen, as its node has found out for the probes of its address. */
  private async portsOf({ owner, group }: DrillOrder): Promise<readonly string[]> {
    const answer = await this.context.call(owner, "reachability", { ask: "verdict", group });
    const verdict = checked(answer, v.object({ ports: v.array(v.string()) }));
    return verdict.ok ? verdict.value.ports : [];
  }

  private async begin(request: DrillRequest): Promise<Job> {
    const ports = request.url === undefined ? await this.portsOf(this.orderOf(request)) : [];
    const order = this.orderOf(request, ports);
    const start = { order, by: this.context.model().self, node: order.observer, ignore: request.ignore };
    const begun = await new JobClient(
      this.context.machine,
      askThrough(this.context.machine, this.context.directories.run),
    ).begin(start);
    if (typeof begun === "string") throw refusal(begun);
    return begun;
  }

  private async cancel(): Promise<void> {
    await this.store.remove(STORED.plannedDrill);
    this.schedule(undefined);
  }

  private schedule(planned: Planned | undefined): void {
    this.stop();
    this.planned = planned;
    if (planned === undefined) return;
    this.endWaiting = every(background(this.context.machine.clock), POLL_MS, () => {
      if (this.context.machine.clock.wallMs() >= planned.atMs) void this.beginPlanned(planned);
    });
  }

  /** Never rejects. */
  private async beginPlanned({ request, atMs }: Planned): Promise<void> {
    this.stop();
    try {
      await this.cancel();
      if (this.context.machine.clock.wallMs() - atMs > MAX_LATE_MS)
        throw refusal("the daemon did not run at the planned time");
      await this.begin(request);
    } catch (error) {
      const drill = {
        id: randomUuid(this.context.machine.system),
        beganAt: new Date(atMs).toISOString(),
        fault: request.fault,
      };
      const outcome = { group: request.name, result: "refused", problem: errorText(error) } as const;
      await keepReport({ schemaVersion: 1, ...drill, ...outcome, steps: [] }, this.context);
    }
  }
}
