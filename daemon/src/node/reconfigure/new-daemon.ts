// A daemon that has started with a candidate must be as fit as the one that it has replaced.
import { specOf } from "@systole/core";
import type { GroupView } from "@systole/core/ports";
import { timeLimit } from "../../kit/time.js";
import { isInCloud } from "../config/model-plugins.js";
import { livingPeers } from "../peers/living-peers.js";
import { shortfallOf } from "../status/replication.js";
import { type ClusterStatus, statusDocument } from "../status/status-document.js";
import type { StatusDocument } from "../status/status-schema.js";
import { Report } from "./decide.js";
import { type PluginTrial, pluginTrial } from "./plugin-trial.js";
import type { Fitness } from "./probation-file.js";
import { ask } from "./questions.js";
import type { PendingRestart } from "./running-configuration.js";
import type { SharedContext } from "./shared-context.js";
import { isSecretFile } from "./start-settings.js";

/** After this time a link or a quorum that does not work is taken for broken. A new witness needs one lease. */
const START_MS = 30_000;
const ASK_MS = 2000;
const CLOUD_MS = 15_000;

/** Undefined: the daemon has passed. */
export type Finding = { readonly failure: string } | "pending" | undefined;

/** A new daemon takes its peers for heard, until they are late. */
export function heardPeers(status: ClusterStatus): string[] {
  const { policy, silences } = status;
  return livingPeers(status).filter(
    (name) => silences?.has(name) !== true && policy.unheardBy?.includes(name) !== true,
  );
}

export async function fitnessOf({ handle }: SharedContext, pending: PendingRestart): Promise<Fitness> {
  const { changedKeys, changedPlugins, goneLinks } = pending;
  if (mayChangeQuorum(changedKeys)) await handle.look({ anew: true });
  const status = handle.status();
  const { failing, excused } = pluginTrial(changedPlugins, handle.plugins ?? [], status.alerts ?? []);
  return {
    groups: ownGroups(status).map(({ key }) => key),
    peers: heardPeers(status),
    links: linksOf(status, goneLinks),
    hindered: hinderedGroups(status, excused),
    failing: [...Object.keys(failing), ...failingQuorums(status).map(({ name }) => name)],
    // The voters follow a new quorum only when all nodes have it. Until then a node may be unable to ask a witness whose vote a failover needs.
    replication: statusDocument(status).replication?.map((one) =>
      mayChangeQuorum(changedKeys) ? { ...one, isFailoverSafe: false } : one,
    ),
    changedKeys,
    changedPlugins,
  };
}

/** `ageMs`: how long this daemon has run. With `force` it need only hear a peer. */
export async function judge(
  context: SharedContext,
  before: Fitness,
  ageMs: number,
  force: boolean,
): Promise<Finding> {
  const { handle, model } = context;
  const { keepaliveMs, warnMs, deadMs } = model().timings;
  if (ageMs <= warnMs) return "pending";
  const status = handle.status();
  // Before deadtime, so that an idle node is back before either side concludes that the other is dead.
  if (before.peers.length > 0 && heardPeers(status).length === 0)
    return ageMs < Math.max(deadMs / 2, warnMs + keepaliveMs)
      ? "pending"
      : { failure: "it reaches no peer with it" };
  if (force) return undefined;

  const plugins = pluginTrial(before.changedPlugins, handle.plugins ?? [], status.alerts ?? []);
  const isUnknown = ownGroups(status).some(({ resources }) =>
    resources.some(({ state }) => state === "unknown"),
  );
  if (plugins.isPending || isUnknown) return "pending";
  const failure = lossOf(status, before, plugins);
  if (failure !== undefined) return { failure };
  // A link counts as up until deadtime has passed without a frame.
  if (mayChangeLinks(before.changedKeys) && ageMs <= deadMs + keepaliveMs) return "pending";
  const silence = await whatIsSilent(context, before);
  if (silence !== undefined) return ageMs < START_MS ? "pending" : { failure: silence };
  return awaitsReplicas(statusDocument(handle.status()), before) ? "pending" : undefined;
}

