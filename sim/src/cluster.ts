// A simulated cluster in one thread on a virtual clock: real engines exchange real frames, while the network, agents and fence devices take time and
// can be made to fail. One seed decides every random choice.
import type { Carrier } from "@systole/core";
import type { ClusterView, EngineInput } from "@systole/core/engine";
import type { NodeRequest, OperatorRequest, AgentAction, SelfObserved } from "@systole/core/ports";
import { SimulationLog } from "./observer.js";
import {
  type AgentTrouble,
  guardIsDue,
  performEffect,
  type SwitchBehaviour,
  removeAddresses,
  startGuard,
} from "./effects.js";
import { type ClusterPlan, SIM_LIMITS } from "./cluster-plan.js";
import { NO_IMPAIRMENT, type Frame, Network } from "./network.js";
import { SimNode } from "./node.js";
import { Random } from "./random.js";
import { Timeline } from "./timeline.js";
import { SharedDisk, SimWatchdog } from "./watchdog.js";

/** The name under which the network cuts nodes off from the users of the cluster. */
export const USERS = "users";

export class SimulatedCluster extends SimulationLog {
  /** Nodes that were started at least once. */
  readonly nodes = new Map<string, SimNode>();
  readonly network: Network;
  /** Faults of agents, by `node resource action`. */
  readonly failures = new Map<string, AgentTrouble>();
  /** How the power switch of each node behaves. Absent: it works. */
  readonly switches = new Map<string, SwitchBehaviour>();
  readonly disk = new SharedDisk(this);
  /** The nodes that were reset by their watchdogs or by themselves, in the order of time. */
  readonly resets: string[] = [];
  private readonly watchdogs = new Map<string, SimWatchdog>();
  /** The promotion score that an agent reports, by `node resource`. */
  readonly promotionScores = new Map<string, number>();
  /** Resources whose agents need notifications. */
  readonly notified = new Set<string>();
  /** The attribute that holds the promotion score, by resource. */
  readonly promotionAttributes = new Map<string, string>();
  /** How long an operation takes instead of `operationMs` or `lookMs`, by `node resource action`. */
  readonly durationsMs = new Map<string, number>();
  /** Addresses that a host outside the cluster uses. */
  readonly squatted = new Set<string>();
  /** Addresses for which a switch answers ARP, also when no machine has them. */
  readonly proxied = new Set<string>();
  /** The share of probes that are lost while heartbeats pass, from 0 to 1. */
  probeLoss = 0;
  /** How long an agent takes to start or stop a resource. */
  operationMs = 10;
  /** How long an agent takes for any other operation, such as a status. */
  lookMs = 1;
  /** How long the connections of an address last after a switchover. */
  drainMs = 700;
  private readonly timeline = new Timeline();
  private readonly randomSource: Random;
  private readonly inputs: DaemonInputs;
  private requestId = 0;

  constructor(
    readonly plan: ClusterPlan,
    seed: number,
  ) {
    super();
    this.randomSource = new Random(seed);
    this.inputs = new DaemonInputs(this, this.timeline, this.randomSource);
    this.network = new Network({
      timeline: this.timeline,
      random: this.randomSource,
      nowMs: () => this.nowMs,
      nodes: this.names,
      inOrder: plan.inOrder === true,
      dropsFragments: plan.dropsFragments === true,
      deliver: (to, carrier, frame) => this.inputs.deliver(to, carrier, frame),
    });
  }

  get names(): readonly string[] {
    return this.plan.nodes.map(({ name }) => name);
  }

  /** See `Network.cuts`. */
  get cuts(): Set<string> {
    return this.network.cuts;
  }

  get loss(): number {
    return this.network.impairment.loss;
  }

  set loss(loss: number) {
    this.network.impairment = { ...this.network.impairment, loss };
  }

  random(): number {
    return this.randomSource.next();
  }

