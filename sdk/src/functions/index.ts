/** Runs plugins as functions in a cloud with `serve`, and calls such functions from plugins of the daemon. @packageDocumentation */
export { service, type Service } from "./host-services.js";
export {
  asCloudAnswer,
  asFenceResult,
  asLookup,
  asNodes,
  asOperationResult,
  asPower,
  asProblems,
  asTold,
  ATTEMPT_TIMEOUT_MS,
  CALL_WITHIN_MS,
  FUNCTION_PURPOSE,
  WORKING_SHARE,
  type AgentCall,
  type CloudAnswer,
  type CloudCall,
  type FenceCall,
  type FunctionCall,
  type NotifyCall,
  type Told,
} from "./function-protocol.js";
export { FunctionClient, type Asked, type FunctionClientInit, type WithoutTime } from "./function-client.js";
export {
  keyOfCluster,
  serve,
  type FunctionEnv,
  type RequestContext,
  type ServedFunction,
  type ServeOptions,
} from "./serve.js";