function lossOf(
  status: ClusterStatus,
  before: Fitness,
  { failing, excused }: PluginTrial,
): string | undefined {
  if (status.nodes.find(({ name }) => name === status.self)?.reason !== "continued")
    return "its new daemon started too late to adopt the groups; raise deadtime";
  const stopped = before.groups.filter((group) => !ownGroups(status).some(({ key }) => key === group));
  if (stopped.length > 0) return `${stopped.join(", ")} did not keep running; \`systole events\` shows why`;
  const fault = Object.entries(failing).find(([plugin]) => !before.failing.includes(plugin));
  const hindered = hinderedGroups(status, excused).filter((group) => !before.hindered.includes(group));
  return (
    fault?.[1] ?? (hindered[0] && `it cannot serve ${hindered.join(", ")}; \`systole events\` shows why`)
  );
}

async function whatIsSilent(context: SharedContext, before: Fitness): Promise<string | undefined> {
  const { handle } = context;
  const [peers, links] = [heardPeers(handle.status()), linksOf(handle.status())];
  const lost = before.peers.filter((peer) => !peers.includes(peer));
  // A peer that no other node hears either is lost for a reason of its own.
  for (const other of lost.length === 0 ? [] : peers) {
    const answer = await ask(context, other, { ask: "report" }, Report, { timeoutMs: ASK_MS });
    const heardThere = lost.find((peer) => answer.ok && answer.value.peers.includes(peer));
    if (heardThere !== undefined) return `it no longer reaches ${heardThere}`;
  }
  const down = before.links.find((one) => !links.includes(one) && peers.includes(one.split(" ")[0] ?? ""));
  if (down !== undefined) return `it no longer reaches ${down.replace(" ", " on ")}`;
  if (!mayChangeQuorum(before.changedKeys)) return undefined;
  // While all nodes are heard no quorum is asked, so one that does not work would show only at the next failure.
  await handle.look({ anew: true });
  const quorum = failingQuorums(handle.status()).find(({ name }) => !before.failing.includes(name));
  return quorum
    ? `the quorum would not answer after a failure: ${quorum.reason}`
    : whyCloudFails(context, before);
}

/** A node asks its cloud only when it must, so a wrong token would show only then. */
async function whyCloudFails(
  { machine, model, handle }: SharedContext,
  { changedKeys }: Fitness,
): Promise<string | undefined> {
  if (!isInCloud(model()) || !changedKeys.some(isSecretFile)) return undefined;
  const resources = model().groups.flatMap((group) => group.resources);
  const spec = specOf(model(), resources.find(({ agent }) => agent === "ipaddr")?.name ?? "");
  return spec && (await handle.agent?.("ipaddr").remarks?.(spec, timeLimit(machine.clock, CLOUD_MS)))?.[0];
}

/** The next node must wait until the standbys follow again, unless one of them is lost. */
function awaitsReplicas(status: StatusDocument, { replication, peers }: Fitness): boolean {
  const isOneLost = status.nodes.some(({ name, state }) => state === "dead" && peers.includes(name));
  return replication !== undefined && !isOneLost && shortfallOf(replication, status) !== undefined;
}

const mayChangeQuorum = (keys: readonly string[]): boolean =>
  keys.some((key) => key === "quorum" || key === "plugins" || isSecretFile(key));

const mayChangeLinks = (keys: readonly string[]): boolean =>
  keys.some((key) => key === "media" || key === "transports" || isSecretFile(key));

const ownGroups = ({ self, policy }: ClusterStatus): readonly GroupView[] =>
  policy.groups.filter(({ owner, state }) => owner === self && state === "started");

const failingQuorums = ({ quorums = [] }: ClusterStatus): NonNullable<ClusterStatus["quorums"]> =>
  quorums.filter(({ answers }) => !answers);

function linksOf({ self, nodes }: ClusterStatus, gone: readonly string[] = []): string[] {
  return nodes
    .filter(({ name, kind }) => kind === "normal" && name !== self)
    .flatMap(({ name, links }) =>
      links.flatMap((link) =>
        link.state === "up" && !gone.includes(link.name) ? `${name} ${link.name}` : [],
      ),
    );
}

function hinderedGroups({ self, policy }: ClusterStatus, excusedAgents: readonly string[]): string[] {
  return policy.groups.flatMap(({ key, resources, obstacles = [] }) =>
    obstacles.some(({ node }) => node === self) &&
    !resources.some(({ agent }) => excusedAgents.includes(agent))
      ? key
      : [],
  );
}
