// Runs the commands that change all nodes of a lab: to their end, or until they are killed. Also starts a witness for them.
import { once } from "node:events";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { clusterKey } from "@systole/witness";
import { sendSignal, type Host } from "./host.js";
import type { LabNode } from "./lab-node.js";
import { LAUNCHER } from "./programs.js";
import { waitFor } from "./wait.js";

const LONGEST_MS = 100_000;

export interface Result {
  readonly code: number | null;
  readonly ok: boolean;
  readonly reason: string;
  readonly changed?: boolean;
}

export async function resultOf(
  { host }: LabNode<string>,
  args: readonly string[],
  input = "",
): Promise<Result> {
  const command = [process.execPath, LAUNCHER, ...args, "--json"];
  const { code, stdout, stderr } = await host.run(command, input, LONGEST_MS);
  return {
    code,
    ...(JSON.parse(stdout || JSON.stringify({ ok: false, reason: stderr })) as Omit<Result, "code">),
  };
}

/** Kills the command as soon as `isHalfDone`. */
export async function interrupt(
  node: LabNode<string>,
  args: readonly string[],
  isHalfDone: () => boolean,
  input = "",
): Promise<Result> {
  const result = resultOf(node, args, input);
  await waitFor(`${args.join(" ")} to be half done`, isHalfDone, { timeoutMs: LONGEST_MS, everyMs: 2 });
  for (const { pid, commandLine } of node.host.processes())
    if (commandLine.includes(args.join(" "))) sendSignal(pid, "SIGKILL");
  return result;
}

export class LabWitness {
  private constructor(
    readonly url: string,
    /** Of the cluster `shop`. */
    readonly key: string,
    private readonly directory: string,
  ) {}

  /** It ends with its host; `remove` deletes its files. */
  static async start(host: Host, address: string, longestLeaseSeconds: number): Promise<LabWitness> {
    const directory = mkdtempSync(join(tmpdir(), "systole-lab-witness-"));
    const secret = "the secret of a witness in the lab";
    writeFileSync(join(directory, "secret"), secret, { mode: 0o600 });
    const files = ["--store", join(directory, "store"), "--secret-file", join(directory, "secret")];
    const options = ["--listen", `${address}:8470`, "--longest-lease", String(longestLeaseSeconds), ...files];
    const child = host.spawn(
      [process.execPath, LAUNCHER, "witness", ...options],
      ["ignore", "pipe", "inherit"],
    );
    if (child.stdout !== null) await once(child.stdout, "data");
    return new LabWitness(`http://${address}:8470/`, await clusterKey(secret, "shop"), directory);
  }

  get registerFile(): string {
    return join(this.directory, "store/shop.register");
  }

  remove(): void {
    rmSync(this.directory, { recursive: true, force: true });
  }
}
