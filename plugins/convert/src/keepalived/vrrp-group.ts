// Converts what a VRRP instance or sync group runs: addresses, routes, rules, tracked scripts and interfaces, and notify scripts.
// Checks and notifications of all nodes are a promotable group with the agent `track`, whose promoted copy is VRRP's master.
import { isIPv6 } from "node:net";
import type { Conversion } from "@systole/sdk/daemon";
import { hostAndPort, httpUrl } from "@systole/sdk/node";
import { unlessEmpty, type Draft, type Mapping } from "../draft.js";
import { numberIn, splitAt, Unreadable, type Statement } from "../statement.js";
import { type Election, placementOf } from "./election.js";
import { scriptText } from "./parse-keepalived.js";

export interface VrrpGroup {
  /** The sync group, or the single instance. */
  readonly block: Statement;
  readonly instances: readonly Statement[];
}

interface GroupContext {
  readonly root: Statement;
  readonly draft: Draft;
  /** The interfaces of the media. */
  readonly devices: readonly string[];
  /** The user of scripts if the file names none. Empty: root. */
  readonly user: readonly string[];
  readonly around: Conversion;
  readonly election: Election;
}

export function globalSetting(root: Statement, key: string): Statement | undefined {
  return root
    .inside("global_defs")
    .findLast((one) => one.key === key)
    ?.take();
}

export function addGroup(group: VrrpGroup, context: GroupContext): void {
  const { draft } = context;
  const { block, instances } = group;
  let name = block.first.replaceAll(/[^\w.-]/g, "_");
  while (name === "" || draft.groups.has(name) || draft.groups.has(`${name}-track`)) name += "_";
  const used = new Set<string>();
  const resources = instances.flatMap((instance) => addressesOf(instance, used, context));
  const addCommand = (suffix: string, parameters: Mapping): void => {
    resources.push(`${name}-${suffix}`);
    draft.resources.set(`${name}-${suffix}`, { agent: "command", parameters });
  };
  for (const [index, line] of instances.flatMap((one) => one.inside("virtual_routes")).entries())
    addCommand(`route-${index + 1}`, routeOf(line));
  for (const [index, line] of instances.flatMap((one) => one.inside("virtual_rules")).entries())
    addCommand(`rule-${index + 1}`, ruleOf(line));
  const blocks = [...new Set([...instances, block])];
  const onMaster = notification(blocks, "master", context);
  if (onMaster !== undefined) addCommand("notify", { "on-start": onMaster, queue: name });
  if (resources.length === 0)
    return block.report(
      "This has no virtual IP, no route and no notify script. Correct it, and convert again.",
    );
  const { placement, checks } = placementOf(
    context.election,
    checksOf(blocks, used, context),
    resources.length,
    draft,
  );
  draft.groups.set(name, { resources, ...placement });
  return addTracking(name, blocks, checks, context);
}

function addTracking(
  name: string,
  blocks: readonly Statement[],
  checks: ReadonlyMap<string, Mapping>,
  context: GroupContext,
): void {
  const { draft, election } = context;
  const notifications = unlessEmpty(
    Object.fromEntries(
      ["backup", "fault", "stop"].map((state) => [`on-${state}`, notification(blocks, state, context)]),
    ),
  );
  // If the only medium loses its link, the peers take over without a check.
  const isNeedless = [...checks.values()].every((check) =>
    context.devices.every((one) => one === check["interface"]),
  );
  if (isNeedless && notifications === undefined) return;
  const track = `${name}-track`;
  const parameters = [...checks].flatMap(([check, keys]) =>
    Object.entries(keys).map(([key, value]) => [`${check}.${key}`, value] as const),
  );
  const seconds = Math.max(
    0,
    ...[...checks.values()].map(({ timeout, interval }) => Number(timeout ?? interval ?? 1)),
  );
  const limit = `${Math.ceil(seconds) + 10}s`;
  draft.resources.set(track, {
    agent: "track",
    parameters: {
      ...Object.fromEntries(parameters),
      "preempt-delay": election.delaySeconds,
      ...(notifications && { ...notifications, queue: name }),
    },
    monitor: { every: "500ms" },
    timeouts: seconds > 10 ? { start: limit, monitor: limit } : undefined,
  });
  // Stickiness would outweigh small weights. Between equal nodes the promoted instance stays anyway.
  const group = draft.groups.get(name);
  if (group !== undefined && group["failback"] !== "manual") group["stickiness"] ??= 0;
  draft.groups.set(track, { resources: [track], promotable: {}, never: group?.["never"] });
  draft.constraints.push({ together: [track, name], role: "promoted" });
  // Scripts expect that the addresses are gone when they hear of BACKUP or FAULT.
  if (notifications !== undefined) draft.constraints.push({ start: name, after: track, role: "promoted" });
}

