// The problems that only `systole doctor` looks for, because that takes too long for the status. `DeclaredProblem` explains the fields.

const WARNING = "It is a warning, and changes no exit code.";
const AGAIN = "Fix the cause, then run `systole doctor` again.";

export const DOCTOR_PROBLEMS = {
  "configuration-errors": {
    text: "The configuration of this node has errors, or a plugin cannot be loaded.",
    matters: "No change can be applied from this node, and its daemon may not start again.",
    advice: "Run `systole check` on this node to see each error with its line.",
  },
  "name-changes": {
    text: "This node will be called {name} after its next start, because its host name has changed.",
    matters: "The daemon would fail to start, or would pose as another node.",
    advice: "Write {node} into {file}.",
  },
  "resource-unfit": {
    text: "{resource} cannot run on this node. Reason: {reason}.",
    matters: "Its group will fail if this node has to take it over or restart it.",
    advice: "Fix the cause on this node, then run `systole check`.",
  },
  "resource-unguarded": {
    text: "The virtual IP {resource} has no guard, and the cluster has no fence device.",
    matters: "If the daemon dies or hangs, two nodes will have the VIP at once.",
    advice: "Write it as ADDRESS/PREFIX/INTERFACE, so that the built-in agent manages it.",
    permitsUpdate: true,
  },
  "resource-unfenced": {
    text: "{resource} holds data, and the cluster has no fence device.",
    matters: "An unreachable node can keep writing while another one takes over, which loses data.",
    advice: "Add a fence device or a watchdog, as docs/guides/fencing.md describes.",
    permitsUpdate: true,
  },
  "failover-manual": {
    text: "{group} does not fail over automatically, because the cluster has neither a third vote nor fencing.",
    matters: "If the primary's machine fails, writes stop until it is back or you promote a replica.",
    advice: "Run `systole witness init NAME` on a third machine, then the command that it prints.",
    meaning: "A third node or a fence device also enables automatic failover.",
    ofCluster: true,
    permitsUpdate: true,
  },
  "single-point-of-failure": {
    text: "{reason}",
    matters: "A single failure causes an outage.",
    advice: "Fix the cause, unless this is intended.",
    meaning: `A risk in the [forecast](../guides/production.md#3-simulate-failures). ${WARNING}`,
  },
  "witness-missing": {
    text: "The cluster has two nodes and no witness.",
    matters: "A node cannot tell a failed peer from a network partition, which risks a split brain.",
    advice: "Run `systole witness init {cluster}` on a third machine, then the command that it prints.",
    meaning: `A third node or an [arbiter](../../plugins/transport-http/README.md) does the same. ${WARNING}`,
  },
  "alerts-missing": {
    text: "No alerts are configured.",
    matters: "Nobody is notified of a failover or an outage.",
    advice: "Add {setting} with your own address to systole.yaml, then run `systole apply`.",
    meaning: `[Alerts](../guides/monitoring.md) can also go to a webhook or a program. ${WARNING}`,
  },
  "health-check-missing": {
    text: "{resource} has no health check.",
    matters: "If it keeps running but answers with errors or not at all, it may still count as healthy.",
    advice:
      "Under `resources` in systole.yaml, give {resource} a check that it passes, such as {setting}, then run `systole apply`.",
    meaning: `A service can be [checked with \`http\` or \`tcp\`](resources.md#http-and-tcp-health-checks). A unit that has answered on no TCP port of a virtual IP is not reported. ${WARNING}`,
  },
  "switchover-drops-connections": {
    text: "A switchover of {group} drops connections, because {resource} must stop before it starts on the next node.",
    matters: "Clients see errors at every `systole move`, update and reboot.",
    advice:
      "If {resource} can safely run on two nodes for a moment, set `handover: true` for it under `resources` in systole.yaml, then run `systole apply`.",
    meaning: `Disks and databases are not reported, because they must never run twice. ${WARNING}`,
  },
  "port-blocked": {
    text: "A firewall on {node} blocks TCP port {port}, which {group} needs.",
    matters: "After a failover to that node, clients would get no answer.",
    advice: "Open the port on {node}, for example with `ufw allow {port}/tcp`.",
    meaning:
      "The node drops or rejects packets to a port on which the active node answers. A firewall that rejects them with a TCP reset is found only if the service runs there.",
    permitsUpdate: true,
  },
  "database-remark": {
    text: "The database needs attention. Reason: {reason}.",
    matters: "It may not behave as you expect, now or after a failover.",
    advice: "Change this, unless it is intended.",
    meaning: `A remark by the agent of a replicated resource. ${WARNING}`,
  },
  "data-stays-behind": {
    text: "{resource} keeps data in {paths}, which stays behind when its group moves.",
    matters: "The next node would run without that data, or with an old version of it.",
    advice:
      "Put the data on a shared disk (docs/recipes/shared-disk.md), or list it under `paths` or `exclude` of `sync` (docs/guides/sync-files.md).",
    meaning:
      "[DRBD](../recipes/drbd.md) or [the service's own replication](ocf-agents.md) also moves the data. `paths` is for files that only you change, and `exclude` for data that may be lost.",
    permitsUpdate: true,
  },
  "files-left-out": {
    text: "{resource} uses {paths}, which is not synced automatically.",
    matters: "The next node would use its own version, or have none.",
    advice: "Add it to `paths` under `sync`, or to `exclude` if each node keeps its own.",
    permitsUpdate: true,
  },
  "files-not-found": {
    text: "No configuration files were found for {resource}.",
    matters: "If the service has configuration files, they may differ on the next node.",
    advice: "List its files under `sync` (docs/guides/sync-files.md).",
    permitsUpdate: true,
  },
  "files-not-loaded": {
    text: "{resource} has not loaded the latest changes to its files.",
    matters: "Its next start, here or on another node, will use files that have never been tried.",
    advice: "Reload {resource} if the changes are intended, and check its log if this finding remains.",
  },
  "files-untried": {
    text: "The files of {resource} have changed since it loaded them, and no test is configured for them.",
    matters: "All nodes get these files, so an error in them would keep every node from taking over.",
    advice: "Run `systole restart {resource}` at a convenient time.",
    meaning: `A [\`test\` under \`sync\`](../guides/sync-files.md#test-changes-before-they-are-copied) checks the files without a restart. ${WARNING}`,
  },
  "files-not-compared": {
    text: "Could not compare {files} on {node}. Reason: {reason}.",
    matters: "After a failover, the service may run with a different configuration, certificate or content.",
    advice: AGAIN,
  },
  "fence-device-silent": {
    text: "The fence device {device} does not answer. Reason: {reason}.",
    matters: "If an unreachable node cannot be fenced, its groups do not start elsewhere.",
    advice: "Check the device's address and password, then run `systole fence test {node}`.",
  },
  "fence-device-untried": {
    text: "This node has never used the fence device {device}.",
    matters: "If the device does not work, the groups of an unreachable node do not start elsewhere.",
    advice: "Run `systole fence test {node}`, then fence that node once in a maintenance window.",
    meaning: "The test switches nothing off.",
    permitsUpdate: true,
  },
  "fence-device-failed": {
    text: "The fence device {device} failed when it was last used, on {day}. Reason: {reason}.",
    matters: "If it fails again, the groups of an unreachable node do not start elsewhere.",
    advice: "Fix the cause, then run `systole fence test {node}`.",
    meaning: "The finding remains until the next successful fence, such as that of a drill.",
  },
  "disk-nearly-full": {
    text: "The disk for the {holds} of this node has only {mebibytes} MiB free ({path}).",
    matters: "A failover writes more than usual, and whatever does not fit is lost.",
    advice: "Free some space, or move the files to a larger disk.",
    meaning: "Less than 256 MiB are left, and less than 5 %.",
  },
  "clock-unsynchronised": {
    text: "The clock of this machine is not synchronised with a time server.",
    matters: "The event logs of the nodes will not line up, and certificates may count as expired.",
    advice: "Start a time service, such as chrony or systemd-timesyncd.",
    permitsUpdate: true,
  },
  "clocks-differ": {
    text: "The clock of {ahead} is {seconds} s ahead of the clock of {behind}.",
    matters: "A service sees the time jump when it moves, and `systole explain` shows events out of order.",
    advice: "Use the same time servers on all nodes.",
    permitsUpdate: true,
  },
  "versions-differ": {
    text: "The nodes run different versions of {program} ({versions}).",
    matters: "A failover also changes the version, which may behave differently or reject the configuration.",
    advice: "Install the same version on all nodes.",
    permitsUpdate: true,
  },
  "daemon-outdated": {
    text: "The running daemon is out of date. Reason: {reason}.",
    matters: "If it crashes, a different version starts in the middle of a failover.",
    advice: "Run `systole restart-daemon`, which keeps the groups running.",
    meaning: "Another version is installed, or the daemon's program or Node.js was replaced after its start.",
    permitsUpdate: true,
  },
  "program-replaced": {
    text: "{program} was replaced on disk, but a resource still runs the old version.",
    matters: "The update, which may be a security fix, is not in effect.",
    advice: "Run `systole node standby` and then `systole node online` on this node.",
    permitsUpdate: true,
  },
  "runtime-unsupported": {
    text: "{reason}.",
    matters: "The daemon runs on it as root, and listens on the network.",
    advice:
      "Upgrade the Systole package (or Node.js, if you installed with npm), then run `systole restart-daemon`.",
    meaning: `The daemon's Node.js gets no more security fixes. ${WARNING}`,
    permitsUpdate: true,
  },
  "check-failed": {
    text: "The check {check} could not be completed. Reason: {reason}.",
    matters: "The problem that it looks for may go unnoticed.",
    advice: AGAIN,
  },
  "node-unexamined": {
    text: "{node} was not examined. Reason: {reason}.",
    matters: "It is unknown whether that node can take over.",
    advice: "Run `systole check` on {node}.",
  },
} as const;
