// Examines the node of this machine for `systole doctor`: asks its daemon, reads its configuration, and asks agents and the package manager.
import { SystoleError } from "@systole/core/errors";
import { NodeProcesses } from "@systole/core/node";
import * as v from "valibot";
import { EXIT_CODES } from "../../kit/exit-codes.js";
import { daemonVersion } from "../../kit/version.js";
import type { Machine } from "../../node/config/local-machine.js";
import { readConfig, type LoadedConfig } from "../../node/config/read-config.js";
import type { ControlResponse } from "../../node/control/answer-schema.js";
import { askReading } from "../../node/control/control-client.js";
import { PeerAlert } from "../../node/peers/cluster-status.js";
import type { NodeDirectories } from "../../node/peers/node-subprocess.js";
import { alertsIn } from "../../node/status/alerts.js";
import type { StatusDocument } from "../../node/status/status-schema.js";
import { fenceFindings, findingOf, type Finding } from "./daemon-findings.js";
import {
  clockFindings,
  isClockSynchronised,
  resourceFindings,
  riskFindings,
  spaceFindings,
  spaceOf,
} from "./machine-findings.js";

export const Examination = v.object({
  node: v.string(),
  findings: v.array(
    v.object({
      ...PeerAlert.entries,
      matters: v.string(),
      advice: v.string(),
      forMs: v.optional(v.number()),
    }),
  ),
  /** Of the running Systole, and of the packages that the resources come from. */
  versions: v.record(v.string(), v.string()),
});
export type Examination = v.InferOutput<typeof Examination>;

/** What tests replace. */
export interface DoctorParts {
  readonly machine?: Machine;
  readonly isRoot: boolean;
  readonly isClockSynchronised: () => boolean | undefined;
  readonly spaceOf: typeof spaceOf;
}

export const PARTS: DoctorParts = { isRoot: process.getuid?.() === 0, isClockSynchronised, spaceOf };

const STATUS_MS = 5000;
/** Every fence device has ten seconds for its list. */
const FENCING_MS = 30_000;
const PACKAGES_MS = 10_000;

/** Throws `CONTROL_UNREACHABLE` when no daemon answers, and `CONTROL_REFUSED` while it starts. */
export async function ownStatus(runDirectory: string): Promise<{ status: StatusDocument; version: string }> {
  const answer = await askReading(runDirectory, { command: "status", look: true }, { timeoutMs: STATUS_MS });
  if (answer.ok && answer.status !== undefined) return { status: answer.status, version: answer.version };
  throw new SystoleError("CONTROL_REFUSED", answer.reason ?? "the daemon's answer has no status", {
    details: { exitCode: EXIT_CODES.error },
  });
}

/** Throws as `ownStatus` does. */
export async function examineNode(
  { haDir, stateDir, runDir }: NodeDirectories,
  parts: DoctorParts = PARTS,
): Promise<Examination> {
  const { status, version } = await ownStatus(runDir);
  const loaded = await readConfig({
    haDirectory: haDir,
    // The running daemon has accepted the method crc, if the files have it.
    insecure: true,
    node: status.node,
    ...(parts.machine && { machine: parts.machine }),
  });
  const findings = [
    ...alertsIn(status).map(findingOf),
    ...(await ofFencing(runDir)),
    // Agents of other users refuse what root may do.
    ...(parts.isRoot ? await resourceFindings(loaded, status) : []),
    ...riskFindings(loaded),
    ...(await spaceFindings(stateDir, loaded, parts.spaceOf)),
    ...clockFindings(parts.isClockSynchronised()),
    ...ofVersion(version),
  ];
  const packages = parts.isRoot ? await packageVersions(loaded) : {};
  return { node: status.node, findings, versions: { ...packages, systole: version } };
}

async function ofFencing(runDirectory: string): Promise<readonly Finding[]> {
  const ask = (command: "fence-list" | "fence-history"): Promise<ControlResponse> =>
    askReading(runDirectory, { command }, { timeoutMs: FENCING_MS });
  const [list, history] = await Promise.all([ask("fence-list"), ask("fence-history")]);
  if (list.ok && list.fence?.kind === "list" && history.ok && history.fence?.kind === "history")
    return fenceFindings(list.fence, history.fence);
  const reason = list.reason ?? history.reason ?? "the daemon sent an empty answer";
  return [
    {
      level: "degraded",
      name: "fence-device-silent",
      about: [],
      text: `the fence devices were not checked: ${reason}`,
      matters: "a silent node that cannot be fenced keeps its groups from starting elsewhere",
      advice: "run `systole fence list` on this node",
    },
  ];
}

function ofVersion(running: string): readonly Finding[] {
  const installed = daemonVersion();
  if (running === installed) return [];
  return [
    {
      level: "degraded",
      name: "daemon-outdated",
      about: [],
      text: `the daemon runs version ${running}, and version ${installed} is installed`,
      matters: "a daemon that crashes is followed by another version in the middle of a failover",
      advice: "`systole restart-daemon` replaces it, while its groups keep running",
    },
  ];
}

/** The packages of dpkg or rpm that own the programs, scripts and units of the resources. */
export async function packageVersions({
  resources,
}: Pick<LoadedConfig, "resources">): Promise<Record<string, string>> {
  const paths = [...new Set(resources.flatMap(({ resolvesTo }) => filesOf(resolvesTo ?? "")))];
  if (paths.length === 0) return {};
  const owners = await outputOf("dpkg-query", ["--search", ...paths]);
  const names = owners.split("\n").flatMap((line) => /^([\w+.-]+)[:,]/.exec(line)?.[1] ?? []);
  const versions =
    names.length > 0
      ? await outputOf("dpkg-query", ["--show", "--showformat=${Package}\t${Version}\n", ...new Set(names)])
      : await outputOf("rpm", ["--query", "--queryformat=%{NAME}\t%{EVR}\n", "--file", ...paths]);
  return Object.fromEntries(
    [...versions.matchAll(/^(\S+)\t(\S+)$/gm)].map(([, name = "", version = ""]) => [name, version]),
  );
}

function filesOf(resolvesTo: string): readonly string[] {
  if (resolvesTo === "native:nginx") return ["/usr/sbin/nginx"];
  if (resolvesTo === "native:haproxy") return ["/usr/sbin/haproxy"];
  const name = resolvesTo.slice(resolvesTo.indexOf(":") + 1);
  if (!resolvesTo.startsWith("systemd:")) return name.startsWith("/") ? [name] : [];
  const unit = name.replace(/@[^@]*\./, "@.");
  return [`/lib/systemd/system/${unit}`, `/usr/lib/systemd/system/${unit}`];
}

/** Empty if the program is not installed. */
async function outputOf(command: string, args: readonly string[]): Promise<string> {
  const run = new NodeProcesses().run(
    { command, args, timeoutMs: PACKAGES_MS },
    new AbortController().signal,
  );
  return run.then(
    ({ stdout }) => stdout,
    () => "",
  );
}
