// The schema of the plugin's configuration: parameters by name as in systole.yaml, or in order as in ha.cf. The programs of each device type are run
// for its list of parameters, so that wrong parameters are found when the configuration is read. The daemon has no services at that time.
import { execFile } from "node:child_process";
import { readdir, stat } from "node:fs/promises";
import { hostname } from "node:os";
import { didYouMean } from "@systole/sdk";
import * as v from "valibot";
import {
  commonEnvironment,
  DESCRIBE_TIMEOUT_MS,
  externalScript,
  externalType,
  namedValues,
  isExternal,
  MAX_DESCRIPTION_BYTES,
  nativeType,
  parameterProblems,
  type Programs,
  type StonithType,
  words,
} from "./stonith-programs.js";

const absolutePath = v.pipe(v.string(), v.startsWith("/", "must be an absolute path"));
const name = v.pipe(
  v.string(),
  v.regex(/^[A-Za-z0-9][A-Za-z0-9_.-]*$/, "must be a name of letters, digits, _ . and -"),
);
const parameterName = v.pipe(
  v.string(),
  v.regex(/^[A-Za-z_][A-Za-z0-9_-]*$/, "must be a name of a parameter"),
);
const value = v.union(
  [v.string(), v.strictObject({ file: absolutePath }), v.strictObject({ env: v.string() })],
  "must be a text, { file: /absolute/path } or { env: NAME }",
);

const Device = v.pipe(
  v.strictObject({
    /** A type that `stonith -L` lists, such as `apcmaster` or `external/ipmi`. */
    type: v.pipe(
      v.string(),
      v.regex(/^(external\/)?[A-Za-z0-9_][A-Za-z0-9_.-]*$/, "must be a type, such as external/ipmi"),
    ),
    /** Names of the nodes that may use the device; `*` means all. On other nodes the device fences no node. */
    from: v.optional(v.union([v.string(), v.array(v.string())]), "*"),
    /** Parameters by name; or, as in ha.cf, one text with the values in the order of `stonith -t TYPE -n`. Excludes `configFile`. */
    parameters: v.optional(v.union([v.string(), v.record(parameterName, value)])),
    /** The file that ha.cf names after `stonith`. Its first line that is not a comment has the values in the same order. Excludes `parameters`. */
    configFile: v.optional(absolutePath),
  }),
  v.check(
    ({ parameters, configFile }) => (parameters === undefined) !== (configFile === undefined),
    "needs either parameters or configFile",
  ),
);

const Shape = v.strictObject({
  /** The devices by name. `fence` in systole.yaml uses these names. */
  devices: v.record(name, Device),
  /** Path of the program `stonith` from the package cluster-glue. */
  program: v.optional(absolutePath, "/usr/sbin/stonith"),
  /** Directory of the scripts for the types `external/NAME`, which are run without the program `stonith`. */
  externalDirectory: v.optional(absolutePath, "/usr/lib/stonith/plugins/external"),
  /** Variables for the environment of the scripts and the program, such as PATH. */
  environment: v.optional(v.record(v.string(), v.string()), {}),
});

export type StonithConfig = v.InferOutput<typeof Shape>;
export type DeviceConfig = v.InferOutput<typeof Device>;

/** Checks the shape first, then the parameters of the devices that this node may use. */
export const StonithConfig = v.pipeAsync(
  Shape,
  v.rawTransformAsync(async ({ dataset: { value: config }, addIssue, NEVER }) => {
    const types: Record<string, StonithType> = {};
    let isValid = true;
    for (const [device, settings] of Object.entries(config.devices)) {
      const { type, problems } = await inspect(config, settings);
      if (type !== undefined) types[device] = type;
      if (problems.length === 0 || !mayUse(settings, hostname())) continue;
      isValid = false;
      for (const problem of problems) addIssue({ message: `devices.${device}: ${problem}` });
    }
    return isValid ? { ...config, types } : NEVER;
  }),
);

