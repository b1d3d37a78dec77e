// Carries out the engine's effects for a node in a function, after the turn that caused them is saved: agents, fence devices, quorums and notifiers,
// as on a machine. Each result is reported together with the generation of the node that requested it.
import { DEFAULT_FENCING_RULES, type EngineEffect, type EngineInput } from "../../engine/index.js";
import { type EngineEvent, type FenceResult, Notifier } from "../../ports/index.js";
import { Operations, stopAllResources } from "../agent-operations.js";
import type { ClusterModel } from "../cluster-model.js";
import type { ComposedPlugins } from "../compose-plugins.js";
import { EventLog } from "../event-log.js";
import { fencingBy } from "../fencing/fencing-config.js";
import { Fencing, SelfFencing } from "../fencing/fencing.js";
import { fenceDevicesOf, quorumsOf, resourcesOf } from "../node-parts.js";
import type { ClusterHost } from "../node-services.js";
import { QueueInMemory, recipientOf } from "../notifications.js";
import { Quorums } from "../quorums.js";

interface FunctionEffectsInit {
  readonly model: ClusterModel;
  readonly host: ClusterHost;
  readonly composed: ComposedPlugins;
  /** Called with each result, and with the generation that requested it. Must not reject. */
  readonly done: (input: EngineInput, life: number) => Promise<void>;
}

/** An operation, a fence or a question that is running. */
interface Begun {
  readonly kind: "agent" | "fence" | "quorum";
  readonly id: number;
  readonly life: number;
  readonly end: () => void;
}

export class FunctionEffects {
  private readonly operations: Operations;
  private readonly fencing: Fencing;
  private readonly selfFencing: SelfFencing;
  private readonly quorums: Quorums;
  private readonly notifications: QueueInMemory;
  private readonly events: EventLog;
  /** Running work by a number of its own, because the engine's ids start again after each restart. */
  private readonly begun = new Map<number, Begun>();
  private lastBegun = 0;
  private readonly working = new Set<Promise<unknown>>();

  constructor(private readonly init: FunctionEffectsInit) {
    const { model, composed, host } = init;
    const { clock, logger: log } = host;
    this.events = new EventLog(log, clock);
    this.operations = new Operations({
      node: model.self,
      clock,
      resources: resourcesOf(model, composed),
      report: (begun, result) => this.report(begun, (id) => ({ kind: "agent.reported", id, result })),
    });
    this.quorums = new Quorums({
      clock,
      quorums: quorumsOf(model, composed),
      deadMs: model.timings.deadMs,
      report: (begun, answers) => this.report(begun, (id) => ({ kind: "quorum.reported", id, answers })),
    });
    // No hooks, because a function cannot run programs, and no history, because no command can ask for it.
    const { self } = model;
    const config = model.fencing ?? fencingBy(model.providers.fenceDevices ?? [], DEFAULT_FENCING_RULES);
    const devices = fenceDevicesOf(model, composed);
    const event = (told: EngineEvent): void => this.emit(told);
    const report = (begun: number, result: FenceResult, how: string): void =>
      this.report(begun, (id) => ({ kind: "fence.reported", id, result, how }));
    this.fencing = new Fencing({ self, clock, config, devices, event, report });
    const { action, timeoutMs } = config;
    this.selfFencing = new SelfFencing({ self, clock, devices, action, timeoutMs, event });
    this.notifications = new QueueInMemory(model.self, host.clock, host.logger);
    this.notifications.open(
      (model.providers.notifiers ?? []).map((name) =>
        recipientOf(name, composed.get(Notifier, name), host.clock),
      ),
    );
  }

  /** Some work has not ended, or its result was not reported. */
  get busy(): boolean {
    return this.working.size > 0;
  }

  async settled(): Promise<void> {
    while (this.busy) await Promise.all(this.working);
  }

  /** `life`: generation of the node that requests the effect. */
  perform(effect: EngineEffect, life: number): void {
    switch (effect.kind) {
      case "agent.run":
        return this.operations.run(this.begin("agent", effect.id, life), effect);
      case "agent.cancel":
        // Operations of other instances end by themselves.
        for (const [number, { kind, id, life: of }] of this.begun)
          if (kind === "agent" && id === effect.id && of === life) this.operations.cancel(number);
        return;
      case "fence.request":
        return this.fencing.request(
          this.begin("fence", effect.id, life),
          effect.node,
          effect.why ?? "the policy asked for it",
          effect,
        );
      case "quorum.ask":
        return this.quorums.ask(this.begin("quorum", effect.id, life), effect.question);
      case "quorum.check":
        return this.quorums.checkOutside(this.begin("quorum", effect.id, life));
      case "witness.call":
        return this.work(
          this.quorums.witnesses
            .call(effect.witness, effect.call)
            .then((answer) => this.init.done({ kind: "witness.answered", id: effect.id, answer }, life)),
        );
      case "event":
        return this.emit(effect.event);
      case "halt":
        this.init.host.logger.error("engine.invariant-failed", { violations: effect.violations });
        return this.work(stopAllResources(this.init.model, this.operations, this.init.host.logger));
      case "frame.send":
      case "state.persist":
      case "nodes.persist":
      case "left":
        // These are part of the saved state.
        return;
      case "watchdog.feed":
      case "watchdog.reset":
      case "mailbox.clear":
        // A function has no watchdog.
        return;
      case "happened":
      case "operator.answered":
        // A function has no companions, and operators send their requests to daemons.
        return;
    }
  }

  emit(event: EngineEvent): void {
    this.selfFencing.hear(event);
    this.events.write(event);
    this.notifications.add(event);
    if ((this.init.model.providers.notifiers ?? []).length > 0) this.work(this.notifications.emptied());
  }

  private begin(kind: Begun["kind"], id: number, life: number): number {
    const number = (this.lastBegun += 1);
    this.work(new Promise<void>((end) => this.begun.set(number, { kind, id, life, end })));
    return number;
  }

  private report(number: number, inputOf: (id: number) => EngineInput): void {
    const begun = this.begun.get(number);
    if (begun === undefined) return;
    this.begun.delete(number);
    this.work(this.init.done(inputOf(begun.id), begun.life));
    begun.end();
  }

  private work(promise: Promise<void>): void {
    const watched = promise.finally(() => this.working.delete(watched));
    this.working.add(watched);
  }
}
