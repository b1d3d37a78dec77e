/**
 * The code of the host that bundled plugins share with it, for the modules that they import late. Nothing here is promised.
 * @packageDocumentation
 */
export { type ClockOffset, type DoctorDocument, loadDoctor } from "../features/doctor/index.js";
export { askThrough, JobClient } from "../features/jobs/job-client.js";
export {
  type DrillOrder,
  Fault,
  type Gap,
  type Job,
  Measured,
  readStored,
  type Reset,
  STEP_MS,
  writeStored,
} from "../features/jobs/job.js";
export { mustRun, unitOf } from "../features/jobs/local-host.js";
export {
  nodesIn,
  type Obstacle,
  ownersIn,
  placedIn,
  requireNone,
  SETTLE_MS,
} from "../features/jobs/worker-host.js";
export { type Place, startDetached } from "../features/jobs/worker-process.js";
export { type ChangeOptions, type FileChange, loadFileChange } from "../features/resources/index.js";
export { loadStatus } from "../features/status/index.js";
export { definedFields } from "../kit/defined-fields.js";
export { EXIT_CODES, exitCodeOf, refusal } from "../kit/exit-codes.js";
export { linesIn, piecesIn } from "../kit/file-pieces.js";
export { groupBy } from "../kit/group-by.js";
export {
  type Child,
  type Endpoint,
  type Machine,
  type OpenPort,
  PROBE_MS,
  PROBE_RESULTS,
  type Socket,
} from "../kit/machine.js";
export { oncePerProcess } from "../kit/once-per-process.js";
export { orUndefined } from "../kit/or-undefined.js";
export { askSecret, hasTerminal } from "../kit/questions.js";
export { randomShare, randomUuid, scratchDirectory } from "../kit/random.js";
export { secretNames, shownName } from "../kit/secret-names.js";
export { storeIn } from "../kit/stored.js";
export { isInNetworkOf } from "../kit/subnets.js";
export {
  clockText,
  dayText,
  jsonText,
  momentText,
  type Output,
  paint,
  sanitize,
  sentenceLines,
  type Style,
  type Terminal,
  wideTable,
  WIDTH,
  widthOf,
  wrapped,
  wrappedText,
} from "../kit/terminal.js";
export { after, background, type Cancel, every, pause, timeLimit, waitFor, within } from "../kit/time.js";
export { blockText } from "../kit/yaml-text.js";
export { DISK, SERVICE_AGENTS } from "../node/config/known-services.js";
export { majoritySettings, type MajoritySettings, type OtherQuorum } from "../node/config/majority.js";
export { isInCloud } from "../node/config/model-plugins.js";
export { filesNamedIn } from "../node/config/named-files.js";
export { refuseConfiguration } from "../node/config/problem-text.js";
export { hasErrors, type Problem, Problems, sentenceOf, WHOLE_FILE } from "../node/config/problem.js";
export { type LoadedConfig, readConfig } from "../node/config/read-config.js";
export { typeOf } from "../node/config/resource-risks.js";
export { readAuthKeys, type UsableKeys } from "../node/config/signing-keys.js";
export { everywhereOf } from "../node/config/systole-yaml/everywhere.js";
export { readYaml } from "../node/config/systole-yaml/reader.js";
export {
  groupOfMember,
  runsEverywhere,
  writtenGroup,
  writtenMembers,
} from "../node/config/written-groups.js";
export {
  checked,
  failure,
  type NodeAnswer,
  type Unanswered,
  unansweredAmong,
  unansweredSentences,
} from "../node/control/call-answers.js";
export { askOperating, askReading, ownStatus, probeSocket } from "../node/control/control-client.js";
export { followEvents } from "../node/control/event-client.js";
export { policyRequest } from "../node/control/policy-request.js";
export { ControlRequest, type Operation, type RoutineOperation } from "../node/control/protocol.js";
export { controlSocketPath, operatorSocketPath, readerSocketPath } from "../node/control/run-directory.js";
export { noteDrill, type WatchdogDrill } from "../node/host/watchdog-drill.js";
export { GroupNames, type JournalNames, namesOf, NAMING } from "../node/journal/group-names.js";
export { entryOf, JOURNAL_LIMITS, type JournalEntry, wallMsOf } from "../node/journal/journal-entry.js";
export {
  inTime,
  isEmptyJournal,
  journalDirectory,
  lastEntries,
  lastSignOf,
  readJournal,
} from "../node/journal/read-journal.js";
export { askNode, askNodes, fewAtOnce, unlessDaemonIsDown } from "../node/peers/ask-nodes.js";
export {
  type ClusterEvents,
  clusterJournals,
  type ClusterJournals,
  followClusterEvents,
  isOfDaemon,
  type JournalOptions,
  journalsFor,
} from "../node/peers/cluster-journals.js";
export { livingPeers } from "../node/peers/living-peers.js";
export { type NodeDirectories, runSubprocess, SUBPROCESS_TIMEOUT_MS } from "../node/peers/node-subprocess.js";
export { oncePerDaemon } from "../node/peers/once-per-daemon.js";
export { roundsOf } from "../node/peers/rounds.js";
export { distrustOfPeers } from "../node/peers/weak-key.js";
export { agentsOf, composeBlueprint } from "../node/plugins/standalone-providers.js";
export { refusals } from "../node/plugins/plugin-problems.js";
export { isProblem, isStatusAlert, newAlert } from "../node/problems/problems.js";
export { isBusy } from "../node/reconfigure/busy.js";
export { wantedIn } from "../node/reconfigure/decide.js";
export { setIn, withSettings } from "../node/reconfigure/edit-settings.js";
export { addressesIn, settingsOf } from "../node/reconfigure/edit-systole-yaml.js";
export { inOrder, stepOf } from "../node/reconfigure/plan-document.js";
export { recordedIn } from "../node/reconfigure/revision.js";
export {
  Accounts,
  byPath,
  changedPaths,
  changesBetween,
  checkList,
  Count,
  Digest,
  digestOf,
  type Entry,
  FileList,
  fileRefusal,
  fingerprintOf,
  ifMissing,
  inDirectory,
  isExcluded,
  isInScope,
  makeParents,
  MAX_FILE_BYTES,
  NETWORK_FILE_SYSTEMS,
  piecesOf,
  replaced,
  type Scope,
  skippedEntry,
  skippedIn,
  someOf,
  templateAt,
  TEMPORARY,
  trustedPath,
  withSkipped,
} from "../node/service-files/file-list.js";
export { ownLineAdvice, ownLinesOf, ownLineText } from "../node/service-files/own-lines.js";
export {
  filledIn,
  MAX_SEARCHED_BYTES,
  type OwnLine,
  ownLines,
  type OwnValues,
  ownValuesOf,
} from "../node/service-files/own-values.js";
export { Scanner } from "../node/service-files/scanner.js";
export { type AgentOf, copyable, needsOf } from "../node/service-files/service-needs.js";
export { installedAmong, shippedAmong, writtenAmong } from "../node/service-files/written-files.js";
export { alertsIn } from "../node/status/alerts.js";
export { ExpiredCertificates } from "../node/status/expired-certificates.js";
export { replicationBehind, replicationOf } from "../node/status/replication.js";
export { nameOfCluster, statusDocument } from "../node/status/status-document.js";
export { summaryOf } from "../node/status/summary.js";
export { switchoverCosts } from "../node/status/switchover-costs.js";
