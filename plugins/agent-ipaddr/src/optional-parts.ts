// The parts of the agent that its options can turn off. They are a provider of their own, so that they are stopped with the daemon.
import { Clock, Config, inject, type Logger, Network, type Startable, type Token, token } from "@systole/sdk";
import { type AddressKeeper, Keeper } from "./address-keeper.js";
import { ADDRESS_LIMITS, type AddressOptions } from "./address-timing.js";
import { PlannedMoves } from "./planned-move.js";
import { Probes } from "./probes.js";
import { Log } from "./summary-log.js";
import { Tickles } from "./tickles.js";

export class OptionalParts implements Startable {
  /** Without it, other hosts are not asked for an address before it is added. */
  readonly probes: Probes | undefined;
  /** Without it, a switchover removes the address from one node before the next one adds it. */
  readonly moves: PlannedMoves | undefined;
  readonly tickles: Tickles | undefined;

  constructor(
    @inject(Config) { probe = true, tickle = true, drainMs = ADDRESS_LIMITS.drainMs }: AddressOptions,
    @inject(Network) network: Network,
    @inject(Keeper) keeper: AddressKeeper,
    @inject(Log) log: Logger,
    @inject(Clock) clock: Clock,
  ) {
    const { handover } = network;
    this.probes = probe ? new Probes({ network, clock }) : undefined;
    this.moves =
      handover && drainMs > 0 ? new PlannedMoves({ handover, keeper, clock, log, drainMs }) : undefined;
    this.tickles = tickle ? new Tickles({ network, keeper, moves: this.moves, clock, log }) : undefined;
  }

  async start(): Promise<void> {}

  async stop(): Promise<void> {
    await this.moves?.close();
  }
}

export const Optional: Token<OptionalParts> = token<OptionalParts>("ipaddr-optional", 1);
