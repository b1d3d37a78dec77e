/** Everything that a plugin imports, apart from functions and tests. @packageDocumentation */
export * from "@systole/core/ports";
export * from "./agent-program.js";
export { type AgentDefinition, defineAgent, type Resource } from "./define-agent.js";
export * from "./define-plugin.js";
export * from "./glob.js";
export { Config, inject } from "./inject.js";
export * from "./memory-attributes.js";
export * from "./memory-cluster-values.js";
export * from "./nearest-word.js";
export { fields, schemaOf } from "./schemas.js";
export * from "./secrets.js";
