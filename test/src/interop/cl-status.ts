// Queries a node's daemon with heartbeat's own commands: every query of `cl_status`, and the scripts that both programs support.
import { GATEWAY, NODE_NAMES, type NodeName } from "../lab-kit/cluster-files.js";
import type { CommandResult } from "../lab-kit/host.js";
import type { LabNode } from "../lab-kit/lab-node.js";
import type { Lab } from "../lab-kit/lab.js";
import { LAUNCHER } from "../lab-kit/programs.js";
import { waitFor } from "../lab-kit/wait.js";

export const CL_STATUS = "/usr/bin/cl_status";

export interface Answered {
  readonly code: number | null;
  readonly stdout: string;
  readonly stderr: string;
}

const NODES = ["master", "cluster1", GATEWAY, "nobody"] as const;
const PARAMETERS =
  "keepalive deadtime warntime initdead deadping udpport logfile debugfile logfacility hopfudge auto_failback baud " +
  "realtime debug cluster crm msgfmt compression node ping ucast apiauth respawn nonesuch";

/** Every query of `cl_status`, without the program's name. */
export function questions(): readonly (readonly string[])[] {
  const plain = [
    ["hbstatus"],
    ["hbstatus", "-v"],
    ...[[], ["-n"], ["-p"], ["-v"]].map((options) => ["listnodes", ...options]),
    ...["nodestatus", "nodetype", "nodeweight", "nodesite", "listhblinks"].flatMap((command) =>
      NODES.map((node) => [command, node]),
    ),
    ...NODES.map((node) => ["listhblinks", "-v", node]),
    ...NODES.map((node) => ["hblinkstatus", node, node === GATEWAY ? GATEWAY : "eth0"]),
    ["hblinkstatus", "master", "eth9"],
    ...(["master", "cluster1", "nobody"] as const).flatMap((node) =>
      ["ipfail", "nonesuch"].map((client) => ["clientstatus", node, client, "3000"]),
    ),
    ["rscstatus"],
    ...PARAMETERS.split(" ").map((name) => ["hbparameter", "-p", name]),
  ];
  const machine = plain.map(([command = "", ...rest]) => [command, "-m", ...rest]);
  const wrong = [
    [],
    ["-h"],
    ["nosuch"],
    ["parameter", "-p", "keepalive"],
    ["nodestatus"],
    ["listhblinks"],
    ["hblinkstatus", "master"],
    ["clientstatus", "master"],
    ["hbparameter"],
    ["hbparameter", "keepalive"],
    ["nodestatus", "-q"],
    ["listnodes", "-n", "-p"],
    ["nodestatus", "master", "cluster1"],
  ];
  return [...plain, ...machine, ...wrong];
}

/** Runs the queries one after the other. Times, process numbers and versions are removed from the output. */
export async function askAll(
  lab: Lab,
  node: NodeName,
  program: readonly string[],
): Promise<readonly Answered[]> {
  const { host } = lab.node(node);
  const answers: Answered[] = [];
  for (const question of questions()) {
    const { code, stdout, stderr } = await host.run([...program, ...question]);
    answers.push({ code, stdout: timeless(stdout), stderr: timeless(stderr) });
  }
  return answers;
}

function timeless(text: string): string {
  return text
    .replaceAll(/^[A-Z][a-z]{2} [ 0-9]\d \d\d:\d\d:\d\d /gm, "TIME ")
    .replaceAll(/\[\d+\]/g, "[PID]")
    .replaceAll(/^version:\t.*$/gm, "version:\tVERSION")
    .replaceAll(/^Heartbeat version .*$/gm, "Heartbeat version VERSION");
}

const HEARTBEAT_SCRIPTS = "/usr/share/heartbeat";
const PATIENCE_MS = 20_000;

/** Runs a command of heartbeat's, in the version that the node's daemon comes with. */
export function oldCommand(node: LabNode, name: string, ...args: readonly string[]): Promise<CommandResult> {
  const program =
    node.implementation === "heartbeat"
      ? [`${HEARTBEAT_SCRIPTS}/${name}`]
      : [process.execPath, LAUNCHER, "compat", name];
  return node.host.run([...program, ...args]);
}

/** The output of heartbeat's `cl_status`, without the end of the line. */
export async function asked(node: LabNode, ...args: readonly string[]): Promise<string> {
  return (await node.host.run([CL_STATUS, ...args])).stdout.trim();
}

/** Normal nodes in order of their names; empty when the daemon does not answer. */
export async function nodesOf(node: LabNode): Promise<readonly string[]> {
  const text = await asked(node, "listnodes", "-n");
  return text === "" ? [] : text.split("\n").toSorted();
}

/** Resolves with `expected` when every node gives this answer. Throws LabError otherwise. */
export async function allAnswer(lab: Lab, expected: string, ...args: readonly string[]): Promise<string> {
  return agree(lab, `cl_status ${args.join(" ")} to be ${expected}`, expected, (node) =>
    asked(node, ...args),
  );
}

/** Resolves with the list when every node has it. Throws LabError otherwise. */
export async function allKnow(lab: Lab, expected: readonly string[]): Promise<readonly string[]> {
  const sorted = expected.toSorted();
  const what = `every node to know ${sorted.join(" ")}`;
  await agree(lab, what, sorted.join(" "), async (node) => (await nodesOf(node)).join(" "));
  return sorted;
}

async function agree(
  lab: Lab,
  what: string,
  expected: string,
  ask: (node: LabNode) => Promise<string>,
): Promise<string> {
  let seen: Readonly<Record<string, string>> = {};
  await waitFor(
    what,
    async () => {
      const answers = await Promise.all(
        NODE_NAMES.map(async (name: NodeName) => [name, await ask(lab.node(name))] as const),
      );
      seen = Object.fromEntries(answers);
      return answers.every(([, answer]) => answer === expected);
    },
    { timeoutMs: PATIENCE_MS, everyMs: 100, describe: () => JSON.stringify(seen) },
  );
  return expected;
}
