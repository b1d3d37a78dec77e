// Converts the keepalived.conf of one or more nodes: VRRP instances and sync groups become groups, priorities become preferences.
// The first file defines the resources. The others add their node's priority and address, and every other difference is reported.
import { isIP } from "node:net";
import type { Conversion, SourceFile } from "@systole/sdk/daemon";
import { addressKeys, Draft, unlessEmpty } from "../draft.js";
import { numberIn, splitAt, Unreadable, type AdviceTable, type Statement } from "../statement.js";
import { electionOf } from "./election.js";
import { conditionNames, isCalled, parseKeepalived, withIncluded } from "./parse-keepalived.js";
import { addGroup, globalSetting, type VrrpGroup } from "./vrrp-group.js";
import { parseBoolean, writtenDuration } from "../values.js";

const ADVICE: AdviceTable = [
  [
    /^virtual_server|^lvs_(?!id)/,
    {
      text: "Systole does not balance load. Keep these lines in keepalived.conf and run `keepalived --check` beside Systole, or use a proxy.",
    },
  ],
  [
    /^static_/,
    {
      text: "These do not move between nodes. Put them into the network configuration of each machine before you stop keepalived.",
    },
  ],
  [
    /vmac|ipvlan/,
    {
      text: "Systole has no virtual MAC address, and announces the node's own. Change firewall rules and services that name the virtual interface.",
    },
  ],
  [
    /^(vrrp_)?track_file$|bfd/,
    {
      text: "This is not tracked. Write a check for it with the agent `track` (plugins/agent-command/README.md).",
    },
  ],
  [
    /^include/,
    { text: "No file matches. If the node has such files, copy its whole directory, and convert again." },
  ],
  [
    /fifo|^notify_|snmp|traps|dbus/,
    {
      text: "These notifications are not sent. Use `alerts` (docs/guides/monitoring.md), or `systole events --follow`.",
    },
  ],
  [
    /^(startup|shutdown)_script/,
    { text: "Run this script from ExecStartPre or ExecStopPost: `systemctl edit systole`." },
  ],
  [
    /namespace/,
    { text: "Start Systole in this namespace, with NetworkNamespacePath: `systemctl edit systole`." },
  ],
  [
    /^(no_accept|vrrp_strict|strict_mode)$/,
    { text: "Systole accepts packets for its virtual IPs. If they must be dropped, add a firewall rule." },
  ],
  [
    /^enable_script_security$/,
    { text: "Systole does not check the permissions of scripts. Make sure that only root can change them." },
  ],
  [/^authentication$/, { text: "Messages are signed with cluster.key.", isNeedless: true }],
  [/garp|gna_/, { text: "Systole announces a virtual IP for 11 s after each move.", isNeedless: true }],
  [/^(vrrp_script|vrrp_track_process)$/, { text: "No converted instance tracks this.", isNeedless: true }],
  [
    /^smtp_|^notification_email/,
    {
      text: "Mail is sent only to the addresses under `alerts`, through /usr/sbin/sendmail.",
      isNeedless: true,
    },
  ],
  [/^init_fail$/, { text: "A node serves only after its checks have run once.", isNeedless: true }],
  [
    /^(virtual_router_id|router_id|lvs_id|(vrrp_)?version|accept|debug|native_ipv6|promote_secondaries|dynamic_interfaces|max_auto_priority|script_user|vrrp_(priority|rt_priority|no_swap|iptables))$|mcast_|check_adv_addr|check_unicast_src/,
    { text: "These settings concern only VRRP or the keepalived process.", isNeedless: true },
  ],
];
const UNKNOWN =
  "Systole has no such setting, or a later line replaces it. If you need it, see docs/guides/migrate-from-keepalived.md.";
const DIFFERS =
  "The nodes' files differ here, and the first file was converted for all nodes. Make them equal; a script can tell nodes apart by `uname -n`.";
/** Settings that are expected to differ between nodes. */
const OF_ONE_NODE = new Set(["state", "priority", "nopreempt", "preempt", "preempt_delay", "router_id", "lvs_id", "unicast_src_ip", "mcast_src_ip", "unicast_peer"]); // prettier-ignore

interface VrrpNode {
  readonly name: string;
  /** Undefined: its file was not given. */
  readonly root: Statement | undefined;
}

