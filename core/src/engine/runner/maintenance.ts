// Maintenance of one group on this node: nothing is started or stopped, and requests are kept until it ends. The exception is an address that Systole
// itself has removed from a group that runs: it is put back.
import type { RunState } from "../../ports/index.js";
import type { Member } from "./member.js";
import { firstOf, isUnknown, lastOf, type NextStep, stepOf } from "./operation.js";

export type Wish = "run" | "stop";

export class Maintenance {
  isOn = false;
  /** The group had to stop although it is in maintenance. It is treated as if it were not, until it has stopped, or has resumed. */
  hadToStop = false;
  /** Only the node is in maintenance, so a group that had to stop may start again. Otherwise an operator may be working on its data. */
  resumes = false;
  /** The last request during maintenance, which is carried out when maintenance ends. */
  later: { readonly wish: Wish; readonly urgent: boolean } | undefined;
  /** Resources that may have been started or stopped by hand: their status is checked before anything else is done. */
  private readonly doubted = new Set<string>();
  /** The addresses to put back. */
  private missing: readonly Member[] = [];

  constructor(
    private readonly members: readonly Member[],
    private readonly mustDemote: () => boolean,
  ) {}

  applies(): boolean {
    return this.isOn && !this.hadToStop;
  }

  /**
   * The group should run, and does, although this daemon has not started it. It is adopted, so that the groups that need it can start. Its addresses
   * may have gone with the last daemon, or with the quorum.
   */
  adopts(): boolean {
    if (!this.applies() || this.later?.wish !== "run") return false;
    const missing = this.members.filter(({ state }) => state !== "started");
    if (!missing.every(({ isAddress, state }) => isAddress && state === "stopped")) return false;
    this.missing = missing;
    return true;
  }

  /** Whether the request must wait for the end of the maintenance. */
  defers(wish: Wish, urgent: boolean, state: RunState): boolean {
    if (this.hadToStop) return wish === "run" && !this.resumes;
    return this.isOn && !(wish === "stop" && urgent && state !== "stopped" && state !== "unknown");
  }

  /** Lets a copy be demoted if only the node is in maintenance. Returns whether that begins now. */
  permitsDemotion(): boolean {
    const begins = this.applies() && this.resumes && this.mustDemote();
    this.hadToStop ||= begins;
    return begins;
  }

  noteState(state: RunState): void {
    if (state === (this.resumes ? "started" : "stopped") && !this.mustDemote()) this.hadToStop = false;
  }

  takeLater(): Maintenance["later"] {
    const { later } = this;
    this.later = undefined;
    this.missing = [];
    return later;
  }

  doubtAll(): void {
    for (const { name } of this.members) this.doubted.add(name);
  }

  nextLook(): NextStep {
    if (this.doubted.size === 0) return undefined;
    return stepOf(
      lastOf(this.members, ({ name }) => this.doubted.has(name)),
      "look",
    );
  }

  /** The status of the resource is known now. Returns whether it was in doubt. */
  looked({ name }: Member): boolean {
    return this.doubted.delete(name);
  }

  /** A daemon that starts during maintenance checks each resource once, because no other node starts a group that may run here. */
  nextStep(): NextStep {
    const { missing } = this;
    this.missing = [];
    return stepOf(missing, "start") ?? stepOf(firstOf(this.members, isUnknown), "look");
  }
}
