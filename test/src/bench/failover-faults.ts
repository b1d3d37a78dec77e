// The acts of `bench:failover` that the kernel reports on a node which stays in the cluster: a lost carrier beside a second network, and a killed
// service. Each needs a cluster of its own, because a second failure of a service is held down.
import type { Act } from "../lab-kit/acts.js";
import { sendSignal } from "../lab-kit/host.js";
import { TRACKED_FILE } from "./failover-clusters.js";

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
