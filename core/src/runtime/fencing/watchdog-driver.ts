// Connects the engine with the host's watchdog and with the mailboxes of fence devices. Makes no decisions.
import { type EngineInput, LIMITS } from "../../engine/index.js";
import {
  type Clock,
  type Mailbox,
  type MailboxContent,
  pause,
  type WatchdogRules,
  type WatchdogState,
  withoutSecrets,
} from "../../ports/index.js";
import type { ClusterModel } from "../cluster-model.js";
import type { WatchdogEffect } from "../engine-driver.js";
import { reasonOf } from "../plugin-call.js";
import type { NamedFenceDevice } from "./fence-devices.js";
import { defaultWatchdogMs } from "./fencing-config.js";

/** The watchdog of a host. Must not throw or wait. */
export interface WatchdogDevice {
  /** Opens the device with this timeout, if it is not open. */
  feed(timeoutMs: number): WatchdogState;
  /** Ends this machine at once. */
  reset(action: "off" | "reset"): void;
}

/** Undefined: no fence ends in the watchdog. */
export function watchdogRulesOf(
  { fencing, timings }: ClusterModel,
  devices: readonly NamedFenceDevice[],
): WatchdogRules | undefined {
  const [byQuorum, byMailbox] = [
    fencing?.byWatchdog === true,
    devices.some(({ device }) => device.mailbox !== undefined),
  ];
  const timeoutMs = fencing?.watchdogMs ?? defaultWatchdogMs(timings.deadMs);
  return byQuorum || byMailbox ? { timeoutMs, byQuorum, byMailbox } : undefined;
}

interface WatchdogDriverInit {
  readonly model: ClusterModel;
  readonly rules: WatchdogRules;
  readonly clock: Clock;
  /** Undefined: this host has none. */
  readonly device: WatchdogDevice | undefined;
  readonly mailboxes: readonly Mailbox[];
  readonly input: (input: EngineInput) => void;
}

export class WatchdogDriver {
  private readonly ended = new AbortController();
  private reported = "";
  private mustClear = false;

  /** Undefined: no fence ends in the watchdog. */
  static of(
    model: ClusterModel,
    devices: readonly NamedFenceDevice[],
    { clock, watchdog: device }: { readonly clock: Clock; readonly watchdog?: WatchdogDevice },
    input: WatchdogDriverInit["input"],
  ): WatchdogDriver | undefined {
    const rules = watchdogRulesOf(model, devices);
    const mailboxes = devices.flatMap((one) => one.device.mailbox ?? []);
    return rules && new WatchdogDriver({ model, rules, clock, device, mailboxes, input });
  }

  private constructor(private readonly init: WatchdogDriverInit) {}

  start(): void {
    if (this.init.mailboxes.length > 0) void this.readMailboxes();
  }

  close(): void {
    this.ended.abort();
  }

  perform(effect: WatchdogEffect): void {
    const { device, rules, input } = this.init;
    if (effect.kind === "mailbox.clear") return void (this.mustClear = true);
    if (effect.kind === "watchdog.reset") return device?.reset(effect.action);
    const state = device?.feed(rules.timeoutMs) ?? { armed: false, reason: "this host has none" };
    if (JSON.stringify(state) === this.reported) return;
    this.reported = JSON.stringify(state);
    input({ kind: "watchdog.reported", state });
  }

  private async readMailboxes(): Promise<void> {
    const { model, clock, mailboxes, input } = this.init;
    const { signal } = this.ended;
    const everyMs = Math.min(LIMITS.feedEveryMs, model.timings.deadMs / 4);
    while (!signal.aborted) {
      const beganMs = clock.nowMs();
      const contents = await Promise.all(mailboxes.map((mailbox) => this.read(mailbox)));
      const content =
        contents.find(({ kind }) => kind === "fence") ?? contents.find(({ kind }) => kind !== "empty");
      this.mustClear = false;
      input({ kind: "mailbox.read", content: content ?? { kind: "empty" }, tookMs: clock.nowMs() - beganMs });
      // One that fails is asked for again after the next read.
      if (this.mustClear)
        await Promise.allSettled(mailboxes.map(async (mailbox) => mailbox.clear(model.self, signal)));
      await pause(clock, Math.max(1, beganMs + everyMs - clock.nowMs()), signal);
    }
  }

  private async read(mailbox: Mailbox): Promise<MailboxContent> {
    try {
      return await mailbox.read(this.init.model.self, this.ended.signal);
    } catch (error) {
      return { kind: "unreadable", reason: withoutSecrets(reasonOf(error)) };
    }
  }
}
