// The calls of nodes to a function and its answers, with the checks of both. Calls and answers with an unexpected structure are rejected.
import {
  type AgentLookup,
  type ClusterEvent,
  type FenceAction,
  type FenceResult,
  type OperationResult,
  type ResourceAction,
  type ResourceSpec,
  isRecord,
  parsedJson,
} from "@systole/core/ports";

/** Default time limit for one attempt of a call. */
export const ATTEMPT_TIMEOUT_MS = 30_000;
/** Default time limit for a call with all its attempts. */
export const CALL_WITHIN_MS = 60_000;
/** Share of an operation's time in which the function may work. In the rest, its answer arrives or the node asks for the result. */
export const WORKING_SHARE = 0.8;
/** Maximum length of the name of a provider, a node or a parameter. */
const MAX_NAME_CHARACTERS = 255;
/** Maximum number of entries in each list of a call or an answer, such as arguments or nodes. */
const MAX_ENTRIES = 1000;
/** Maximum length of a reason or a problem. The function shortens its own. */
export const MAX_SENTENCE_CHARACTERS = 500;
/** Number of clusters for which one instance of a function keeps services. A further cluster replaces the oldest. */
export const MAX_CLUSTERS = 1000;

type Check = (value: unknown) => boolean;

const isBoolean: Check = (value) => typeof value === "boolean";
const isNumber: Check = (value) => typeof value === "number" && Number.isFinite(value);
const isAnything: Check = () => true;

function isText(maxCharacters: number): Check {
  return (value) => typeof value === "string" && value.length <= maxCharacters;
}

function isOneOf(...words: readonly string[]): Check {
  return (value) => words.some((word) => word === value);
}

function isListOf(check: Check): Check {
  return (value) => Array.isArray(value) && value.length <= MAX_ENTRIES && value.every((one) => check(one));
}

function isRecordOf(check: Check): Check {
  return (value) => {
    if (!isRecord(value)) return false;
    const values = Object.values(value);
    return values.length <= MAX_ENTRIES && values.every((one) => check(one));
  };
}

/** Accepts objects with all fields of `required`, any of `optional`, and no others. */
function isObjectOf(
  required: Readonly<Record<string, Check>>,
  optional: Readonly<Record<string, Check>> = {},
): Check {
  return (value) =>
    isRecord(value) &&
    Object.keys(required).every((key) => Object.hasOwn(value, key)) &&
    Object.entries(value).every(([key, one]) => {
      const check = Object.hasOwn(required, key)
        ? required[key]
        : Object.hasOwn(optional, key)
          ? optional[key]
          : undefined;
      return check?.(one) === true;
    });
}

/** The purpose in the signature of these calls, so that a call is valid for nothing else. */
export const FUNCTION_PURPOSE = "function";

interface Addressed {
  /** Name of the provider in the function's plugin. Absent: the only provider of this port. */
  readonly name?: string;
  /** The function stops working on the call at this time: milliseconds since 1970, on the same clock as the date of the call. */
  readonly untilMs: number;
}

export interface FenceCall extends Addressed {
  readonly port: "fence-device";
  readonly operation: FenceAction | "status" | "list";
  /** The node to fence, or "" for `list`. */
  readonly node: string;
}

export interface AgentCall extends Addressed {
  readonly port: "resource-agent";
  readonly operation: ResourceAction | "validate" | "describe";
  /** For `describe`, only its `args` are used. */
  readonly resource: ResourceSpec;
  /** The calling node, which starts, stops or checks the resource. */
  readonly node?: string;
  /** Only for `stop`, see `StopOptions`. */
  readonly urgent?: boolean;
}

export interface NotifyCall extends Addressed {
  readonly port: "notifier";
  readonly operation: "notify";
  readonly event: ClusterEvent;
}

export type FunctionCall = FenceCall | AgentCall | NotifyCall;

const name = isText(MAX_NAME_CHARACTERS);
const text = isText(Number.MAX_SAFE_INTEGER);
const addressed = { untilMs: isNumber };
const optionalName = { name };

const resource = isObjectOf({
  name: isText(MAX_SENTENCE_CHARACTERS),
  args: isListOf(text),
  parameters: isRecordOf(text),
});
const event = isObjectOf({
  name,
  severity: isOneOf("info", "warning", "critical"),
  atWallMs: isNumber,
  node: name,
  fields: isRecordOf(isAnything),
});

