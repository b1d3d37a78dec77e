// While one daemon after the other is replaced, old and new start settings meet. This tells when that is safe. Pure.
import { type ClusterModel, isSameData } from "@systole/core";
import type { MembershipTimings } from "@systole/core/ports";
import { valueAt, type Settings } from "../config/systole-yaml/plain-settings.js";
import type { SettingChange } from "./change-log.js";

/** A node must get so many messages of a peer within its deadtime, so that a lost one is no death. */
const LEAST_MESSAGES = 3;
/** That of the default preset. With less, a new daemon is rarely up before its peers give up on it. */
const LEAST_DEAD_MS = 2000;
/** With other values of these, old and new daemons would not understand each other, or a new one could not adopt the groups. */
const NOT_NODE_BY_NODE = ["membership", "authenticator", "store", "security.keys"];

/** One side of a change, on one node. */
interface Side {
  readonly settings: Settings;
  readonly model: ClusterModel;
}

export interface Mixing {
  /** Why the change is not safe while some nodes have it and others do not. */
  readonly refusal: string | undefined;
  /** The same, where `--force` may take the risk. */
  readonly risk: string | undefined;
  /** A node that misses the change might serve beside the others, or never hear them again. */
  readonly needsAll: boolean;
  /** As the status names them. */
  readonly goneLinks: readonly string[];
  readonly newInterfaces: readonly string[];
  /** Timings that go with both the old and the new ones. Absent: those go with each other. */
  readonly timingsBetween?: SettingChange[] | undefined;
}

export function mixingOf(before: Side, after: Side): Mixing {
  const [was, is] = [carriersOf(before), carriersOf(after)];
  const staying = was.filter((one) => is.some((other) => isSameData(one, other)));
  const gone = was.filter((one) => !staying.includes(one));
  const isCutOff = was.length > 0 && staying.length === 0 && after.model.nodes.length > 1;
  // The same transport with another user, say, may well lead to the same peers.
  const mayStay = gone.some(({ kind, link }) => kind !== "udp" && is.some((one) => one.link === link));
  const timingsBetween = timingsThatGoWith(before.model.timings, after.model.timings);
  const deadMs = Math.min(before.model.timings.deadMs, after.model.timings.deadMs);
  const isRemoved = (link: string): boolean => !staying.some((one) => one.link === link);
  const decides = ({ settings }: Side): unknown => [quorumIn(settings), settings["fencing"]];
  return {
    refusal: whyNotNodeByNode(before, after) ?? (isCutOff && !mayStay ? NONE_STAYS : undefined),
    risk: isCutOff ? MAY_STAY : deadMs < LEAST_DEAD_MS ? TOO_SHORT : undefined,
    needsAll: gone.length > 0 || timingsBetween !== undefined || !isSameData(decides(before), decides(after)),
    goneLinks: isCutOff && mayStay ? [] : gone.map(({ link }) => link).filter(isRemoved),
    newInterfaces: is.flatMap(({ kind, link }) =>
      kind === "udp" && !was.some((one) => one.link === link) ? link : [],
    ),
    timingsBetween,
  };
}

const NONE_STAYS =
  "none of the current links remains, so the nodes could not reach each other during the change; add the new one with one `systole apply`, and remove the old one with the next";
const MAY_STAY = `${NONE_STAYS}; or add --force if both lead to the same peers, as two users of one broker do`;
const TOO_SHORT = `with a deadtime below ${LEAST_DEAD_MS / 1000} s a new daemon may be too late to adopt the groups; raise it, or add --force if they may restart`;

function whyNotNodeByNode(before: Side, after: Side): string | undefined {
  const valueOf = ({ settings }: Side, key: string): unknown => valueAt(settings, key.split("."));
  const whole = NOT_NODE_BY_NODE.filter((key) => !isSameData(valueOf(before, key), valueOf(after, key)));
  if (before.model.providers.policy !== after.model.providers.policy) whole.push("policy");
  if (after.model.providers.membership !== "heartbeat" && !isSameData(before.model.nodes, after.model.nodes))
    whole.push("nodes");
  if (whole.length > 0)
    return `${whole.join(", ")} cannot change while the groups run; stop all daemons, run \`systole apply --local\` with this file on each node, and start them again`;
  const [old, next] = [arbitersIn(before.settings), arbitersIn(after.settings)];
  return old.some((one) => !next.includes(one)) && next.some((one) => !old.includes(one))
    ? "one quorum replaces another, so both sides of a network partition could get quorum during the change; remove the old one with one `systole apply`, and add the new one with the next"
    : undefined;
}

