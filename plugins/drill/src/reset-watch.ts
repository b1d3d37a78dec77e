// Finds out whether and when a drill's fault resets the owner's machine. The worker writes signs of life to the disk, and its successor reads the last.
import { durationText } from "@systole/core/durations";
import * as v from "valibot";
import {
  type DrillOrder,
  noteDrill,
  readStored,
  type Reset,
  type WatchdogDrill,
  writeStored,
} from "@systole/daemon/internal/host";
import { STORED, type Worker } from "@systole/daemon/internal";

const SIGN_EVERY_MS = 200;

/** `isOverdue`: the machine has outlived the time in which its watchdog had to reset it. */
const SignOfLife = v.object({
  job: v.string(),
  bootId: v.string(),
  afterMs: v.number(),
  isOverdue: v.boolean(),
});

export class ResetWatch {
  private readonly beganMs: number;
  private drill: WatchdogDrill | undefined;

  /** Made just before the fault is announced. */
  constructor(
    private readonly worker: Worker,
    private readonly order: DrillOrder,
  ) {
    this.beganMs = worker.jobs.clock.nowMs();
  }

  /** Called before the fault, while the daemon can still name its device. */
  async prepare(): Promise<void> {
    const { host, jobs } = this.worker;
    if (this.order.watchdog?.resetMs === undefined) return;
    const own = (await this.worker.status()).nodes.find(({ name }) => name === host.node);
    this.drill = { driver: own?.watchdog?.driver, time: new Date(jobs.clock.wallMs()).toISOString() };
    if (this.order.watchdog.isAlone === true)
      await noteDrill(host.machine.files, host.place.stateDir, {
        ...this.drill,
        endedBoot: await host.bootId(),
      });
  }

  /** Lets the fault last. It ends early if the watchdog fails, because the peers would soon start groups that still run here. */
  async wait(): Promise<void> {
    const { host, jobs, job } = this.worker;
    const { faultMs, watchdog } = this.order;
    if (watchdog === undefined) return jobs.pause(faultMs);
    const endMs = jobs.clock.nowMs() + (watchdog.resetMs ?? faultMs);
    const bootId = await host.bootId();
    for (;;) {
      const nowMs = jobs.clock.nowMs();
      const isOverdue = nowMs >= endMs && watchdog.resetMs !== undefined;
      const sign = { job: job.id, bootId, afterMs: Math.round(nowMs - this.beganMs), isOverdue };
      await writeStored(host.store, STORED.signOfLife, sign);
      if (isOverdue) await noteDrill(host.machine.files, host.place.stateDir, this.drill);
      if (nowMs >= endMs) return;
      await jobs.pause(SIGN_EVERY_MS);
    }
  }

  /** Nothing if the fault has not begun. */
  async outcome(): Promise<{ readonly reset?: Reset; readonly problem?: string }> {
    const { host, job } = this.worker;
    const { watchdog } = this.order;
    const sign = watchdog && (await readStored(host.store, STORED.signOfLife, SignOfLife));
    const hasBegun = sign?.job === job.id;
    const happened = hasBegun && sign.bootId !== (await host.bootId());
    const wasInterrupted = !happened && !(hasBegun && sign.isOverdue);
    if (wasInterrupted && watchdog?.isAlone === true && watchdog.resetMs !== undefined)
      await noteDrill(host.machine.files, host.place.stateDir, undefined);
    if (!hasBegun) return {};
    const reset = { happened, ...(happened && { afterMs: sign.afterMs }) };
    if (watchdog?.resetMs === undefined || (happened && !sign.isOverdue)) return { reset };
    const problem = sign.isOverdue
      ? `its watchdog did not reset it within ${durationText(watchdog.resetMs)}, so the drill ended the fault. The node does not count on that device any more; see docs/guides/fencing.md`
      : "the drill was interrupted before the watchdog had reset the machine; try again";
    return { reset, problem };
  }
}
