// Converts a Pacemaker configuration with its corosync.conf, and says what to do about each setting that Systole does not have.
import { parseBoolean } from "../../config/config-file.js";
import { Draft, unlessEmpty, type Surroundings } from "../draft.js";
import { Unreadable, type AdviceTable, type Statement } from "../statement.js";
import { Constraints } from "./cib-constraints.js";
import { addFencing, withSecretFiles } from "./cib-fencing.js";
import { convertResources } from "./cib-resources.js";
import { Attributes, parseTimeout } from "./cib-values.js";
import { addNodes, addQuorum, type PacemakerFiles } from "./corosync.js";

const ADVICE: AdviceTable = [
  [
    /^bundle/i,
    {
      text: "Systole has no bundles. Run the container as a systemd unit, or with ocf:heartbeat:podman, in a clone.",
    },
  ],
  [
    /ticket/i,
    {
      text: "Systole has no tickets, so these resources start without one. Use one cluster for all sites, with a witness (docs/witness.md).",
    },
  ],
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
    /^notify$/,
    {
      text: "Systole sends no notifications to the copies of a clone. docs/resources.md lists the agents that work without them.",
    },
  ],
  [
    /^(interleave|ordered|collocated|clone-min|globally-unique|require-all|(master|promoted)-node-max)$/,
    {
      text: "Members of a group run together and in order, copies of a clone start at the same time, and a group waits for all groups that it starts after. Try this with `systole simulate`.",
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
  [
    /^maintenance-mode$/,
    {
      text: "Systole will start and manage all groups. Run `systole maintenance on` after the start if it should not.",
    },
  ],
  [
    /watchdog/,
    {
      text: "A watchdog does not count as fencing. Set `watchdog: /dev/watchdog`, and use a fence device or a witness.",
    },
  ],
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
      text: "Set actions, time limits, retries and levels for all devices under `fencing` (docs/fencing.md).",
    },
  ],
  [
    /^device/i,
    { text: "Systole cannot use a quorum device. Run a witness on that machine (docs/witness.md)." },
  ],
  [
    /^(crypto_cipher|secauth)$/,
    { text: "Messages are signed, but not encrypted. To encrypt them, seal the frames (docs/security.md)." },
  ],
  [
    /^(id-ref|nvpair|operations|xml|@.*)$/,
    { text: "References and embedded XML are not followed. Write their values into this file." },
  ],
  [
    /^select/,
    {
      text: "The alert gets events of nodes, fencing and resources. Choose others with `on` (docs/alerts.md).",
    },
  ],
  [/^logging$/, { text: "Systole logs to the journal; `logging` adds a file or syslog.", isNeedless: true }],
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
  "Systole has no such setting, or it belongs to something that was left out. If you need it, see docs/migrate-pacemaker.md.";

/** Values that say what Systole does anyway. */
const AS_IN_SYSTOLE: ReadonlyMap<string, string | boolean> = new Map(Object.entries({
  interleave: true, notify: false, "globally-unique": false, "require-all": true, "master-node-max": "1", "promoted-node-max": "1", "allow-migrate": false,
  "maintenance-mode": false, "have-watchdog": false, "start-failure-is-fatal": true, "startup-fencing": true, "placement-strategy": "default", "is-managed": true,
  "start-delay": "0", depth: "0", "on-fail": "restart", pcmk_host_check: "static-list", crypto_cipher: "none", secauth: false,
})); // prettier-ignore
const MAX_ELEMENTS = 10_000;

export function fromPacemaker(cib: Statement, corosync: Statement, around: Surroundings): Draft {
  if (cib.children.length > MAX_ELEMENTS)
    throw new Unreadable(
      cib.at,
      `it has more than ${MAX_ELEMENTS} resources and constraints; convert it in parts`,
    );
  const draft = new Draft();
  const properties = Attributes.of("cluster_property_set", cib);
  const files = { cib, corosync, properties, around, draft };
  const name = new Attributes([...corosync.all("totem"), ...properties.sets]).get(
    "cluster_name",
    "cluster-name",
  );
  draft.settings.cluster = name?.as((text) => /^[\w.-]{1,64}$/.exec(text)?.[0]);
  const nodes = addNodes(files);
  const resources = convertResources(files);
  new Constraints(files, resources, nodes).convert();
  addFencing(files, resources.devices, nodes);
  // Pacemaker's defaults, where those of Systole differ.
  draft.settings.defaults = {
    failback: "auto",
    "no-quorum": addQuorum(files, nodes.size),
    monitor: { every: "0s" },
    "migration-threshold": 0,
    "failure-timeout": "0s",
  };
  for (const alert of cib.all("alert")) addAlert(alert, files);
  for (const root of [cib, corosync]) {
    takeAgreeing(root);
    draft.account(root, ADVICE, UNKNOWN);
  }
  return draft;
}

function addAlert(alert: Statement, files: PacemakerFiles): void {
  files.draft.alerts.push({
    program: alert.value("path"),
    recipients: unlessEmpty(alert.all("recipient").flatMap((one) => one.value("value") ?? [])),
    with: withSecretFiles(alert.first, Attributes.of("instance_attributes", alert).pairs(), files),
    timeout: Attributes.of("meta_attributes", alert).get("timeout")?.as(parseTimeout),
  });
}

/** Also opens the sets that were not read, so that each of their values gets its own advice. */
function takeAgreeing(parent: Statement): void {
  for (const child of parent.children) {
    const usual = AS_IN_SYSTOLE.get(child.key);
    const agrees = usual !== undefined && (usual === child.first || usual === parseBoolean(child.first));
    if (agrees || /^(instance_attributes|meta_attributes|op_defaults)$/.test(child.key)) child.take();
    takeAgreeing(child);
  }
}
