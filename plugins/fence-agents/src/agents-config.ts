// The schema of the plugin's configuration. Each agent is run for its metadata, so that wrong parameters are found when the configuration is read.
// The daemon has no services at that time, so this file starts processes and reads files by itself.
import { execFile } from "node:child_process";
import { readdir, stat } from "node:fs/promises";
import { advised, didYouMean, nearestWord, errorText, Semaphore } from "@systole/sdk";
import * as v from "valibot";
import {
  canList,
  DESCRIBED_AT_ONCE,
  type FenceAgentDescription,
  type FenceAgentParameter,
  MAX_METADATA_BYTES,
  METADATA_TIMEOUT_MS,
  reservedParameters,
  parseMetadata,
  plugParameter,
} from "./agent-metadata.js";
import { QUIRKS } from "./agent-quirks.js";

const absolutePath = v.pipe(v.string(), v.startsWith("/", "must be an absolute path"));
const name = v.pipe(
  v.string(),
  v.regex(/^[A-Za-z0-9][A-Za-z0-9_.-]*$/, "must be a name of letters, digits, _ . and -"),
);
const parameterName = v.pipe(v.string(), v.regex(/^[A-Za-z][A-Za-z0-9_-]*$/, "must be a parameter's name"));
const text = v.union([
  v.pipe(v.string(), v.regex(/^[^\r\n\0]*$/, "must be one line")),
  v.pipe(v.union([v.number(), v.boolean()]), v.transform(String)),
]);
const value = v.union(
  [text, v.strictObject({ file: absolutePath }), v.strictObject({ env: v.string() })],
  "must be a text, { file: /absolute/path } or { env: NAME }",
);
const parameters = v.record(parameterName, value);

const Device = v.strictObject({
  /** The file name of the agent, such as `fence_ipmilan`. */
  agent: v.pipe(v.string(), v.regex(/^fence_[a-z0-9_]+$/, "must be an agent, such as fence_ipmilan")),
  parameters: v.optional(parameters, {}),
  /** For each node its plug, or, if each node has a device, the parameters of that device. Absent: the agent's action `list` names the nodes. */
  hosts: v.optional(v.record(v.string(), v.union([text, parameters]))),
});

const Shape = v.strictObject({
  /** The devices by name. `fence` in systole.yaml uses these names. */
  devices: v.record(name, Device),
  /** The directory of the agents. */
  directory: v.optional(absolutePath, "/usr/sbin"),
});

export type AgentsConfig = v.InferOutput<typeof Shape>;
export type DeviceConfig = v.InferOutput<typeof Device>;

/** Checks the shape first, then the parameters against the metadata of each agent. */
export const AgentsConfig = v.pipeAsync(
  Shape,
  v.rawTransformAsync(async ({ dataset: { value: config }, addIssue, NEVER }) => {
    const agents = new Set(Object.values(config.devices).map(({ agent }) => agent));
    const described = await describeAgents(config.directory, [...agents]);
    const descriptions = new Map<string, FenceAgentDescription>();
    let isValid = true;
    for (const [device, settings] of Object.entries(config.devices)) {
      const lookup = described.get(settings.agent);
      if (lookup?.ok === true) descriptions.set(settings.agent, lookup.description);
      for (const problem of problemsOf(settings, lookup)) {
        isValid = false;
        addIssue({ message: `devices.${device}: ${problem}` });
      }
    }
    return isValid ? { ...config, descriptions } : NEVER;
  }),
);

function problemsOf({ agent, parameters: given, hosts }: DeviceConfig, lookup: Described | undefined) {
  const unusable = QUIRKS[agent]?.unusable;
  if (unusable !== undefined) return [`${agent} cannot be used: ${unusable}`];
  if (lookup?.ok !== true) return [lookup?.reason ?? `the metadata of ${agent} was not read`];
  const { description } = lookup;
  const names = Object.keys(given);
  if (hosts === undefined) {
    const unlisted = canList(description) ? [] : [`${agent} cannot list its plugs: add \`hosts\``];
    return [...unlisted, ...parameterProblems(agent, description, names)];
  }
  const found = Object.entries(hosts).flatMap(([node, own]) => {
    const all = typeof own === "string" ? names : [...names, ...Object.keys(own)];
    return [
      ...parameterProblems(agent, description, all),
      ...plugProblems(agent, description, node, typeof own === "string"),
    ];
  });
  return [...new Set(found)];
}

type Described =
  | { readonly ok: true; readonly description: FenceAgentDescription }
  | { readonly ok: false; readonly reason: string };

const ENVIRONMENT = { PATH: "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin", LANG: "C" };