  start(name: string): void {
    const plan = this.plan.nodes.find((one) => one.name === name);
    if (plan === undefined) throw new Error(`no node ${name}; there are ${this.names.join(", ")}`);
    const node = this.nodes.get(name) ?? new SimNode(plan);
    this.nodes.set(name, node);
    const continues = node.begin(this.randomSource.seed(), this.nowMs, this.plan.guardAfterMs);
    this.left.delete(name);
    this.watchdogs.get(name)?.resume();
    this.lived(node, continues ? "continues" : "begins");
    startGuard(this, node);
    this.offer(node, { kind: "tick" });
    if (this.plan.watchdog?.byMailbox === true) this.disk.beginReading(node);
  }

  watchdogOf(name: string): SimWatchdog {
    const watchdog = this.watchdogs.get(name) ?? new SimWatchdog(this, this.node(name));
    this.watchdogs.set(name, watchdog);
    return watchdog;
  }

  /**
   * Kills the daemon, as `kill -9` does: its resources keep running, and a daemon that starts soon goes on with them. With `losesPower` the machine
   * loses its power.
   */
  kill(name: string, losesPower = false): void {
    const node = this.node(name);
    // Nothing but its end can happen to a guest whose watchdog is paused with it.
    const resourcesToo = losesPower || this.watchdogs.get(name)?.isPaused() === true;
    const mayContinue = node.kill();
    this.watchdogs.get(name)?.close(resourcesToo);
    if (resourcesToo) {
      node.powered = false;
      node.running.clear();
      node.idle.clear();
    } else if (!mayContinue) removeAddresses(this.plan, node);
    this.lived(node, resourcesToo ? "power-off" : "killed");
  }

  /** Ends a resource, as if its program had crashed. */
  crash(name: string, resource = "nginx"): void {
    this.node(name).running.delete(resource);
  }

  /** Makes the whole machine stand still: daemon, agents and address guard. Users get no answer from it. */
  freeze(name: string): void {
    this.node(name).frozen = true;
    this.node(name).paused = true;
    this.watchdogs.get(name)?.pause();
  }

  /** Makes only the daemon stand still, as SIGSTOP does. Its resources keep running. */
  hang(name: string): void {
    this.node(name).frozen = true;
  }

  /** Ends `freeze` or `hang`. The daemon then handles the inputs that have arrived meanwhile. */
  thaw(name: string): void {
    const node = this.node(name);
    node.frozen = false;
    node.paused = false;
    this.watchdogs.get(name)?.resume();
    if (guardIsDue(this.plan, node, this.nowMs)) removeAddresses(this.plan, node);
    const inbox = node.takeInbox();
    this.inputs.step(node, { kind: "tick" });
    for (const run of inbox) run();
  }

  cut(left: string, right: string): void {
    this.network.cut(left, right);
  }

  /** Cuts a node off from its peers, ping nodes, witnesses and users, in both directions. */
  isolate(name: string): void {
    const probes = this.plan.nodes.flatMap(({ carriers }) =>
      carriers.flatMap(({ supports }) => supports.probe ?? []),
    );
    for (const other of new Set([
      ...this.names,
      ...probes,
      ...this.plan.quorums.keys(),
      ...(this.plan.ends ?? []),
      USERS,
    ]))
      if (other !== name) this.cut(name, other);
  }

  /** Ends all cuts and disturbances of the network. */
  heal(): void {
    this.network.cuts.clear();
    this.network.impairment = NO_IMPAIRMENT;
    this.probeLoss = 0;
  }

  /** Gives the engine a report of its host about itself. */
  observe(name: string, observed: SelfObserved): void {
    this.offer(this.node(name), { kind: "self.observed", observed });
  }

  request(name: string, kind: "standby" | "takeover", set: "all" | "local" | "foreign" = "all"): number {
    return this.ask(name, { kind, set });
  }

  /** `systole move GROUP [TO]` on `name`. */
  move(name: string, group: string, to?: string): number {
    return this.ask(name, { kind: "move", group, ...(to !== undefined && { to }) });
  }

  /** `systole restart RESOURCE` on `name`. */
  restart(name: string, resource: string): number {
    return this.ask(name, { kind: "restart", name: resource });
  }

