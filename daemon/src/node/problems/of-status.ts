// The problems that `systole status` shows. `DeclaredProblem` explains the fields.
import { REPLICATION_PROBLEMS } from "./of-replication.js";

const OF_A_GROUP = { ofCluster: true, subject: "group" } as const;
const PLANNED = { ofCluster: true, isPlanned: true } as const;

const EXPLAIN =
  "[remove the cause, then run `systole cleanup {failed}`; ]`systole explain {group}` shows what happened";
const CLEAN_UP = "remove the cause, then run `systole cleanup {group}`";
const FEWER_NODES = "a node that is not there cannot take over any group";
const LAST_LINK = "if the remaining links fail too, the nodes take each other for dead";
const RUNS_TWICE = "a service that runs on two nodes can damage its data";

export const STATUS_PROBLEMS = {
  "group-unserved": {
    text: "no node[ that {observer} hears] serves {groups}: {why}",
    matters: "a failover does not bring it back while the cause is there",
    advice: EXPLAIN,
    level: "outage",
    ...OF_A_GROUP,
  },
  "group-unpromoted": {
    text: "no copy is promoted of {groups}: {why}",
    matters: "a failover promotes no copy while the cause is there",
    advice: EXPLAIN,
    level: "outage",
    ...OF_A_GROUP,
  },
  "group-unseen": {
    text: "{observer} cannot see whether a node serves {groups}: {why}",
    matters: "no group can move between nodes that do not hear each other",
    advice: "`systole status` on the other node shows it; repair the network between them",
    meaning: "Another member still hears the node that had the group, so it is left there.",
    subject: "group",
  },
  "group-moving": {
    text: "moving, and {service}: {groups}; {why}",
    matters: "if a node fails during a move, the group is away for longer",
    advice: "wait until the move is over",
    meaning: "A group that is not served for a minute becomes `group-unserved`.",
    ...PLANNED,
  },
  "group-left-alone": {
    text: "in maintenance, and served by no node: {groups}; {why}",
    matters: "no node starts it while it is in maintenance",
    advice: "`systole maintenance off` ends the maintenance",
    ...PLANNED,
  },
  "group-failed-elsewhere": {
    text: "{copy} has failed too often on {nodes}; it runs there only if no other node can run it",
    matters: "if the node that runs it fails, it will probably fail there again",
    advice: CLEAN_UP,
    ...OF_A_GROUP,
  },
  "copy-failed": {
    text: "{copy} has failed: {why}",
    matters: "there is one copy less that can take over",
    advice: CLEAN_UP,
    ...OF_A_GROUP,
  },
  "resource-failed": {
    text: "{resource} of {copy} has failed: {reason}",
    matters: "a group that fails for the same reason on the next node is served by none",
    advice: CLEAN_UP,
    ofCluster: true,
  },
  "warm-failed": {
    text: "{node} is no warm standby of {group}[: {reason}]",
    matters: "a takeover waits for the start of the service, which may fail again",
    advice:
      "`systole events` on {node} has the whole reason; if the service needs the group's address to start, remove `warm`",
    permitsUpdate: true,
    ...OF_A_GROUP,
  },
  "resource-in-doubt": {
    text: "{node} cannot tell whether {resource} works, and leaves it as it is: {reason}",
    matters: "a failure of the resource may go unnoticed",
    advice: "find out why its check does not succeed; for an address in a cloud, check the provider's API",
  },
  "cannot-serve": {
    text: "{node} {cannot} serve {groups}: {reason}",
    matters: "a group that has no other node is served by none",
    advice: "remove the cause on that node",
    meaning: "The cause is outside the groups. It is an outage if they run on that node all the same.",
    ofCluster: true,
  },
  "no-spare": {
    text: "{reason}",
    matters: "if the node that serves it fails, no node serves it",
    advice: "`systole status` lists the bans, and `systole clear` ends them",
    meaning: "No other node would take a group over: it is banned there, or no standby may be promoted.",
    ofCluster: true,
  },
  ...REPLICATION_PROBLEMS,
  "certificate-expired": {
    text: "the certificate in {path} expired on {day}",
    matters: "clients refuse the service when this node serves it",
    advice: "renew it, or remove it if it is no longer used",
    permitsUpdate: true,
  },
  "certificate-expires": {
    text: "the certificate in {path} expires on {day}",
    matters: "from then on, clients refuse the service when this node serves it",
    advice:
      "renew it on the serving node, or find out why its renewal fails; remove it if it is no longer used",
    meaning:
      "Less than 14 days are left, and less than a sixth of its lifetime. A renewal that is due at boot has a minute first.",
    permitsUpdate: true,
  },
  "starts-at-boot": {
    text: "systemd starts {unit} when {node} boots, also while another node runs it",
    matters: RUNS_TWICE,
    advice: "on {node}, {remedy}",
  },
  "runs-unmanaged": {
    text: "{unit} runs on {node}, although its group {group} does not",
    matters: RUNS_TWICE,
    advice: "on {node}, run `systemctl stop {units}`",
  },
  "node-silent": {
    text: "{node} {silence}[; no node can take over if {last} fails]",
    matters: FEWER_NODES,
    advice:
      "check its machine, its daemon and the network between them; `systole explain {node}` shows what happened",
    meaning: "A node is not heard. Its firewall (UDP 694) or its keys may be the cause too.",
    subject: "node",
    isShared: true,
  },
  "arbiter-silent": {
    text: "{node} does not hear {arbiter}, the member in a function",
    matters: "the cluster has one vote less, so the failure of a node may stop all groups",
    advice:
      "`systole events` on {node} and the log of the function say why; `systole node delete {arbiter}` removes it",
    meaning: "The function does not answer in time, or cannot open the frames of this node.",
  },
  "node-stopped": {
    text: "the daemon of {node} was stopped[; no node can take over if {last} fails]",
    matters: FEWER_NODES,
    advice: "start it again when the maintenance work is done",
    ofCluster: true,
  },
  "fence-needed": {
    text: "{node} must be fenced: {why}; {waitsFor}",
    matters: "its groups start on no other node before it is fenced",
    advice: "if you are sure that its machine is off, run `systole fence confirm {node}`",
    subject: "node",
    ofCluster: true,
  },
  "cannot-fence": {
    text: "{reason}",
    matters: "the groups of a silent node start on no other node before it is fenced",
    advice:
      "repair the device or its settings; `systole fence test {node}` on {tester} shows the result at once, and this list within 20 s",
    meaning: "A fence device fails its test, no device lists a peer, or a peer does not fence by watchdog.",
  },
  "mailbox-unusable": {
    text: "{node} can serve only while all nodes hear it: {reason}",
    matters: "if another node fails, this one stops its groups",
    advice: "repair the path to the shared disk; `systole fence list` shows what it answers",
  },
  "not-heard": {
    text: "{node} hears {peer}, but {peer} does not hear {node}",
    matters: "a node that is not heard is taken for dead, and gets no group",
    advice: "check the firewall of {peer}, its keys, and the network in that direction",
  },
  "address-differs": {
    text: "{peer} sends from {address}, and does not hear {node}, which has another address for it",
    matters: FEWER_NODES,
    advice:
      "if {peer} is to have {address}, write that under `nodes` on {node}, and run `systole apply` there; otherwise give it the address that `nodes` has",
    subject: "node",
    isShared: true,
  },
  "cut-off": {
    text: "{node} is cut off: there is no link[ on {interfaces}], so it cannot know what its peers serve",
    matters: "this node cannot take over anything from nodes that it does not hear",
    advice: "check its cables, its switch and its interfaces",
    subject: "node",
  },
  "carrier-lost": {
    text: "{node} has no link on {interfaces}",
    matters: LAST_LINK,
    advice: "check the cable and the switch",
  },
  "link-dead": {
    text: "{node} is not heard over {links}",
    matters: LAST_LINK,
    advice: "repair that network before the remaining links fail too",
    isShared: true,
  },
  "ping-node-silent": {
    text: "the ping node {host} does not answer {node}",
    matters: "without it, a node that hears no peer cannot tell whether the fault is its own",
    advice: "check that host and the network to it",
    isShared: true,
  },
  "quorum-silent": {
    text: "the quorum {quorum} is not available: {reason}",
    matters: "without it, a node that hears no peer may have to stop its groups",
    advice:
      "check it and the network to it; without it, nodes that lose each other cannot decide which of them may serve",
    isShared: true,
  },
  "may-not-serve": {
    text: "{node} must not serve: {why}[ ({holder})]",
    matters: "this node takes over no group",
    advice:
      "start the missing nodes, or restore the connection to them or to the witness; see docs/partitions.md",
    subject: "loss",
  },
  "no-coordinator": {
    text: "no node can decide where groups run, so they stay where they are",
    matters: "no group moves to another node when its node fails",
    advice: "start enough nodes for the quorum",
    subject: "loss",
    ofCluster: true,
  },
  "record-problem": {
    text: "{reason}",
    matters: "the cluster may be unable to record changes",
    advice: "`systole record` shows the voters; docs/record.md explains them",
    meaning: "Something keeps the nodes from agreeing on the cluster record.",
  },
  "record-conflict": {
    text: '{keptBy} and {otherBy} have changed "{setting}" differently; the version of {keptBy} is in force',
    matters: "a change that was confirmed is not in force",
    advice: 'compare both with `systole record`, then run `systole record choose "{setting}" NODE`',
    ofCluster: true,
  },
  "disk-full": {
    text: "{writer} cannot write {place}: {reason}",
    matters: "data that cannot be written is lost at the next failure",
    advice: "remove the cause; writing then continues by itself",
    meaning: "A directory of the daemon, or of a service that runs here, is full, read-only or frozen.",
  },
  "address-guard-down": {
    text: "the address guard does not run: if the daemon dies now, its addresses may stay on this node",
    matters: "two machines may have the same address after the daemon has died",
    advice: "see the daemon's log for the reason",
  },
  "files-differ": {
    text: "{files} are not the same on all nodes: {paths}",
    matters: "after a failover the service may run with another configuration, certificate or content",
    advice: "[`systole diff {group}` shows the differences; ]{remedy}",
    meaning:
      "The status has it for files under `sync`, after about a minute. `systole doctor` also compares the other files of services.",
    permitsUpdate: true,
  },
  "files-not-copied": {
    text: "files of {group} are not copied: {reason}",
    matters: "after a failover the service may run with another configuration, certificate or content",
    advice: "remove that cause, and run `systole sync {group}`; `systole diff {group}` shows the differences",
    permitsUpdate: true,
  },
  "edits-replaced": {
    text: "the sync of {group} has replaced files that were written on {node}: {paths}",
    matters: "these edits are in force on no node",
    advice:
      "make them again on the serving node, or give them up with `systole sync {group}`; on {node}, `systole sync {group} --restore {version}` brings back all its files as they were",
    permitsUpdate: true,
  },
  "plugin-fails": {
    text: "the plugin {plugin} has failed: {reason}",
    matters: "what the plugin does may be late or missing; services keep running",
    advice:
      "the daemon's log has the details as `plugin.failed`; `systole plugin add` installs a corrected version",
    meaning:
      "The problem ends five minutes after the last fault, or when a medium that was late has started.",
    permitsUpdate: true,
  },
  "update-stopped": {
    text: "{reason}",
    matters: "its node may be in standby, or half updated",
    advice:
      "`systole update --continue` or `--abandon` ends that; until then no other update or drill can begin",
    meaning: "An update has stopped, and holds the lock.",
    ofCluster: true,
    isShared: true,
  },
  "configuration-not-applied": {
    text: "{path} has edits that were not applied",
    matters: "they have no effect, also after a reboot",
    advice: "`systole plan` on that node shows them, and `systole apply` applies them",
    permitsUpdate: true,
  },
  "configuration-unusable": {
    text: "{node} cannot use all of the cluster's configuration: {reason}",
    matters: "it cannot take over the groups that have changed",
    advice: "correct that on {node}, which tries again by itself, or run `systole config rollback`",
    permitsUpdate: true,
  },
  "group-unreachable": {
    text: "{group} runs on {node}, but clients may not reach it: {reason}",
    matters: "the service runs and serves nobody",
    advice: "{advice}",
    subject: "group",
    permitsUpdate: true,
  },
  "warm-unreachable": {
    text: "{node} is the warm standby of {group}, but does not answer on port {ports}, as {owner} does",
    matters: "after a failover, clients of that port would get no answer",
    advice:
      "open that port in the firewall of {node}, and give the service the same configuration on both nodes",
    subject: "group",
    permitsUpdate: true,
  },
  "group-listens-otherwise": {
    text: "{group} does not listen on {ports} on {node}, as it did on {former}",
    matters: "clients of that port get no answer",
    advice:
      "check the service, container or firewall rule that had the port; if you have removed one of these, run `systole cleanup {group}`",
    meaning: "A service that is reloaded or restarted with other ports does not cause it.",
    subject: "group",
    permitsUpdate: true,
  },
  "page-not-served": {
    isMendedByChange: true,
    text: "{node} does not serve the page as configured: {reason}",
    matters: "browsers, Prometheus and load balancers may get no answer from this node",
    advice: "remove the cause, then run `systole web enable`",
    permitsUpdate: true,
  },
  "alerts-not-delivered": {
    text: "{receiver} does not accept alerts: {reason}",
    matters: "nobody hears of the next failure",
    advice: "repair it, try it with `systole alerts test`, then run `systole reload` on each node",
    permitsUpdate: true,
  },
  "node-standby": {
    text: "{node} is in standby[: {why}]",
    matters: FEWER_NODES,
    advice: "`systole node online {node}` ends that",
    ...PLANNED,
    permitsUpdate: true,
  },
  "node-maintenance": {
    text: "{node} is in maintenance",
    matters: "its groups are neither moved nor restarted",
    advice: "`systole node online {node}` ends that",
    ...PLANNED,
  },
  maintenance: {
    text: "{what} is in maintenance",
    matters: "groups and nodes in maintenance are neither moved nor restarted after a failure",
    advice: "`systole maintenance off[ {group}]` ends that",
    ...PLANNED,
  },
  "node-problem": {
    text: "{reason}",
    matters:
      "a fault between nodes can leave a group on two nodes or on none; for a problem of a plugin, see its manual",
    advice: "do what the message says",
    meaning: "A fault between nodes, such as two with the same UUID, or one that a plugin reports.",
  },
} as const;
