// The cluster as a worker sees and operates it, through the daemon of its node.
import { setTimeout as sleep } from "node:timers/promises";
import { errorText } from "@systole/core/errors";
import { askDaemon } from "../../node/control/control-client.js";
import type { Operation } from "../../node/control/protocol.js";
import { controlSocketPath } from "../../node/control/run-directory.js";
import type { StatusDocument } from "../../node/status/status-schema.js";
import { refusal } from "./job-client.js";

/** Time limit of a move, and of the wait for a cluster at rest. */
export const SETTLE_MS = 180_000;
const ANSWER_MS = 5000;
const RETRY_MS = 250;

/** The node of each group that runs once, by the name of the group. */
export type Owners = Readonly<Record<string, string>>;

export function ownersIn({ groups }: StatusDocument): Owners {
  return Object.fromEntries(
    groups.flatMap(({ key, owner, copyOf, state }) =>
      owner !== null && copyOf === undefined && state === "started" ? [[key, owner]] : [],
    ),
  );
}

export function nodesIn({ nodes }: StatusDocument): readonly string[] {
  return nodes.filter(({ kind }) => kind === "normal").map(({ name }) => name);
}

/** Waits until `obstacle` neither returns nor throws one. Throws the last obstacle when the time is over. */
export async function untilClear(
  obstacle: () => Promise<string | undefined>,
  withinMs: number,
  everyMs = RETRY_MS,
): Promise<void> {
  const untilMs = performance.now() + withinMs;
  for (;;) {
    const found = await obstacle().catch(errorText);
    if (found === undefined) return;
    if (performance.now() >= untilMs) throw refusal(found);
    await sleep(everyMs);
  }
}

export class LocalDaemon {
  private readonly path: string;

  constructor(runDir: string) {
    this.path = controlSocketPath(runDir);
  }

  async describe(): Promise<{
    readonly pid: number;
    readonly version: string;
    readonly status: StatusDocument;
  }> {
    const answer = await askDaemon(this.path, { command: "status" }, { timeoutMs: ANSWER_MS });
    if (!answer.ok || answer.status === undefined)
      throw refusal(answer.reason ?? "the daemon's answer has no status");
    return { ...answer, status: answer.status };
  }

  async status(): Promise<StatusDocument> {
    return (await this.describe()).status;
  }

  /** Throws when the daemon refuses. */
  async operate(operation: Operation): Promise<void> {
    const answer = await askDaemon(
      this.path,
      { ...operation, timeoutMs: SETTLE_MS },
      { timeoutMs: SETTLE_MS + ANSWER_MS },
    );
    if (!answer.ok) throw refusal(answer.reason);
  }

  /** Waits until all nodes are active, no group moves, and the connections of groups that have left this node have ended. */
  async settled(): Promise<StatusDocument> {
    const unrest = async (): Promise<string | undefined> => unrestIn(await this.status());
    // Twice, because a node is at rest for a moment between a move and its drain.
    await untilClear(async () => (await unrest()) ?? (await sleep(2 * RETRY_MS).then(unrest)), SETTLE_MS);
    return this.status();
  }

  /** Moves groups back to their nodes. Leaves those alone that an operator's `move`, `ban` or `standby` places. */
  async restore(owners: Owners): Promise<StatusDocument> {
    let status = await this.settled();
    for (const [group, to] of Object.entries(owners)) {
      const { record } = status;
      const isPlaced =
        record?.wishes.some((wish) => wish.group === group) === true || record?.modes[to] !== undefined;
      if (isPlaced || (ownersIn(status)[group] ?? to) === to) continue;
      try {
        await this.operate({ command: "move", group, to, ...(record && { forMs: SETTLE_MS }) });
      } finally {
        if (record !== undefined) await this.operate({ command: "clear", group });
      }
      status = await this.status();
    }
    return this.settled();
  }
}

function unrestIn({ nodes, stable, why, operations = [] }: StatusDocument): string | undefined {
  const absent = nodes.find(({ kind, state }) => kind === "normal" && state !== "active");
  if (absent !== undefined) return `${absent.name} is not active in the cluster`;
  if (!stable) return `the cluster does not come to rest: ${why}`;
  const last = operations.find(({ action }) => action === "drain" || action === "stop");
  return (
    last && `${last.resource} ${last.action === "drain" ? "still has connections" : "is still stopping"}`
  );
}