  cleanup(name: string, of?: string): number {
    return this.ask(name, { kind: "cleanup", ...(of !== undefined && { name: of }) });
  }

  /** `systole fence NODE` or `systole fence confirm NODE` on `name`. */
  fenceBy(name: string, kind: "fence" | "fence-confirm", node: string): number {
    return this.ask(name, { kind, node });
  }

  stop(name: string): void {
    this.ask(name, { kind: "stop" });
  }

  /** Changes the node list on `name`, as `hb_addnode` and `hb_delnode` do. */
  edit(name: string, request: NodeRequest): number {
    const id = (this.requestId += 1);
    this.offer(this.node(name), { kind: "nodes.edit", id, request });
    return id;
  }

  /** Gives `name` a request of an operator. Returns its id, under which `answers` will contain the answer. */
  ask(name: string, request: OperatorRequest): number {
    const id = (this.requestId += 1);
    this.offer(this.node(name), { kind: "operator.requested", id, request });
    return id;
  }

  /** Runs the cluster for some simulated time. `check`: called after all events of each moment. Throws if events repeat without end. */
  run(durationMs: number, check?: () => void): void {
    const untilMs = this.nowMs + durationMs;
    const mostPending = Math.max(SIM_LIMITS.pending, SIM_LIMITS.pendingOfPair * this.plan.nodes.length ** 2);
    let stepsNow = 0;
    for (let next = this.inputs.nextAtMs(); next <= untilMs; next = this.inputs.nextAtMs()) {
      stepsNow = next > this.nowMs ? 0 : stepsNow + 1;
      if (stepsNow > SIM_LIMITS.stepsAtOneMoment || this.timeline.size > mostPending)
        throw new Error(
          `events repeat without end at ${Math.round(this.nowMs)} ms: ${stepsNow} steps in this moment, ${this.timeline.size} pending events`,
        );
      this.nowMs = Math.max(this.nowMs, next);
      this.inputs.runDue();
      for (const observer of this.observers) observer.moment?.(this.nowMs);
      check?.();
    }
    this.nowMs = untilMs;
  }

  /** Runs until `condition` holds, and returns how long it took. Throws after `limitMs`; `what` names the condition in the error. */
  until(condition: () => boolean, limitMs: number, what: string): number {
    const startedMs = this.nowMs;
    while (!condition()) {
      if (this.nowMs - startedMs > limitMs)
        throw new Error(`still not true after ${limitMs} ms of simulated time: ${what}`);
      this.run(1);
    }
    return this.nowMs - startedMs;
  }

  /** Nodes that run a resource under a living daemon that is not frozen. */
  serving(resource = "nginx"): readonly string[] {
    const running = [...this.nodes.values()].filter(({ alive, frozen }) => alive && !frozen);
    return running.filter(({ running }) => running.has(resource)).map(({ name }) => name);
  }

  /** Nodes on which a resource runs, including those with a dead daemon and frozen machines. */
  holders(resource = "nginx"): readonly string[] {
    return [...this.nodes.values()].filter((node) => node.running.has(resource)).map((node) => node.name);
  }

  view(name: string): ClusterView {
    return this.node(name).engine.view();
  }

  /** Whether every living node reports that the cluster is stable. */
  stable(): boolean {
    return [...this.nodes.values()].filter((node) => node.alive).every((node) => node.engine.view().stable);
  }

  node(name: string): SimNode {
    const node = this.nodes.get(name);
    if (node === undefined) throw new Error(`no node ${name} was started`);
    return node;
  }

  /** Calls `run` after some simulated time. */
  later(delayMs: number, run: () => void): void {
    this.timeline.at(this.nowMs + delayMs, run);
  }

  /** The fault of an agent for one action; undefined: the agent works. */
  troubleOf(node: string, resource: string, action: AgentAction): AgentTrouble | undefined {
    return this.failures.size === 0 ? undefined : this.failures.get(`${node} ${resource} ${action}`);
  }

