// Observes this node's own machine, and reports to the engine at every keepalive and when a network interface loses or regains its link.
import { isCutOff } from "../engine/self-condition.js";
import type {
  CarrierView,
  Clock,
  LinkEvent,
  Logger,
  Network,
  NetworkInterface,
  NetworkLinks,
  SelfObserved,
} from "../ports/index.js";
import type { SelfProbe } from "./node-services.js";
import { reasonOf } from "./plugin-call.js";

interface SelfWatchInit {
  readonly clock: Clock;
  readonly log: Logger;
  readonly everyMs: number;
  /** Names of the media. Those that are not network interfaces have no link to observe. */
  readonly media: readonly string[];
  /** Absent: the machine is not observed. */
  readonly probe: SelfProbe | undefined;
  /** Absent: network interfaces are not observed. */
  readonly network: Network | undefined;
  readonly observed: (observed: SelfObserved) => void;
}

/** Addresses for documentation, so the route to them is the default route, unless this machine has one of them. Nothing is sent there. */
const ELSEWHERE = ["203.0.113.1", "192.0.2.1", "2001:db8::1"] as const;

/** The default route can change without an event of its interface. */
const WAY_OUT_EVERY_MS = 10_000;
/** A look may be early by this share of its interval. */
const EARLY_SHARE = 0.9;

export class SelfWatch {
  private readonly interfaces = new Map<string, NetworkInterface>();
  private wayOut: string | undefined;
  private wayOutAtMs = Number.POSITIVE_INFINITY;
  private cancelTimer: (() => void) | undefined;
  private unwatch: (() => void) | undefined;
  private dueAtMs = Number.POSITIVE_INFINITY;
  private closed = false;

  constructor(private readonly init: SelfWatchInit) {}

  /** Resolves after the interfaces were read. Never rejects: if they cannot be read, their state is unknown. */
  async start(): Promise<void> {
    const { network } = this.init;
    if (network !== undefined) {
      try {
        const { links } = network;
        this.unwatch = links.watch((event) => this.heard(event));
        for (const one of await links.list()) this.interfaces.set(one.name, one);
        await this.findWayOut(links);
      } catch (error) {
        this.init.log.warn("self.blind", { reason: reasonOf(error) });
      }
    }
    this.lookAgain();
  }

  /** For a caller that has woken the processor anyway. */
  lookIfSoonDue(): void {
    if (this.dueAtMs - this.init.clock.nowMs() < this.init.everyMs * EARLY_SHARE) this.lookAgain();
  }

  isCutOff(): boolean {
    return isCutOff({ carriers: this.carriers() });
  }

  close(): void {
    this.closed = true;
    this.cancelTimer?.();
    this.unwatch?.();
  }

  private heard(event: LinkEvent): void {
    if (event.kind !== "link" || this.closed) return;
    const before = this.carrierOf(event.interface.name);
    this.interfaces.set(event.interface.name, event.interface);
    if (this.carrierOf(event.interface.name) === before) return;
    if (isConnected(event.interface)) this.findWayOutAgain();
    this.look();
  }

  private findWayOutAgain(): void {
    const { network, log } = this.init;
    if (network === undefined) return;
    this.findWayOut(network.links).catch((error: unknown) =>
      log.warn("self.blind", { reason: reasonOf(error) }),
    );
  }

  /** Keeps the last known interface when there is no route, because the route may disappear together with the link. */
  private async findWayOut(links: NetworkLinks): Promise<void> {
    this.wayOutAtMs = this.init.clock.nowMs();
    for (const address of ELSEWHERE) {
      const route = await links.routeTo(address);
      if (route === undefined || this.interfaces.get(route.interface)?.loopback === true) continue;
      this.wayOut = route.interface;
      return;
    }
  }

  private lookAgain(): void {
    if (this.closed) return;
    this.look();
    const { clock, everyMs } = this.init;
    if (clock.nowMs() >= this.wayOutAtMs + WAY_OUT_EVERY_MS) this.findWayOutAgain();
    this.cancelTimer?.();
    this.dueAtMs = clock.nowMs() + everyMs;
    // The engine's next heartbeat comes before that, and saves this timer.
    this.cancelTimer = clock.wakeAt(this.dueAtMs + everyMs * (1 - EARLY_SHARE), () => this.lookAgain());
  }

  private look(): void {
    this.init.observed({ ...this.init.probe?.look(), carriers: this.carriers() });
  }

  private carriers(): readonly CarrierView[] {
    const { media } = this.init;
    const names = new Set(this.wayOut === undefined ? media : [...media, this.wayOut]);
    return [...names].map((name) => ({ interface: name, state: this.carrierOf(name) }));
  }

  private carrierOf(name: string): CarrierView["state"] {
    const known = this.interfaces.get(name);
    if (known === undefined) return "unknown";
    // A bond goes on with its other ports.
    const master = [...(isConnected(known) ? [] : this.interfaces.values())].find(
      ({ index }) => index === known.master,
    );
    return isConnected(master ?? known) ? "up" : "lost";
  }
}

function isConnected({ up, running }: NetworkInterface): boolean {
  return up && running;
}
