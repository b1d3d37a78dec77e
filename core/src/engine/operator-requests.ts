// Requests of operators about groups. Each is answered once, with a sentence and within a bounded time.
import type { GroupSpec, PolicyOutput } from "../ports/index.js";
import { LIMITS } from "./limits.js";
import { firstOnes } from "./reason.js";

export interface Answer {
  readonly ok: boolean;
  readonly reason: string;
  /** The request was not completed in time, but may still take effect. Absent: it has no effect unless it was completed. */
  readonly mayStillHappen?: boolean;
  /** False: everything was as requested already. Absent: the policy does not tell. */
  readonly changed?: boolean;
}

interface Pending<Item> {
  readonly id: number;
  readonly item: Item;
  readonly untilMs: number;
}

export class PendingRequests<Item> {
  private all: readonly Pending<Item>[] = [];

  constructor(private readonly emit: (output: PolicyOutput) => void) {}

  answer(id: number, { ok, reason, mayStillHappen = false, changed }: Answer): void {
    const more = { ...(mayStillHappen && { mayStillHappen }), ...(changed !== undefined && { changed }) };
    this.emit({ kind: "operator.answered", id, ok, reason, ...more });
  }

  refuse(id: number, reason: string): void {
    this.answer(id, { ok: false, reason });
  }

  /** A sentence if no further request can be accepted, else undefined. */
  whyFull(): string | undefined {
    if (this.all.length < LIMITS.pendingRequests) return undefined;
    return "too many requests are waiting; try again when one of them is done";
  }

  add(id: number, item: Item, untilMs: number): void {
    this.all = [...this.all, { id, item, untilMs }];
  }

  /** Answers every request for which `judge` returns an answer. `isLate`: the request has reached its time limit. */
  advance(judge: (item: Item, isLate: boolean) => Answer | undefined, nowMs: number): void {
    for (const request of this.all) {
      const answer = judge(request.item, nowMs >= request.untilMs);
      if (answer === undefined) continue;
      this.all = this.all.filter((other) => other !== request);
      this.answer(request.id, answer);
    }
  }

  items(): readonly Item[] {
    return this.all.map(({ item }) => item);
  }

  isEmpty(): boolean {
    return this.all.length === 0;
  }

  deadline(): number {
    return Math.min(Number.POSITIVE_INFINITY, ...this.all.map(({ untilMs }) => untilMs));
  }
}

export interface NamedGroup {
  readonly key: string;
  /** A single resource of the group; undefined for the whole group. */
  readonly resource: string | undefined;
}

/** Selects groups by name, or else the groups that have a resource of this name. Without a name: all groups. */
export function namedGroups(groups: readonly GroupSpec[], name: string | undefined): readonly NamedGroup[] {
  const whole = groups.filter(({ key, copyOf }) => name === undefined || key === name || copyOf === name);
  if (whole.length > 0) return whole.map(({ key }) => ({ key, resource: undefined }));
  return groups
    .filter(({ resources }) => resources.some((resource) => resource.name === name))
    .map(({ key }) => ({ key, resource: name }));
}

/** For the answer to a request that names no existing group. */
export function groupsText(groups: readonly GroupSpec[]): string {
  return `the groups are ${firstOnes(groups.map(({ key }) => key)).join(", ") || "none"}`;
}
