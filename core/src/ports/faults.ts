// Says where the code of a plugin has thrown an error.
import { errorText } from "./errors.js";

const FRAME = /^ {4}at (?:async )?(?:([^(/]{1,200}) \()?(?:file:\/\/)?(\/.{1,4096}?:\d{1,9}):\d{1,9}\)?$/gm;
const OF_SYSTOLE = /\/node_modules\/@systole\/|\/(?:core|sdk|daemon|program)\/(?:dist|src)\//;
/** Errors that a plugin throws on purpose, or passes on. Their messages are written for operators. */
const EXPECTED = new Set(["SystoleError", "CloudError", "AbortError", "TimeoutError"]);
const NAMED = / \(in .{1,4096}\)$/;

/**
 * The message of an error with the method, the plugin and the line that it comes from, such as `port is undefined (in start of the plugin agent-lamp,
 * at /src/lamp.ts:16)`. Without `method`, that of the line is named.
 */
export function faultText(thrown: unknown, plugin?: string, method?: string): string {
  const text = errorText(thrown);
  if (thrown instanceof Error && (EXPECTED.has(thrown.name) || NAMED.test(text))) return text;
  const frames = [...(thrown instanceof Error ? (thrown.stack ?? "") : "").matchAll(FRAME)];
  const outside = frames.filter(([, , line = ""]) => !OF_SYSTOLE.test(line));
  // The author's own line says more than that of a library which it has called.
  const [, inFrame, line] =
    outside.find((frame) => !frame[2]?.includes("/node_modules/")) ?? outside[0] ?? [];
  const who = [method ?? inFrame, plugin && `the plugin ${plugin}`].filter(Boolean).join(" of ");
  const place = [who, line && `at ${line}`].filter(Boolean).join(", ");
  return place === "" ? text : `${text} (in ${place})`;
}
