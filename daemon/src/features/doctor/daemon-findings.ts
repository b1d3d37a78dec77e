// Turns the alerts of the daemon's status into findings about the next failover.
import type { Finding as Found } from "@systole/core/ports";
import type { Alert } from "../../node/status/status-schema.js";

/** An alert with what it means for a failover. */
export type Finding = Alert & Pick<Found, "matters" | "advice">;

interface Meaning {
  readonly matters: string;
  /** For an alert that has no advice of its own. */
  readonly advice?: string;
}

const FEWER_NODES = "a node that is not there cannot take over any group";
const LAST_LINK = "if the remaining links fail too, the nodes take each other for dead";
const RUNS_TWICE = "a service that runs on two nodes can damage its data";
const FAILS_AGAIN = "a group that fails for the same reason on the next node is served by none";

/** By the name of an alert. docs/troubleshooting.md lists them. */
export const MEANINGS: Readonly<Record<string, Meaning>> = {
  "group-unserved": { matters: "a failover does not bring it back while the cause is there" },
  "group-unpromoted": { matters: "a failover promotes no copy while the cause is there" },
  "group-moving": {
    matters: "if a node fails during a move, the group is away for longer",
    advice: "wait until the move is over, and run this command again",
  },
  "group-left-alone": {
    matters: "no node starts it while it is in maintenance",
    advice: "`systole maintenance off` ends the maintenance",
  },
  "group-failed-elsewhere": { matters: "if the node that runs it fails, it will probably fail there again" },
  "cannot-serve": {
    matters: "a group that has no other node is served by none",
    advice: "remove the cause on that node; no cleanup is needed",
  },
  "no-spare": { matters: "if the node that serves it fails, no node serves it" },
  "cannot-fence": { matters: "the groups of a silent node start on no other node before it is fenced" },
  "mailbox-unusable": {
    matters: "if another node fails, this one stops its groups",
    advice: "repair the path to the shared disk; `systole fence list` shows what it answers",
  },
  "not-heard": { matters: "a node that is not heard is taken for dead, and gets no group" },
  "certificate-expired": { matters: "clients refuse the service when this node serves it" },
  "starts-at-boot": { matters: RUNS_TWICE },
  "runs-unmanaged": { matters: RUNS_TWICE },
  "resource-failed": { matters: FAILS_AGAIN },
  "resource-in-doubt": { matters: "a failure of the resource may go unnoticed" },
  "copy-failed": { matters: "there is one copy less that can take over" },
  "node-silent": { matters: FEWER_NODES },
  "node-stopped": { matters: FEWER_NODES },
  "fence-needed": { matters: "its groups start on no other node before it is fenced" },
  "cut-off": { matters: "this node cannot take over anything from nodes that it does not hear" },
  "carrier-lost": { matters: LAST_LINK },
  "link-dead": { matters: LAST_LINK },
  "ping-node-silent": {
    matters: "without it, a node that hears no peer cannot tell whether the fault is its own",
    advice: "check that host and the network to it",
  },
  "quorum-silent": { matters: "without it, a node that hears no peer may have to stop its groups" },
  "may-not-serve": {
    matters: "this node takes over no group",
    advice: "remove the reason that is shown; docs/partitions.md explains it",
  },
  "no-coordinator": {
    matters: "no group moves to another node when its node fails",
    advice: "start enough nodes for the quorum",
  },
  "record-problem": {
    matters: "the cluster may be unable to record changes",
    advice: "`systole record` shows the voters; docs/record.md explains them",
  },
  "record-conflict": { matters: "a change that was confirmed is not in force" },
  "alerts-not-delivered": { matters: "nobody hears of the next failure" },
  "configuration-not-applied": { matters: "the edits have no effect, also after a reboot" },
  "update-stopped": { matters: "its node may be in standby, or half updated" },
  "files-not-copied": {
    matters: "after a failover the service may run with another configuration, certificate or content",
  },
  "disk-full": { matters: "data that cannot be written is lost at the next failure" },
  "address-guard-down": { matters: "two machines may have the same address after the daemon has died" },
  "node-standby": { matters: FEWER_NODES },
  "node-maintenance": { matters: "its groups are neither moved nor restarted" },
  maintenance: { matters: "groups and nodes in maintenance are neither moved nor restarted after a failure" },
  "node-problem": {
    matters: "nodes that are configured wrongly may both run a group, or neither",
    advice: "correct it on the node that is named",
  },
};

/** For alerts of a daemon of another version. */
const UNKNOWN: Meaning = { matters: "the next fault may cause an outage" };

/** Whether `systole status` shows the finding too. */
export function isStatusAlert({ name }: Finding): boolean {
  return name in MEANINGS;
}

export function findingOf(alert: Alert): Finding {
  const { matters, advice = "`systole status` shows more" } = MEANINGS[alert.name] ?? UNKNOWN;
  return { ...alert, matters, advice: alert.advice ?? advice };
}
