// The acts of the table of planned changes. Each finds the cluster at home, where alpha serves.
import type { Lab } from "../../lab-kit/lab.js";
import { LabError, waitFor } from "../../lab-kit/wait.js";
import { type Stage, groupOf, atRest, reconfigure, comeHome } from "./cluster.js";
import { DRAIN_SECONDS } from "./setup-files.js";
import type { Cell } from "./table.js";

export interface Act {
  /** Before the users come. */
  readonly prepare?: (cluster: Stage) => Promise<unknown>;
  readonly perform: (cluster: Stage) => Promise<unknown>;
  /** The node that serves afterwards. `back`: alpha, after another node. `still`: alpha, all the time. */
  readonly servedBy: "bravo" | "another" | "back" | "still" | "nobody";
  /** After the users have left. Daemons that have ended are started anyway. */
  readonly undo?: (cluster: Stage) => Promise<unknown>;
}

const END_WITHIN_MS = (DRAIN_SECONDS + 20) * 1000;

async function shutDown(cluster: Stage, name: string): Promise<void> {
  const code = await cluster.lab.node(name).stop(END_WITHIN_MS);
  if (code !== 0 && code !== undefined)
    throw new LabError(`the daemon of ${name} ended with ${code} after SIGTERM`);
}

async function endAlphaBy(cluster: Stage, ...command: Parameters<Lab["systole"]>): Promise<void> {
  await cluster.lab.systole(...command);
  const hasEnded = (): boolean => !cluster.lab.node("alpha").isLaunched();
  await waitFor("the daemon of alpha to end", hasEnded, { timeoutMs: END_WITHIN_MS, everyMs: 100 });
}

const hasPlacement = ({ setup }: Stage): boolean => setup.rules === "placement";

function clear(cluster: Stage): Promise<unknown> {
  return cluster.lab.systole("alpha", hasPlacement(cluster) ? "clear" : "takeover");
}

export const ACTS: Readonly<Record<Cell["act"], Act>> = {
  move: {
    perform: (cluster) => cluster.lab.systole("alpha", "move", groupOf(cluster.setup), "bravo"),
    servedBy: "bravo",
    undo: clear,
  },
  ban: {
    perform: (cluster) => cluster.lab.systole("bravo", "ban", groupOf(cluster.setup), "alpha"),
    servedBy: "another",
    undo: clear,
  },
  standby: {
    perform: (cluster) =>
      cluster.lab.systole("alpha", ...(hasPlacement(cluster) ? ["node", "standby"] : ["standby"])),
    servedBy: "another",
    undo: (cluster) =>
      cluster.lab.systole("alpha", ...(hasPlacement(cluster) ? ["node", "online"] : ["takeover"])),
  },
  failback: {
    prepare: async (cluster) => {
      await shutDown(cluster, "alpha");
      await atRest(cluster.lab, ({ owner }) => owner !== "alpha");
    },
    perform: (cluster) => cluster.lab.node("alpha").start(),
    servedBy: "back",
  },
  stop: { perform: (cluster) => endAlphaBy(cluster, "alpha", "stop"), servedBy: "another" },
  shutdown: { perform: (cluster) => shutDown(cluster, "alpha"), servedBy: "another" },
  update: {
    perform: (cluster) =>
      cluster.lab.systole("alpha", "update", "--local", "--reboot", "never", "--", "true"),
    servedBy: "back",
  },
  apply: {
    perform: (cluster) => reconfigure(cluster, { home: "bravo" }),
    servedBy: "bravo",
    undo: (cluster) => reconfigure(cluster, {}),
  },
  constraint: {
    prepare: async (cluster) => {
      await reconfigure(cluster, { hasAnchor: true });
      await comeHome(cluster.lab);
    },
    perform: (cluster) => cluster.lab.systole("alpha", "move", "anchor", "bravo"),
    servedBy: "bravo",
    undo: async (cluster) => {
      await clear(cluster);
      await reconfigure(cluster, {});
    },
  },
  "restart-daemon": {
    perform: (cluster) => cluster.lab.systole("alpha", "restart-daemon"),
    servedBy: "still",
  },
  kill: {
    perform: async (cluster) => {
      await cluster.lab.node("alpha").killHard();
      await cluster.lab.node("alpha").start();
    },
    servedBy: "still",
  },
  "stop-all": {
    perform: (cluster) => Promise.all(cluster.lab.names.map((name) => shutDown(cluster, name))),
    servedBy: "nobody",
  },
  "node-delete": {
    perform: (cluster) => endAlphaBy(cluster, "bravo", "node", "delete", "alpha"),
    servedBy: "another",
  },
};
