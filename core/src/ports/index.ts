// All ports of Systole with their tokens. Plugins import them from `@systole/sdk`.
export * from "./agent-programs.js";
export * from "./attributes.js";
export * from "./cluster-record.js";
export * from "./companion.js";
export * from "./errors.js";
export * from "./fencing.js";
export * from "./host-services.js";
export * from "./membership.js";
export * from "./message.js";
export * from "./network.js";
export * from "./placement-rules.js";
export * from "./plugin.js";
export * from "./quorum.js";
export * from "./resource-agent.js";
export * from "./resource-policy.js";
export * from "./transport.js";
