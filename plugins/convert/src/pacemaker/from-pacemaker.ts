// Converts a Pacemaker configuration with its corosync.conf, and says what to do about each setting that Systole does not have.
import { MUST_SCORE } from "@systole/sdk";
import type { Conversion } from "@systole/sdk/daemon";
import { Draft, unlessEmpty, type Mapping } from "../draft.js";
import { Unreadable, type AdviceTable, type Statement } from "../statement.js";
import { Constraints } from "./cib-constraints.js";
import { addFencing, disableUnfenced, withSecretFiles } from "./cib-fencing.js";
import { Groups } from "./cib-groups.js";
import { Locations } from "./cib-locations.js";
import { CibResources } from "./cib-resources.js";
import { Attributes, parseScore, parseTimeout } from "./cib-values.js";
import { addNodes, addQuorum, AGENT_STATE, type PacemakerFiles } from "./corosync.js";
import { SBD_ADVICE } from "./sbd.js";
import { parseBoolean } from "../values.js";

const ADVICE: AdviceTable = [
  [
    /^bundle/i,
    {
      text: "Systole has no bundles. Run the container as a systemd unit, or with ocf:heartbeat:podman, in a clone.",
    },
  ],
  [/_REPL_INFO$/, { text: AGENT_STATE }],
  [
    /^utilization|^placement-strategy$|^priority$/i,
    {
      text: "Systole knows no capacities or priorities, and places groups in the order of their names. Use `prefer` and `apart`.",
    },
  ],
  [
    /^acl|^enable-acl$|^role$|^uidgid/i,
    { text: "Systole has no access lists. `security.readers` names a group that may read the status." },
  ],
  [
    /^ordered$/,
    { text: "The instances of a clone start at the same time. Check that this suits the resource." },
  ],
  [
    /^globally-unique$/,
    {
      text: "An instance has the number of its node and place, and does not keep it when it moves. Check that this suits the agent.",
    },
  ],
  [
    /^(influence|critical)$/,
    {
      text: "A group is always placed with regard to the groups that must be together with it. Check that it may move for their sake.",
    },
  ],
  [
    /^resource-discovery$/,
    { text: "Systole may look for a resource on any node. Install its agent on all of them." },
  ],
  [
    /^(requires|startup-fencing)$/,
    {
      text: "All groups wait for the quorum, and for the fence of a node that is missing. If the node is off, run `systole fence confirm NODE`.",
    },
  ],
  [
    /^multiple-active$/,
    { text: "A group that runs on two nodes is stopped on one of them. Check that this suits the resource." },
  ],
  [
    /^allow-migrate$/,
    {
      text: "Systole does not migrate a running resource: it stops it, and starts it on the next node. Plan for this outage.",
    },
  ],
  [
    /^remote-/,
    { text: "Systole has no guest nodes. Install Systole in the guest, and add it under `nodes`." },
  ],
  [
    /^on-fail$|^start-failure-is-fatal$/,
    {
      text: "After a failed start the group moves; after a failed stop the node is fenced, or the group waits. Check that this suits the resource.",
    },
  ],
  [
    /^start-delay$/,
    {
      text: "Monitoring begins right after the start. Let the agent's start wait until the service answers.",
    },
  ],
  [/^OCF_CHECK_LEVEL$|^depth$/, { text: "Write OCF_CHECK_LEVEL under `parameters` of the resource." }],
  ...SBD_ADVICE,
  [
    /^provides$/,
    { text: "Systole does not unfence nodes. Run the agent's action `on` before the daemon starts." },
  ],
  [
    /^pcmk_delay_max$/,
    { text: "`fencing.priority-delay` keeps two nodes from fencing each other.", isNeedless: true },
  ],
  [
    /^pcmk_|^action$|^stonith-|^fencing-level$/,
    {
      text: "Set actions, time limits, retries and levels for all devices under `fencing` (docs/guides/fencing.md).",
    },
  ],
  [
    /^device/i,
    { text: "Systole cannot use a quorum device. Run a witness on that machine (docs/guides/two-nodes.md)." },
  ],
  [
    /^(crypto_cipher|secauth)$/,
    {
      text: "Messages are signed, but not encrypted. To encrypt them, run `systole keys seal` (docs/guides/keys.md).",
    },
  ],
  [
    /^(id-ref|nvpair|operations|xml|@.*)$/,
    { text: "References and embedded XML were not followed here. Write their values into this file." },
  ],
  [
    /^select/,
    {
      text: "The alert gets events of nodes, fencing and resources. Choose others with `on` (docs/guides/monitoring.md).",
    },
  ],
  [/^logging$/, { text: "Systole logs to journald; `logging` adds a file or syslog.", isNeedless: true }],
  [
    /^(description:?|tags?:?|template|dc-version|cluster-infrastructure|last-lrm-refresh|expected-quorum-votes|cluster-recheck-interval|record-pending|pe-[a-z]+-series-max)$/i,
    { text: "These are labels, or Pacemaker's own bookkeeping.", isNeedless: true },
  ],
  [
    /^(version|transport|provider|cluster_uuid|config_version|crypto_hash|ip_version|rrp_mode|link_mode|(ring|link)number|bindnetaddr|mcast(addr|port)|ttl|join|consensus|max_messages|clear_node_high_bit|threads|compatibility|system)$|^(token|knet)_/,
    {
      text: "These settings concern only Corosync. Systole uses all links at once, on UDP port 694.",
      isNeedless: true,
    },
  ],
];
const UNKNOWN =
  "Systole has no such setting, or it belongs to something that was left out. If you need it, see docs/guides/migrate-from-pacemaker.md.";

