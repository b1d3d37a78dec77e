// The acts of `bench:failover` that need a cluster of their own, because a group that has just failed is treated differently the next time.
import type { Act } from "../lab-kit/acts.js";
import { sendSignal } from "../lab-kit/host.js";
import type { LabFault } from "../lab-kit/faults.js";
import type { Lab } from "../lab-kit/lab.js";
import { pause } from "../lab-kit/wait.js";
import { TRACKED_FILE } from "./failover-clusters.js";

const STANDSTILL_MS = 3000;

/** A node is unreachable, and only the first act is a real loss. */
export const SILENCES: readonly Act[] = [
  {
    id: "power-lost",
    title: "the serving machine loses its power",
    perform: (lab) => lab.inject({ kind: "isolate", node: "master" }, { kind: "power-off", node: "master" }),
    expected: () => "cluster1",
  },
  standstill("machine-paused", "it stands still for 3 s", () => [{ kind: "freeze", node: "master" }]),
  standstill("switch-paused", "the switch passes nothing for 3 s", ({ names }) =>
    names.map((node) => ({ kind: "isolate", node })),
  ),
];

/** The kernel reports these on a node that stays in the cluster. They run with a second network. */
export const FAULTS: readonly Act[] = [
  {
    id: "card-cable-pulled",
    title: "pull the cable, with a second network",
    perform: (lab) => lab.inject({ kind: "pull-cable", node: "master" }),
    expected: () => "cluster1",
  },
  killing("service-killed", "kill the service", "all"),
  killing("main-process-killed", "kill only its main process", "main"),
];

function standstill(id: string, title: string, faultsIn: (lab: Lab) => readonly LabFault[]): Act {
  return {
    id,
    title,
    async perform(lab) {
      await Promise.all(faultsIn(lab).map((fault) => lab.inject(fault)));
      await pause(STANDSTILL_MS);
      await Promise.all(faultsIn(lab).map((fault) => lab.end(fault)));
    },
    expected: () => "master",
  };
}

/** Systole restarts the service, and keepalived moves the address. */
function killing(id: string, title: string, which: "all" | "main"): Act {
  return {
    id,
    title,
    async perform(lab) {
      const node = lab.node("master");
      const all = node.host.processes().filter(({ program }) => program === "nginx" || program === "haproxy");
      const main = all.filter(({ parentPid }) => !all.some(({ pid }) => pid === parentPid));
      // The main process first, because it would replace its workers.
      for (const { pid } of which === "all" ? new Set([...main, ...all]) : main) sendSignal(pid, "SIGKILL");
      node.write([{ path: TRACKED_FILE, text: "1\n" }]);
    },
    expected: (lab) => (lab.node("master").implementation === "systole" ? "master" : "cluster1"),
  };
}
