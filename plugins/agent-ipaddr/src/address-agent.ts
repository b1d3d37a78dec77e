// The resource agent for IP addresses: adds an address to an interface and announces it, or removes it and checks that it is gone.
import {
  type AddressSpec,
  advised,
  errorText,
  type HeldAddress,
  inject,
  isLinkLocal,
  type Logger,
  Network,
  type OperationOptions,
  type OperationResult,
  type ResourceAgent,
  type ResourceSpec,
  type ResourceState,
  scopedAddress,
  type StopOptions,
  SystoleError,
} from "@systole/sdk";
import { type AddressKeeper, Keeper } from "./address-keeper.js";
import {
  findAddress,
  type HostView,
  isDown,
  isOfMachine,
  lookAtHost,
  placeAddress,
  type Placement,
  placeOf,
  specOf,
  whyUnreachable,
} from "./address-placement.js";
import { type WantedAddress, wantedAddress } from "./address-text.js";
import { ADDRESS_LIMITS } from "./address-timing.js";
import type { PlannedMoves } from "./planned-move.js";
import { Log } from "./summary-log.js";
import { type OptionalParts, Optional } from "./optional-parts.js";
import type { Probes } from "./probes.js";

/** The agent `ipaddr`. */
export class AddressAgent implements ResourceAgent {
  readonly supports: ResourceAgent["supports"];
  readonly elsewhere?: NonNullable<ResourceAgent["elsewhere"]>;
  readonly warm?: NonNullable<ResourceAgent["warm"]>;
  readonly remarks?: NonNullable<ResourceAgent["remarks"]>;
  readonly connections?: NonNullable<ResourceAgent["connections"]>;
  readonly tickle?: NonNullable<ResourceAgent["tickle"]>;
  readonly #network: Network;
  readonly #keeper: AddressKeeper;
  readonly #log: Logger;
  readonly #moves: PlannedMoves | undefined;
  readonly #probes: Probes | undefined;
  /** The scoped addresses for which `start` was called, and whether it added them or found them already present. */
  readonly #started = new Map<string, "added" | "present">();

  constructor(
    @inject(Network) network: Network,
    @inject(Keeper) keeper: AddressKeeper,
    @inject(Log) log: Logger,
    @inject(Optional) { probes, moves, tickles }: Partial<OptionalParts> = {},
  ) {
    const asks = probes !== undefined;
    this.supports = { announce: true, elsewhere: asks, probe: asks, handover: moves !== undefined };
    this.#probes = probes;
    this.#moves = moves;
    this.#network = network;
    this.#keeper = keeper;
    this.#log = log;
    if (asks)
      this.elsewhere = (resource, signal, options) => this.#elsewhere(resource, probes, signal, options);
    if (tickles !== undefined) {
      const idOf = (resource: ResourceSpec): string => {
        const wanted = wantedAddress(resource);
        return wanted.ok ? this.#idOf(wanted.value) : "";
      };
      this.connections = (resource) => tickles.list(idOf(resource));
      this.tickle = (resource, connections, signal) => tickles.send(idOf(resource), connections, signal);
    }
    if (moves === undefined) return;
    this.warm = (resource, signal, options) => this.#warm(resource, moves, signal, options);
    this.remarks = (resource) => this.#remarks(resource);
  }

