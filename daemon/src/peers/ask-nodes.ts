// How a command calls a service on the nodes of the cluster, through the daemon of this machine.
import { SystoleError } from "@systole/core/errors";
import * as v from "valibot";
import { askReading } from "../control/control-client.js";
import { EXIT_CODES } from "../exit-codes.js";
import { DEFAULT_CALL_MS, failure, type NodeAnswer } from "./service.js";

/** How much longer the command waits than the daemon, so that the daemon's answer arrives. */
const GRACE_MS = 2000;

export interface AskNodesOptions {
  /** Default: all nodes, this one first. */
  readonly nodes?: readonly string[] | undefined;
  readonly timeoutMs?: number | undefined;
}

/**
 * Returns one answer for each node; the nodes are called at once. Uses the readers' socket if this user may not use root's. Throws
 * `CONTROL_UNREACHABLE` or `CONTROL_REFUSED` when the daemon of this machine does not make the calls.
 */
export async function askNodes(
  runDirectory: string,
  service: string,
  input: unknown,
  { nodes, timeoutMs = DEFAULT_CALL_MS }: AskNodesOptions = {},
): Promise<readonly NodeAnswer[]> {
  const request = { command: "call", service, input, nodes, timeoutMs } as const;
  const response = await askReading(runDirectory, request, { timeoutMs: timeoutMs + GRACE_MS });
  if (!response.ok) {
    const older = "the daemon of this machine is older than this command; restart it";
    const message = response.code === "unknown-command" ? older : response.reason;
    throw new SystoleError("CONTROL_REFUSED", message, { details: { exitCode: EXIT_CODES.error } });
  }
  const { answers = [] } = response;
  const [first] = answers;
  if (first?.ok !== false || first.code !== "not-permitted") return answers;
  throw new SystoleError("CONTROL_REFUSED", first.reason, {
    details: { exitCode: EXIT_CODES.insufficientPrivileges },
  });
}

/** Turns an answer whose value does not fit the schema into a failure. */
export function checked<Value>(
  answer: NodeAnswer,
  schema: v.GenericSchema<unknown, Value>,
): NodeAnswer<Value> {
  if (!answer.ok) return answer;
  const parsed = v.safeParse(schema, answer.value);
  if (parsed.success) return { ...answer, value: parsed.output };
  return {
    node: answer.node,
    ...failure("unsupported", "its answer has an unknown form; run the same version of Systole on all nodes"),
  };
}
