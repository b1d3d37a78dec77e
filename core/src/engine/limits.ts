// All bounds of the engine. docs/reference/limits.md lists the marked ones.

export const LIMITS = {
  /** Sent messages that are kept for retransmission, as many as in heartbeat 3.0.6. A peer that asks for an older one is told that it is gone. */
  history: 500,
  /** A larger gap in a peer's sequence numbers starts its tracking anew. */
  lostMessages: 250,
  /** Messages that are sent again for one retransmission request. The rest goes with the next. */
  retransmissionsPerRequest: 50,
  /** The same message is not sent again within this time. */
  retransmitPauseMs: 240,
  /** The first request for a missing message waits for a random time between this and the maximum delay. */
  retransmitFirstMinMs: 50,
  /** Interval at which `reqnodes` is repeated. */
  nodeListRetryMs: 1000,
  /** Normal nodes, both configured and joined. */
  nodes: 100,
  /** Deleted nodes whose names are remembered; the oldest is forgotten. */
  deletedNodes: 100,
  /** Problems among the nodes that are shown at once, and how long each is shown after it was seen last. */
  troubles: 32,
  troubleMs: 60_000,
  /** Every tenth message of a peer is acknowledged. */
  ackEvery: 10,
  /** Without fencing: further attempts to stop a resource before its group counts as stuck. They are `stopRetryMs` apart, and `stuckStopRetryMs` after that. */
  stopRetries: 10,
  stopRetryMs: 1000,
  stuckStopRetryMs: 30_000,
  /** @limit Resources: Time for which a stateless group waits for a service that is paused, or has failed and does not stop. The group moves. */
  stuckMs: 5000,
  /** After a group has left because of a pause, its service is checked at this interval. */
  pauseCheckMs: 2000,
  /** In an urgent stop, the addresses of a group wait at most this long for its other resources. */
  urgentStopMs: 200,
  /** In a planned change, the old node waits at most this long for the new one to prepare the group, beyond the time limits of its starts, and again to start it. */
  handoverMs: 60_000,
  /** A planned change waits at most this long for the trial of new resources. On a node that stays, the time limits of the starts are added. */
  awaitTrialMs: 30_000,
  /**
   * A node that leaves waits at most this long for the coordinator to give its groups to other nodes, or `handoverMs` while the coordinator
   * reads the configuration. A group also moves after `claimMs` to a node that could not prepare it.
   */
  claimMs: 5000,
  /** @limit Cluster state: Time after which a move ends if its group has not arrived, or if the node that was asked is lost. Move the group again. */
  moveMs: 600_000,
  /** A promotion waits at most this long for the copies to be monitored anew. */
  surveyMs: 60_000,
  /** Pause before a failed start is tried again on this node when no other node can run the group. */
  startRetryMs: 30_000,
  /** How long checks may time out or be impossible before the resource has failed, unless its rules say otherwise. */
  graceMs: 30_000,
  /** Pause before a resource in doubt is checked again. */
  checkAgainMs: { least: 500, most: 10_000 },
  /** A resource that was stopped on purpose is left alone for this long. */
  longestPauseMs: 600_000,
  /** A new or changed service counts as working when it has run for this long. */
  trialMs: 3000,
  /** Pause before the second restart of a failing resource. It doubles with each further failure, up to `longestHoldDownMs`. */
  holdDownMs: 1000,
  longestHoldDownMs: 60_000,
  /** How long after a cut the other side may still win the race to fence. */
  fenceRaceMs: 120_000,
  /** How long a fenced machine may need to boot, and to fence in turn. */
  fenceRevengeMs: 600_000,
  /** Pause before the devices are asked again whether a peer is off. */
  powerAgainMs: 10_000,
  /** Pause after the first failed attempt to fence a node. It doubles with each further failure, up to `longestFenceRetryMs`. */
  fenceRetryMs: 5000,
  longestFenceRetryMs: 60_000,
  /** How long each living node has the task of fencing before the next node tries as well. */
  fenceTurnMs: 60_000,
  /** The timeout that is assumed of a watchdog that was not reported, unless a longer one is configured. A slower device does not count as armed. */
  longestWatchdogMs: 30_000,
  /** Longest pause between two feedings of a watchdog, and between two reads of a mailbox. */
  feedEveryMs: 1000,
  /** How long an operator waits for a node that is still reachable to reset itself. */
  resetWithinMs: 30_000,
  /** Messages that a node sent just before it was fenced may arrive this much later; they do not count as a sign of life. */
  fencedEchoMs: 2000,
  /** After a partition has healed, a group's home node may wait this long for its ping nodes to answer before it gives the group up. */
  settleMs: 500,
  /**
   * A claim that was heard only from other nodes protects its owner for this long, although this node considers the owner dead. Nodes that hear each
   * other only through a third would otherwise claim without end. The wait ends early when another peer dies or leaves.
   */
  secondHandClaimMs: 10_000,
  /** A node that has never reached a peer asks the network whether a group's address is in use. If it is, the node asks again after this time … */
  elsewhereAgainMs: 3000,
  /** … plus this much for each node before it in the configuration, so that two nodes do not keep detecting each other's questions. */
  elsewhereTurnMs: 700,
  /** A stateless group that has run before starts when only ARP was answered so many times in a row: a switch may do that for a dead machine. */
  unprovenAnswers: 3,
  /** A heartbeat is late this long after it was due. The owner's addresses are then probed in rounds of `probeRoundMs`, each with several questions. */
  lateMs: 100,
  probeRoundMs: 100,
  /** Rounds without an answer before an early takeover. */
  silentRounds: 3,
  /** @limit Virtual IPs: Virtual IPs of one node that are probed. A node with more loses its groups only at `deadtime`. */
  probedAddresses: 64,
  /** While an owner is heard, its addresses are probed at this interval; after `probeRetryMs` if one has not answered. */
  probeEveryMs: 60_000,
  probeRetryMs: 10_000,
  /** @limit Virtual IPs: Time after an early takeover in which the same group waits for `deadtime`. */
  earlyAgainMs: 60_000,
  /** @limit Virtual IPs: Time for which a node without quorum keeps a stateless service and its connections. It stops the group. */
  holdMs: 60_000,
  /** The quorum is asked every quarter of `deadtime`, but within these bounds. The lower one holds only without a grant. */
  shortestQuorumPauseMs: 250,
  longestQuorumPauseMs: 5000,
  /** Interval at which a kernel repeats its question for a neighbour's hardware address. A node that has stopped its groups waits longer for its peers. */
  neighbourMs: 1000,
  /** How long this node's worst delay is shown. */
  latenessShownMs: 300_000,
  /** Bytes of a node's report including the reasons. A longer one is sent without them, so that it fits into one datagram. */
  reportBytes: 60_000,
  /** Longest report that is accepted. */
  longestReportBytes: 4_000_000,
  /** Bytes of the names of unheard nodes that every status message carries. A longer list is only in the report. */
  briefBytes: 300,
  /** Rounds of decisions for one input. Needing more means that two rules contradict each other: the last result holds until the next input. */
  decisionRounds: 8,
  /** @limit Cluster state: Requests of operators that are under way. */
  pendingRequests: 16,
} as const;

