// The agent `ipaddr` in a cloud. There the provider decides which machine gets the packets of an address, so two nodes may have it at once without harm.
// They have it on the loopback interface, where it neither answers ARP nor becomes the source of the machine's own connections.
//
// | state    | the node                                                    | `start` | `warm`   |
// |----------|-------------------------------------------------------------|---------|----------|
// | absent   | does not have the address; `stop` leads here                | serving | prepared |
// | prepared | has it, and the cloud has just shown that it would deliver  | serving |          |
// | serving  | has it, and makes the cloud deliver it here                 |         | released |
// | released | has it, and serves until the cloud delivers to another node | serving | prepared |
//
// Invariants:
// 1. Only a node that is serving changes anything in the cloud, and a stop asks the cloud nothing.
// 2. Trouble with the API stops nothing. A start fails only if the address is known to be elsewhere, and either the cloud refuses, or the former node of
//    a switchover can go on.
// 3. A node that has started an address and has had no answer of the API since then reports an obstacle, so that the group leaves for a node that can, if there is one.
import {
  type AddressSpec,
  type Network,
  type OperationOptions,
  type OperationResult,
  pause,
  type ResourceAgent,
  type ResourceSpec,
  waitFor,
} from "@systole/sdk";
import type { AddressKeeper } from "./address-keeper.js";
import { entriesOf, heldAddresses } from "./address-placement.js";
import { wantedAddress } from "./address-text.js";
import { Delivery, type DeliveryInit } from "./cloud-delivery.js";
import { CloudFitness } from "./cloud-fitness.js";
import type { Tickles } from "./tickles.js";

export interface CloudAddressInit extends DeliveryInit {
  readonly network: Network;
  readonly keeper: AddressKeeper;
  readonly tickles: Tickles | undefined;
  readonly drainMs: number;
}

const CLOUD_LIMITS = {
  /** @limit Virtual IPs: Wait of a start for the cloud. The services start, and the node goes on trying. */
  startMs: 10_000,
  /** @limit Virtual IPs: Wait of a switchover for the cloud. The group returns, unless the cloud may have begun; then both nodes serve until it answers. */
  moveMs: 45_000,
  /** A failure after this time ends that wait. */
  movePatienceMs: 10_000,
  /** @limit Virtual IPs: Wait for the cloud after a failover. Then the group leaves for a node whose cloud answers. */
  deliveryMs: 30_000,
  /** The former node serves so long after the cloud has named another one, because the cloud's routers follow later. */
  lingerMs: 10_000,
  longestDrainMs: 3_600_000,
  /** The first check after a start comes soon, because a late call of the former node may have undone it. */
  checkMs: { first: 5000, usual: 60_000, forEachAddress: 12_000 },
  /** So many checks may fail before an address that was delivered here is in doubt. */
  tolerated: 2,
} as const;

const NO_ANSWER = "it has not answered yet";
const RUNNING: OperationResult = { ok: true, state: "running" };
const STOPPED: OperationResult = { ok: true, state: "stopped" };
const IDLE: OperationResult = { ...STOPPED, idle: true };

export class CloudAddressAgent implements ResourceAgent {
  readonly supports = { announce: true, handover: true };
  readonly #serving = new Map<string, { readonly delivery: Delivery; isChecked: boolean }>();
  /** By address that was started without a handover: the time of the start. */
  readonly #awaitedSinceMs = new Map<string, number>();
  readonly #idle = new Map<string, "prepared" | "released">();
  readonly #fitness: CloudFitness;

  constructor(private readonly init: CloudAddressInit) {
    this.#fitness = new CloudFitness(init);
  }

