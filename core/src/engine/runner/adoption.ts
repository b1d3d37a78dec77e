// A group that an earlier daemon of this node has left running. It counts as started while its resources are checked and given to their agents again.
// Nothing is started: some agents demote a primary at `start`, or send a mail.
import type { Member } from "./member.js";
import { firstOf, isUnknown, type NextStep, stepOf } from "./operation.js";

export class Adoption {
  underWay = false;
  private unmonitored: readonly string[] = [];

  constructor(private readonly members: readonly Member[]) {}

  /** `unmonitored`: names of resources that run although their status has never said so. */
  begin(unmonitored: readonly string[]): void {
    this.underWay = true;
    this.unmonitored = unmonitored;
  }

  isUnmonitored({ name }: Member): boolean {
    return this.underWay && this.unmonitored.includes(name);
  }

  /** The next step of the adoption, which goes on in maintenance too. Undefined: no group is being adopted, or the adoption is complete. */
  next(): NextStep {
    if (!this.underWay) return undefined;
    // Addresses come first, because nobody renews their leases until they are adopted, and the status of a service may take longer than those last.
    const next = nextOf(this.members.filter(({ isAddress }) => isAddress)) ?? nextOf(this.members);
    this.underWay = next !== undefined;
    return next;
  }

  /**
   * Ends the adoption if the resource was found stopped, and returns whether it did. Another node may run the group then, so nothing is started before
   * the peers have reported.
   */
  fails({ state }: Member): boolean {
    const failed = this.underWay && state === "stopped";
    if (failed) this.underWay = false;
    return failed;
  }
}

function nextOf(members: readonly Member[]): NextStep {
  const unconfirmed = firstOf(members, ({ confirmed, state }) => !confirmed && state !== "stopped");
  return stepOf(firstOf(members, isUnknown), "look") ?? stepOf(unconfirmed, "adopt");
}