/** Whether `node` may use the device. */
export function mayUse({ from }: Pick<DeviceConfig, "from">, node: string): boolean {
  const nodes = typeof from === "string" ? [from] : from;
  return nodes.includes("*") || nodes.includes(node);
}

interface Inspection {
  readonly type?: StonithType;
  readonly problems: readonly string[];
}

async function inspect(config: StonithConfig, { type, parameters }: DeviceConfig): Promise<Inspection> {
  const described = await describeType(config, type);
  if (!described.ok) {
    const advice = described.unknown ? await suggestType(config, type) : "";
    return { problems: [described.reason + advice] };
  }
  return { type: described.type, problems: problemsOf(type, described.type, parameters) };
}

function problemsOf(typeName: string, type: StonithType, parameters: DeviceConfig["parameters"]) {
  if (parameters === undefined) return [];
  if (typeof parameters !== "string") return parameterProblems(typeName, type, parameters);
  const named = namedValues(parameters, type.ordered);
  return named.ok ? [] : [named.reason];
}

type Described =
  | { readonly ok: true; readonly type: StonithType }
  | { readonly ok: false; readonly unknown: boolean; readonly reason: string };

const GROUP_OR_OTHERS_WRITE = 0o022;
const EXECUTE = 0o111;

async function describeType(programs: Programs, type: string): Promise<Described> {
  if (isExternal(type)) return describeExternal(programs, type);
  if (!(await exists(programs.program))) return missing(programs.program);
  const { code, stdout } = await runProgram(programs, type, programs.program, ["-s", "-t", type, "-n"]);
  if (code === 0) return { ok: true, type: nativeType(stdout) };
  return { ok: false, unknown: true, reason: `${programs.program} has no type ${type}` };
}

async function describeExternal(programs: Programs, type: string): Promise<Described> {
  const script = externalScript(programs, type);
  if (!(await exists(programs.externalDirectory))) return missing(programs.externalDirectory);
  const file = await stat(script).catch(() => undefined);
  if (file === undefined || !file.isFile() || (file.mode & EXECUTE) === 0)
    return { ok: false, unknown: true, reason: `there is no program ${script}` };
  if ((file.mode & GROUP_OR_OTHERS_WRITE) !== 0)
    return {
      ok: false,
      unknown: false,
      reason: `users other than its owner can change ${script}: run chmod go-w on it`,
    };
  const names = await runProgram(programs, type, script, ["getconfignames"]);
  const xml = await runProgram(programs, type, script, ["getinfo-xml"]);
  if (names.code === 0) return { ok: true, type: externalType(names.stdout, xml.stdout) };
  const reason = `${script} getconfignames failed, so its parameters are unknown (${String(names.code)})`;
  return { ok: false, unknown: false, reason };
}

/** Returns a question with the most similar type; "" if no type is similar. */
async function suggestType(programs: Programs, type: string): Promise<string> {
  const types = isExternal(type)
    ? (await readdir(programs.externalDirectory).catch(() => [])).map((file) => `external/${file}`)
    : words((await runProgram(programs, type, programs.program, ["-s", "-L"])).stdout);
  return didYouMean(type, types);
}

function missing(path: string): Described {
  return { ok: false, unknown: false, reason: `there is no ${path}: install the package cluster-glue` };
}

async function exists(path: string): Promise<boolean> {
  return stat(path).then(
    () => true,
    () => false,
  );
}

interface Answer {
  /** The exit code, or the reason why the program has none. */
  readonly code: number | string;
  readonly stdout: string;
}

function runProgram(
  programs: Programs,
  type: string,
  command: string,
  args: readonly string[],
): Promise<Answer> {
  const options = {
    env: { LANG: "C", ...commonEnvironment(programs, type) },
    timeout: DESCRIBE_TIMEOUT_MS,
    maxBuffer: MAX_DESCRIPTION_BYTES,
    cwd: "/",
  };
  return new Promise((resolve) => {
    execFile(command, [...args], options, (error, stdout) => {
      resolve({ code: error === null ? 0 : (error.code ?? error.signal ?? error.message), stdout });
    });
  });
}
