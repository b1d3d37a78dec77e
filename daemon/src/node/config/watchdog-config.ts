// Refuses clusters in which fencing by watchdog would let two nodes write.
import { isRecord } from "@systole/core/ports";
import { countsVotes } from "./majority.js";
import type { Problems } from "./problem.js";
import { writtenIsolation } from "./systole-yaml/isolation.js";
import type { SystoleSettings } from "./systole-yaml/parse-systole-yaml.js";

/** Quorums that can grant to both sides of a cut. */
const GRANTS_TO_BOTH = /^(?:ping|mqtt:.*)$/;
export const DEFAULT_WATCHDOG = "/dev/watchdog";
const SBD_PLUGIN = /^(?:@systole\/)?fence-sbd$/;

interface WatchdogContext {
  readonly deadMs: number;
  /** Of ha.cf, if there is one. Undefined: none is named. */
  readonly device: string | undefined;
  readonly isMissing: (device: string) => boolean;
}

export function checkWatchdog(
  { settings, place }: SystoleSettings,
  { deadMs, device, isMissing }: WatchdogContext,
  problems: Problems,
): void {
  const { watchdog: named, fencing = {}, quorum = [], membership = "heartbeat", plugins = [] } = settings;
  const timeoutMs = fencing["watchdog-timeout"];
  if (timeoutMs !== undefined && timeoutMs < deadMs) {
    const message = `a daemon that is only late, or is being restarted, would reset its machine; write at least \`${Math.ceil(deadMs / 1000)}s\`, or shorten deadtime`;
    problems.error(place("fencing", "watchdog-timeout"), "watchdog.unsafe", message);
  }
  const byQuorum = fencing.watchdog === true;
  const disk = plugins.findIndex(({ use }) => SBD_PLUGIN.test(use));
  if (!byQuorum && disk === -1) return;
  if (named !== undefined && device === undefined) {
    const message = `beside ha.cf the device must be named there; add the line \`watchdog ${named}\` to it`;
    problems.error(place("watchdog"), "yaml.contradiction", message);
  } else if (isMissing(device ?? DEFAULT_WATCHDOG)) {
    const message = `this machine has no device ${device ?? DEFAULT_WATCHDOG}, so it runs no group that needs fencing; load the driver of its watchdog, or \`modprobe softdog\``;
    problems.warning(
      byQuorum ? place("fencing", "watchdog") : place("plugins", disk, "use"),
      "watchdog.missing",
      message,
    );
  }
  if (membership !== "heartbeat") {
    const message = `fencing by watchdog or shared disk needs each node to monitor all others, which the membership ${membership} does not do; delete this key`;
    problems.error(place("membership"), "watchdog.unsafe", message);
  }
  if (!byQuorum) return;
  if (quorum.every((name) => GRANTS_TO_BOTH.test(name))) {
    const both = quorum.length === 0 ? "without a quorum" : `with the quorum ${quorum.join(" and ")}`;
    const message = `${both} both sides of a network partition could serve, and each would count the other as fenced; add a witness, or with three nodes the quorum majority. A ping node is not enough`;
    problems.error(place("fencing", "watchdog"), "watchdog.unsafe", message);
  }
  const pair = plugins.findIndex(
    (entry) => countsVotes(entry) && isRecord(entry.with) && "twoNodes" in entry.with,
  );
  if (pair !== -1) {
    const message =
      "with `twoNodes` both of two nodes could serve, and each would count the other as fenced; delete this key, and give two nodes a witness";
    problems.error(place("plugins", pair, "with", "twoNodes"), "watchdog.unsafe", message);
  }
  const written = writtenIsolation(settings);
  if (written !== undefined && written.policy !== "release") {
    const message = `${written.sentence}, but with fencing by watchdog a node without quorum must stop its groups; delete this key`;
    problems.error(place(...written.path), "watchdog.unsafe", message);
  }
}
