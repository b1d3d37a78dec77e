// Updates, drills and changes of keys, which the nodes carry out one step after the other, under one lock.
import { definePlugin, type Plugin } from "@systole/sdk";
import { PeerService, Task } from "@systole/sdk/daemon";
import type { Machine } from "../../kit/machine.js";
import { type DaemonContext, OperationWrapper } from "../../node/peers/service.js";
import { applyingText, recordedIn } from "../../node/reconfigure/revision.js";
import { commands } from "./commands.js";
import { holderOf } from "./job-lock.js";
import { memberChanges, hasOpenJob } from "../../node/peers/open-job.js";
import { CommandLine } from "../../node/ports.js";
import { lazyService, lazyTask } from "../../node/peers/lazy-providers.js";

export const whyLocked = async (
  machine: Machine,
  runDir: string,
  how?: { mends: boolean },
): Promise<string | undefined> => (await import("./job-client.js")).whyLocked(machine, runDir, how);

type Node = Pick<DaemonContext, "machine" | "handle" | "directories">;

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

export const jobs: Plugin = definePlugin({
  name: "jobs",
  runtimes: ["node"],
  register(host) {
    host.provide(CommandLine, "jobs", { useValue: { commands } });
    host.provide(
      PeerService,
      "update",
      lazyService(async () => (await import("./job-service.js")).jobService),
    );
    // The operations that change all nodes without a job. `apply` may be what a stopped update waits for.
    host.provide(OperationWrapper, "jobs", {
      useValue: {
        wrap: async ({ command }, context, proceed) => {
          const [changes, added] = [memberChanges(context.machine), Number(command === "node")];
          changes.count += added;
          try {
            const isLockable = ["node", "apply", "keys-rotate"].includes(command);
            const busy = isLockable ? await whyJobRuns(context, { mends: command === "apply" }) : undefined;
            return busy === undefined
              ? await proceed()
              : { ok: false, reason: `nothing was changed: ${busy}` };
          } finally {
            changes.count -= added;
          }
        },
      },
    });
    // A new daemon resumes an open job.
    host.provide(
      Task,
      "jobs",
      lazyTask((context) =>
        hasOpenJob(context.machine.files, context.directories.state)
          ? import("./job-service.js").then(({ taskOf }) => taskOf(context))
          : undefined,
      ),
    );
  },
});

export const loadProcedures = () => import("./procedures.js");
