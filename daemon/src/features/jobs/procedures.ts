// A job whose work is a feature's `Procedure`: how a command starts it, and the worker's steps.
//
//   step    the procedure                  next
//   check   has not announced a change     change; done; refused
//   change  may have changed a node        done; failed
//
// Invariant: it goes on only while all nodes have the job. When a node is lost, the worker waits for it, and then begins the procedure again.
import { errorText, SystoleError } from "@systole/core/errors";
import { refusal } from "../../kit/exit-codes.js";
import type { Machine } from "../../kit/machine.js";
import type { Terminal } from "../../kit/terminal.js";
import type { Answer } from "../../node/control/cluster-handle.js";
import { ownStatus } from "../../node/control/control-client.js";
import type { OperateOptions } from "../../node/control/operate.js";
import { NodeAway } from "../../node/peers/every-node.js";
import { orderForAllNodes, type ProcedureOrder } from "./job.js";
import { askThrough, JobClient } from "./job-client.js";
import type { Steps, Transition, Worker } from "./worker.js";
import { offered } from "../../kit/plugins.js";
import { Procedures } from "../../node/ports.js";

const MAX_ATTEMPTS = 3;

/** Starts the job for `systole COMMAND`, and follows it. The nodes do the work, so the command may end at any time. */
export async function runProcedure(
  machine: Machine,
  name: string,
  command: string,
  { runDir, timeout, json }: OperateOptions,
  terminal: Terminal,
): Promise<Answer> {
  const { node } = (await ownStatus(machine, runDir)).status;
  const jobs = new JobClient(machine, askThrough(machine, runDir));
  const order = orderForAllNodes(command, { name, timeoutMs: Math.ceil(timeout * 1000) });
  const begun = await jobs.begin({ order, by: node, node, ignore: [] });
  if (typeof begun === "string")
    return { ok: false, reason: `nothing was changed: ${begun}`, changed: false };
  const job = await jobs.follow(begun, node, json === true ? undefined : terminal.out);
  const { state, result, problem = `an operator has abandoned the ${name}` } = job;
  if (result !== undefined) return { ok: true, reason: result.reason, changed: result.changed };
  if (state === "refused") return { ok: false, reason: `nothing was changed: ${problem}`, changed: false };
  return { ok: false, reason: `${problem}; run the command again to finish`, mayStillHappen: true };
}

export function procedureSteps(worker: Worker, { name, timeoutMs }: ProcedureOrder): Steps {
  const procedure = offered(worker.machine.installation, Procedures).get(name);
  if (procedure === undefined) throw refusal(`this version of Systole has no ${name}`);
  const announce = (line: string): Promise<void> => worker.publish({ step: "change", line });
  const run = async (attempt = 1): Promise<Transition> => {
    try {
      return {
        state: "done",
        result: await (
          await procedure.load()
        )({ machine: worker.machine, runDir: worker.host.runDir, timeoutMs, announce }),
      };
    } catch (error) {
      const isAway =
        error instanceof NodeAway || (error instanceof SystoleError && error.code === "CONTROL_UNREACHABLE");
      if (!isAway || attempt === MAX_ATTEMPTS) throw error;
      await worker.publish({ line: `waiting to begin again: ${errorText(error)}` });
      return run(attempt + 1);
    }
  };
  return { check: run, change: run };
}
