// How a leaving machine learns that the cluster has deleted it. Its daemon ends before the commit, so the peer answers on a connection like that of
// `join`. Without that answer the daemon is started again: either it learns that it was deleted, or it is a member as before.
import { errorText } from "@systole/core/ports";
import type { Machine } from "../../kit/machine.js";
import { pause, timeLimit } from "../../kit/time.js";
import type { ApplyAnswer } from "../../node/control/cluster-handle.js";
import type { OperateOptions } from "../../node/control/operate.js";
import type { NewcomerFile } from "../../node/reconfigure/newcomer-file.js";
import { askNode } from "../../node/peers/ask-nodes.js";
import { ToLeaver } from "./join-messages.js";
import { reach } from "./join.js";
import type { NewNode } from "./new-node.js";
import type { LeaveTicket, NodesQuestion } from "./nodes-service.js";

const LOOK_EVERY_MS = 100;
const SILENCE_MS = 8000;
/** How long the daemon stays away, because a node that runs is not deleted. Without a connection, the peer begins its checks only after the stop. */
const AWAY_MS = { usual: 2000, unconnected: 20_000 } as const;
const VERDICT_MS = 60_000;

export class Resignation {
  private awayMs: number = AWAY_MS.usual;

  constructor(
    private readonly machine: Machine,
    private readonly node: NewNode,
    private readonly newcomer: NewcomerFile,
    private readonly options: OperateOptions,
  ) {}

  /** Has `peer` delete this node. Never rejects. */
  async ask(peer: string): Promise<ApplyAnswer> {
    const { timeout } = this.options;
    const connection = await this.call<LeaveTicket>(peer, { ask: "leave-ticket", timeout })
      .then((ticket) => reach(this.machine, ticket, ticket.token, 0, new AbortController().signal))
      .catch(() => undefined);
    this.awayMs = connection === undefined ? AWAY_MS.unconnected : AWAY_MS.usual;
    try {
      if (connection === undefined) return await this.call<ApplyAnswer>(peer, { ask: "leave", timeout });
      connection.socket.setTimeout(SILENCE_MS);
      for (;;) {
        const answer = await connection.channel.receive(ToLeaver);
        if (answer !== "working") return answer;
      }
    } catch (error) {
      return { ok: false, reason: errorText(error), mayStillHappen: true };
    } finally {
      connection?.socket.destroy();
    }
  }

  /** Starts the daemon again if a peer has stopped it. Resolves to whether a peer says that this node was deleted. */
  async isConfirmed(mayServeAlone = false): Promise<boolean> {
    const { machine, node, newcomer } = this;
    const runs = (): Promise<boolean> => node.hasDaemon().catch(() => true);
    const whileInDoubt = async (withinMs: number, also: () => Promise<boolean>): Promise<void> => {
      const limit = timeLimit(machine.clock, withinMs);
      while (newcomer.isInDoubt() && !limit.aborted && (await also()))
        await pause(machine.clock, LOOK_EVERY_MS);
    };
    await whileInDoubt(this.options.timeout * 1000, runs);
    if (newcomer.kind() !== "outsider" && !(await runs())) {
      node.say("starting the daemon again, to ask the cluster whether it has deleted this node");
      await pause(machine.clock, this.awayMs);
      if (mayServeAlone) await newcomer.write("stopped voter");
      await node.start().catch((error: unknown) => node.warn(errorText(error)));
      await whileInDoubt(VERDICT_MS, async () => true);
    }
    return newcomer.kind() === "outsider";
  }

  private async call<Value>(peer: string, question: NodesQuestion): Promise<Value> {
    const { runDir, timeout } = this.options;
    const answer = await askNode(this.machine, runDir, peer, "nodes", question, Math.round(timeout * 1000));
    if (answer.ok) return answer.value as Value;
    throw new Error(answer.reason);
  }
}
