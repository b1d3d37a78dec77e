/**
 * The tokens of the host, and what a bundled plugin needs to declare itself. Every command loads all of this. Nothing here is promised.
 * @packageDocumentation
 */
export { Drills } from "../features/jobs/drills.js";
export { addExclusive, addShared, spanOption } from "../features/jobs/job-options.js";
export type { Steps, Transition, Worker } from "../features/jobs/worker.js";
export {
  addOperation,
  collect,
  type Commands,
  DEFAULT_RUN_DIRECTORY,
  haDir,
  insecure,
  moment,
  oneNode,
  type OneNode,
  ownName,
  parseMoment,
  parseSpan,
  runDir,
  stateDir,
  timeout,
  wholeNumber,
} from "../kit/options.js";
export { offered, register } from "../kit/plugins.js";
export { answerParent, runSystole } from "../kit/run-systole.js";
export type { SchemaOf } from "../kit/schemas.js";
export { ownToken } from "../kit/token.js";
export { STOP_OR_HANGUP, untilInterrupted } from "../kit/until-interrupted.js";
export type { BundledSettings, SchemaParts, SettingsContext } from "../node/config/feature-settings.js";
export type { MachineFacts } from "../node/config/machine-facts.js";
export type { FenceDocument, PlanStep } from "../node/control/answer-schema.js";
export type { Answer, ClusterHandle, Review } from "../node/control/cluster-handle.js";
export type { OperateOptions, Result } from "../node/control/operate.js";
export { type DaemonTask, lazyService, lazyTask } from "../node/peers/lazy-providers.js";
export { STORED } from "../node/peers/open-job.js";
export { Reachability } from "../node/peers/reachability.js";
export {
  type DaemonContext,
  MAX_BODY_BYTES,
  OperationWrapper,
  type Service,
  type ServiceContext,
} from "../node/peers/service.js";
export { CommandLine, GiveBack } from "../node/ports.js";
export {
  DATABASE_ADVICE,
  isWithin,
  KEEPS_FILES,
  overlaps,
  SEAL_ADVICE,
  type SyncRule,
} from "../node/service-files/sync-rule.js";
export { type Comparison, type FileDifference, type Leaving, Sync } from "../node/service-files/sync.js";
export type { Copy, Replication } from "../node/status/replication-schema.js";
export type { Alert, StatusDocument } from "../node/status/status-schema.js";
