// Converts SBD: its settings file, Pacemaker's properties for the watchdog, and the resources that stand for the disk and for the watchdog.
import { advised, parseDuration } from "@systole/sdk";
import type { SourceFile } from "@systole/sdk/daemon";
import type { Mapping } from "../draft.js";
import { linesOf, numberIn, rootOf, wordsOf, type AdviceTable, type Statement } from "../statement.js";
import type { Primitive } from "./cib-resources.js";
import { parseTime, type NodeAttributes } from "./cib-values.js";
import { hasMajority, type PacemakerFiles } from "./corosync.js";
import { parseBoolean } from "../values.js";

/** The device that the plugin fence-sbd provides. */
export const SBD_DEVICE = "sbd";
const MAX_DISKS = 3;
const UNKNOWN_DISK = "/dev/disk/by-id/UNKNOWN";
/** The bounds of `fencing.watchdog-timeout`. */
const TIMEOUT_SECONDS = { least: 3, most: 600 } as const;

/** For settings whose other values are reported. */
export const SBD_ADVICE: AdviceTable = [
  [/^SBD_DELAY_START$/, { text: "A node that is back early from a reset needs no delay.", isNeedless: true }],
  [
    /^SBD_(PACEMAKER|SYNC_RESOURCE_STARTUP|MOVE_TO_ROOT_CGROUP|WATCHDOG|OPTS)$/,
    { text: "These settings concern only the daemon of SBD, which Systole replaces.", isNeedless: true },
  ],
  [
    /^SBD_STARTMODE$/,
    { text: "A node that was fenced joins the cluster again when it has booted.", isNeedless: true },
  ],
  [
    /^SBD_TIMEOUT_ACTION$/,
    { text: "A node that hangs is reset, and does not flush its disks first.", isNeedless: true },
  ],
];

