// The problems that only `systole doctor` looks for, because that takes too long for the status. `DeclaredProblem` explains the fields.

const OTHER_FILES = "after a failover the service may run with another configuration, certificate or content";
const AGAIN = "remove the cause, and run this command again";

export const DOCTOR_PROBLEMS = {
  "configuration-errors": {
    text: "the configuration files of this node have errors, or a plugin cannot be loaded",
    matters: "no change can be applied from here, and the daemon may not start again",
    advice: "`systole check` shows each error with its line",
  },
  "name-changes": {
    text: "at its next start this node would be called {name}, because its host name has changed",
    matters: "its daemon would not start, or would pass for another node",
    advice: "write {node} into {file}",
  },
  "resource-unfit": {
    text: "{resource} cannot run on this node: {reason}",
    matters: "its group fails here when this node has to take it over or start it again",
    advice: "remove the cause on this node; `systole check` shows the line of the resource",
  },
  "resource-unguarded": {
    text: "the address {resource} has no guard, and the cluster has no fence device",
    matters: "if the daemon dies or hangs, the address stays while another node adds it",
    advice: "write it as ADDRESS/PREFIX/INTERFACE, so that Systole's own agent manages it",
    permitsUpdate: true,
  },
  "resource-unfenced": {
    text: "{resource} holds data, and the cluster has no fence device",
    matters: "a node that only seems dead goes on writing while another one takes over, which loses data",
    advice: "add a fence device, or fence by watchdog, as docs/fencing.md describes",
    permitsUpdate: true,
  },
  "failover-manual": {
    text: "no standby takes over {group} by itself, because the cluster has neither a third vote nor fencing",
    matters:
      "if the primary's machine fails, nothing can be written until it is back, or an operator accepts a loss",
    advice: "add a witness with `systole witness add`, a third node, or a fence device",
    ofCluster: true,
    permitsUpdate: true,
  },
  "single-point-of-failure": {
    text: "{reason}",
    matters: "one failure causes an outage",
    advice: "remove the cause, unless the cluster is meant to be so",
    meaning:
      "A risk in the [forecast](operating.md#the-forecast). It is a warning, and changes no exit code.",
  },
  "database-remark": {
    text: "{reason}",
    matters: "the database may not be as you expect, now or after a failover",
    advice: "change that, unless the database is meant to be so",
    meaning: "What the agent of a replicated resource remarks. It is a warning, and changes no exit code.",
  },
  "data-stays-behind": {
    text: "{resource} keeps data in {paths}, which stays behind when its group moves",
    matters: "the next node serves without it, or with an old state",
    advice:
      "put it on a shared disk (docs/guides/shared-disk.md) or DRBD (docs/guides/drbd.md), or let the service replicate it (docs/databases.md); under `sync`, add files that only you change to `paths`, and what may be lost to `exclude`",
    permitsUpdate: true,
  },
  "files-left-out": {
    text: "{resource} uses {paths}, which only you can decide to copy",
    matters: "the next node serves with its own, or without",
    advice: "under `sync`, add it to `paths`, or to `exclude` if each node keeps its own",
    permitsUpdate: true,
  },
  "files-not-found": {
    text: "no configuration of {resource} was found",
    matters: "if it has one, the next node serves with its own",
    advice: "name its files under `sync` (docs/sync.md)",
    permitsUpdate: true,
  },
  "files-not-loaded": {
    text: "{resource} still runs with older files than those on disk",
    matters: "its next start, here or on another node, uses files that have never worked",
    advice:
      "check that the changes are intended, and reload {resource}; if this finding stays, the reload has failed, and the log of {resource} says why",
  },
  "files-untried": {
    text: "the files of {resource} have changed since it has loaded them, and it has no test for them",
    matters: "all nodes get these files, so if they have an error, no node can take over",
    advice:
      "run `systole restart {resource}` when it suits you, or name a `test` under `sync` (docs/sync.md)",
    meaning: "It is a warning, and changes no exit code.",
  },
  "files-not-compared": {
    text: "{files} on {node} were not compared: {reason}",
    matters: OTHER_FILES,
    advice: AGAIN,
  },
  "fence-device-silent": {
    text: "the fence device {device} does not answer: {reason}",
    matters: "an unreachable node that cannot be fenced keeps its groups from starting elsewhere",
    advice: "check the device, its address and its password, and then run `systole fence test {node}`",
  },
  "fence-device-untried": {
    text: "this node has never used the fence device {device}",
    matters: "if it does not work, the groups of an unreachable node do not start elsewhere",
    advice:
      "run `systole fence test {node}`, which switches nothing; then fence the node once, at a time when it may fail",
    permitsUpdate: true,
  },
  "fence-device-failed": {
    text: "the fence device {device} failed at its last use on {day}: {reason}",
    matters: "if it fails again, the groups of an unreachable node do not start elsewhere",
    advice:
      "remove the cause, and run `systole fence test {node}`; the finding ends with the next fence that succeeds, such as a drill's",
  },
  "disk-nearly-full": {
    text: "the disk for the {holds} of this node has only {mebibytes} MiB left ({path})",
    matters: "a failover writes more than usual, and what a full disk does not take is lost",
    advice: "make room, or move the files to a larger disk",
    meaning: "Less than 256 MiB are left, and less than 5 %.",
  },
  "clock-unsynchronised": {
    text: "no time server sets the clock of this machine",
    matters:
      "the journals of the nodes do not fit together afterwards, and certificates may count as expired",
    advice: "start a time service, such as chrony or systemd-timesyncd",
    permitsUpdate: true,
  },
  "clocks-differ": {
    text: "the clock of {ahead} is {seconds} s ahead of that of {behind}",
    matters: "the time of a service jumps when it moves, and `systole explain` shows events in a wrong order",
    advice: "let the same time servers set the clocks of all nodes",
    permitsUpdate: true,
  },
  "versions-differ": {
    text: "{program} has different versions: {versions}",
    matters:
      "a failover is also a change of version, which may behave differently or refuse the configuration",
    advice: "install the same version on all nodes",
    permitsUpdate: true,
  },
  "daemon-outdated": {
    text: "{reason}",
    matters: "a daemon that crashes is followed by another version in the middle of a failover",
    advice: "`systole restart-daemon` replaces it, while its groups keep running",
    meaning: "Another version is installed, or the daemon's program or Node.js was replaced after its start.",
    permitsUpdate: true,
  },
  "program-replaced": {
    text: "{program} was replaced on disk, and a resource still runs the old one",
    matters: "the update, which may close a security hole, is not in effect",
    advice: "run `systole node standby` and then `systole node online` on this node",
    permitsUpdate: true,
  },
  "runtime-unsupported": {
    text: "{reason}",
    matters: "the daemon runs on it as root, and listens on the network",
    advice:
      "install a package of Systole with a supported runtime, or for the npm package a supported Node.js; then run `systole restart-daemon`",
    meaning: "The daemon's Node.js gets no more security fixes. This is a warning, and changes no exit code.",
    permitsUpdate: true,
  },
  "check-failed": {
    text: "the check {check} has failed: {reason}",
    matters: "what it looks for may be wrong",
    advice: AGAIN,
  },
  "node-unexamined": {
    text: "{node} was not examined: {reason}",
    matters: "it is not known whether that node can take over",
    advice: "remove the cause, or run `systole check` on {node}",
  },
} as const;
