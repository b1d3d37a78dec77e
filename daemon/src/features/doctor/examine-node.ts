// Examines the node of this machine for `systole doctor`: asks its daemon, reads its configuration, and asks agents and the package manager.
import { join } from "node:path";
import { errorText, type Clock } from "@systole/core/ports";
import * as v from "valibot";
import type { Machine, Installation } from "../../kit/machine.js";
import { expectSupported } from "../../kit/supported.js";
import { waitFor, timeLimit } from "../../kit/time.js";
import { whyOutdated, type RunningProgram } from "../../kit/version.js";
import { SERVICE_AGENTS } from "../../node/config/known-services.js";
import { factsOf } from "../../node/config/machine-facts.js";
import { readConfig, type LoadedConfig } from "../../node/config/read-config.js";
import { selfName } from "../../node/config/self-name.js";
import { ownStatus } from "../../node/control/control-client.js";
import { PeerAlert } from "../../node/peers/cluster-status.js";
import type { NodeDirectories } from "../../node/peers/node-subprocess.js";
import { checksOf, type NamedCheck } from "../../node/plugins/standalone-providers.js";
import { resourceRemarks } from "../../node/plugins/plugin-problems.js";
import { isProblem, newFinding } from "../../node/problems/problems.js";
import { alertsIn } from "../../node/status/alerts.js";
import { replicationOf } from "../../node/status/replication.js";
import type { StatusDocument } from "../../node/status/status-schema.js";
import { checklistWarnings } from "./checklist.js";
import { findingOf, type Finding } from "./daemon-findings.js";
import {
  clockFindings,
  resourceFindings,
  riskFindings,
  spaceFindings,
  untriedServices,
} from "./machine-findings.js";
import { offered } from "../../kit/plugins.js";
import { NodeChecks } from "../../node/ports.js";

const Findings = v.array(
  v.object({
    ...PeerAlert.entries,
    matters: v.string(),
    advice: v.string(),
    forMs: v.optional(v.number()),
  }),
);

export const Examination = v.object({
  node: v.string(),
  findings: Findings,
  /** The warnings of the checklist for production, which are about the whole cluster. */
  checklist: v.optional(Findings),
  /** Those of the agents of replicated resources. */
  remarks: v.optional(v.array(v.string())),
  /** Resources with the warning `files-untried`. */
  untried: v.optional(v.array(v.string())),
  /** Of the running Systole, and of the packages that the resources come from. */
  versions: v.record(v.string(), v.string()),
  /** The version of the Node.js that runs the daemon. Absent: the daemon has not named it. */
  runtime: v.optional(v.string()),
});
export type Examination = v.InferOutput<typeof Examination>;

/** A little longer than a check is given, so that one that has a time limit of its own reports it itself. */
const CHECK_MS = 31_000;
/** @limit Commands: Time for the check of a plugin in `systole doctor`. The check is aborted, and counts as failed. */
const PLUGIN_CHECK_MS = 5000;
const PACKAGES_MS = 10_000;

/** The name under which the next daemon would start, if that is another one. */
function nameFindings(
  machine: Machine,
  haDir: string,
  node: string,
  { draft }: LoadedConfig,
): readonly Finding[] {
  const { name } = selfName(machine.files, haDir, undefined, factsOf(machine), draft?.nodeAddresses);
  return name === node ? [] : [newFinding("name-changes", [], { node, name, file: join(haDir, "nodeinfo") })];
}

