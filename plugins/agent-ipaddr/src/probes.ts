// Asks the network whether another host has an address. ARP and neighbour discovery find that host, but a switch may answer them for a dead machine, so
// only an echo from the address shows that the host lives.
import {
  type AddressSpec,
  type Clock,
  type Network,
  type OperationOptions,
  type OperationResult,
  pause,
  scopedAddress,
} from "@systole/sdk";
import { ADDRESS_LIMITS } from "./address-timing.js";
import { askSegment } from "./ask-segment.js";

export interface ProbesInit {
  readonly network: Network;
  readonly clock: Clock;
}

export class Probes {
  readonly #init: ProbesInit;
  /** By scoped address: the hardware address that has answered last. */
  readonly #owners = new Map<string, string>();
  /** By scoped address: whether this host could forward its connections. A trial runs a program, so its result is kept. */
  readonly #trials = new Map<string, { readonly untilMs: number; readonly hasPassed: Promise<boolean> }>();

  constructor(init: ProbesInit) {
    this.#init = init;
  }

  /** As `ResourceAgent.elsewhere`. `needsProof` is only for an address that this host does not have. Throws the network's errors. */
  async ask(
    spec: AddressSpec,
    { probeMs, needsProof = false }: OperationOptions,
    signal: AbortSignal,
  ): Promise<OperationResult> {
    const mac = await this.#findOwner(spec, probeMs, signal);
    if (mac === undefined) return { ok: true, state: "stopped" };
    const echoMs = probeMs ?? ADDRESS_LIMITS.questions * ADDRESS_LIMITS.questionMs;
    return {
      ok: true,
      state: "running",
      reason: `the host with hardware address ${mac} on ${spec.interface} has ${spec.address}`,
      ...(needsProof && { isProven: await this.#echoes(spec, echoMs, signal) }),
      ...(probeMs !== undefined && { canForward: await this.#canForward(spec) }),
    };
  }

  /** The hardware address that has answered the last probe. */
  ownerOf(spec: AddressSpec): string | undefined {
    return this.#owners.get(scopedAddress(spec));
  }

  async #findOwner(
    spec: AddressSpec,
    probeMs: number | undefined,
    signal: AbortSignal,
  ): Promise<string | undefined> {
    const { handover } = this.#init.network;
    // The quick question needs an address of this node in the same network.
    if (probeMs === undefined || handover === undefined || !(await this.#canForward(spec)))
      return await askSegment(this.#init, spec, signal);
    const mac = await handover.ownerOf(spec, probeMs);
    if (mac !== undefined) this.#owners.set(scopedAddress(spec), mac);
    return mac;
  }

  /** A trial that has passed holds until the daemon ends. */
  async #canForward(spec: AddressSpec): Promise<boolean> {
    const { network, clock } = this.#init;
    const known = this.#trials.get(scopedAddress(spec));
    if (known !== undefined && ((await known.hasPassed) || clock.nowMs() < known.untilMs))
      return await known.hasPassed;
    const hasPassed = network.handover?.obstacle(spec).then((why) => why === undefined);
    if (hasPassed === undefined) return false;
    this.#trials.set(scopedAddress(spec), {
      untilMs: clock.nowMs() + ADDRESS_LIMITS.trialAgainMs,
      hasPassed,
    });
    return await hasPassed;
  }

  /** False also if this process may not send an echo request. */
  async #echoes(spec: AddressSpec, withinMs: number, signal: AbortSignal): Promise<boolean> {
    const { network, clock } = this.#init;
    const family = spec.address.includes(":") ? 6 : 4;
    const socket = await network.sockets.openEcho(family, signal).catch(() => undefined);
    if (socket === undefined) return false;
    const token = crypto.getRandomValues(new Uint8Array(8));
    const answered = new AbortController();
    socket.onReply(({ data }) => void (Buffer.compare(data, token) === 0 && answered.abort()));
    const ended = AbortSignal.any([signal, answered.signal]);
    for (let question = 0; question < ADDRESS_LIMITS.questions && !ended.aborted; question += 1) {
      await socket.send(scopedAddress(spec), question, token).catch(() => undefined);
      await pause(clock, withinMs / ADDRESS_LIMITS.questions, ended);
    }
    await socket.close();
    return answered.signal.aborted;
  }
}
