/** The engine, which makes all decisions of a node: `step(input)` returns the effects that the runtime must carry out. @packageDocumentation */
export {
  createEngine,
  type Continuation,
  type ClusterView,
  type Engine,
  type EngineEffect,
  type EngineInit,
  type EngineInput,
} from "./engine.js";
export { arbiterPolicy } from "./arbiter/arbiter.js";
export { calledWitness, checkedWitness } from "./consensus/witnesses.js";
export { DEFAULT_RULES as DEFAULT_FENCING_RULES } from "./fencing/fence-case.js";
export { Forecaster, type GroupForecast } from "./forecast/forecast.js";
export type { LocalView } from "./forecast/survivors.js";
export type { Loss } from "./forecast/outlook.js";
export { LIMITS, PLACEMENT_LIMITS } from "./limits.js";
export { RECOVERY_DEFAULTS } from "./runner/member.js";
export { heartbeatMembership } from "./membership/heartbeat.js";
export { SeededRandom } from "./membership/random.js";
export { readSavedNodes, savedNodes, type SavedNode, type SavedNodes } from "./membership/saved-nodes.js";
export { ROWS as ISOLATION_ROWS } from "./isolation/table.js";
export { meets } from "./rules/attributes.js";
export { StateMismatch } from "./whole-state.js";
export { contradictionsIn, pathText, type Contradiction, type RulesPath } from "./rules/contradictions.js";
export type { PlacedInstance, Placement, PlacementAction, PlacementActionKind } from "./rules/outcome.js";
export { place } from "./rules/place.js";
export { groupNames } from "./rules/situation.js";
export type {
  FailureRecord,
  InstanceRole,
  NodeInPlacement,
  NodeStanding,
  OperatorWish,
  PlacementState,
  PromotionScore,
  RunningInstance,
} from "./rules/situation.js";
export { asciiJson } from "./read-json.js";
export { everyNodeBut, firstOnes } from "./reason.js";
export { unsupportedRelease } from "./transfer/older-nodes.js";
export { undisturbed } from "./runner/replacement.js";
export { predecessors, strays } from "./ownership/groups.js";
export { haresourcesPolicy, placementPolicy } from "./policy.js";