/** Bounds of the transfer of reports and long messages. */
export const TRANSFER_LIMITS = {
  /** A piece of this length fits into a datagram of 1200 bytes, with the other fields and a signature. */
  pieceCharacters: 700,
  /** A longer message is transferred in pieces. */
  longMessageCharacters: 2000,
  /** The longest text: a configuration file of 10 MiB in which every character needs an escape sequence. */
  characters: 80_000_000,
  /** Pieces that are sent unasked or for the first request, and for one request at most. */
  firstWindow: 8,
  window: 32,
  /** A request is repeated after twice the time that the last one took, but within these bounds. */
  shortestWaitMs: 50,
  longestWaitMs: 1000,
  /** Reports and long messages that are kept for peers, and for how long after their last use. The latest of each stays. Beyond these bounds a report is sent whole, and a message is lost. */
  reports: 16,
  messages: 64,
  keptMs: 30_000,
  /** A peer's report that is incomplete for this long is a problem for the operator. */
  incompleteMs: 10_000,
} as const;

/** Bounds of placement by rules. Separate, so that a bundle without placement leaves them out. */
export const PLACEMENT_LIMITS = {
  /** When groups still move after this many rounds of placement, the last result is used. */
  placementRounds: 8,
  /** The placement of more groups takes several steps of the engine. */
  groupsInOneStep: 100,
  /** The work of such a step, in looks at a group. A placement looks at each group about seven times. */
  placementSlice: 1000,
  /** Groups and constraints in the rules of placement, and instances of a clone on one node. */
  placementGroups: 1000,
  placementConstraints: 2000,
  instancesPerNode: 100,
  /** @limit Cluster state: Size of each kind of setting, such as bans or attributes. The change is refused, and the answer says what to end. */
  recordPartBytes: 1_000_000,
  /** @limit Cluster state: Characters of an attribute's value. */
  attributeCharacters: 4096,
  /** @limit Cluster state: Characters of a plugin's value, or of the settings that a database shares. */
  valueCharacters: 32_768,
  /** @limit Cluster state: Size of a node's attributes that last until a reboot. */
  nodeAttributeBytes: 256_000,
  /** Changes of the cluster state that one node has requested and that are not answered yet. */
  recordChanges: 64,
} as const;

/** Bounds of the agreement on the cluster state. */
export const RECORD_LIMITS = {
  /** Nodes and witnesses that vote. */
  voters: 7,
  /** An unanswered request, and an election, are repeated after this time. */
  retryMs: 500,
  /** A later record that a peer announces usually arrives by itself. It is requested after this time. */
  onItsWayMs: 50,
  /** A new coordinator seeks election after this time, or as soon as there is a change to make. */
  electionAfterMs: 2000,
  /** A change is given up when no node could write the record for this time. */
  noWriterMs: 10_000,
  /** A voter that is missing for this time gives its seat to another node, if there is one. */
  goneAfterMs: 10_000,
  /** A disk that needs longer for a write counts as failing. */
  diskMs: 5000,
  /** Time limit for a call to a witness, and the pauses between calls: while something waits for it, after a failure, and otherwise. */
  witnessCallMs: 5000,
  witnessUrgentMs: 1000,
  witnessRetryMs: 15_000,
  witnessIdleMs: 600_000,
  /** Bytes of a record whose only voter is a witness. A proposal that it could not store would block all later ones. */
  witnessedBytes: 100_000,
  /** For merging: settings whose last change is remembered while a node is away, daemons that have written, and replaced configurations. */
  marks: 10_000,
  authors: 32,
  formerTexts: 4,
  formerTextCharacters: 1_000_000,
} as const;
