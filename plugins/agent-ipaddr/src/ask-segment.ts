// Asks the other hosts of a network segment whether one of them has an address.
import type { AddressSpec, Clock, Network } from "@systole/sdk";
import { ADDRESS_LIMITS } from "./address-timing.js";

interface Segment {
  readonly network: Network;
  readonly clock: Clock;
}

/**
 * Asks the network segment whether another host has the address, with an ARP probe or a neighbour solicitation that is repeated because one may be
 * lost. Resolves to the hardware address of a host that answers or asks for the address itself, or to undefined if there is none or `signal` aborts.
 */
export async function askSegment(
  { network, clock }: Segment,
  spec: AddressSpec,
  signal: AbortSignal,
): Promise<string | undefined> {
  for (let question = 0; question < ADDRESS_LIMITS.questions; question += 1) {
    if (signal.aborted) break;
    const mac = await askOnce({ network, clock }, spec, signal);
    if (mac !== undefined) return mac;
  }
  return undefined;
}

/** Watching for claims also sends a question. */
function askOnce(
  { network, clock }: Segment,
  spec: AddressSpec,
  signal: AbortSignal,
): Promise<string | undefined> {
  return new Promise((resolve, reject) => {
    let endListening = (): void => undefined;
    const settle = (mac?: string): void => {
      cancelWait();
      signal.removeEventListener("abort", giveUp);
      endListening();
      resolve(mac);
    };
    const giveUp = (): void => settle();
    const cancelWait = clock.wakeAt(clock.nowMs() + ADDRESS_LIMITS.questionMs, giveUp);
    signal.addEventListener("abort", giveUp, { once: true });
    try {
      endListening = network.addresses.watchClaims(spec, ({ mac }) => settle(mac));
    } catch (error) {
      settle();
      reject(error);
    }
  });
}
