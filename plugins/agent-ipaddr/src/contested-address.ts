// Watches for other hosts that claim one address of this node, and decides when to announce the address again.
import type { AddressClaim, AddressSpec, Clock, Logger, Network } from "@systole/sdk";
import { ADDRESS_LIMITS } from "./address-timing.js";
import { reportTo } from "./events.js";

export interface ContestInit {
  readonly network: Network;
  readonly clock: Clock;
  readonly log: Logger;
}

export class ContestedAddress {
  readonly #init: ContestInit;
  readonly #spec: AddressSpec;
  readonly #mayServe: () => boolean;
  #contest: Contest | undefined;
  #endListening: () => void = () => undefined;
  #cancelAnswer: () => void = () => undefined;
  #isAnswerDue = false;

  /** `mayServe` returns whether this node still holds the address. It is called when an announcement is due. */
  constructor(init: ContestInit, spec: AddressSpec, mayServe: () => boolean) {
    this.#init = init;
    this.#spec = spec;
    this.#mayServe = mayServe;
  }

  /** Starts or restarts watching. A restart is needed after an interface was created again. */
  listen(): void {
    const { network, log } = this.#init;
    this.#endListening();
    this.#endListening = () => undefined;
    try {
      this.#endListening = network.addresses.watchClaims(this.#spec, (claim) => this.#claimed(claim));
    } catch (error) {
      const { address, interface: name } = this.#spec;
      log.warn("address.claims-unheard", { address, interface: name, error: String(error) });
    }
  }

  /** Whether another host has claimed the address lately. */
  isContested(): boolean {
    return isUnderWay(this.#contest, this.#init.clock.nowMs());
  }

  close(): void {
    this.#endListening();
    this.#cancelAnswer();
  }

  /** Announces the address, by default after a pause in which nodes that meet again can agree on an owner. */
  announceLater(pauseMs: number = ADDRESS_LIMITS.answerClaimAfterMs): void {
    this.#announceAt(this.#init.clock.nowMs() + pauseMs);
  }

  #claimed({ address, interface: name, mac }: AddressClaim): void {
    const { contest, report, answerAtMs, once } = judgeClaim(
      this.#contest,
      this.#init.clock.nowMs(),
      this.#isAnswerDue,
    );
    this.#contest = contest;
    const { claims, answers } = contest;
    if (report)
      reportTo(this.#init.log)("address.contested", { address, interface: name, mac, claims, answers });
    if (answerAtMs !== undefined) this.#announceAt(answerAtMs, once);
  }

  #announceAt(atMs: number, once = false, untilMs = atMs + ADDRESS_LIMITS.contestOverMs): void {
    this.#cancelAnswer();
    this.#isAnswerDue = true;
    this.#cancelAnswer = this.#init.clock.wakeAt(atMs, () => void this.#announce(once, untilMs));
  }

  /**
   * A node that was frozen must not announce at once: the announcement waits until a sign of life shows whether this node still holds the address.
   */
  async #announce(once: boolean, untilMs: number): Promise<void> {
    const { network, log, clock } = this.#init;
    this.#isAnswerDue = false;
    if (!this.#mayServe()) {
      const againMs = clock.nowMs() + ADDRESS_LIMITS.answerClaimAfterMs;
      if (againMs < untilMs) this.#announceAt(againMs, once, untilMs);
      return;
    }
    const { address, interface: name } = this.#spec;
    try {
      await network.addresses.announce(this.#spec, once ? { repeat: 1 } : undefined);
      log.info("address.announced-again", { address, interface: name });
    } catch (error) {
      log.error("address.announce-failed", { address, interface: name, error: String(error) });
    }
  }
}

/** A contest for an address. It lasts from the first claim until no claim was received for `contestOverMs`. */
export interface Contest {
  readonly lastClaimMs: number;
  readonly claims: number;
  readonly reportedMs?: number;
  readonly answers: number;
  /** When the address was last announced in answer to a claim, or will be. */
  readonly answerMs?: number;
}

function isUnderWay(contest: Contest | undefined, nowMs: number): boolean {
  return contest !== undefined && nowMs - contest.lastClaimMs < ADDRESS_LIMITS.contestOverMs;
}

export interface ClaimDecision {
  readonly contest: Contest;
  /** Whether to log an event: for the first claim, and then at most every `answerClaimEveryMs`. */
  readonly report: boolean;
  /** When to announce the address again, if this node still holds it then. */
  readonly answerAtMs?: number;
  /** Announce the address once instead of in a series. */
  readonly once?: boolean;
}

/** Decides how to react to a claim. `isAnswerDue`: an announcement is already planned, so that this claim needs no further one. */
export function judgeClaim(before: Contest | undefined, nowMs: number, isAnswerDue: boolean): ClaimDecision {
  const { answerClaimAfterMs, answerClaimEveryMs, claimSeries } = ADDRESS_LIMITS;
  const known = isUnderWay(before, nowMs) ? before : undefined;
  const { claims = 0, answers = 0, reportedMs = -Infinity, answerMs = -Infinity } = known ?? {};
  const report = nowMs - reportedMs >= answerClaimEveryMs;
  const answerAtMs = isAnswerDue
    ? undefined
    : Math.max(nowMs + answerClaimAfterMs, answerMs + answerClaimEveryMs);
  return {
    contest: {
      lastClaimMs: nowMs,
      claims: claims + 1,
      reportedMs: report ? nowMs : reportedMs,
      answers: answerAtMs === undefined ? answers : answers + 1,
      answerMs: answerAtMs ?? answerMs,
    },
    report,
    ...(answerAtMs !== undefined && { answerAtMs, once: answers >= claimSeries }),
  };
}
