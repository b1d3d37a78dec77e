// The questions that `systole web` puts to the service `page` of its daemon, their answers, and the actions that the web UI offers.
import * as v from "valibot";
import type { PlanStep } from "@systole/daemon/internal";
import { ControlRequest, type RoutineOperation } from "@systole/daemon/internal/host";
import { DEEDS, SIMULATE_LIMITS, type WhatIf } from "@systole/simulate/port";

/** A simulation is ended after this time. */
export const SIMULATION_MS = 120_000;

/** `node-mode` stands for `standby` and `takeover`. */
const OFFERED = ["move", "ban", "clear", "restart", "cleanup", "maintenance", "node-mode"] as const;

export type Action = Extract<RoutineOperation, { command: (typeof OFFERED)[number] }>;

export const Action = v.pipe(
  ControlRequest,
  v.check(
    (request) => OFFERED.some((command) => command === request.command),
    "the web UI does not offer this command",
  ),
  v.transform((request) => request as Action),
);

/** `of`: the argument of the option of `systole simulate`, such as `alpha,bravo@30`. */
const Fault = v.object({ deed: v.picklist(DEEDS), of: v.pipe(v.string(), v.regex(/^[^\s\p{C}]{1,600}$/u)) });
export const Faults = v.object({
  steps: v.pipe(v.array(Fault), v.minLength(1), v.maxLength(SIMULATE_LIMITS.steps)),
});

export const UiQuestion = v.variant("kind", [
  v.object({ kind: v.picklist(["settings", "upkeep"]) }),
  v.object({ kind: v.literal("plan"), action: Action }),
  v.object({ kind: v.literal("what-if"), ...Faults.entries }),
]);
export type UiQuestion = v.InferOutput<typeof UiQuestion>;

/** Parts of the running configuration. None of them is secret. */
export interface Settings {
  readonly cluster: string;
  /** The other nodes. `address` is absent without unicast. */
  readonly peers: readonly { readonly name: string; readonly address?: string | undefined }[];
  /** Of nodes, groups, rules and times, which must be the same on every node. */
  readonly digest: string;
  readonly keepaliveMs: number;
  readonly warnMs: number;
  readonly deadMs: number;
  readonly quorums: readonly string[];
  /** By resource; 0: no limit. */
  readonly migrationThresholds: Readonly<Record<string, number>>;
  /** By resource: what Pacemaker calls its agent. Absent: the daemon is too old to tell. */
  readonly agents?: Readonly<Record<string, string | undefined>>;
}

export interface Upkeep {
  /** The last examination. Its findings are those that the status lacks; absent: it has failed. */
  readonly doctor?: {
    readonly atMs: number;
    readonly findings?: readonly { readonly text: string; readonly advice: string; readonly node?: string }[];
  };
  /** The groups whose files are copied, and the last change of such files that this daemon has seen. */
  readonly synced: readonly string[];
  readonly filesChangedAtMs?: number;
  readonly nextDrillAtMs?: number;
}

/** The plan of an action. Empty: the daemon cannot tell. */
export interface Preview {
  readonly steps?: readonly PlanStep[];
  /** Groups that run now, and on no node afterwards. */
  readonly unserved?: readonly string[];
  /** See `SwitchoverCost.effect`. */
  readonly costs?: readonly string[];
  readonly refused?: string;
}

/** The document of `systole simulate --json`. */
export interface Simulation extends WhatIf {
  readonly assumptions: readonly string[];
}
