// Runs the commands that change all nodes of a lab: to their end, or until they are killed. Also starts a witness for them.
import { once } from "node:events";
import { join } from "node:path";
import { clusterKey } from "@systole/witness";
import { GATEWAY } from "./cluster-files.js";
import type { LabNode } from "./lab-node.js";
import type { Lab } from "./lab.js";
import { LAUNCHER } from "./programs.js";
import { waitFor } from "./wait.js";

const LONGEST_MS = 400_000;

export interface Result {
  readonly code: number | null;
  readonly ok: boolean;
  readonly reason: string;
  readonly [field: string]: unknown;
}

/** Runs a `systole` command with `--json`. Returns its exit code and its document, or its error as `reason`. */
export async function resultOf({ host }: LabNode, args: readonly string[], input = ""): Promise<Result> {
  const at = args.includes("--") ? args.indexOf("--") : args.length;
  const command = [process.execPath, LAUNCHER, ...args.toSpliced(at, 0, "--json")];
  const { code, stdout, stderr } = await host.run(command, input, LONGEST_MS);
  return {
    code,
    ...(JSON.parse(stdout || JSON.stringify({ ok: false, reason: stderr })) as Pick<Result, "ok" | "reason">),
  };
}

export interface Finding {
  readonly name: string;
  readonly about: readonly string[];
  readonly text: string;
  /** Absent: it concerns the cluster. */
  readonly node?: string;
}

/** What `systole doctor` finds. */
export async function findingsOf(node: LabNode, ...options: readonly string[]): Promise<readonly Finding[]> {
  return (await resultOf(node, ["doctor", ...options]))["findings"] as readonly Finding[];
}

/** Kills the command as soon as `isHalfDone`. */
export async function interrupt(
  node: LabNode,
  args: readonly string[],
  isHalfDone: () => boolean,
  input = "",
): Promise<Result> {
  const result = resultOf(node, args, input);
  await waitFor(`${args.join(" ")} to be half done`, isHalfDone, { timeoutMs: LONGEST_MS, everyMs: 2 });
  node.signal(args.join(" "));
  return result;
}

/** Creates a key on each node, and copies its public half to the others. */
export async function exchangeKeys(lab: Lab): Promise<void> {
  await Promise.all(lab.names.map((name) => lab.systole(name, "keys", "new", "--node", name)));
  for (const from of lab.nodes) {
    const path = `/etc/ha.d/keys/${from.name}.pub`;
    for (const to of lab.nodes) to.write([{ path, text: from.read(path) }]);
  }
}

export interface LabWitness {
  readonly url: string;
  /** Of the cluster `shop`. */
  readonly key: string;
  readonly registerFile: string;
}

export const WITNESS_URL = `http://${GATEWAY}:8470/`;

/** It runs on the gateway, and ends with the lab. */
export async function startWitness(lab: Lab, longestLeaseSeconds: number): Promise<LabWitness> {
  const secret = "the secret of a witness in the lab";
  const store = join(lab.directory, "witness");
  const options = [`--listen=${GATEWAY}:8470`, `--longest-lease=${longestLeaseSeconds}`, `--store=${store}`];
  const command = [process.execPath, LAUNCHER, "witness", ...options];
  const child = lab.gateway.spawn(command, ["ignore", "pipe", "inherit"], { SYSTOLE_WITNESS_SECRET: secret });
  if (child.stdout !== null) await once(child.stdout, "data");
  return {
    url: WITNESS_URL,
    key: await clusterKey(secret, "shop"),
    registerFile: join(store, "shop.register"),
  };
}