export function fromKeepalived(sources: readonly SourceFile[], around: Conversion): Draft {
  const draft = new Draft(around.format);
  const nodes = nodesOf(sources, around, draft);
  const [root, ...others] = nodes.flatMap((node) => node.root ?? []);
  const instances = root?.all("vrrp_instance") ?? [];
  if (root === undefined || instances.length === 0)
    throw new Unreadable(
      { path: sources[0]?.path ?? "", line: 0 },
      "it has no vrrp_instance, so nothing moves between nodes; if it includes other files, copy them too",
    );
  if (instances.length > around.format.maxGroups)
    throw new Unreadable(
      root.at,
      `it has more than ${around.format.maxGroups} instances; convert it in parts`,
    );
  const devices = addMedia(instances, nodes, around, draft);
  const seconds = Math.min(...instances.map((one) => one.one("advert_int")?.as(numberIn(0.01, 255)) ?? 1));
  // VRRP gives up on a master after about 3.6 intervals.
  const deadMs = Math.max(500, Math.round(seconds * 36) * 100);
  draft.settings.timings = {
    keepalive: writtenDuration(Math.min(1000, deadMs / 10)),
    deadtime: writtenDuration(deadMs),
    initdead: writtenDuration(2 * deadMs),
  };
  const user = around.userExists("keepalived_script") ? ["keepalived_script"] : [];
  for (const group of groupsOf(root, instances))
    addGroup(group, {
      root,
      draft,
      devices,
      user,
      around,
      election: electionOf(group.instances, twinsOn(group, nodes), draft),
    });
  if (draft.resources.size > 0) draft.plugins.push({ use: "agent-command" });
  addMail(root, draft);
  for (const other of others) compare(root, other, draft);
  draft.account(root, ADVICE, UNKNOWN);
  for (const other of others) draft.account(other, [], DIFFERS);
  return draft;
}

function nodesOf(sources: readonly SourceFile[], around: Conversion, draft: Draft): readonly VrrpNode[] {
  const files = sources.map((source) => ({ source, lines: withIncluded(source, around) }));
  const conditions = conditionNames(files.flatMap(({ lines }) => lines));
  const given = around.nodes.map(({ name }) => name);
  const roots = files.map(({ source, lines }, index) =>
    parseKeepalived(source, lines, given[index] ?? conditions[index] ?? around.self),
  );
  const peers = roots.flatMap((root) =>
    root
      .all("vrrp_instance")
      .map(
        (one) =>
          one.inside("unicast_peer").filter(({ key }) => key !== one.value("unicast_src_ip")).length + 1,
      ),
  );
  const ids = [
    ...new Set(roots.map((root) => globalSetting(root, "router_id")?.first.toLowerCase() ?? "")),
  ].filter((id) => around.format.nodeName.test(id));
  const ofFiles = files.length > 1 && ids.length === files.length ? ids : [around.self];
  const names = new Set(unlessEmpty(given) ?? unlessEmpty(conditions) ?? ofFiles);
  const count = Math.max(2, files.length, names.size, ...(given.length > 1 ? [] : peers));
  if (count > around.format.maxNodes)
    throw new Unreadable(
      { path: sources[0]?.path ?? "", line: 0 },
      `it names more than ${around.format.maxNodes} nodes; choose some with --nodes`,
    );
  for (let number = 2; names.size < count; number += 1) names.add(`node${number}`);
  if (given.length < count)
    draft.todo(
      "The names of the nodes are guesses. Convert again with --nodes NAME,NAME: what `uname -n` prints on each, in the order of the files.",
    );
  for (const name of conditions)
    if (![...names].some((node) => isCalled(node, name)))
      draft.todo(
        `Lines for @${name} were not converted, because no node has this name. Rename it in the file, or add it to --nodes.`,
      );
  return [...names].map((name, index) => {
    const file = files[index] ?? (conditions.length > 0 ? files[0] : undefined);
    return { name, root: file && parseKeepalived(file.source, file.lines, name) };
  });
}

/** The same instance in another node's file. VRRP knows it by its number; the name may differ. */
function twinOf(instance: Statement, root: Statement | undefined): Statement | undefined {
  if (root === instance.parent) return instance;
  const id = instance.peek("virtual_router_id")?.first;
  const all = root?.children.filter(({ key }) => key === "vrrp_instance") ?? [];
  const numbered = all.filter((one) => id !== undefined && one.peek("virtual_router_id")?.first === id);
  const named = (one: Statement): boolean => one.first === instance.first;
  return (numbered.find(named) ?? numbered[0] ?? all.find(named))?.take();
}

