/** Signed calls over HTTP, for nodes that call and functions that answer. Runs on Node.js and on Workers. @packageDocumentation */
export { MAX_BODY_BYTES, MIN_KEY_CHARACTERS, readBody } from "./call-format.js";
export { pause } from "../ports/index.js";
export {
  fitting,
  framesAnswer,
  framesCall,
  FRAMES_PURPOSE,
  MAX_EXCHANGED_FRAME_BYTES,
  MAX_FRAMES,
  readFramesAnswer,
  readFramesCall,
  type FramesAnswer,
  type FramesCall,
} from "./frame-exchange.js";
export { asLambda, type LambdaAnswer, type LambdaEvent } from "./lambda-events.js";
export {
  attemptCall,
  httpFetch,
  repeatCall,
  type Attempt,
  type Call,
  type CallResult,
  type Fetch,
  type RepeatedCallInit,
} from "./signed-call.js";
export {
  CallsInMemory,
  LateCall,
  RefusedCall,
  signedHandler,
  type AnsweredCalls,
  type ReceivedCall,
  type SignedHandlerInit,
} from "./signed-handler.js";