/** `findsName`: the daemon was started without `--node`. Throws as `ownStatus` does. */
export async function examineNode(
  machine: Machine,
  { haDir, stateDir, runDir, findsName }: NodeDirectories & { readonly findsName?: boolean },
): Promise<Examination> {
  expectSupported(machine.system);
  const { status, version, build } = await ownStatus(machine, runDir);
  const isRoot = machine.process.uid === 0;
  const loaded = await readConfig(machine, {
    // Only root can read the keys.
    isElsewhere: !isRoot,
    haDirectory: haDir,
    // The running daemon has accepted the method crc, if the files have it.
    insecure: true,
    node: status.node,
  });
  const node = { machine, haDir, stateDir, runDir, config: loaded, status, version, isRoot };
  const checks = [
    ...offered(machine.installation, NodeChecks)
      .entries()
      .flatMap(([name, one]) => one.checks(node).map((check) => ({ name, check }))),
    ...(isRoot && loaded.model !== undefined ? await checksOf(machine, loaded.model) : []),
  ];
  const findings = [
    // The comparison of files finds these.
    ...alertsIn(status)
      .filter((one) => !isProblem(one, "files-not-copied", "files-differ"))
      .map(findingOf),
    ...(await Promise.all(checks.map((one) => findingsOf(machine.clock, one)))).flat(),
    // Agents of other users refuse what root may do.
    ...(isRoot ? await resourceFindings(machine, loaded, haDir, status) : []),
    // The copies of a replicated resource need no fencing.
    ...(await riskFindings(machine, loaded, isRoot)).filter(
      (one) => !isProblem(one, "resource-unfenced") || replicationOf(one.about.join(), status) === undefined,
    ),
    ...(findsName === true ? nameFindings(machine, haDir, status.node, loaded) : []),
    ...manualFailovers(status),
    ...(await spaceFindings(machine.files, stateDir, loaded)),
    ...clockFindings(machine.system.isClockSynchronised()),
    ...ofProgram(machine.installation, { version, build }),
  ];
  const { warnings: remarks } = await resourceRemarks(
    machine,
    loaded,
    ({ name }) => replicationOf(name, status) !== undefined,
  );
  const packages = isRoot ? await packageVersions(machine, loaded) : {};
  return {
    node: status.node,
    findings,
    checklist: [...(await checklistWarnings(machine, loaded, stateDir, findings))],
    remarks: remarks.map(({ message }) => message),
    untried:
      isRoot && !findings.some((one) => isProblem(one, "configuration-errors"))
        ? await untriedServices(machine, loaded, status)
        : [],
    versions: { ...packages, systole: version },
    ...(build && { runtime: build.runtime }),
  };
}

async function findingsOf(clock: Clock, { name, plugin, check }: NamedCheck): Promise<readonly Finding[]> {
  const limitMs = plugin === undefined ? CHECK_MS : PLUGIN_CHECK_MS;
  try {
    const answer = await waitFor(
      clock,
      check.examine(timeLimit(clock, limitMs)).then((found) => ({ found })),
      { limitMs },
    );
    if (answer === undefined) throw new Error(`it did not answer within ${limitMs / 1000} s`);
    return v.parse(Findings, answer.found);
  } catch (error) {
    const called = plugin === undefined ? name : `${name} of the plugin ${plugin}`;
    return [newFinding("check-failed", [name], { check: called, reason: errorText(error) })];
  }
}

function manualFailovers({ replication = [] }: StatusDocument): readonly Finding[] {
  return replication
    .filter(({ hasAutomaticFailover, copies }) => !hasAutomaticFailover && copies.length > 1)
    .map(({ group }) => newFinding("failover-manual", [group], { group }));
}

function ofProgram(installation: Installation, running: RunningProgram): readonly Finding[] {
  const reason = whyOutdated(installation, running);
  return reason === undefined ? [] : [newFinding("daemon-outdated", [], { reason })];
}

/** The packages of dpkg or rpm that own the programs, scripts and units of the resources. */
export async function packageVersions(
  machine: Machine,
  { resources }: Pick<LoadedConfig, "resources">,
): Promise<Record<string, string>> {
  const paths = [...new Set(resources.flatMap(({ resolvesTo }) => filesOf(resolvesTo ?? "")))];
  if (paths.length === 0) return {};
  const owners = await outputOf(machine, "dpkg-query", ["--search", ...paths]);
  const names = owners.split("\n").flatMap((line) => /^([\w+.-]+)[:,]/.exec(line)?.[1] ?? []);
  const versions =
    names.length > 0
      ? await outputOf(machine, "dpkg-query", [
          "--show",
          "--showformat=${Package}\t${Version}\n",
          ...new Set(names),
        ])
      : await outputOf(machine, "rpm", ["--query", "--queryformat=%{NAME}\t%{EVR}\n", "--file", ...paths]);
  return Object.fromEntries(
    [...versions.matchAll(/^(\S+)\t(\S+)$/gm)].map(([, name = "", version = ""]) => [name, version]),
  );
}

function filesOf(resolvesTo: string): readonly string[] {
  const name = resolvesTo.slice(resolvesTo.indexOf(":") + 1);
  if (resolvesTo.startsWith("native:")) return SERVICE_AGENTS.includes(name) ? [`/usr/sbin/${name}`] : [];
  if (!resolvesTo.startsWith("systemd:")) return name.startsWith("/") ? [name] : [];
  const unit = name.replace(/@[^@]*\./, "@.");
  return [`/lib/systemd/system/${unit}`, `/usr/lib/systemd/system/${unit}`];
}

/** Empty if the program is not installed. */
async function outputOf(machine: Machine, command: string, args: readonly string[]): Promise<string> {
  const run = machine.processes.run({ command, args, timeoutMs: PACKAGES_MS }, new AbortController().signal);
  return run.then(
    ({ stdout }) => stdout,
    () => "",
  );
}