/** Adds the nodes, and one medium for each interface that VRRP used. Returns the interfaces. */
function addMedia(
  instances: readonly Statement[],
  nodes: readonly VrrpNode[],
  around: Conversion,
  draft: Draft,
): readonly string[] {
  const networks = new Map<string, readonly string[] | undefined>();
  for (const [index, instance] of instances.entries()) {
    const addresses = addressesOf(instance, nodes, index === 0 ? around.nodes : []);
    const device = instance.value("interface") ?? (addresses?.[0] && around.interfaceFor(addresses[0]));
    if (device === undefined && around.interfaces.length === 0)
      draft.todo("An instance names no interface, so eth0 is a guess. Convert again with --interface NAME.");
    const known = networks.get(device ?? "eth0") ?? addresses;
    networks.set(device ?? "eth0", known);
    for (const twin of nodes.flatMap(({ root }) => twinOf(instance, root) ?? []))
      for (const peer of twin.inside("unicast_peer"))
        if ((addresses ?? known)?.includes(splitAt(peer.key, "/")[0]) === true) peer.take();
        else
          peer.report(
            "This peer is not under `nodes`. Convert again with --nodes NAME=ADDRESS,NAME=ADDRESS for all nodes.",
          );
  }
  const lists = [...networks.values()];
  const devices = [...around.interfaces, ...[...networks.keys()].slice(around.interfaces.length)];
  draft.settings.nodes = new Map(
    nodes.map(({ name }, index) => [name, addressKeys(lists.flatMap((list) => list?.[index] ?? []))]),
  );
  const hasIPv4 = instances.some((one) =>
    one.inside("virtual_ipaddress").some(({ key }) => !key.includes(":")),
  );
  // Clusters on one network differ in the number of their virtual router, and so get different groups.
  const id = Math.round(numberIn(1, 255)(instances[0]?.peek("virtual_router_id")?.first ?? "") ?? 1);
  const group = hasIPv4 ? `239.255.7.${id}` : `ff12::7:${id}`;
  draft.settings.media = devices.map((device, index) =>
    lists[index] === undefined
      ? { multicast: { interface: device, group } }
      : { unicast: { interface: device } },
  );
  return devices;
}

/** The address of each node on the network of the instance. Undefined: one is unknown. */
function addressesOf(
  instance: Statement,
  nodes: readonly VrrpNode[],
  given: Conversion["nodes"],
): readonly string[] | undefined {
  const twins = nodes.map(({ root }) => twinOf(instance, root));
  const peers = twins.map(
    (twin) => twin?.inside("unicast_peer").map(({ key }) => splitAt(key, "/")[0]) ?? [],
  );
  const found = twins.map((twin, index) => {
    const own = twin?.value("unicast_src_ip") ?? twin?.value("mcast_src_ip");
    return given[index]?.address ?? own?.split("/")[0];
  });
  // A node's address is a peer in the other files, and not in its own.
  for (const index of found.keys())
    found[index] ??= peers
      .flat()
      .find((peer) => !found.includes(peer) && peers[index]?.includes(peer) !== true);
  const valid = found.flatMap((address) => (address !== undefined && isIP(address) !== 0 ? [address] : []));
  return new Set(valid).size === nodes.length ? valid : undefined;
}

function groupsOf(root: Statement, instances: readonly Statement[]): readonly VrrpGroup[] {
  const free = new Map<string, Statement>();
  for (const instance of instances)
    if (instance.first === "" || free.has(instance.first))
      instance.report("The instance needs a name of its own. Rename it, and convert again.");
    else free.set(instance.first, instance);
  const synced = root.all("vrrp_sync_group").map((block) => {
    const members = block.inside("group").flatMap((line) =>
      [line.key, ...line.takeWords()].flatMap((name) => {
        const instance =
          free.get(name) ??
          line.report(
            "There is no such instance, or it is in two sync groups. Correct this, and convert again.",
          );
        free.delete(name);
        return instance ?? [];
      }),
    );
    return { block, instances: members };
  });
  return [...synced, ...[...free.values()].map((block) => ({ block, instances: [block] }))];
}

/** The instances of the group in the file of each node. Undefined: that file was not given. */
function twinsOn(
  { instances }: VrrpGroup,
  nodes: readonly VrrpNode[],
): ReadonlyMap<string, readonly Statement[] | undefined> {
  return new Map(
    nodes.map(({ name, root }) => [name, root && instances.flatMap((one) => twinOf(one, root) ?? [])]),
  );
}

function addMail(root: Statement, draft: Draft): void {
  const switches = root
    .all("global_defs", "vrrp_instance", "vrrp_sync_group")
    .flatMap((block) => block.all("smtp_alert", "smtp_alert_vrrp"));
  if (!switches.some(({ first }) => parseBoolean(first) !== false)) return;
  for (const line of globalSetting(root, "notification_email")?.children ?? [])
    for (const mail of [line.key, ...line.takeWords()])
      draft.alerts.push({ mail, on: ["node", "group.claimed"] });
  globalSetting(root, "smtp_server")?.report(
    "Mail goes through /usr/sbin/sendmail. Set this server as its relay, for example with msmtp-mta.",
  );
}

/** Marks the statements of another node's file that the first file has too, and reports those that only the first file has. */
function compare(first: Statement, other: Statement, draft: Draft): void {
  const lineOf = ({ key, words }: Statement): string => [key, ...words].join(" ");
  const lines = new Map<string, Statement[]>();
  for (const child of other.children) lines.set(lineOf(child), [...(lines.get(lineOf(child)) ?? []), child]);
  other.all("router_id", "lvs_id", "mcast_src_ip");
  for (const child of first.children) {
    if (OF_ONE_NODE.has(child.key)) continue;
    const twin = child.key === "vrrp_instance" ? twinOf(child, other) : lines.get(lineOf(child))?.shift();
    twin?.takeWords();
    if (twin === undefined) draft.todo(DIFFERS, child);
    else compare(child, twin, draft);
  }
}