/** Reads /etc/default/sbd or /etc/sysconfig/sbd, which both systemd and shells read. The last assignment counts. */
export function parseSbd(source: SourceFile): Statement {
  const root = rootOf(source);
  let pending = "";
  for (const line of linesOf(source)) {
    if (/^\s*[#;]/.test(line.text)) continue;
    const text = (pending + line.text).trim();
    pending = text.endsWith("\\") ? text.slice(0, -1) : "";
    if (text === "" || pending !== "") continue;
    const [, key = text, written = ""] = /^(?:export\s+)?(\w+)\s*=(.*)$/.exec(text) ?? [];
    const value = wordsOf({ ...line, text: written }, { comments: "#" })
      .join(" ")
      .trim();
    root.peek(key)?.report("A later line replaces this one.", true);
    const setting = root.add(key, [value], line);
    if (value === "" && key !== text) setting.take();
  }
  if (pending !== "") root.add(pending);
  return root;
}

export function isSbdDisk({ type }: Primitive): boolean {
  return type === "fence_sbd" || type === "external/sbd";
}

export function isWatchdog({ type }: Primitive): boolean {
  return type === "fence_watchdog";
}

function waitOf({ properties }: PacemakerFiles): Statement | undefined {
  return properties.get("stonith-watchdog-timeout", "fencing-watchdog-timeout");
}

/** Whether the cluster relies on watchdogs without a disk. `have-watchdog` only says that SBD runs, so it counts where nothing else could fence. */
export function reliesOnWatchdog(files: PacemakerFiles, devices: readonly Primitive[]): boolean {
  const hasWatchdog = files.properties.flag("have-watchdog") === true;
  const wait = waitOf(files);
  if (wait !== undefined) return parseTime(wait.first) !== "0s";
  return devices.some(isWatchdog) || (hasWatchdog && devices.length === 0);
}

/** Adds the plugin for a disk, and the watchdog's device. Returns the keys for `fencing`. `devices`: all that are in use. */
export function addSbd(
  files: PacemakerFiles,
  devices: readonly Primitive[],
  nodes: NodeAttributes,
  isEnabled: boolean,
): Mapping {
  const { draft, sbd } = files;
  const disks = devices.filter(isSbdDisk);
  const isWanted = reliesOnWatchdog(files, devices) && isEnabled;
  const byQuorum = isWanted && disks.length === 0 && hasMajority(files, nodes.size);
  if (!byQuorum && disks.length === 0) return leaveOut(files, devices, isWanted);
  draft.todo(
    "Systole feeds the watchdog itself, and only one program can. On every node, run `systemctl disable sbd.service` before you stop Pacemaker, and see that sbd has ended before you start Systole (docs/guides/fencing.md).",
  );
  if (byQuorum) {
    setting(sbd, "SBD_DEVICE")?.report(
      "No resource fences through these disks, so they were left out. To use them, add the plugin fence-sbd (docs/guides/fencing.md#with-a-shared-disk).",
    );
    for (const { attributes } of devices.filter(isWatchdog))
      attributes
        .get("pcmk_host_list")
        ?.report("Systole fences all nodes by watchdog. Check that each has one.");
  } else {
    draft.plugins.push({ use: "fence-sbd", with: { disks: disksOf(disks, files) } });
    const needless = "Nodes are fenced through the shared disk, which needs no quorum.";
    if (isWanted) waitOf(files)?.report(needless, true);
    for (const { element } of devices.filter(isWatchdog)) element.report(needless, true);
  }
  draft.settings.watchdog = setting(sbd, "SBD_WATCHDOG_DEV")?.as(
    (text) => /^\/(?!dev\/null$)[^\s$]+$/.exec(text)?.[0],
  );
  reportDifferences(sbd, nodes);
  return { watchdog: byQuorum || undefined, "watchdog-timeout": timeoutOf(files, byQuorum) };
}

/** Undefined also for an empty value. */
function setting(sbd: Statement, key: string): Statement | undefined {
  return sbd.peek(key)?.first === "" ? undefined : sbd.one(key);
}

function leaveOut(files: PacemakerFiles, devices: readonly Primitive[], isWanted: boolean): Mapping {
  const { sbd, properties } = files;
  const advice = isWanted
    ? "Fencing by watchdog was left out, because it needs a quorum. Add a witness, or with three nodes the quorum majority, and remove `no-quorum`. Then write `watchdog: true` and `watchdog-timeout` under `fencing`, and disable sbd.service (docs/guides/fencing.md#with-a-quorum)."
    : "SBD fences no node in this cluster, so it was left out. Disable sbd.service. `watchdog: /dev/watchdog` resets a node that hangs; docs/guides/fencing.md shows how to fence with it.";
  const flag = properties.flag("have-watchdog") === true ? properties.get("have-watchdog") : undefined;
  const wait = parseTime(waitOf(files)?.first ?? "0") === "0s" ? undefined : waitOf(files);
  const elements = devices.filter(isWatchdog).map(({ element }) => element);
  for (const one of [flag, wait, ...elements, ...sbd.children]) one?.report(advice);
  return {};
}

/** A resource names the disks that it writes to, or else uses those of the settings file. */
function disksOf(resources: readonly Primitive[], { sbd, draft }: PacemakerFiles): readonly string[] {
  const lists = [
    ...resources.map(({ attributes }) => attributes.get("devices", "sbd_device")),
    setting(sbd, "SBD_DEVICE"),
  ].filter((list) => list !== undefined);
  const pathsOf = (list: Statement): readonly string[] => [...new Set(list.first.match(/[^\s;,]+/g))];
  const isUsable = (paths: readonly string[]): boolean =>
    paths.length > 0 && paths.length <= MAX_DISKS && paths.every((path) => /^\/[^$]+$/.test(path));
  const disks = lists.map(pathsOf).find(isUsable);
  for (const list of lists)
    if (pathsOf(list).toSorted().join() !== disks?.toSorted().join())
      list.report(
        "These disks were left out. Check `disks` of fence-sbd: one to three full paths, the same on all nodes.",
      );
  draft.todo(
    disks === undefined
      ? `The disk of SBD is unknown, so no node can be fenced. Convert again with /etc/sysconfig/sbd or /etc/default/sbd as a further file, or replace ${UNKNOWN_DISK}.`
      : `SBD took the watchdog's timeout from the disk, and Systole takes it from \`fencing.watchdog-timeout\`. Compare it with ${advised`sbd -d ${disks[0]} dump`}: multipath and iSCSI need a long one (docs/guides/fencing.md#with-a-shared-disk).`,
  );
  return disks ?? [UNKNOWN_DISK];
}

/** Pacemaker's wait is by custom twice the watchdog's timeout. Systole works out its own wait. */
function timeoutOf(files: PacemakerFiles, byQuorum: boolean): string | undefined {
  const written = setting(files.sbd, "SBD_WATCHDOG_TIMEOUT");
  const wait = byQuorum ? waitOf(files) : undefined;
  const waitTime = parseTime(wait?.first ?? "");
  const seconds =
    written?.as(numberIn(1, TIMEOUT_SECONDS.most)) ??
    (waitTime === undefined ? undefined : parseDuration(waitTime) / 2000);
  wait?.report(
    "Systole works out how long to wait from `fencing.watchdog-timeout`. That is SBD_WATCHDOG_TIMEOUT, or else half of this time.",
    true,
  );
  if (seconds === undefined) return undefined;
  const { deadtime } = files.draft.settings.timings as { readonly deadtime: string };
  const least = Math.max(TIMEOUT_SECONDS.least, parseDuration(deadtime) / 1000);
  const fitting = Math.min(TIMEOUT_SECONDS.most, Math.ceil(Math.max(least, seconds)));
  if (fitting !== Math.ceil(seconds))
    (written ?? wait)?.report(
      `\`fencing.watchdog-timeout\` is ${fitting}s instead, because it must be from 3s to 10m, and not below deadtime. For a faster takeover, shorten both.`,
    );
  return `${fitting}s`;
}

/** Reports the values with which SBD did something else than Systole does. */
function reportDifferences(sbd: Statement, nodes: NodeAttributes): void {
  const reportIf = (key: string, differs: (value: string) => boolean, advice: string): void => {
    const found = sbd.peek(key);
    if (found !== undefined && differs(found.first)) found.report(advice);
  };
  const hasOptions = (value: string): boolean =>
    value
      .replace(/-n\s*(\S+)/, (all, name: string) => (nodes.has(name.toLowerCase()) ? "" : all))
      .replaceAll(/-[WPv]+\b/g, "")
      .trim() !== "";
  reportIf(
    "SBD_OPTS",
    hasOptions,
    "These options were not converted. Check `disks`, `watchdog` and `fencing.watchdog-timeout`. A node's slot on the disk must have its name under `nodes`.",
  );
  reportIf(
    "SBD_STARTMODE",
    (value) => value === "clean",
    "A node that was fenced joins the cluster again when it has booted. To keep it out, do not enable systole.service, and start it by hand.",
  );
  reportIf(
    "SBD_TIMEOUT_ACTION",
    (value) => /off|crashdump/.test(value),
    "A node that hangs is reset, without a crash dump. For another action, see the options of the watchdog's driver.",
  );
  const needed =
    "Systole does not fence without a watchdog. Give each node one, if need be with `modprobe softdog`.";
  reportIf("SBD_WATCHDOG", (value) => parseBoolean(value) === false, needed);
  reportIf("SBD_WATCHDOG_DEV", (value) => value === "/dev/null", needed);
}
