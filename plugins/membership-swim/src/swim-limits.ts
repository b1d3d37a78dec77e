// The limits of the protocol.

export const LIMITS = {
  /** Nodes of one cluster, without ping nodes. */
  nodes: 2000,
  /** Characters of rumours in one frame, so that a frame has about the size of one network packet. */
  rumourCharacters: 1000,
  /** Accusers that are stored and sent for each suspected node. */
  accusers: 4,
  /** Characters of a node's name. */
  nameCharacters: 255,
  /** Probes that wait for an answer. */
  probes: 64,
  /** Probes on behalf of other nodes that wait for an answer. */
  relays: 256,
  /** Nodes that are probed before all others. */
  urgent: 256,
  /** Points for the worst health of this node. With each point it waits longer for answers. */
  health: 8,
  /** Nodes whose data is fetched at the same time, nodes in one request, and attempts for each node. */
  fetches: 256,
  fetchedAtOnce: 25,
  fetchAttempts: 8,
  /** Policy messages that are stored for nodes that missed them: messages of one node, bytes of all, messages of all. */
  notesOfOne: 256,
  relayedBytes: 4 * 1024 * 1024,
  notesInAll: 4096,
  /** Policy messages in the answer to one request. */
  notesAtOnce: 16,
  /** Nodes that are probed in one step while this node doubts its own network. */
  uncertainProbes: 250,
  /** Nodes that a leaving node informs directly. */
  leaveNotices: 16,
  /** Problems that `systole status` shows. */
  problems: 16,
} as const;
