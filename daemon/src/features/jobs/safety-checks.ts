// Whether the cluster can do without a node: what `systole doctor` finds, and what `systole simulate` predicts. Both run as the installed program.
import { NodeProcesses } from "@systole/core/node";
import type { ProcessResult } from "@systole/core/ports";
import * as v from "valibot";
import { runSystole } from "../../kit/run-systole.js";
import { askReading } from "../../node/control/control-client.js";
import type { StatusDocument } from "../../node/status/status-schema.js";
import { refusal } from "./job-client.js";
import { directoryOptions, type Place } from "./worker-process.js";

export const LIMITS = { timeoutMs: 120_000, maxOutputBytes: 16 * 1024 * 1024 } as const;
const MAX_SHOWN = 5;
const ANSWER_MS = 5000;
/** Longer values are data of agents, which no rule compares. */
const MAX_ATTRIBUTE_CHARACTERS = 255;

/** Findings that keep no node from taking over, or that an update causes itself. */
const HARMLESS: readonly string[] = [
  "clock-unsynchronised",
  "resource-unfenced",
  "resource-unguarded",
  "daemon-outdated",
  "fence-device-untried",
  "node-standby",
  "clocks-differ",
  "versions-differ",
  "files-differ",
];

const Obstacle = v.object({ name: v.string(), text: v.string(), node: v.optional(v.string()) });
export type Obstacle = v.InferOutput<typeof Obstacle>;
const Findings = v.object({ findings: v.array(Obstacle) });
const Served = v.array(v.object({ group: v.string(), servedBy: v.array(v.string()) }));
const Simulated = v.object({ acts: v.tuple([v.object({ groups: Served })]) });

export function runProgram(command: string, args: readonly string[], input?: string): Promise<ProcessResult> {
  // The configuration may name secrets in the daemon's environment.
  const { PATH: _path, ...env } = process.env as Record<string, string>;
  return new NodeProcesses().run(
    { command, args, env, ...LIMITS, ...(input !== undefined && { input }) },
    new AbortController().signal,
  );
}

/** Throws when the program fails. */
export async function mustRun(command: string, args: readonly string[], input?: string): Promise<void> {
  const { exitCode, stderr } = await runProgram(command, args, input);
  if (exitCode !== 0) throw refusal(`${command} failed: ${stderr.trim() || "it gave no reason"}`);
}

export async function doctorObstacles(place: Place, scope: "cluster" | "node"): Promise<readonly Obstacle[]> {
  const only = scope === "node" ? ["--node", place.node] : [];
  const { document, stderr } = await runSystole(
    ["doctor", "--json", ...only, ...directoryOptions(place)],
    LIMITS,
  );
  const parsed = v.safeParse(Findings, document);
  if (!parsed.success)
    throw refusal(`\`systole doctor\` failed on ${place.node}: ${stderr.trim() || "it did not end in time"}`);
  return parsed.output.findings.filter(({ name }) => !HARMLESS.includes(name));
}

interface Absence {
  readonly node: string;
  readonly how: "standby" | "power-off";
  /** The groups that must go on. */
  readonly groups: readonly string[];
}

/** The groups that no node would serve, by the rules and the quorum of the configuration. */
export async function absenceObstacles(
  place: Place,
  { record }: StatusDocument,
  { node, how, groups }: Absence,
): Promise<readonly Obstacle[]> {
  if (groups.length === 0) return [];
  const resting = Object.keys(record?.modes ?? {}).flatMap((name) =>
    name === node ? [] : ["--standby", name],
  );
  const files = ["--ha-dir", place.haDir, "--node", place.node, ...(await attributeOptions(place))];
  const { document, stderr } = await runSystole(
    ["simulate", "--json", ...files, ...resting, `--${how}`, node],
    LIMITS,
  );
  const parsed = v.safeParse(Simulated, document);
  if (!parsed.success)
    return [
      {
        name: "not-simulated",
        text: `\`systole simulate --${how} ${node}\` has no result: ${stderr.trim() || "run it to see why"}`,
      },
    ];
  return parsed.output.acts[0].groups
    .filter(({ group, servedBy }) => groups.includes(group) && servedBy.every((one) => one === node))
    .map(({ group }) => ({ name: "group-unserved", text: `no node would serve ${group} without ${node}` }));
}

/** Tells a simulation the attributes that the nodes have now. */
async function attributeOptions({ runDir }: Place): Promise<readonly string[]> {
  const answer = await askReading(runDir, { command: "attributes" }, { timeoutMs: ANSWER_MS });
  const { forever = {}, reboot = {} } = (answer.ok ? answer.attributes : undefined) ?? {};
  return [...Object.entries(forever), ...Object.entries(reboot)].flatMap(([node, values]) =>
    Object.entries(values)
      .filter(([, value]) => value.length <= MAX_ATTRIBUTE_CHARACTERS)
      .map(([name, value]) => `--attribute=${node}:${name}=${value}`),
  );
}

/** Throws with the obstacles that the operator has not accepted. */
export function requireNone(obstacles: readonly Obstacle[], ignore: readonly string[]): void {
  const lines = obstacles
    .filter(({ name }) => !ignore.includes(name))
    .map(({ name, text, node }) => `${node === undefined ? "" : `${node}: `}${text} [${name}]`);
  if (lines.length === 0) return;
  const more = lines.length > MAX_SHOWN ? [`and ${lines.length - MAX_SHOWN} more`] : [];
  const advice = "Remove the cause, or accept it with --ignore and the name in brackets.";
  throw refusal([...lines.slice(0, MAX_SHOWN), ...more, advice].join("\n"));
}
