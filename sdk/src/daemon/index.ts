/** The ports with which a plugin adds to the daemon and its command line. See docs/reference/plugins.md. @packageDocumentation */
export {
  clockText,
  dayText,
  type Output,
  paint,
  sanitize,
  shownLine,
  type Terminal,
} from "@systole/core/text";
export * from "./command.js";
export * from "./configuration.js";
export * from "./converter.js";
export * from "./journal.js";
export * from "./local-node.js";
export * from "./machine.js";
export * from "./peers.js";
