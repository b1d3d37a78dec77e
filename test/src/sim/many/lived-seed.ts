// Runs the simulated life of a seed, whatever its kind.
import { live, type Complaint } from "@systole/sim";
import { lifeOfSeed, type LifeKind as SceneKind } from "../lives/life-of-seed.js";
import { agreementLife } from "../agreement/life.js";
import { forecastLife } from "../forecast/life.js";
import { AUTHENTICATOR } from "../simulated-cluster.js";
import { withSpanCheck } from "../span-check.js";

export type LifeKind = SceneKind | "agreement" | "forecast" | "daemons";

export interface Asked {
  readonly seed: number;
  /** The kind of life; undefined: the seed decides. */
  readonly kind: LifeKind | undefined;
}

export interface LivedSeed {
  readonly seed: number;
  readonly nodes: number;
  readonly around: string;
  readonly simulatedMs: number;
  readonly frames: number;
  readonly faults: readonly (readonly [string, number])[];
  readonly complaints: readonly Complaint[];
  /** The same for the same seed, in every thread. */
  readonly fingerprint: string;
  /** The same as long as the engine decides the same. */
  readonly decisions: string;
}

/** A life of whole daemons. Their code is loaded only for this kind. */
export async function livedByDaemons(seed: number): Promise<LivedSeed & { story(): readonly string[] }> {
  const { Life, planOf } = await import("../../daemons/lives/life.js");
  const plan = planOf(seed);
  const life = await Life.live(plan);
  const { complaint, cluster } = life;
  const atMs = Math.round(cluster.world.nowMs);
  return {
    seed,
    nodes: plan.nodes,
    around: "whole daemons",
    simulatedMs: atMs,
    frames: 0,
    faults: life.faults.map((kind) => [kind, 1]),
    complaints: complaint === undefined ? [] : [{ check: complaint.check, what: complaint.message, atMs }],
    fingerprint: "",
    decisions: "",
    story: () => cluster.story(),
  };
}

export async function lived({ seed, kind }: Asked): Promise<LivedSeed> {
  if (kind === "daemons") {
    const { story: _story, ...life } = await livedByDaemons(seed);
    return life;
  }
  if (kind === "agreement") return { ...agreementLife(seed), seed, fingerprint: "", decisions: "" };
  if (kind === "forecast") return { ...forecastLife(seed), seed, fingerprint: "", decisions: "" };
  const init = lifeOfSeed(seed, AUTHENTICATOR, kind);
  const life = live(withSpanCheck(init));
  const { nodes, heartbeats = [] } = init.scene;
  const around = heartbeats.length > 0 ? `${init.scene.around} and a heartbeat` : init.scene.around;
  return { ...life, seed, nodes: nodes.length, around, faults: [...life.faults] };
}
