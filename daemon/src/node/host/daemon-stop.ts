// How a daemon ends: the signals that stop it, and the answer to `systole stop`.
import { firstOnes } from "@systole/core";
import type { Clock } from "@systole/core/ports";
import { EXIT_CODES } from "../../kit/exit-codes.js";
import type { Answer, ClusterHandle } from "../control/cluster-handle.js";
import type { ClusterStatus } from "../status/status-document.js";

/** One Ctrl-C may arrive twice, from the terminal and from a parent process. Signals within this time count as one. */
const SAME_SIGNAL_MS = 500;

/** Ends the daemon at a second signal, even if an agent hangs. The log then names the resources that did not stop. */
export class StopSignals {
  readonly #given: Promise<void>;
  #give: () => void = () => undefined;
  #firstAtMs: number | undefined;

  constructor(private readonly clock: Clock) {
    this.#given = new Promise((resolve) => (this.#give = resolve));
  }

  /** Resolves when the daemon has stopped cleanly, or at the second signal. */
  endOf(cluster: Pick<ClusterHandle, "done" | "status">): ClusterHandle["done"] {
    return Promise.race([cluster.done, this.#given.then(() => endByForce(cluster.status()))]);
  }

  received(): void {
    this.#firstAtMs ??= this.clock.nowMs();
    if (this.clock.nowMs() - this.#firstAtMs >= SAME_SIGNAL_MS) this.#give();
  }
}

/** The answer to `systole stop`, such as `web runs on bravo. alpha has stopped.`. */
export function answerToStop(
  { self, nodes, policy: { groups } }: ClusterStatus,
  { exitCode, reason }: Awaited<ClusterHandle["done"]>,
): Answer {
  if (exitCode !== EXIT_CODES.ok)
    return { ok: false, reason: `the daemon has stopped, but not cleanly: ${reason}` };
  const names = [...new Set(groups.map(({ key, copyOf = key }) => copyOf))];
  const isAlone = !nodes.some(
    ({ name, kind, state }) => name !== self && kind === "normal" && state === "active",
  );
  if (isAlone && names.length > 0)
    return {
      ok: true,
      reason: `Stopped ${firstOnes(names).join(", ")}. No other node is up. ${self} has stopped.`,
    };
  const states = names.map((name) => {
    const instances = groups.filter(({ key, copyOf = key }) => copyOf === name);
    const running = instances.filter(({ owner }) => owner !== undefined && owner !== self);
    const owners = running.map(({ owner, state }) => (state === "started" ? owner : `${owner} (${state})`));
    return owners.length > 0
      ? `${name} runs on ${owners.join(", ")}`
      : `${name} is not running on any node (${instances[0]?.why})`;
  });
  return { ok: true, reason: `${[...firstOnes(states), `${self} has stopped`].join(". ")}.` };
}

/** The exit code and reason after a second signal. */
function endByForce({ policy, operations = [] }: ClusterStatus): {
  readonly exitCode: number;
  readonly reason: string;
} {
  const left = policy.groups
    .flatMap(({ resources }) => resources)
    .filter(({ state }) => state !== "stopped")
    .map(({ name }) => {
      const current = operations.find(({ resource }) => resource === name);
      return current === undefined
        ? name
        : `${name} (${current.action} running for ${Math.round(current.forMs / 1000)} s)`;
    });
  const rest =
    left.length === 0
      ? "all its resources had stopped"
      : `these resources did not stop: ${left.join(", ")}. Stop them by hand, because another node may start them`;
  return {
    exitCode: left.length === 0 ? EXIT_CODES.ok : EXIT_CODES.error,
    reason: `a second signal ended it at once; ${rest}`,
  };
}