  async start(
    resource: ResourceSpec,
    signal: AbortSignal,
    { early = false }: OperationOptions = {},
  ): Promise<OperationResult> {
    const wanted = wantedAddress(resource);
    if (!wanted.ok) return failed("error", wanted.problem);
    await this.#keeper.untilGuarded(signal);
    await this.#identify(wanted.value);
    const host = await lookAtHost(this.#network);
    const { here, moved } = findAddress(wanted.value, host);
    if (moved[0] !== undefined) return failed("error", heldElsewhere(wanted.value, moved[0]));
    if (here[0]?.duplicate === true) {
      return failed("error", usedByOtherHost(here[0]));
    }
    // The machine's own address is already there, and must stay when the daemon ends.
    if (here[0] !== undefined && this.#isOfMachine(here[0], host)) {
      this.#started.set(scopedAddress(here[0]), "present");
      return succeeded("running");
    }
    const placement = await this.#place(wanted.value, host, here[0]);
    if (!placement.ok) return failed("not-here", placement.reason);
    const { spec, link } = placement;
    if (!link.up) return failed("not-here", `interface ${link.name} is down on this node`);
    if (signal.aborted)
      return failed("timeout", `adding ${spec.address} was cancelled, because the time limit was reached`);
    const ownerMac = early ? this.#probes?.ownerOf(spec) : undefined;
    if (ownerMac !== undefined) await this.#moves?.takeOverFrom(spec, ownerMac);
    const change = await this.#keeper.hold(spec, this.#moves?.hasRules(scopedAddress(spec)));
    await this.#moves?.answer(spec);
    if (this.#started.get(scopedAddress(spec)) !== "added") this.#started.set(scopedAddress(spec), change);
    if (change === "added") {
      this.#log.info("address.added", { ...spec });
      if (signal.aborted) {
        await this.#keeper.stopKeeping(scopedAddress(spec));
        await this.#network.addresses.remove(spec);
        this.#keeper.removed(scopedAddress(spec));
        this.#started.delete(scopedAddress(spec));
        return failed("timeout", `adding ${spec.address} was cancelled, because the time limit was reached`);
      }
    }
    if (!link.loopback) await this.#announceOrLog(spec);
    if (change === "added") void endLostConnections(this.#network, scopedAddress(spec), this.#log);
    return succeeded("running");
  }

  async stop(
    resource: ResourceSpec,
    signal: AbortSignal,
    { urgent = false }: StopOptions = {},
  ): Promise<OperationResult> {
    signal.throwIfAborted();
    const wanted = wantedAddress(resource);
    // An address that cannot be parsed was never added.
    if (!wanted.ok) return succeeded("stopped");
    const id = await this.#identify(wanted.value);
    const host = await lookAtHost(this.#network);
    const own = everywhere(wanted.value, host).find((held) => this.#isOfMachine(held, host));
    if (own !== undefined && this.#started.has(scopedAddress(own)))
      return failed("error", isMachineAddress(own));
    if (own !== undefined) return succeeded("stopped");
    const place = this.#keeper.placeOf(id);
    await this.#keeper.stopKeeping(id);
    // The keeper may have been restoring the address. One that has lapsed is removed too, which ends its announcements.
    const found = everywhere(wanted.value, await lookAtHost(this.#network));
    const before = found.length === 0 && place !== undefined ? [place] : found;
    // Only now can a reset reach the users, who then connect to the next owner at once.
    if (this.#moves?.isSilent(id) === true) await this.#endOwnConnections(id);
    for (const held of before) {
      const change = await this.#network.addresses.remove(held).catch(absentWithoutInterface);
      if (change === "removed")
        this.#log.info("address.removed", { address: held.address, interface: held.interface });
    }
    if (before.length === 0) {
      await this.#removed(id);
      return succeeded("stopped");
    }
    const [left] = everywhere(wanted.value, await lookAtHost(this.#network));
    if (left !== undefined) {
      return failed(
        "error",
        `${left.address} was removed from ${left.interface}, but another program added it again; find and stop that program`,
      );
    }
    const ending = this.#endOwnConnections(id);
    // This takes longer than all the rest, and the next owner is waiting.
    if (!urgent) await ending;
    await this.#removed(id);
    return succeeded("stopped");
  }

  /** Keeps the address again, with lease and guard. It is not announced: no host has to learn anything. */
  async adopt(resource: ResourceSpec, signal: AbortSignal): Promise<OperationResult> {
    const found = await this.status(resource, signal);
    const wanted = wantedAddress(resource);
    if (!wanted.ok || !found.ok || found.state !== "running") return found;
    const [held] = findAddress(wanted.value, await lookAtHost(this.#network)).here;
    if (held === undefined) return succeeded("stopped");
    if (this.#started.has(scopedAddress(held))) return found;
    this.#started.set(
      scopedAddress(held),
      await this.#keeper.hold(specOf(held), this.#moves?.hasRules(scopedAddress(held))),
    );
    return found;
  }

  async drain(
    resource: ResourceSpec,
    signal: AbortSignal,
    { withinMs = Number.POSITIVE_INFINITY }: OperationOptions = {},
  ): Promise<OperationResult> {
    const wanted = wantedAddress(resource);
    if (!wanted.ok) return failed("error", wanted.problem);
    const id = await this.#identify(wanted.value);
    await this.#moves?.drain(id, signal, withinMs - ADDRESS_LIMITS.drainMarginMs);
    return signal.aborted
      ? failed("timeout", `waiting for the connections of ${wanted.value.address} was cancelled`)
      : await this.status(resource, signal);
  }

  async status(resource: ResourceSpec, signal: AbortSignal): Promise<OperationResult> {
    signal.throwIfAborted();
    const wanted = wantedAddress(resource);
    if (!wanted.ok) return failed("error", wanted.problem);
    const id = await this.#identify(wanted.value);
    if (this.#moves?.isSilent(id) === true) return { ok: true, state: "stopped", idle: true };
    let host = await lookAtHost(this.#network);
    // A daemon that has hung restores a lapsed address and checks it at the same moment. That must not restart the group.
    if (findAddress(wanted.value, host).here.length === 0 && this.#keeper.placeOf(id) !== undefined) {
      await this.#keeper.settled(id);
      host = await lookAtHost(this.#network);
    }
    const trouble = this.#keeper.troubleOf(id);
    if (trouble !== undefined) return broken(trouble);
    const {
      here: [held],
      moved: [moved],
    } = findAddress(wanted.value, host);
    if (held === undefined && moved !== undefined) return broken(wasMoved(wanted.value, moved));
    if (held === undefined) return succeeded("stopped");
    // The cluster has not started the resource, and the machine's own address does not count as a running one.
    if (!this.#started.has(scopedAddress(held)) && this.#isOfMachine(held, host)) return succeeded("stopped");
    const up = host.interfaces.some((one) => one.name === held.interface && one.up);
    if (!up) return broken(isDown(held.interface));
    return held.duplicate === true ? broken(usedByOtherHost(held)) : succeeded("running");
  }

  async announce(
    resource: ResourceSpec,
    signal: AbortSignal,
    { endsForwarding = false }: OperationOptions = {},
  ): Promise<OperationResult> {
    const wanted = wantedAddress(resource);
    if (!wanted.ok) return failed("error", wanted.problem);
    const host = await lookAtHost(this.#network);
    const [held] = findAddress(wanted.value, host).here;
    if (held === undefined || this.#moves?.isSilent(scopedAddress(held)) === true) {
      return failed("error", `${wanted.value.address} was not announced, because this node does not hold it`);
    }
    if (signal.aborted)
      return failed(
        "timeout",
        `announcing ${held.address} was cancelled, because the time limit was reached`,
      );
    if (endsForwarding) await this.#moves?.endForwarding(specOf(held));
    const link = host.interfaces.find((one) => one.name === held.interface);
    if (link?.loopback !== true) await this.#network.addresses.announce(held);
    return succeeded("running");
  }

  async obstacle(resource: ResourceSpec): Promise<string | undefined> {
    const wanted = wantedAddress(resource);
    if (!wanted.ok) return undefined;
    const host = await lookAtHost(this.#network);
    // An address stays on an interface that is renamed, where it can no longer be kept.
    const held = this.#keeper.placeOf(this.#idOf(wanted.value)) ?? findAddress(wanted.value, host).here[0];
    const placement = await this.#place(wanted.value, host, held);
    return placement.ok
      ? whyUnreachable(placement.link, wanted.value.family, this.#network)
      : placement.reason;
  }

  /** The machine's own addresses decide on which interface an address without one belongs. */
  watch(changed: () => void): () => void {
    return this.#network.links.watch((event) => {
      if (event.kind === "link" || event.held.owner !== "systole") changed();
    });
  }

  async validate(resource: ResourceSpec, _signal: AbortSignal): Promise<readonly string[]> {
    const wanted = wantedAddress(resource);
    if (!wanted.ok) return [wanted.problem];
    try {
      const host = await lookAtHost(this.#network);
      if (findAddress(wanted.value, host).here.length > 0) return [];
      const placement = await this.#place(wanted.value, host);
      return placement.ok ? [] : [placement.reason];
    } catch (error) {
      return [errorText(error)];
    }
  }

  /** Asks other hosts whether one of them has the address. Answers "not-here" on a node that could not hold the address itself. */
  async #elsewhere(
    resource: ResourceSpec,
    probes: Probes,
    signal: AbortSignal,
    options: OperationOptions = {},
  ): Promise<OperationResult> {
    const wanted = wantedAddress(resource);
    if (!wanted.ok) return failed("error", wanted.problem);
    const host = await lookAtHost(this.#network);
    const { here, moved, isOnLoopback } = findAddress(wanted.value, host);
    const placement = await this.#place(wanted.value, host, here[0]);
    if (!placement.ok) return failed("not-here", placement.reason);
    const { spec, link } = placement;
    if (!link.up || link.loopback) return succeeded("stopped");
    // This host would answer its own echo request.
    const isHere = isOnLoopback || here.length + moved.length > 0;
    const result = await probes.ask(spec, isHere ? { ...options, needsProof: false } : options, signal);
    if (signal.aborted)
      return failed(
        "timeout",
        `asking other hosts for ${spec.address} was cancelled, because the time limit was reached`,
      );
    return result;
  }

  /** In a switchover, the next owner gets the address before the former one removes it. Otherwise there is nothing to prepare. */
  async #warm(
    resource: ResourceSpec,
    moves: PlannedMoves,
    signal: AbortSignal,
    { handover = false }: OperationOptions = {},
  ): Promise<OperationResult> {
    const wanted = wantedAddress(resource);
    if (handover) await this.#keeper.untilGuarded(signal);
    if (signal.aborted) return failed("timeout", `preparing ${resource.name} was cancelled before it began`);
    if (!wanted.ok) return failed("error", wanted.problem);
    if (!handover) return await this.status(resource, signal);
    await this.#identify(wanted.value);
    const host = await lookAtHost(this.#network);
    const { here, moved, isOnLoopback } = findAddress(wanted.value, host);
    const [held] = here;
    const placement = await this.#place(wanted.value, host, held);
    const obstacle =
      (moved[0] && heldElsewhere(wanted.value, moved[0])) ??
      (isOnLoopback ? ALSO_ON_LOOPBACK : undefined) ??
      (held !== undefined && this.#isOfMachine(held, host)
        ? isMachineAddress(held)
        : linkObstacle(placement));
    if (obstacle !== undefined) {
      const name = placement.ok ? placement.link.name : (wanted.value.interface ?? "");
      moves.logObstacle({ address: wanted.value.address, interface: name }, obstacle);
    }
    if (obstacle !== undefined || !placement.ok) return await this.status(resource, signal);
    const { spec } = placement;
    if (held !== undefined && !moves.isSilent(scopedAddress(spec))) await moves.release(spec);
    else if (await moves.prepare(spec)) {
      this.#started.set(scopedAddress(spec), "added");
      void endLostConnections(this.#network, scopedAddress(spec), this.#log);
    }
    return await this.status(resource, signal);
  }

  async #remarks(resource: ResourceSpec): Promise<readonly string[]> {
    const wanted = wantedAddress(resource);
    if (!wanted.ok) return [];
    const host = await lookAtHost(this.#network);
    // The route to an address of this node leads to loopback.
    const { here, isOnLoopback } = findAddress(wanted.value, host);
    const placement = await this.#place(wanted.value, host, here[0]);
    if (!placement.ok || !placement.link.up) return [];
    if (placement.link.loopback || isOnLoopback)
      return [
        `a switchover drops open connections, because ${isOnLoopback ? ALSO_ON_LOOPBACK : ON_LOOPBACK}`,
      ];
    const obstacle = await this.#network.handover?.obstacle(placement.spec);
    return obstacle === undefined
      ? []
      : [`a switchover drops open connections, because this node ${obstacle}`];
  }

  #isOfMachine(held: HeldAddress, { addresses }: HostView): boolean {
    return this.#started.get(scopedAddress(held)) !== "added" && isOfMachine(held, addresses);
  }

  /** The scoped address. A link-local one without a configured interface has the zone in which it was started, if any. */
  #idOf({ address, interface: name }: WantedAddress): string {
    if (name !== undefined) return scopedAddress({ address, interface: name });
    const started = isLinkLocal(address) ? [...this.#started.keys()] : [];
    return started.find((id) => id.startsWith(`${address}%`)) ?? address;
  }

  /** Resolves to the scoped address. One that this process has not added may be silent since an earlier daemon, which is recovered first. */
  async #identify(wanted: WantedAddress): Promise<string> {
    const id = this.#idOf(wanted);
    if (this.#started.has(id)) return id;
    const [held] = everywhere(wanted, await lookAtHost(this.#network));
    if (held === undefined) return id;
    await this.#moves?.recover(specOf(held));
    return scopedAddress(held);
  }

  /** Without the address they get no answer any more, and would hang until their time-outs: a demoted database that has connected to itself, too. */
  async #endOwnConnections(address: string): Promise<void> {
    const connections = (await this.#network.sockets.endConnectionsOf?.(address)) ?? 0;
    if (connections > 0) this.#log.info("address.connections-ended", { address, connections });
  }

  async #removed(address: string): Promise<void> {
    this.#started.delete(address);
    await this.#moves?.removed(address);
    this.#keeper.removed(address);
  }

  /** Where the address is `held`, or else where it belongs. */
  async #place(wanted: WantedAddress, host: HostView, held?: AddressSpec): Promise<Placement> {
    if (held !== undefined) return placeOf(held, host);
    const needsRoute =
      wanted.family === 6 || wanted.interface === undefined || wanted.prefixLength === undefined;
    const route = needsRoute ? await this.#network.links.routeTo(wanted.address) : undefined;
    return placeAddress(wanted, host, route, this.#keeper.isOfCluster);
  }

  /** A failed announcement does not make the start fail: the address is usable, and removing it would be worse. */
  async #announceOrLog(spec: AddressSpec): Promise<void> {
    try {
      await this.#network.addresses.announce(spec);
    } catch (error) {
      const { address, interface: name } = spec;
      this.#log.error("address.announce-failed", { address, interface: name, error: errorText(error) });
    }
  }
}

const ON_LOOPBACK =
  "the virtual IP is on the loopback interface, where no other node can pass packets on; move it to a network interface, or set `addresses: { drain: 0s }`";

const ALSO_ON_LOOPBACK =
  "the virtual IP is on the loopback interface too, so this node passes none of its packets on";

/** Why an address in this place cannot be handed over. */
function linkObstacle(placement: Placement): string | undefined {
  if (!placement.ok) return placement.reason;
  if (placement.link.loopback) return ON_LOOPBACK;
  return placement.link.up ? undefined : isDown(placement.link.name);
}

/** All places of the address on this node, including interfaces to which another program has moved it: after a stop it must be on none. */
function everywhere(wanted: WantedAddress, host: HostView): readonly HeldAddress[] {
  const { here, moved } = findAddress(wanted, host);
  return [...here, ...moved];
}

function wasMoved(wanted: WantedAddress, held: HeldAddress): string {
  return `another program has moved ${wanted.address} from ${wanted.interface} to ${held.interface}; find and stop that program`;
}

function isMachineAddress({ address, interface: name }: HeldAddress): string {
  return `${address} is the machine's own address on ${name}, which Systole did not add and does not remove; choose another address for the virtual IP`;
}

function usedByOtherHost({ address }: HeldAddress): string {
  return `another host uses ${address}, so the kernel has disabled it here; remove it from that host`;
}

function heldElsewhere(wanted: WantedAddress, held: HeldAddress): string {
  return (
    `${wanted.address} is already on ${held.interface} of this node instead of ${wanted.interface}; ` +
    `remove it there with ${advised`ip address del ${held.address}/${held.prefixLength} dev ${held.interface}`}`
  );
}

function absentWithoutInterface(error: unknown): "absent" {
  if (isInterfaceMissing(error)) return "absent";
  throw error;
}

function isInterfaceMissing(error: unknown): boolean {
  return error instanceof SystoleError && error.code === "INTERFACE_NOT_FOUND";
}

function succeeded(state: ResourceState): OperationResult {
  return { ok: true, state };
}

/** The resource should work on this node but does not. */
function broken(reason: string): OperationResult {
  return { ok: true, state: "failed", reason };
}

function failed(kind: "timeout" | "not-here" | "error", reason: string): OperationResult {
  return { ok: false, kind, reason };
}

/**
 * Ends the connections of this node's own programs to an address that it has just added. The former owner no longer answers them, so these programs
 * would hang until their time-outs. Never rejects.
 */
async function endLostConnections(network: Network, address: string, log: Logger): Promise<void> {
  const connections = (await network.sockets.endConnectionsTo?.(address)) ?? 0;
  if (connections > 0) log.info("address.connections-ended", { address, connections });
}
