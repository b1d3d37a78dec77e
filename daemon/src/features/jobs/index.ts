// Updates, drills and changes of keys, which the nodes carry out one step after the other, under one lock.
import { join } from "node:path";
import type { Machine } from "../../kit/machine.js";
import type { Feature } from "../../node/feature.js";
import type { DaemonContext } from "../../node/peers/service.js";
import { applyingText, isChanging, recordedIn } from "../../node/reconfigure/revision.js";
import { commands } from "./commands.js";
import { holderOf } from "./job-lock.js";
import { STORED, memberChanges, hasOpenJob } from "./stored-names.js";

const has = ({ machine, directories }: DaemonContext, ...names: readonly string[]): boolean =>
  names.some((name) => machine.files.blocking.exists(join(directories.state, name)));

export const whyLocked = async (
  machine: Machine,
  runDir: string,
  how?: { mends: boolean },
): Promise<string | undefined> => (await import("./job-client.js")).whyLocked(machine, runDir, how);

type Node = Pick<DaemonContext, "machine" | "handle" | "directories">;

/** Whether planned work is under way: a job, or a change of the configuration. */
export const isBusy = ({ machine, handle, directories }: Node): boolean =>
  hasOpenJob(machine.files, directories.state) || isChanging(handle.status());

/** Why no other work on all nodes may begin. `mends`: a stopped update is no obstacle. */
export async function whyBusy(node: Node, how?: { mends: boolean }): Promise<string | undefined> {
  const { candidate } = recordedIn(node.handle.status())?.state ?? {};
  return (
    (await whyJobRuns(node, how)) ?? (candidate && applyingText(candidate.revision.by?.node ?? "a node"))
  );
}

async function whyJobRuns(
  { machine, handle, directories }: Node,
  how?: { mends: boolean },
): Promise<string | undefined> {
  const mayRun = holderOf(handle) !== undefined || hasOpenJob(machine.files, directories.state);
  return mayRun ? whyLocked(machine, directories.run, how) : undefined;
}

export const jobs: Feature = {
  name: "jobs",
  commands,
  calls: {
    update: async () => (await import("./job-service.js")).jobService,
    drill: async () => (await import("./job-service.js")).drillService,
  },
  // The operations that change all nodes without a job. `apply` may be what a stopped update waits for.
  async wraps({ command }, context, proceed) {
    const [changes, added] = [memberChanges(context.machine), Number(command === "node")];
    changes.count += added;
    try {
      const isLockable = ["node", "apply", "keys-rotate"].includes(command);
      const busy = isLockable ? await whyJobRuns(context, { mends: command === "apply" }) : undefined;
      return busy === undefined ? await proceed() : { ok: false, reason: `nothing was changed: ${busy}` };
    } finally {
      changes.count -= added;
    }
  },
  // A new daemon resumes an open job, and keeps the time of a planned drill.
  task: (context) =>
    has(context, STORED.openJob, STORED.plannedDrill)
      ? import("./job-service.js").then(({ taskOf }) => taskOf(context))
      : undefined,
};

export const loadProcedures = () => import("./procedures.js");