const isFenceCall = isObjectOf(
  {
    ...addressed,
    port: isOneOf("fence-device"),
    operation: isOneOf("off", "on", "reset", "status", "list"),
    node: name,
  },
  optionalName,
);
const isAgentCall = isObjectOf(
  {
    ...addressed,
    port: isOneOf("resource-agent"),
    operation: isOneOf("start", "stop", "status", "announce", "warm", "validate", "describe"),
    resource,
  },
  { ...optionalName, node: name, urgent: isBoolean },
);
const isNotifyCall = isObjectOf(
  { ...addressed, port: isOneOf("notifier"), operation: isOneOf("notify"), event },
  optionalName,
);

/** Undefined when the call is invalid. Its sender is authentic, but may have another version. */
export function parseFunctionCall(body: string): FunctionCall | undefined {
  const value = parsedJson(body);
  return [isFenceCall, isAgentCall, isNotifyCall].some((check) => check(value))
    ? (value as FunctionCall)
    : undefined;
}

const READ_ONLY: ReadonlySet<string> = new Set(["status", "list", "validate", "describe"]);

/** Whether the call changes nothing, so that it may be carried out again whenever it is repeated. */
export function isReadOnly({ operation }: FunctionCall): boolean {
  return READ_ONLY.has(operation);
}

const sentence = isText(MAX_SENTENCE_CHARACTERS);
const isTrue: Check = (value) => value === true;
const isFalse: Check = (value) => value === false;

function failure(...kinds: readonly string[]): Check {
  return isObjectOf({ ok: isFalse, kind: isOneOf(...kinds), reason: sentence });
}

const isFenceFailure = failure("timeout", "unknown-node", "error");
const isFenceSuccess = isObjectOf({ ok: isTrue });
const isPower = isObjectOf({ state: isOneOf("on", "off", "unknown") });
const isNodeList = isObjectOf({ nodes: isListOf(name) });
const isOperationFailure = failure("timeout", "not-here", "error", "unknown");
const isOperationSuccess = isObjectOf(
  { ok: isTrue, state: isOneOf("running", "stopped", "failed") },
  { reason: sentence },
);
const isProblemList = isObjectOf({ problems: isListOf(sentence) });
const isFailureWithReason = isObjectOf({ ok: isFalse, reason: sentence });

const parameter = isObjectOf({ name, required: isBoolean, type: name, title: text, text }, { default: text });
const action = isObjectOf({ name }, { timeoutMs: isNumber });
const description = isObjectOf(
  { title: text, text, parameters: isListOf(parameter), actions: isListOf(action) },
  { version: name, refusal: text },
);
const isDescribed = isObjectOf({ ok: isTrue, description });

/** Checks the answer to `off`, `on` and `reset`. This function and those below return undefined for an invalid answer. */
export function asFenceResult(value: unknown): FenceResult | undefined {
  return isFenceSuccess(value) || isFenceFailure(value) ? (value as FenceResult) : undefined;
}

/** Checks the answer to `status` of a fence device. */
export function asPower(value: unknown): { readonly state: "on" | "off" | "unknown" } | undefined {
  return isPower(value) ? (value as { state: "on" | "off" | "unknown" }) : undefined;
}

/** Checks the answer to `list` of a fence device. */
export function asNodes(value: unknown): { readonly nodes: readonly string[] } | undefined {
  return isNodeList(value) ? (value as { nodes: readonly string[] }) : undefined;
}

/** Checks the answer to all operations of a resource agent except `validate` and `describe`. */
export function asOperationResult(value: unknown): OperationResult | undefined {
  return isOperationSuccess(value) || isOperationFailure(value) ? (value as OperationResult) : undefined;
}

/** Checks the answer to `validate`. */
export function asProblems(value: unknown): { readonly problems: readonly string[] } | undefined {
  return isProblemList(value) ? (value as { problems: readonly string[] }) : undefined;
}

/** Checks the answer to `describe`. */
export function asLookup(value: unknown): AgentLookup | undefined {
  return isDescribed(value) || isFailureWithReason(value) ? (value as AgentLookup) : undefined;
}

/** Whether a notifier has delivered an event. */
export type Told = { readonly ok: true } | { readonly ok: false; readonly reason: string };

/** Checks the answer to `notify`. */
export function asTold(value: unknown): Told | undefined {
  return isFenceSuccess(value) || isFailureWithReason(value) ? (value as Told) : undefined;
}
