/**
 * The witness as a function from `Request` to `Response`, with exchangeable storage for its leases; and `lead`, with which one of several
 * processes does a job. Uses nothing of Node.js. @packageDocumentation
 */
export { lead, type LeadOptions } from "./lead.js";
export {
  decide,
  LeasesInMemory,
  processClock,
  wallClock,
  type Decision,
  type LeaseClock,
  type LeaseRecord,
  type LeaseStore,
  type Moment,
  type StoredLease,
  type TextStore,
  type WitnessEvent,
} from "./leases.js";
export { parseAnswer, parseQuestion, PURPOSE, type Answer, type Question } from "./question.js";
export { MAX_CALL_BYTES } from "./registers.js";
export { clusterKey, isClusterName, keysFrom, witness, type WitnessInit } from "./witness.js";
