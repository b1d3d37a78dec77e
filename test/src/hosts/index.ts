/** Hosts for functions, for examples and tests: an emulator of AWS Lambda, and workerd. @packageDocumentation */
export { bundle, type BundleInit } from "./bundle.js";
export type { FunctionHost } from "./function-host.js";
export { startLambda, type LambdaHost, type LambdaInit } from "./lambda-host.js";
export { startWitnessFolder } from "./witness-folder.js";
export { startWorkerd, workerdMissing, type WorkerdHost, type WorkerdInit } from "./workerd.js";