/** Returns the metadata by the agent's name. Agents that cannot be used are not run. */
async function describeAgents(
  directory: string,
  agents: readonly string[],
): Promise<ReadonlyMap<string, Described>> {
  const usable = agents.filter((agent) => QUIRKS[agent]?.unusable === undefined);
  const describe = async (agent: string) => [agent, await describeAgent(directory, agent)] as const;
  return new Map(await new Semaphore(DESCRIBED_AT_ONCE).map(usable, describe));
}

async function describeAgent(directory: string, agent: string): Promise<Described> {
  const path = `${directory}/${agent}`;
  const file = await stat(path).catch(() => undefined);
  if (file === undefined) return { ok: false, reason: await missingAgentReason(directory, agent) };
  const answer = await readMetadata(path);
  if (!answer.ok) return answer;
  try {
    return { ok: true, description: parseMetadata(answer.text) };
  } catch (cause) {
    return { ok: false, reason: `the metadata of ${path} cannot be read: ${errorText(cause)}` };
  }
}

async function missingAgentReason(directory: string, agent: string): Promise<string> {
  const installed = (await readdir(directory).catch(() => [])).filter((file) => file.startsWith("fence_"));
  const nearest = nearestWord(agent, installed);
  if (nearest !== undefined) return `there is no agent ${agent} in ${directory}; did you mean "${nearest}"?`;
  return `there is no agent ${agent} in ${directory}: install the package fence-agents`;
}

type Answer = { readonly ok: true; readonly text: string } | { readonly ok: false; readonly reason: string };

function readMetadata(path: string): Promise<Answer> {
  const options = {
    env: ENVIRONMENT,
    timeout: METADATA_TIMEOUT_MS,
    maxBuffer: MAX_METADATA_BYTES,
    cwd: "/",
  };
  return new Promise((resolve) => {
    const child = execFile(path, options, (error, stdout) => {
      if (error === null) resolve({ ok: true, text: stdout });
      else
        resolve({
          ok: false,
          reason: `the metadata of ${path} cannot be read: ${error.message.split("\n")[0]}`,
        });
    });
    // An agent may exit before it reads its input. Its exit code decides.
    child.stdin?.on("error", () => child.stdin?.destroy());
    child.stdin?.end("action=metadata\n");
  });
}

/** Returns problems as sentences. `given` are the names of all parameters for one machine: those of the device, and those of the node. */
function parameterProblems(
  agent: string,
  description: FenceAgentDescription,
  given: readonly string[],
): readonly string[] {
  const known = description.parameters.map(({ name }) => name);
  const reserved = reservedParameters(description);
  const setBySystole = given
    .filter((name) => reserved.includes(name))
    .map((name) => `Systole sets ${name}; remove it, and name the plug of each node under hosts`);
  const unknown = given
    .filter((name) => !known.includes(name) && !reserved.includes(name))
    .map((name) => `${agent} has no parameter ${name}${didYouMean(name, known) || advice(agent)}`);
  return [...setBySystole, ...unknown, ...missingParameters(agent, description, given)];
}

function advice(agent: string): string {
  return `; ${advised`${agent} -o metadata`} lists its parameters`;
}

/** Reports required parameters that are not configured, neither by their current name nor by their older one. */
function missingParameters(
  agent: string,
  description: FenceAgentDescription,
  given: readonly string[],
): string[] {
  const { parameters } = description;
  const reserved = reservedParameters(description);
  const outdated = new Set(parameters.map(({ obsoletes }) => obsoletes));
  const isGiven = ({ name, obsoletes }: FenceAgentParameter): boolean =>
    given.includes(name) || (obsoletes !== undefined && given.includes(obsoletes));
  return parameters
    .filter((one) => one.required && one.default === undefined && !outdated.has(one.name))
    .filter((one) => !reserved.includes(one.name) && !isGiven(one))
    .map(({ name }) => `${agent} needs the parameter ${name}`);
}

/** Reports a plug for an agent without plugs, and a missing plug for an agent that requires one. */
function plugProblems(
  agent: string,
  description: FenceAgentDescription,
  node: string,
  hasPlug: boolean,
): readonly string[] {
  const parameter = plugParameter(description);
  if (hasPlug && parameter === undefined)
    return [`hosts.${node}: ${agent} has no plugs; write the parameters of this node's own device instead`];
  const isRequired = description.parameters.some(({ name, required }) => name === parameter && required);
  if (hasPlug || !isRequired) return [];
  return [`hosts.${node}: ${agent} needs to know the plug; write \`${node}: PLUG\``];
}