/** The shorter keepalive, and the longer limits. */
function timingsThatGoWith(one: MembershipTimings, other: MembershipTimings): SettingChange[] | undefined {
  const [frequent, rare] = one.keepaliveMs < other.keepaliveMs ? [one, other] : [other, one];
  const isHeard = LEAST_MESSAGES * rare.keepaliveMs <= frequent.deadMs || rare.deadMs <= frequent.deadMs;
  if (isHeard || frequent.keepaliveMs === rare.keepaliveMs) return undefined;
  const times = {
    keepalive: frequent.keepaliveMs,
    warntime: rare.warnMs,
    deadtime: rare.deadMs,
    initdead: rare.initialDeadMs,
    deadping: rare.pingDeadMs,
  };
  return Object.entries(times).map(([key, ms]) => ({ path: ["timings", key], after: `${ms}ms` }));
}

/** A way on which frames reach the peers. Two are the same if their settings are. */
interface Carrier {
  readonly kind: "udp" | "medium" | "transport";
  readonly link: string;
  readonly settings: unknown;
}

/** The entries of `media` and of `transports`, as one list. */
function carriersOf({ settings, model }: Side): readonly Carrier[] {
  const transports = listOf(settings["transports"]).map(String);
  const brokers = model.providers.transports.filter(
    (name) => name.startsWith("mqtt:") && !transports.includes(name),
  );
  const media = listOf(settings["media"]).flatMap((medium): Carrier | [] => {
    const [kind, part] = Object.entries(medium ?? {})[0] ?? [];
    if (kind === "ping") return [];
    if (kind === "mqtt") return { kind: "medium", link: brokers.shift() ?? "", settings: medium };
    if (kind === "serial")
      return { kind: "medium", link: String(valueAt(part, ["device"]) ?? part), settings: medium };
    return { kind: "udp", link: String(valueAt(part, ["interface"])), settings: medium };
  });
  return [
    ...media,
    ...transports.map((link): Carrier => ({
      kind: "transport",
      link,
      settings: settingsOfTransport(link, settings),
    })),
  ];
}

/** For `mqtt:cloud`: the settings of the plugin with `mqtt` in its name, without its other brokers. If no plugin matches, the settings of all plugins. */
function settingsOfTransport(name: string, settings: Settings): unknown {
  const [kind = "", own = kind] = name.split(":");
  const plugins = listOf(settings["plugins"]);
  const providers = plugins.filter((entry) => String(valueAt(entry, ["use"])).includes(kind));
  const isOwn = (item: unknown): boolean => [name, own].includes(String(valueAt(item, ["name"])));
  const withoutOthers = (part: unknown): unknown => {
    if (Array.isArray(part)) return part.some(isOwn) ? part.filter(isOwn) : part;
    return valueAt(part, [own]) ?? part;
  };
  return (providers.length > 0 ? providers : plugins).flatMap((entry) =>
    Object.entries(valueAt(entry, ["with"]) ?? {}).map(([key, part]) => ({ [key]: withoutOthers(part) })),
  );
}

const listOf = (value: unknown): readonly unknown[] => [value ?? []].flat();

/** The settings that decide which side of a partition serves. */
function quorumIn({ quorum, isolation, plugins }: Settings): {
  quorum: unknown;
  isolation: unknown;
  plugins: unknown[];
} {
  const ofQuorum = listOf(plugins).filter((entry) => String(valueAt(entry, ["use"])).includes("quorum"));
  return { quorum, isolation, plugins: ofQuorum };
}

/** All that can grant one side of a cut the right to serve. The lowest node may make way for a witness, as in `systole witness add`. */
function arbitersIn(settings: Settings): readonly string[] {
  const { quorum = [], plugins } = quorumIn(settings);
  const options = plugins.flatMap((entry) =>
    ["tieBreaker", "weights", "cluster"].flatMap((key) => valueAt(entry, ["with", key]) ?? []),
  );
  const witnesses = plugins.flatMap((entry) => listOf(valueAt(entry, ["with", "witnesses"])));
  return [quorum, options, witnesses.map((one) => valueAt(one, ["url"]))]
    .flat()
    .filter((one) => one !== "lowest")
    .map((one) => JSON.stringify(one));
}