/** Values that say what Systole does anyway. */
const AS_IN_SYSTOLE: ReadonlyMap<string, string | boolean> = new Map(Object.entries({
  "globally-unique": false, "require-all": true, "allow-migrate": false, ordered: false, influence: true, critical: true,
  "maintenance-mode": false, "start-failure-is-fatal": true, "startup-fencing": true, "placement-strategy": "default", "is-managed": true,
  "start-delay": "0", depth: "0", "on-fail": "restart", pcmk_host_check: "static-list", crypto_cipher: "none", secauth: false,
})); // prettier-ignore
/** @limit Configuration: Resources and constraints that `convert` reads. */
const MAX_ELEMENTS = 10_000;

export function fromPacemaker(
  { cib, corosync, sbd }: Pick<PacemakerFiles, "cib" | "corosync" | "sbd">,
  around: Conversion,
): Draft {
  if (cib.children.length > MAX_ELEMENTS)
    throw new Unreadable(
      cib.at,
      `it has more than ${MAX_ELEMENTS} resources and constraints; convert it in parts`,
    );
  const draft = new Draft(around.format);
  const properties = Attributes.of("cluster_property_set", cib);
  const files = { cib, corosync, sbd, properties, around, draft };
  const name = new Attributes([...corosync.all("totem"), ...properties.sets]).get(
    "cluster_name",
    "cluster-name",
  );
  draft.settings.cluster = name?.as((text) => /^[\w.-]{1,64}$/.exec(text)?.[0]);
  const resources = new CibResources(files);
  const nodes = addNodes(files, (attribute) => isAgentState(attribute, resources));
  const locations = new Locations(files, resources, nodes);
  const { relations } = new Constraints(files, resources, nodes);
  disableUnfenced(files, resources);
  const strategy = properties.get("node-health-strategy")?.first;
  new Groups({
    files,
    resources,
    locations,
    relations,
    nodes: [...nodes.keys()],
    ignoresHealth: strategy === "custom",
  }).write();
  const { byDevice, byWatchdog } = addFencing(files, resources.devices, nodes);
  // Pacemaker's defaults, where those of Systole differ.
  draft.settings.defaults = {
    failback: "auto",
    "no-quorum": addQuorum(files, nodes.size, byDevice && !byWatchdog),
    monitor: { every: "0s" },
    "migration-threshold": 0,
    "failure-timeout": "0s",
    health: healthOf(strategy, properties),
  };
  for (const alert of cib.all("alert")) addAlert(alert, files);
  for (const root of [cib, corosync, sbd]) {
    takeAgreeing(root);
    draft.account(root, ADVICE, UNKNOWN);
  }
  return draft;
}

/** Whether an agent keeps its state in this permanent attribute of a node: a promotion score, or the state of pgsql, RabbitMQ or Db2. */
function isAgentState(attribute: string, resources: CibResources): boolean {
  const [, scored, replica] = /^master-(.+?)(?::\d+)?$|^(.+)-data-status$/.exec(attribute) ?? [];
  return (
    resources.targetOf(scored ?? replica ?? "") !== undefined || /^(rmq-node-attr-|db2hadr_)/.test(attribute)
  );
}

function healthOf(strategy: string | undefined, properties: Attributes): Mapping | undefined {
  const scores = ["red", "yellow", "green", "base"].map((name) => {
    const score = properties.get(`node-health-${name}`)?.as(parseScore);
    return [name, score === -MUST_SCORE && name !== "base" ? "never" : score] as const;
  });
  if (strategy === "progressive" || strategy === "custom") return Object.fromEntries(scores);
  if (strategy === "only-green") return { yellow: "never" };
  return strategy === "migrate-on-red" ? {} : undefined;
}

function addAlert(alert: Statement, files: PacemakerFiles): void {
  files.draft.alerts.push({
    program: alert.value("path"),
    recipients: unlessEmpty(alert.all("recipient").flatMap((one) => one.value("value") ?? [])),
    with: withSecretFiles(alert.first, Attributes.of("instance_attributes", alert).pairs(), files),
    timeout: Attributes.of("meta_attributes", alert).get("timeout")?.as(parseTimeout),
  });
}

/**
 * Marks the settings as read that say what Systole does anyway, and `notify`, because every agent that can be notified is. Also marks sets of
 * attributes, so that each of their values gets its own advice.
 */
function takeAgreeing(parent: Statement): void {
  for (const child of parent.children) {
    const usual = AS_IN_SYSTOLE.get(child.key);
    const agrees = usual !== undefined && (usual === child.first || usual === parseBoolean(child.first));
    if (agrees || /^(instance_attributes|meta_attributes|op_defaults|notify)$/.test(child.key)) child.take();
    takeAgreeing(child);
  }
}
