// Completes an agent, so that its author writes only what the service needs: parses the parameters, and turns an exception into a result.
import {
  faultText,
  type OperationResult,
  type ResourceAgent,
  type ResourceSpec,
  type StandardSchema,
  SystoleError,
} from "@systole/core/ports";
import { programNotStarted } from "./agent-program.js";
import { issueTexts } from "./schemas.js";

/** A resource whose parameters are the output of the agent's schema. */
export type Resource<Parameters = ResourceSpec["parameters"]> = Omit<ResourceSpec, "parameters"> & {
  readonly parameters: Parameters;
};

type WithParameters<Member, Parameters> = Member extends (
  resource: ResourceSpec,
  ...rest: infer Rest
) => infer Result
  ? Member extends (first: () => void) => unknown
    ? Member
    : (resource: Resource<Parameters>, ...rest: Rest) => Result
  : Member;

type Members<Parameters> = { [Name in keyof ResourceAgent]: WithParameters<ResourceAgent[Name], Parameters> };

/** An agent as its author writes it: `start`, `stop` and `status`, and any methods of the capabilities. */
export type AgentDefinition<Parameters = ResourceSpec["parameters"]> = Pick<
  Members<Parameters>,
  "start" | "stop" | "status"
> &
  Partial<Members<Parameters>> & {
    /**
     * Any Standard Schema. It gets the named parameters as texts, and those that are in a file as `{ file }`. `systole check` reports its issues.
     * Absent: the methods get the texts.
     */
    readonly parameters?: [Parameters] extends [never] ? StandardSchema : StandardSchema<Parameters>;
  };

/**
 * Makes an agent of an object with `start`, `stop` and `status`. A class that is provided with `useClass` needs no such call.
 *
 * An operation that throws has the result `timeout` if its signal has aborted, `not-here` for a missing program or network interface, `unknown` if this
 * machine lacks process ids, descriptors or memory, and else `error`.
 */
export function defineAgent<Parameters = ResourceSpec["parameters"]>(
  agent: AgentDefinition<Parameters>,
): ResourceAgent {
  return agentOf(agent, undefined);
}

// prettier-ignore
const OPERATIONS = new Set([
  "start", "stop", "status", "adopt", "reload", "warm", "drain", "announce", "elsewhere", "promote", "demote", "notify"]);
const DEFINITION = Symbol.for("systole.agent-definition");

type Method = (...args: readonly unknown[]) => unknown;

/** `written` may come from `defineAgent`, which does not know the name of the plugin. */
export function agentOf(written: unknown, plugin: string | undefined): ResourceAgent {
  if (typeof written !== "object" || written === null) return written as never;
  const own = (Reflect.get(written, DEFINITION) ?? written) as Record<string, Method> & {
    parameters?: StandardSchema;
  };
  const schema = own.parameters?.["~standard"] && own.parameters;
  const call = (name: string, args: readonly unknown[]): unknown =>
    schema === undefined || !args.some(isResource)
      ? own[name]?.(...args)
      : Promise.all(args.map((one) => (isResource(one) ? parsed(schema, one) : one))).then((all) =>
          own[name]?.(...all),
        );
  const operate = async (name: string, args: readonly unknown[]): Promise<unknown> => {
    const signal = args[1] as AbortSignal | undefined;
    try {
      return await call(name, args);
    } catch (error) {
      return resultOf(error, faultText(error, plugin, name), signal);
    }
  };
  const agent = Object.create(own) as object;
  const define = (name: PropertyKey, get: () => unknown): void =>
    void Object.defineProperty(agent, name, { get, configurable: true, enumerable: name !== DEFINITION });
  for (const name of membersOf(own)) {
    const method: Method = (...args) => (OPERATIONS.has(name) ? operate : call)(name, args);
    define(name, () => (typeof own[name] === "function" ? method : own[name]));
  }
  const validate = async (...args: readonly unknown[]): Promise<unknown> => {
    try {
      return (await call("validate", args)) ?? [];
    } catch (error) {
      if (error instanceof WrongParameters) return error.issues;
      throw error;
    }
  };
  // A value, because only those count as methods where the agent runs in a process of its own.
  Object.defineProperty(agent, "validate", { value: validate, enumerable: true, writable: true });
  define("supports", () => own["supports"] ?? NOTHING_MORE);
  define(DEFINITION, () => own);
  return agent as ResourceAgent;
}

const NOTHING_MORE: ResourceAgent["supports"] = { announce: false };

/** With those of its classes. */
function membersOf(value: object | null): readonly string[] {
  if (value === null || value === Object.prototype) return [];
  const own = Object.getOwnPropertyNames(value).filter((name) => name !== "constructor");
  return [...own, ...membersOf(Object.getPrototypeOf(value) as object | null)];
}

const isResource = (value: unknown): value is ResourceSpec =>
  typeof value === "object" && value !== null && "args" in value && "parameters" in value;

class WrongParameters extends Error {
  constructor(readonly issues: readonly string[]) {
    super(`its parameters are wrong: ${issues.join("; ")}`);
  }
}

async function parsed(schema: StandardSchema, resource: ResourceSpec): Promise<Resource<unknown>> {
  const files = Object.entries(resource.parameterFiles ?? {}).map(([name, file]) => [name, { file }]);
  const result = await schema["~standard"].validate({ ...resource.parameters, ...Object.fromEntries(files) });
  if (result.issues !== undefined) throw new WrongParameters(issueTexts(result.issues));
  return { ...resource, parameters: result.value };
}

function resultOf(error: unknown, reason: string, signal: AbortSignal | undefined): OperationResult {
  // A service that was started with an earlier schema may be running well.
  if (error instanceof WrongParameters) return { ok: false, kind: "unknown", reason: error.message };
  if (signal?.aborted) return { ok: false, kind: "timeout", reason };
  if (error instanceof SystoleError && error.code === "INTERFACE_NOT_FOUND")
    return { ok: false, kind: "not-here", reason };
  return { ...programNotStarted(error), reason };
}