/** Adds the interfaces that keepalived tracks by itself to `tracked`. */
function addressesOf(instance: Statement, tracked: Set<string>, { draft, devices }: GroupContext): string[] {
  const own = instance.value("interface") ?? devices[0] ?? "";
  if (instance.one("dont_track_primary") === undefined) tracked.add(own);
  return instance.inside("virtual_ipaddress", "virtual_ipaddress_excluded").flatMap((line) => {
    const words = line.takeWords().filter((word) => word !== "no_track");
    const option = (key: string): string | undefined =>
      words.includes(key) ? words.splice(words.indexOf(key), 2)[1] : undefined;
    const [address, prefix = isIPv6(address) ? "128" : "32"] = splitAt(line.key, "/");
    const device = option("dev") ?? own;
    const label = option("label") ?? device;
    const broadcast = option("brd") ?? option("broadcast") ?? "+";
    const isAlias = splitAt(label, ":")[0] === device;
    const text = [address, prefix, isAlias ? label : device, ...(broadcast === "+" ? [] : [broadcast])].join(
      "/",
    );
    const parsed = draft.format.address(text);
    if (!parsed.ok)
      throw new Unreadable(line.at, `${splitAt(parsed.message, "; ")[0]}; write e.g. 192.0.2.10/24 dev eth0`);
    if ((option("scope") ?? "global") !== "global" || words.length > 0 || !isAlias)
      draft.todo(
        "Only dev, brd and a label such as eth0:1 were converted. If you need the other options, add the virtual IP with the agent `command`.",
        line,
      );
    if (device !== own && !devices.includes(device))
      draft.todo(
        "A node whose links are all down keeps this virtual IP while a peer takes it too. Add its interface to `media`, or add a ping node (docs/explanation/quorum.md).",
        line,
      );
    if (device !== own && !line.words.includes("no_track")) tracked.add(device);
    return [text];
  });
}

function quoted(word: string): string {
  return /^[\w./:@%+=,-]+$/.test(word) ? word : `'${word.replaceAll("'", String.raw`'\''`)}'`;
}

/** The program with its address family, and the words of a route or rule as its arguments. */
function ipCommand(line: Statement): { readonly ip: string; readonly words: string[] } {
  const all = [line.key, ...line.takeWords()];
  const isSix = all.some((word) => word === "inet6" || word === "default6" || isIPv6(splitAt(word, "/")[0]));
  const words = all.filter(
    (word, index) => word !== "no_track" && !(/^inet6?$/.test(word) && all[index - 1] !== "via"),
  );
  return {
    ip: isSix ? "ip -6" : "ip",
    words: words.map((word) => quoted(word.replace(/^gw$/, "via").replace(/^default6$/, "default"))),
  };
}

function routeOf(line: Statement): Mapping {
  const { ip, words } = ipCommand(line);
  const or = words.indexOf("or");
  if (or >= 2 && words[or - 2] === "via") {
    const [, one = "", , other = ""] = words.splice(or - 2, 4);
    words.push("nexthop", "via", one, "nexthop", "via", other);
  }
  const route = words.join(" ");
  const start = `${ip} route replace ${route}`;
  // As in keepalived, a route that cannot be added is only logged. The kernel deletes routes when their interface goes down, so the monitor restores them.
  return { "on-start": start, monitor: `${start} || true`, stop: `${ip} route del ${route} || true` };
}

function ruleOf(line: Statement): Mapping {
  const { ip, words } = ipCommand(line);
  const rule = words.join(" ");
  const [add, stop] = [`${ip} rule add ${rule}`, `${ip} rule del ${rule} || true`];
  // `ip rule` cannot replace, and adds a rule without a priority again and again.
  const monitor = `${ip} rule list ${selectorOf(words)} | grep -q . || ${add} || true`;
  return { "on-start": `${stop}; ${add}`, monitor, stop };
}

/** The words of a rule by which `ip rule list` can find it. */
function selectorOf(words: readonly string[]): string {
  const selects = (word = ""): boolean =>
    /^(from|to|iif|oif|fwmark|table|lookup|priority|pref(erence)?)$/.test(word);
  return words
    .filter((word, index) => word === "not" || selects(word) || selects(words[index - 1]))
    .join(" ");
}