  /** Ends a daemon that has left the cluster. `clean`: it has stopped all its resources. */
  leave(node: SimNode, clean: boolean): void {
    node.alive = false;
    this.left.set(node.name, clean);
    this.watchdogs.get(node.name)?.close(clean);
    this.lived(node, "left");
    removeAddresses(this.plan, node);
    if (!clean && node.plan.isHeartbeat === true) this.kill(node.name, true);
  }

  halt(node: SimNode, violations: readonly string[]): void {
    throw new Error(`${node.name} halted: ${violations.join("; ")}`);
  }

  /** See `DaemonInputs.offer`. */
  offer(node: SimNode, input: EngineInput): void {
    this.inputs.offer(node, input);
  }
}

/** Gives inputs to the engines, and wakes them when they have asked for it. */
class DaemonInputs {
  constructor(
    private readonly cluster: SimulatedCluster,
    private readonly timeline: Timeline,
    private readonly random: Random,
  ) {}

  /** Gives an input to a node: immediately, later if the node is slow, or when it wakes up if it is frozen. */
  offer(node: SimNode, input: EngineInput): void {
    this.schedule(node, () => this.step(node, input), false);
  }

  deliver(to: string, carrier: Carrier, frame: Frame): void {
    const node = this.cluster.nodes.get(to);
    if (node !== undefined) this.schedule(node, () => this.hear(node, carrier, frame), true);
  }

  private hear(node: SimNode, carrier: Carrier, frame: Frame): void {
    if (!node.alive) return;
    const opened = node.open(frame, carrier);
    for (const observer of this.cluster.observers) observer.opened?.(node, frame, opened);
    for (const one of opened) {
      if (one.ok) this.step(node, { kind: "frame.received", link: one.link, message: one.message });
      else node.refused.set(one.reason, (node.refused.get(one.reason) ?? 0) + 1);
    }
    for (const observer of this.cluster.observers) observer.believed?.(node, frame);
  }

  private schedule(node: SimNode, run: () => void, isFrame: boolean): void {
    if (!node.alive) return;
    if (node.frozen) return node.postpone(run, isFrame);
    // A node that is no longer slow still has to handle earlier inputs first.
    if (!node.isSlow && node.busyUntilMs <= this.cluster.nowMs) return run();
    // When a slow node gets the processor, it handles everything that has arrived meanwhile.
    if (node.busyUntilMs <= this.cluster.nowMs)
      node.busyUntilMs = this.cluster.nowMs + this.random.next() * node.slowMs;
    const { daemons } = node;
    this.timeline.at(node.busyUntilMs, () => {
      if (node.daemons !== daemons) return;
      if (node.frozen) node.postpone(run, isFrame);
      else run();
    });
  }

  step(node: SimNode, input: EngineInput): void {
    if (!node.alive) return;
    if (node.frozen) return node.postpone(() => this.step(node, input), false);
    const { clock } = node;
    const effects = node.engine.step(input, clock.atMs(this.cluster.nowMs), clock.wallMs(this.cluster.nowMs));
    for (const effect of effects) if (node.powered) performEffect(this.cluster, node, effect);
    node.dueMs = clock.worldMs(node.engine.deadline());
    for (const observer of this.cluster.observers) observer.stepped?.(node, input, effects);
  }

  /** Time of the next event. */
  nextAtMs(): number {
    let next = this.timeline.nextAtMs();
    for (const node of this.cluster.nodes.values())
      if (node.alive && !node.frozen) next = Math.min(next, node.dueMs);
    return next;
  }

  /** Runs every event that is due now. */
  runDue(): void {
    for (
      let run = this.timeline.take(this.cluster.nowMs);
      run !== undefined;
      run = this.timeline.take(this.cluster.nowMs)
    )
      run();
    for (const node of this.cluster.nodes.values()) {
      if (!node.alive || node.frozen || node.dueMs > this.cluster.nowMs) continue;
      // Prevents a slow node from being woken again before it has handled this input.
      node.dueMs = Number.POSITIVE_INFINITY;
      this.offer(node, { kind: "tick" });
    }
  }
}
