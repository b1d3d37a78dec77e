// Shared by the tests in the lab: they are skipped on machines where no lab can run (with CI=true they fail), open a started cluster, and
// wait for it.
import { describe, type TestOptions } from "vitest";
import { act, runAct, settled, type ActId, type ActResult } from "./acts.js";
import { NODE_NAMES, type NodeName } from "./cluster-files.js";
import type { StatusDocument } from "./daemon-status.js";
import type { Lab } from "./lab.js";
import { type PairOptions, openPair } from "./pair.js";
import type { Implementation } from "./programs.js";
import { labAbility } from "./requirements.js";
import { LabError, waitFor } from "./wait.js";

const ability = labAbility();

/** Like `describe`, but skipped on machines where no lab can run. With CI=true the tests run, and opening the lab fails with the reason. */
export function describeInLab(
  name: string,
  ...rest: [body: () => void] | [options: TestOptions, body: () => void]
): void {
  const [options, body] = rest.length === 1 ? [{}, rest[0]] : rest;
  const skip = ability.kind === "impossible" && process.env.CI !== "true";
  describe.skipIf(skip)(`${name}`, options, () => {
    body();
  });
}

/** The program that the acts' tests run. LAB_IMPLEMENTATION=heartbeat or keepalived tests the lab itself with a proven program. */
export function implementationUnderTest(): Implementation {
  const named = process.env.LAB_IMPLEMENTATION;
  return named === "heartbeat" || named === "keepalived" ? named : "systole";
}

/**
 * How long a cluster may take to settle on a slow, shared machine: many times what it needs, and less than 30 s, after which a client's
 * stale neighbour entry expires and would hide a missing announcement.
 */
export const PATIENCE_MS = implementationUnderTest() === "systole" ? 20_000 : 45_000;

/** Runs one of the six acts; tests expect its `reason` to be undefined. */
export function runNamedAct(lab: Lab, id: ActId): Promise<ActResult> {
  return runAct(lab, act(id), { timeoutMs: PATIENCE_MS });
}

/** Opens a lab and starts both daemons. Throws LabError when the cluster does not come up. */
export async function openStarted(options: PairOptions = {}): Promise<Lab> {
  const lab = await openPair(options);
  return lab.prepare(() => lab.start().then(() => settledOn(lab, "master")));
}

/** Resolves with `node` when it alone has the address and answers. Throws LabError otherwise. */
export async function settledOn(lab: Lab, node: NodeName): Promise<NodeName> {
  await settled(lab, node, 800, PATIENCE_MS);
  return node;
}

/** Resolves when `node` sees both daemons active and the cluster stable. */
export async function joined(lab: Lab, node: NodeName): Promise<void> {
  let seen: unknown;
  await waitFor(
    `${node} to see both nodes active and at rest`,
    async () => {
      const status = await lab.status(node);
      if (status === undefined) return false; // The daemon is still starting.
      seen = status;
      const active = status.nodes.filter((one) => one.state === "active").map((one) => one.name);
      return status.stable && NODE_NAMES.every((name) => active.includes(name));
    },
    { timeoutMs: PATIENCE_MS, everyMs: 50, describe: () => JSON.stringify(seen) },
  );
}

/** The status of a node's daemon. Throws LabError when it does not answer. */
export async function statusOf(lab: Lab, node: NodeName): Promise<StatusDocument> {
  const status = await lab.status(node);
  if (status === undefined) throw new LabError(`${node}: no daemon says how it is`);
  return status;
}
