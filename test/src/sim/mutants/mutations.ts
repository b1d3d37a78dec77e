// Changes that break the engine on purpose, each in one function, to test that the simulator notices.
import type { OperationResult } from "@systole/core/ports";
import type { LifeKind } from "../lives/life-of-seed.js";

export interface Mutation {
  /** What the broken engine does wrong. */
  readonly what: string;
  /** The function of the engine that is replaced, such as `Roster.find` or `decideGroup`. */
  readonly function: string;
  /** Called instead, with the original and the arguments. `original()` without arguments gets the same ones. */
  readonly by: (original: never, ...args: never[]) => unknown;
  /** The check that must notice it. If only another check complains, the mutation itself is wrong. */
  readonly check: string;
  /** A seed that shows it, which is tried first. */
  readonly knownSeed: number;
  /** The kind of lives that show it; absent: any. */
  readonly kind?: LifeKind;
}

type Original = (...args: readonly unknown[]) => unknown;

export const MUTATIONS: readonly Mutation[] = [
  {
    what: "starts a group that another node has not stopped",
    function: "startBlocker",
    check: "owners",
    by: () => undefined,
    knownSeed: 34,
  },
  {
    what: "keeps serving against a later claim when a partition heals",
    function: "decideConflict",
    check: "owners",
    by: () => ({ wish: "run" }),
    knownSeed: 297,
  },
  {
    what: "takes over from a node that has not been fenced",
    function: "FencingCases.died",
    check: "owners",
    by: () => undefined,
    knownSeed: 52,
  },
  {
    what: "serves on without a quorum",
    function: "combineAnswers",
    check: "owners",
    by: () => ({ kind: "granted" }),
    knownSeed: 21,
  },
  {
    what: "claims without a higher epoch",
    function: "GroupClaim.accept",
    check: "growth",
    by: (original: Original, claim: { readonly epoch: number }, why: unknown) =>
      original({ ...claim, epoch: claim.epoch - 1 }, why),
    knownSeed: 1,
  },
  {
    what: "loses its epochs when it restarts",
    function: "restoredEpochs",
    check: "growth",
    by: () => new Map(),
    knownSeed: 1,
  },
  {
    what: "accepts frames with a wrong signature",
    function: "openFrame",
    check: "strangers",
    by: (original: Original, bytes: Uint8Array) => original(bytes, { verify: () => ({ ok: true }) }),
    knownSeed: 8,
  },
  {
    what: "accepts repeated messages",
    function: "SequenceTracker.accept",
    check: "strangers",
    by: (original: () => { readonly kind: string }) => {
      const arrival = original();
      return arrival.kind === "duplicate" ? { kind: "late" } : arrival;
    },
    knownSeed: 34,
  },
  {
    what: "continues with the next resource of a group when one has failed to start or stop",
    function: "Runner.ended",
    check: "order",
    by: (original: Original, operation: unknown, result: OperationResult, nowMs: number) =>
      original(operation, { ...result, ok: true }, nowMs),
    knownSeed: 58,
  },
  {
    what: "leaves before its resources are stopped",
    function: "groupState",
    check: "forgotten",
    by: (original: () => string) => (original() === "stopping" ? "stopped" : original()),
    knownSeed: 1,
  },
  {
    what: "never acts on the death of another node",
    function: "Roster.declareDead",
    check: "halt",
    by: () => undefined,
    knownSeed: 1,
  },
  {
    what: "accepts messages of unknown nodes",
    function: "Roster.find",
    check: "strangers",
    by: (original: Original, name: string) => original(name) ?? original("alpha"),
    knownSeed: 75,
  },
  {
    what: "starts a group before the one that it must follow",
    function: "Order.goesAfter",
    check: "needs",
    by: () => undefined,
    kind: "placed",
    knownSeed: 213,
  },
  {
    what: "starts two groups on one node that must be apart",
    function: "Order.apartFrom",
    check: "apart",
    by: () => undefined,
    kind: "placed",
    knownSeed: 63,
  },
  {
    what: "stops a service before its address has drained",
    function: "Handover.hasConnections",
    check: "handover",
    by: () => false,
    knownSeed: 1,
  },
  {
    what: "never gives a group to the node where the rules want it",
    function: "ScoredDirector.nextClaim",
    check: "peace",
    by: () => undefined,
    kind: "placed",
    knownSeed: 213,
  },
  {
    what: "never declares an unreachable node dead",
    function: "deathAtMs",
    check: "late",
    by: () => Number.POSITIVE_INFINITY,
    knownSeed: 38,
  },
  {
    what: "treats every claim as confirmed by another node",
    function: "GroupClaim.facts",
    check: "late",
    by: (original: Original, nowMs: number) => ({ ...(original() as object), secondHandAtMs: nowMs }),
    knownSeed: 1,
  },
];
