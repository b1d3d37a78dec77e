// The sections of sdk/api.md, by what an author wants to write.

/**
 * `first`: the names that the author needs, in the order of reading. `files`: the source files, without directory, whose other declarations follow them.
 * @type {readonly { title: string, first: readonly string[], files?: RegExp }[]}
 */
export const TOPICS = [
  {
    title: "Any plugin",
    first: ["definePlugin", "PluginDefinition", "PluginHost", "Provider", "Startable", "defineSubjects"],
    files: /^(define-plugin|plugin|inject|schemas|errors|faults)$/,
  },
  {
    title: "A resource agent",
    first: ["BasicAgent", "ResourceSpec", "ResourceState"],
    files: /^(define-agent|resource-agent|agent-program|proxy-agent|notes)/,
  },
  { title: "An agent with supervision", first: ["SupervisionCapability"] },
  { title: "An agent with files", first: ["FilesCapability", "ServiceNeeds"] },
  { title: "An agent with setup", first: ["SetupCapability", "ServiceProposal", "Admission", "Release"] },
  { title: "An agent with handover", first: ["HandoverCapability"] },
  { title: "An agent with an address", first: ["AddressCapability"] },
  { title: "An agent with promotion", first: ["PromotionCapability", "CopyNotification", "Transition"] },
  { title: "An agent with replication", first: ["ReplicatingAgent"], files: /^replication/ },
  {
    title: "A fence device",
    first: ["FenceDevice", "FenceAction", "FenceResult", "FenceDeviceSubject"],
    files: /^(fencing|fence-device|watchdog)/,
  },
  { title: "A notifier", first: ["Notifier", "ClusterEvent", "NotifierSubject"], files: /^notifier/ },
  { title: "A check", first: ["Check", "Finding", "CheckSubject"], files: /^(check|problems)/ },
  {
    title: "A part of the daemon",
    first: ["Command", "Settings", "Configuration", "Task", "PeerService", "Peers"],
    files:
      /^(command|configuration|peers|local-node|journal|machine|catalogue|terminal-text|daemon-contracts)$/,
  },
  { title: "A transport", first: ["Transport", "FrameReceiver", "TransportSubject"], files: /^transport/ },
  {
    title: "An authenticator",
    first: ["Authenticator", "Verdict", "AuthenticatorSubject"],
    files: /^authenticator/,
  },
  { title: "A sealer", first: ["Sealer", "SealerOutlet", "Opening", "SealerSubject"], files: /^sealer/ },
  {
    title: "A quorum",
    first: ["Quorum", "QuorumQuestion", "QuorumAnswer", "QuorumSubject"],
    files: /^quorum/,
  },
  { title: "A store", first: ["Store", "StoreSubject"], files: /^store/ },
  {
    title: "A membership",
    first: [
      "Membership",
      "MembershipInit",
      "MembershipMachine",
      "MembershipInput",
      "MembershipOutput",
      "MembershipSubject",
    ],
    files: /^(membership|message)/,
  },
  {
    title: "A resource policy",
    first: [
      "ResourcePolicy",
      "PolicyInit",
      "PolicyMachine",
      "PolicyInput",
      "PolicyOutput",
      "ResourcePolicySubject",
    ],
    files: /^(resource-policy|placement-rules|cluster-record)/,
  },
  {
    title: "A function in a cloud",
    first: ["serve", "ServeOptions", "listen"],
    files: /^(serve$|node$|settings$|function-|signed-|call-format|frame-exchange|lambda-events)/,
  },
  {
    title: "Code that uses the daemon",
    first: ["Clock", "Logger", "Processes", "ClusterAccess", "ClusterValues", "defineEvent", "eventReporter"],
    files: /^(host-services|companion|attributes|cluster-values|network|events)/,
  },
  {
    title: "Tests",
    first: ["testContract", "ContractOptions", "contractFor", "TestHost", "VirtualClock"],
    files: /^(contract|expectations|memory-|test-|(real|virtual)-clock)/,
  },
  { title: "Helpers", first: [], files: /./ },
];
