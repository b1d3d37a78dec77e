// What the lab must know about a replicated database and its agent.
import type { LabNode } from "../lab-kit/lab-node.js";

export type Machine = LabNode;

export const ADDRESS = "10.10.180.220";

export interface Database {
  readonly name: string;
  /** The type of an agent of the provider `heartbeat`. */
  readonly agent: string;
  /** How the client connects; see writer.ts. */
  readonly protocol: "postgresql" | "mysql" | "redis";
  /** The programs that the act "killed server" ends. */
  readonly server: RegExp;
  /** Every copy is promoted. Absent: one is. */
  readonly promotesAll?: true;
  /** A row is acknowledged before another node has it, so a crash may lose the last ones. */
  isAsynchronous(nodes: readonly string[]): boolean;
  parameters(nodes: readonly string[]): Readonly<Record<string, string>>;
  /** Creates the database with an empty table `numbers` on all machines, and leaves it stopped. The first one has the primary's data. */
  create(machines: readonly Machine[]): Promise<void>;
  /** Whether the machine would accept a write now. */
  isPrimary(machine: Machine): Promise<boolean>;
  /** The number of other copies that follow the primary; 0 while none is synchronous that should be. */
  followers(primary: Machine): Promise<number>;
  /** What the agent's manual asks of the operator before a former primary is started again. */
  repair?(machine: Machine, after: "switchover" | "crash" | "loss"): Promise<void>;
}

/** Runs a shell script on a machine, and returns its output. Throws when it fails. */
export async function sh(machine: Machine, script: string): Promise<string> {
  const { code, stdout, stderr } = await machine.host.run(["sh", "-ec", `cd /\n${script}`], "", 180_000);
  if (code !== 0) throw new Error(`${machine.name}: ${script}: exit ${String(code)}: ${stderr}${stdout}`);
  return stdout.trim();
}

/** Like `sh`, but empty when it fails. */
export function ask(machine: Machine, script: string): Promise<string> {
  return sh(machine, script).catch(() => "");
}
