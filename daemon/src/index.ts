/** The daemon as a library. See docs/reference/plugins.md. @packageDocumentation */
export { type DaemonOptions, runDaemon } from "./run-daemon.js";
export type { StatusDocument } from "./node/status/status-schema.js";