  /** Called when the daemon ends. */
  close(): void {
    for (const address of this.#serving.keys()) this.#stopServing(address);
  }

  start(resource: ResourceSpec, signal: AbortSignal): Promise<OperationResult> {
    return operate(resource, signal, async (place) => {
      const { address } = place;
      const { startMs, moveMs, movePatienceMs } = CLOUD_LIMITS;
      const before = this.#idle.get(address);
      const delivery = await this.#serve(place);
      // The services of a group that returns have never stopped.
      if (before === "released") return (void delivery.ensure(), RUNNING);
      if (before === undefined) this.#awaitedSinceMs.set(address, this.init.clock.nowMs());
      const limitMs = before === "prepared" ? moveMs : startMs;
      await waitFor(delivery.ensure(movePatienceMs), { clock: this.init.clock, limitMs, signal });
      signal.throwIfAborted();
      const { state, trouble, mayHaveMoved } = delivery;
      const isRefused = state === "elsewhere" && trouble?.failure === "refused";
      if (state === "here" || !(isRefused || (before === "prepared" && !mayHaveMoved))) return RUNNING;
      const reason = notDelivered(address, delivery);
      this.#stopServing(address);
      this.#fitness.note(address, trouble?.reason ?? reason);
      return { ok: false, kind: "not-here", reason };
    });
  }

  stop(resource: ResourceSpec, signal: AbortSignal): Promise<OperationResult> {
    if (placeOf(resource) === undefined) return Promise.resolve(STOPPED);
    return operate(resource, signal, async (place) => {
      const { network, keeper, log } = this.init;
      const { address } = place;
      const undelivered = this.#whyUndelivered(address);
      this.#stopServing(address);
      if (undelivered !== undefined) this.#fitness.note(address, undelivered);
      await keeper.stopKeeping(address);
      if (await this.#isThere(place)) {
        await network.addresses.remove(place);
        log.info("address.removed", { address, interface: place.interface });
        await network.sockets.endConnectionsOf?.(address);
      }
      keeper.removed(address);
      this.#idle.delete(address);
      return STOPPED;
    });
  }

  /** Only a monitor asks the cloud, so nothing is taken back during maintenance. */
  status(
    resource: ResourceSpec,
    signal: AbortSignal,
    { monitor }: OperationOptions = {},
  ): Promise<OperationResult> {
    return operate(resource, signal, async (place) => {
      const { address } = place;
      const { keeper } = this.init;
      if (this.#idle.has(address)) return IDLE;
      await keeper.settled(address);
      const reason = keeper.troubleOf(address);
      if (reason !== undefined) return { ok: true, state: "failed", reason };
      if (!(await this.#isThere(place))) return STOPPED;
      return monitor === undefined ? RUNNING : this.#check(address);
    });
  }

  adopt(resource: ResourceSpec, signal: AbortSignal): Promise<OperationResult> {
    return operate(resource, signal, async (place) => {
      if (!(await this.#isThere(place))) return STOPPED;
      await this.#serve(place);
      return RUNNING;
    });
  }

  /** A cloud needs no announcement. */
  announce(resource: ResourceSpec, signal: AbortSignal): Promise<OperationResult> {
    return this.status(resource, signal);
  }

  warm(
    resource: ResourceSpec,
    signal: AbortSignal,
    { handover }: OperationOptions = {},
  ): Promise<OperationResult> {
    if (handover !== true) return this.status(resource, signal);
    return operate(resource, signal, async (place) => {
      const { address } = place;
      if (this.#stopServing(address)) return (this.#idle.set(address, "released"), IDLE);
      const reason = await this.#fitness.test(address, signal);
      if (reason !== undefined) return { ok: false, kind: "not-here", reason };
      await this.init.keeper.hold(place);
      this.#idle.set(address, "prepared");
      return IDLE;
    });
  }

  drain(resource: ResourceSpec, signal: AbortSignal): Promise<OperationResult> {
    return operate(resource, signal, async ({ address }) => {
      const { cloud, node, clock, drainMs } = this.init;
      const mayGetPackets = (): Promise<boolean> =>
        cloud.holderOf(address, node(), signal).then(
          (holder) => holder === node(),
          () => true,
        );
      if (this.#idle.get(address) !== "released") return this.status(resource, signal);
      for (
        let pauseMs = 1000;
        !signal.aborted && (await mayGetPackets());
        pauseMs = Math.min(2 * pauseMs, 15_000)
      )
        await pause(clock, pauseMs, signal);
      await pause(clock, Math.min(drainMs, CLOUD_LIMITS.lingerMs), signal);
      return IDLE;
    });
  }

  async timeLimitMs(_resource: ResourceSpec, action: string): Promise<number | undefined> {
    return action === "drain" ? CLOUD_LIMITS.longestDrainMs : undefined;
  }

  /** Only `systole apply` asks this. Before a first start the answer would mislead: a machine keeps its address when it fails. */
  elsewhere(resource: ResourceSpec, signal: AbortSignal): Promise<OperationResult> {
    return operate(resource, signal, async ({ address }) => {
      const holder = await this.init.cloud.holderOf(address, this.init.node(), signal);
      return holder?.includes(" ") === true ? { ...RUNNING, reason: `${holder} has ${address}` } : STOPPED;
    });
  }

  async obstacle(resource: ResourceSpec): Promise<string | undefined> {
    const { address } = placeOf(resource) ?? {};
    if (address === undefined || this.#idle.has(address)) return undefined;
    const reason = this.#serving.has(address) ? this.#whyUndelivered(address) : this.#fitness.last(address);
    return reason && `the cloud would not deliver ${address} here: ${reason}`;
  }

  watch(changed: () => void): () => void {
    return this.#fitness.watch(changed);
  }

  async admit(
    resource: ResourceSpec,
    _nodes: readonly string[],
    signal: AbortSignal,
  ): Promise<{ warnings: [] }> {
    const [remark] = await this.remarks(resource, signal);
    if (remark !== undefined) throw new Error(remark);
    return { warnings: [] };
  }

  async remarks(resource: ResourceSpec, signal: AbortSignal): Promise<readonly string[]> {
    const { address } = placeOf(resource) ?? {};
    const reason = address && (await this.#fitness.test(address, signal));
    return reason ? [`the cloud would not deliver ${address} to this machine: ${reason}`] : [];
  }

  async validate(resource: ResourceSpec): Promise<readonly string[]> {
    const wanted = wantedAddress(resource);
    return wanted.ok ? [] : [wanted.problem];
  }

  async connections(resource: ResourceSpec): Promise<readonly string[] | undefined> {
    const { address = "" } = placeOf(resource) ?? {};
    return this.#serving.has(address) ? this.init.tickles?.list(address) : undefined;
  }

  /** A client's answer to a tickle must come here. */
  async tickle(
    resource: ResourceSpec,
    connections: readonly string[],
    signal: AbortSignal,
  ): Promise<boolean> {
    const { address = "" } = placeOf(resource) ?? {};
    if (this.#serving.get(address)?.delivery.state !== "here") return false;
    return (await this.init.tickles?.send(address, connections, signal)) ?? true;
  }

  async #serve(place: AddressSpec): Promise<Delivery> {
    const { keeper, network, log } = this.init;
    const { address } = place;
    if ((await keeper.hold(place)) === "added") {
      log.info("address.added", { ...place });
      void network.sockets.endConnectionsTo?.(address);
    }
    this.#idle.delete(address);
    this.#stopServing(address);
    const delivery = new Delivery(address, this.init);
    this.#serving.set(address, { delivery, isChecked: false });
    return delivery;
  }

  /** Returns whether this node was serving. */
  #stopServing(address: string): boolean {
    this.#serving.get(address)?.delivery.end();
    this.#awaitedSinceMs.delete(address);
    return this.#serving.delete(address);
  }

  /** Only an API that does not answer counts. Other nodes can test that, but not whether an assignment would succeed, and the group would go round. */
  #whyUndelivered(address: string): string | undefined {
    const { state, trouble } = this.#serving.get(address)?.delivery ?? {};
    const waitedMs = this.init.clock.nowMs() - (this.#awaitedSinceMs.get(address) ?? Infinity);
    if (state !== "unknown" || waitedMs < CLOUD_LIMITS.deliveryMs) return undefined;
    return trouble?.reason ?? NO_ANSWER;
  }

  /** Answers with what is known, and renews that in the background. */
  #check(address: string): OperationResult {
    const served = this.#serving.get(address);
    if (served === undefined) return RUNNING;
    const { delivery, isChecked } = served;
    const { first, usual, forEachAddress } = CLOUD_LIMITS.checkMs;
    const everyMs = isChecked ? Math.max(usual, forEachAddress * this.#serving.size) : first;
    if (this.init.clock.nowMs() - delivery.confirmedAtMs >= everyMs) {
      served.isChecked = delivery.state === "here";
      void delivery.ensure();
    }
    const { state, trouble } = delivery;
    if (state === "elsewhere" && trouble?.failure === "refused")
      return { ok: true, state: "failed", reason: notDelivered(address, delivery) };
    // A call to an API that is silent fails only after all its attempts.
    const isNew = this.init.clock.nowMs() - delivery.beganAtMs < CLOUD_LIMITS.startMs;
    const isSure =
      state === "here"
        ? (trouble?.times ?? 0) <= CLOUD_LIMITS.tolerated
        : state === "unknown" && !trouble && isNew;
    return isSure ? RUNNING : { ok: false, kind: "unknown", reason: notDelivered(address, delivery) };
  }

  async #isThere(place: AddressSpec): Promise<boolean> {
    const held = entriesOf(place.address, await heldAddresses(this.init.network));
    return held.some((one) => one.interface === place.interface);
  }
}

function notDelivered(address: string, { state, trouble }: Delivery): string {
  const what =
    state === "elsewhere"
      ? `the cloud does not deliver ${address} here`
      : `the cloud does not say where it delivers ${address}`;
  return `${what}: ${trouble?.reason ?? NO_ANSWER}`;
}

/** A prefix and an interface in the configuration do not count. Undefined: the resource is no address. */
function placeOf(resource: ResourceSpec): AddressSpec | undefined {
  const wanted = wantedAddress(resource);
  if (!wanted.ok) return undefined;
  return {
    address: wanted.value.address,
    prefixLength: wanted.value.family === 4 ? 32 : 128,
    interface: "lo",
  };
}

async function operate(
  resource: ResourceSpec,
  signal: AbortSignal,
  work: (place: AddressSpec) => Promise<OperationResult>,
): Promise<OperationResult> {
  const place = placeOf(resource);
  if (place === undefined)
    return { ok: false, kind: "error", reason: `${resource.name} is not a virtual IP` };
  signal.throwIfAborted();
  return work(place);
}
