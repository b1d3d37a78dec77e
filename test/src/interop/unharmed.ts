// Wraps an act that must not disturb the cluster: no daemon may end, the address may not move, and the client must get answers.
import type { Act } from "../lab-kit/acts.js";
import { NODE_NAMES, type NodeName } from "../lab-kit/cluster-files.js";
import type { Lab } from "../lab-kit/lab.js";
import { LabError, monotonicMs, pause } from "../lab-kit/wait.js";

/** For a busy machine. The address is watched separately. */
const GAP_LIMIT_MS = 1000;
/** For chains of such acts: a busy machine must not be the reason for a dead node. */
export const PATIENT = { deadtimeSeconds: 3 } as const;
/** Longer than deadtime, so that a wrong move would show. */
const AFTERMATH_MS = 3500;

/** An act during and after which no daemon may restart, the address may not move and the client must get answers. */
export function unharmed(
  id: string,
  title: string,
  offend: (lab: Lab) => Promise<void>,
  expected: NodeName = "master",
): Act {
  return {
    id,
    title,
    perform: async (lab) => {
      const before = daemons(lab);
      const deathsBefore = deaths(lab).length;
      const sinceMs = monotonicMs();
      await offend(lab);
      await pause(AFTERMATH_MS);
      const gone = before.filter((one) => !daemons(lab).includes(one));
      if (gone.length > 0) throw new LabError(`daemon processes ended: ${gone.join(", ")}`);
      const died = deaths(lab).slice(deathsBefore);
      if (died.length > 0) throw new LabError(`a node was called dead: ${died.join("; ")}`);
      if (lab.holders.unchangedSinceMs() >= sinceMs) throw new LabError("the address moved");
      const gapMs = Math.round(lab.answers.longestGap(sinceMs, monotonicMs()));
      if (gapMs > GAP_LIMIT_MS) throw new LabError(`the client was without answers for ${String(gapMs)} ms`);
    },
    expected: () => expected,
  };
}

/**
 * Every lasting process of the daemons, as `NODE PID`. A process that heartbeat has just forked for a script has the command line of its
 * parent.
 */
function daemons(lab: Lab): readonly string[] {
  return NODE_NAMES.flatMap((name) => {
    const all = lab.node(name).daemonProcesses();
    const titles = new Map(all.map(({ pid, commandLine }) => [pid, commandLine]));
    return all
      .filter(({ parentPid, commandLine }) => titles.get(parentPid) !== commandLine)
      .map(({ pid }) => `${name} ${String(pid)}`);
  });
}

/** Lines in which a node declares its peer dead. */
function deaths(lab: Lab): readonly string[] {
  return NODE_NAMES.flatMap((name) => lab.node(name).read("/var/log/ha-log").split("\n")).filter((line) =>
    /(node (master|cluster1): is dead$|node\.changed node=(master|cluster1) .*to=dead)/.test(line),
  );
}

export function systoleNodes(lab: Lab): readonly NodeName[] {
  return NODE_NAMES.filter((name) => lab.node(name).implementation === "systole");
}