/** `account`: user and group; empty for those of `script_user`. */
function asUser(command: string, account: readonly string[], { root, user: usual }: GroupContext): string {
  const [user = "root", group] =
    unlessEmpty(account) ?? globalSetting(root, "script_user")?.takeWords() ?? usual;
  if (user === "root") return command;
  const gid = group === undefined ? `"$(id -g ${quoted(user)})"` : quoted(group);
  const program = /[;&|<>`(]|^exit\b/.test(command) ? `sh -c ${quoted(command)}` : command;
  return `setpriv --reuid ${quoted(user)} --regid ${gid} --init-groups ${program}`;
}

/** The scripts for one state, which run at the same time. The script of `notify` gets keepalived's four arguments. */
function notification(
  blocks: readonly Statement[],
  state: string,
  context: GroupContext,
): string | undefined {
  const cases = [...context.election.priorities].map(
    ([node, priority]) => `${quoted(node)}) echo ${priority};;`,
  );
  const priority = `"$(case $(uname -n | tr A-Z a-z) in ${cases.join(" ")} esac)"`;
  const commands = blocks.flatMap((block) =>
    [`notify_${state}`, "notify"].flatMap((key) => {
      const [script, ...account] = block.one(key)?.takeWords() ?? [];
      if (script === undefined) return [];
      reportControl(script, block.one(key), context);
      if (account.length > 0)
        context.draft.todo(
          "Words after a script name its user and group. If they are meant as arguments, put quotes around the whole command, and convert again.",
          block.one(key),
        );
      if (key !== "notify") return [asUser(script, account, context)];
      const isInstance = block.key === "vrrp_instance";
      const command = `${script} ${isInstance ? "INSTANCE" : "GROUP"} ${quoted(block.first)} ${state.toUpperCase()}`;
      return [`${asUser(command, account, context)} ${isInstance ? priority : 0}`];
    }),
  );
  return commands.length > 1 ? `${commands.map((one) => `(${one}) &\n`).join("")}wait` : commands[0];
}

function stopsKeepalived(script = ""): boolean {
  const commands = script.split("\n").flatMap((line) => splitAt(line, "#")[0].split(/[;&|]/));
  return commands.some(
    (one) => one.includes("keepalived") && /\b(stop|restart|pkill|kill|killall)\b(?! -0)/.test(one),
  );
}

/** Reports a script that stops keepalived, and a check that might, because its file cannot be read here. */
function reportControl(
  command: string,
  line: Statement | undefined,
  { root, draft, around }: GroupContext,
): void {
  const paths = command
    .split(/\s+/)
    .filter((word) => /^\/(?!(usr\/)?s?bin\/[^.]*$|dev\/)[\w./-]+$/.test(word));
  const texts = paths.map((path) => scriptText(path, root, around));
  if ([command, ...texts].some((text) => stopsKeepalived(text)))
    draft.todo(
      "This script stops keepalived, which moves nothing under Systole. A check must exit with 1 instead; any other script can run `systole standby`.",
      line,
    );
  else if (
    line?.key === "script" &&
    paths[0] !== undefined &&
    command.startsWith(paths[0]) &&
    texts[0] === undefined
  )
    draft.todo(
      "This script could not be read here. If it stops keepalived to force a failover, let it exit with 1 instead.",
      line,
    );
}

/** The parameters of each check, by its name. */
function checksOf(
  blocks: readonly Statement[],
  interfaces: ReadonlySet<string>,
  context: GroupContext,
): ReadonlyMap<string, Mapping> {
  const checks = new Map<string, Mapping>(
    [...interfaces].map((name) => [`link-${name}`, { interface: name }]),
  );
  const lines = (key: string): readonly Statement[] => blocks.flatMap((block) => block.inside(key));
  for (const line of lines("track_interface"))
    checks.set(`link-${line.key}`, { interface: line.key, ...weightOf(line) });
  for (const line of lines("track_script")) {
    const script = definitionOf(line, "vrrp_script", "script", context);
    if (script !== undefined)
      checks.set(line.key, {
        ...scriptCheck(script, context),
        ...weightOf(script.one("weight")),
        ...weightOf(line),
      });
  }
  for (const line of lines("track_process")) {
    const process = definitionOf(line, "vrrp_track_process", "process", context);
    if (process !== undefined)
      checks.set(`process-${line.key}`, {
        command: processCheck(process),
        ...weightOf(process.one("weight")),
        ...weightOf(line),
      });
  }
  const usesWeights =
    blocks.flatMap((block) => block.all("sync_group_tracking_weight", "global_tracking")).length > 0;
  if (blocks.length > 2 && !usesWeights && [...checks.values()].some(({ weight = 0 }) => weight !== 0))
    context.draft.todo(
      "keepalived ignores weights in this sync group, but Systole counts them. Remove those that should not count.",
      blocks.at(-1),
    );
  return checks;
}

function definitionOf(
  line: Statement,
  kind: string,
  needed: string,
  { root }: GroupContext,
): Statement | undefined {
  const found = root.children.find(
    (one) => one.key === kind && one.first === line.key && one.peek(needed) !== undefined,
  );
  return (
    found?.take() ??
    line.report(`There is no complete ${kind} of this name, so it is not tracked. Add it, and convert again.`)
  );
}

/** Reads `weight N [reverse]`, as a line of its own or after a name. */
function weightOf(line: Statement | undefined): Mapping {
  const words = [...(line?.key === "weight" ? ["weight"] : []), ...(line?.takeWords() ?? [])];
  if (words.length === 0) return {};
  const [, number = "", direction] = /^weight (\S+)(?: (reverse|noreverse))?$/.exec(words.join(" ")) ?? [];
  const weight = numberIn(-254, 254)(number);
  if (weight === undefined)
    return (
      line?.report(
        "This is tracked without these words. Write `weight` and a number from -254 to 254, and convert again.",
      ) ?? {}
    );
  return { weight, ...(direction !== undefined && { reverse: direction === "reverse" }) };
}

function scriptCheck(script: Statement, context: GroupContext): Mapping {
  const [program = "", ...words] = script.one("script")?.takeWords() ?? [];
  const written = [program, ...words.map(quoted)].join(" ");
  reportControl(written, script.one("script"), context);
  // Only bash knows /dev/tcp.
  const command = /^<\s*\/dev\/(tcp|udp)\//.test(written) ? `bash -c ${quoted(written)}` : written;
  const account = script.one("user")?.takeWords() ?? [];
  const interval = script.one("interval")?.as(numberIn(0.1, 86_400));
  const timeout = script.one("timeout")?.as(numberIn(0.1, 86_400));
  const { seconds = Number.POSITIVE_INFINITY, request } = requestIn(written) ?? {};
  return {
    ...(request ?? { command: asUser(command, account, context) }),
    interval,
    timeout: seconds < (timeout ?? interval ?? 1) ? seconds : timeout,
    rise: script.one("rise")?.as(numberIn(1, 1000)),
    fall: script.one("fall")?.as(numberIn(1, 1000)),
  };
}

/**
 * The check of `track` that means the same as a plain call of curl or nc, with the time limit of that call. Undefined: there is none, as for
 * wget, which follows redirects.
 */
function requestIn(command: string): { readonly request: Mapping; readonly seconds?: number } | undefined {
  const line = command.replaceAll(/ ?(?:[12&]?> ?\/dev\/null|2>&1)/g, "");
  const [, device = ""] = /^< ?\/dev\/tcp\/([\w.-]+\/\d+)$/.exec(line) ?? [];
  const [program = "", ...all] = line.split(" ").filter((word) => word !== "");
  const limit = all.findIndex((word) => (program.endsWith("nc") ? /^-w$/ : /^(?:-m|--max-time)$/).test(word));
  const seconds = limit < 0 ? undefined : numberIn(0.1, 86_400)(all.splice(limit, 2)[1] ?? "");
  if (limit >= 0 && seconds === undefined) return undefined;
  const words = all
    .join(" ")
    .replace(/(?:^| )(?:-o|--output) \/dev\/null/, "")
    .trim()
    .split(" ");
  const options = words.filter((word) => word.startsWith("-"));
  const operands = words.filter((word) => !word.startsWith("-"));
  const has = (pattern: RegExp): boolean => options.some((option) => pattern.test(option));
  const hasOnly = (pattern: RegExp): boolean => options.every((option) => pattern.test(option));
  const isNc = /^(?:\/usr)?(?:\/bin\/)?nc$/.test(program) && has(/z/) && hasOnly(/^-[zvn]+$/);
  const tcp = isNc ? operands.join(":") : device.replace("/", ":");
  if (hostAndPort(tcp) !== undefined) return { request: { tcp }, ...(seconds && { seconds }) };
  const http = operands.join(" ");
  const isCurl =
    /^(?:\/usr)?(?:\/bin\/)?curl$/.test(program) && hasOnly(/^-[sSfk]+$|^--(?:silent|fail|insecure)$/);
  // The check does not verify certificates, and nothing in the URL may mean something to a shell.
  const isPlain = /^[\w:/.=%-]+$/.test(http) && (http.startsWith("http:") || has(/^-\w*k|^--insecure/));
  if (!isCurl || !isPlain || httpUrl(http) === undefined) return undefined;
  const codes = has(/^-\w*f|^--fail/) ? undefined : "2xx,3xx,4xx,5xx";
  return { request: { http, "expect-status": codes }, ...(seconds && { seconds }) };
}

function processCheck(process: Statement): string {
  const least = process.one("quorum")?.as(numberIn(1, 65_535)) ?? 1;
  return `test "$(pidof -x ${quoted(process.value("process") ?? "")} | wc -w)" -ge ${least}`;
}
