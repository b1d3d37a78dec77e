// Reads ha.cf: text in, the settings of the cluster and everything that is wrong with the file out. Pure. Directives that name media or members are
// in media-directives.ts and member-directives.ts; those that set one value are here.
import { didYouMean } from "@systole/sdk";
import {
  BAUD_RATES,
  checkClusterName,
  DEFAULT_BAUD,
  DEFAULT_COMPRESSION_THRESHOLD_KIB,
  MAX_THRESHOLD_KIB,
  SYSLOG_FACILITIES,
  type ClusterSettings,
  type TimeName,
} from "../cluster-settings.js";
import {
  isReadable,
  parseBoolean,
  parseInteger,
  splitLines,
  splitWords,
  withoutComment,
  type Word,
} from "../config-file.js";
import { readStonith, readStonithHost } from "../fencing-config.js";
import { Problems, WHOLE_FILE, type Parsed, type ProblemCode } from "../problem.js";
import { parseTime } from "../timings.js";
import { MEDIA_READERS } from "./media-directives.js";
import { MEMBER_READERS } from "./member-directives.js";
import type { DirectiveReader, DirectiveLine, HaCfDraft } from "./directive-reader.js";

/** Never throws. `file` is only repeated in the problems. `hasOtherMedia`: systole.yaml names transports. */
export function parseHaCf(text: string, file: string, hasOtherMedia = false): Parsed<ClusterSettings> {
  const problems = new Problems(file);
  const draft = emptyDraft();
  for (const [index, raw] of splitLines(text).entries()) {
    const lineText = withoutComment(raw);
    if (!isReadable(lineText, index + 1, problems)) continue;
    const line = splitDirective(lineText, index + 1);
    if (line === undefined) continue;
    const { directive } = line;
    const read = READERS.get(directive.text);
    if (read !== undefined) {
      read(line, draft, problems);
    } else {
      const hint = didYouMean(directive.text, HA_CF_DIRECTIVES) || "; delete the line";
      problems.error(directive, "directive.unknown", `there is no directive "${directive.text}"${hint}`);
    }
  }
  checkPortOrder(draft, problems);
  checkClusterName(draft, problems);
  checkPresence(draft, hasOtherMedia, problems);
  const { recorded, environment, udpPort: _port, seen: _seen, ...value } = draft;
  return {
    value: { ...value, environment: { ...recorded, ...environment } },
    problems: problems.found,
  };
}

const BLANKS = /[ \t]+/;
const BLANKS_OR_COMMAS = /[ \t,]+/;

function splitDirective(text: string, line: number): DirectiveLine | undefined {
  const [directive] = splitWords(text, line, BLANKS);
  if (directive === undefined) return undefined;
  const offset = directive.column - 1 + directive.text.length;
  const rest = text.slice(offset);
  return {
    directive,
    values: splitWords(rest, line, BLANKS_OR_COMMAS, offset),
    parameters: splitWords(rest, line, BLANKS, offset),
    rest,
  };
}

/** Warns of a `udpport` below all media: it has no effect. */
function checkPortOrder(draft: HaCfDraft, problems: Problems): void {
  const port = draft.udpPort;
  const media = draft.media.filter((medium) => medium.kind !== "mcast");
  const last = media.at(-1);
  if (port === undefined || last === undefined || last.at.line > port.at.line) return;
  if (last.at.line === port.at.line || media.every((medium) => medium.port === port.value)) return;
  const message = `udpport only applies to the link lines below it, so the lines above keep port ${media[0]?.port}, as in heartbeat; move it above line ${media[0]?.at.line}, on all nodes at the same time`;
  problems.warning(port.at, "udpport.after-media", message);
}

function checkPresence(draft: HaCfDraft, hasOtherMedia: boolean, problems: Problems): void {
  if (draft.nodes.length === 0 && draft.autoJoin?.value !== "any") {
    const message =
      "the cluster has no nodes; write `node NAME` for each machine, with the name that `uname -n` prints on it";
    problems.error(WHOLE_FILE, "node.none", message);
  }
  const media = draft.media.length + draft.serialPorts.length + draft.brokers.length;
  if (media === 0 && !hasOtherMedia) {
    const message =
      "the cluster has no link, so its nodes cannot reach each other; write e.g. `ucast eth0 ADDRESS-OF-THE-PEER` or `bcast eth0`";
    problems.error(WHOLE_FILE, "medium.none", message);
  }
}

function emptyDraft(): HaCfDraft {
  return {
    writtenIn: "ha.cf",
    nodes: [],
    pings: [],
    media: [],
    serialPorts: [],
    brokers: [],
    clusterName: undefined,
    baud: DEFAULT_BAUD,
    udpPort: undefined,
    times: {},
    maxRetransmitDelayMs: 250,
    hopFudge: 1,
    innerSignature: true,
    traditionalCompression: false,
    compressionThresholdKib: DEFAULT_COMPRESSION_THRESHOLD_KIB,
    failback: undefined,
    ipfail: undefined,
    clients: [],
    clientAccess: [],
    watchdog: undefined,
    stonith: [],
    uuidFrom: "file",
    autoJoin: undefined,
    logsRefusedFrames: true,
    logFile: undefined,
    debugFile: undefined,
    logFacility: undefined,
    debugLevel: 0,
    recorded: {},
    environment: {},
    seen: new Map(),
  };
}

// Directives that set one value.

type ValueReader = (word: Word, draft: HaCfDraft, problems: Problems) => void;

function time(name: TimeName): ValueReader {
  return (word, draft, problems) => {
    const parsed = parseTime(word.text);
    if (!parsed.ok) {
      problems.error(word, "time.invalid", `"${word.text}" is not a time: ${parsed.hint}`);
    } else if (parsed.ms === 0) {
      problems.error(word, "time.zero", `${name} must be longer than zero; write e.g. \`${name} 2\``);
    } else {
      draft.times[name] = { value: parsed.ms, at: word };
    }
  };
}

function integer(least: number, most: number, store: (draft: HaCfDraft, value: number) => void): ValueReader {
  return (word, draft, problems) => {
    const value = parseInteger(word.text, least, most);
    if (value !== undefined) return store(draft, value);
    const message = `"${word.text}" is not possible; write a whole number from ${least} to ${most}`;
    problems.error(word, "number.invalid", message);
  };
}

function path(store: (draft: HaCfDraft, value: string) => void): ValueReader {
  return (word, draft, problems) => {
    if (word.text.startsWith("/")) return store(draft, word.text);
    problems.error(word, "path.relative", `"${word.text}" is not a full path; a full path begins with /`);
  };
}

const autoFailback: ValueReader = (word, draft, problems) => {
  const boolean = parseBoolean(word.text);
  if (boolean !== undefined) draft.failback = { value: boolean ? "on" : "off", at: word };
  else if (word.text.toLowerCase() === "legacy") draft.failback = { value: "legacy", at: word };
  else problems.error(word, "failback.invalid", `"${word.text}" is not possible; write on, off or legacy`);
};

const logFacility: ValueReader = (word, draft, problems) => {
  const name = word.text.toLowerCase();
  if (name === "none") draft.logFacility = undefined;
  else if (SYSLOG_FACILITIES.includes(name)) draft.logFacility = name;
  else {
    const hint = didYouMean(name, SYSLOG_FACILITIES);
    const message = `syslog has no facility "${word.text}"${hint || "; write e.g. local0, or none"}`;
    problems.error(word, "logfacility.invalid", message);
  }
};

/** The log goes where heartbeat's logging daemon sends it by default; a facility in ha.cf stays. */
const useLogd = boolean((draft, value) => {
  if (value) draft.logFacility ??= "daemon";
});

const messageFormat: ValueReader = (word, draft, problems) => {
  if (word.text === "classic" || word.text === "netstring") draft.innerSignature = word.text === "classic";
  else problems.error(word, "msgfmt.invalid", `"${word.text}" is not possible; write classic or netstring`);
};

const resourceManager: ValueReader = (word, _draft, problems) => {
  if (parseBoolean(word.text) === false) return;
  const message =
    "Systole cannot start Pacemaker; it manages the resources of haresources itself. Write `crm no`, or delete the line";
  problems.error(word, "crm.unsupported", message);
};

/** One of a few words, case ignored. */
function choice<Value extends string>(
  values: readonly Value[],
  code: ProblemCode,
  store: (draft: HaCfDraft, value: Value, word: Word) => void,
): ValueReader {
  return (word, draft, problems) => {
    const value = values.find((known) => known === word.text.toLowerCase());
    if (value !== undefined) return store(draft, value, word);
    problems.error(word, code, `"${word.text}" is not possible; write ${values.join(" or ")}`);
  };
}

function boolean(store: (draft: HaCfDraft, value: boolean) => void): ValueReader {
  return (word, draft, problems) => {
    const value = parseBoolean(word.text);
    if (value !== undefined) return store(draft, value);
    problems.error(word, "boolean.invalid", `"${word.text}" is not possible; write on or off`);
  };
}

/** Both are accepted. Systole sends zlib, which every heartbeat reads. */
const compression: ValueReader = (word, _draft, problems) => {
  if (word.text === "zlib") return;
  if (word.text === "bz2") {
    const message =
      "Systole accepts bz2 from its peers, but sends zlib, which every heartbeat can read; delete the line, or keep it for heartbeat";
    problems.warning(word, "compression.zlib-sent", message);
  } else {
    problems.error(word, "compression.unknown", `"${word.text}" is not possible; write zlib or bz2`);
  }
};

/** heartbeat refuses two of them too: it could not know which one to feed. */
const watchdog: ValueReader = (word, draft, problems) => {
  if (draft.watchdog !== undefined) {
    const message = `a watchdog is already in line ${draft.watchdog.at.line}, and only one is possible; delete one of the two`;
    problems.error(word, "watchdog.duplicate", message);
  } else if (!word.text.startsWith("/")) {
    problems.error(word, "path.relative", `"${word.text}" is not a full path; write e.g. /dev/watchdog`);
  } else {
    draft.watchdog = { value: word.text, at: word };
  }
};

const udpPort: ValueReader = (word, draft, problems) => {
  const port = parseInteger(word.text, 1, 65_535);
  if (port !== undefined) draft.udpPort = { value: port, at: word };
  else problems.error(word, "port.invalid", `"${word.text}" is not a UDP port; write 1 to 65535, e.g. 694`);
};

const baud: ValueReader = (word, draft, problems) => {
  const rate = parseInteger(word.text, 1, 999_999);
  if (rate !== undefined && BAUD_RATES.includes(rate)) draft.baud = rate;
  else {
    const message = `"${word.text}" is not a possible speed; write one of ${BAUD_RATES.join(", ")}`;
    problems.error(word, "baud.invalid", message);
  }
};

const VALUE_READERS: Readonly<Record<string, ValueReader>> = {
  auto_failback: autoFailback,
  autojoin: choice(["none", "other", "any"], "autojoin.invalid", (draft, value, word) => {
    draft.autoJoin = { value, at: word };
  }),
  baud,
  // The name is checked only where Systole uses it: heartbeat accepted any text.
  cluster: (word, draft) => (draft.clusterName = { value: word.text, at: word }),
  compression,
  compression_threshold: integer(1, MAX_THRESHOLD_KIB, (draft, value) => {
    draft.compressionThresholdKib = value;
  }),
  crm: resourceManager,
  deadping: time("deadping"),
  deadtime: time("deadtime"),
  debug: integer(0, 255, (draft, value) => (draft.debugLevel = value)),
  debugfile: path((draft, value) => (draft.debugFile = value)),
  hopfudge: integer(0, 255, (draft, value) => (draft.hopFudge = value)),
  // Both methods have the same effect: the generation is the time of day, or the stored one plus one if that is greater.
  hbgenmethod: choice(["file", "time"], "hbgenmethod.invalid", () => undefined),
  initdead: time("initdead"),
  keepalive: time("keepalive"),
  log_badpack: boolean((draft, value) => (draft.logsRefusedFrames = value)),
  logfacility: logFacility,
  logfile: path((draft, value) => (draft.logFile = value)),
  max_rexmit_delay: integer(1, 60_000, (draft, value) => (draft.maxRetransmitDelayMs = value)),
  msgfmt: messageFormat,
  pacemaker: resourceManager,
  traditional_compression: boolean((draft, value) => (draft.traditionalCompression = value)),
  udpport: udpPort,
  use_logd: useLogd,
  uuidfrom: choice(["file", "nodename"], "uuidfrom.invalid", (draft, value) => (draft.uuidFrom = value)),
  warntime: time("warntime"),
  watchdog,
};

/** The last value counts, as in heartbeat, and a second one is pointed out. */
function single(read: ValueReader): DirectiveReader {
  return ({ directive, values }, draft, problems) => {
    const name = directive.text;
    const last = values.at(-1);
    if (last === undefined) {
      problems.error(
        directive,
        "directive.no-value",
        `the value of ${name} is missing; write one, or delete the line`,
      );
      return;
    }
    const first = draft.seen.get(name);
    // Media take the port that stands above them, so several udpport lines have a meaning.
    if (first !== undefined && name !== "udpport" && name !== "watchdog") {
      const message = `${name} is already in line ${first.line}, and the last line counts; delete one of the two`;
      problems.warning(directive, "directive.repeated", message);
    } else if (values.length > 1) {
      const message = `${name} has more than one value, and the last one, "${last.text}", counts; delete the others`;
      problems.warning(directive, "directive.many-values", message);
    }
    if (first === undefined) draft.seen.set(name, directive);
    draft.recorded[name] = last.text;
    for (const value of values) read(value, draft, problems);
  };
}

/** Directives of heartbeat that do nothing here, with the reason. Each gives a warning, unless its value is among `SILENT_VALUES`. */
export const IGNORED_DIRECTIVES: Readonly<Record<string, string>> = {
  conn_logd_time: "Systole writes its log itself, without a logging daemon",
  coredumps: "the service manager configures core dumps (LimitCORE=)",
  coreroot: "the kernel configures the place of core dumps (kernel.core_pattern)",
  crm_daemon_dir: "Systole does not start Pacemaker",
  crmd_spawns_pengine: "Systole does not start Pacemaker",
  enable_config_writes: "Systole does not start Pacemaker",
  hbaping: "Fibre Channel ping nodes are not available; use `ping` with an IP address",
  memreserve: "Systole does not reserve memory",
  nice_failback: "it is obsolete; write `auto_failback off` for `nice_failback on`",
  normalpoll: "Systole does not poll",
  quorum_server:
    "it starts no quorum, so both parts of a divided cluster take over all groups; use a quorum plugin, see docs/explanation/quorum.md",
  realtime: "the service manager configures the scheduling class (CPUSchedulingPolicy=)",
  record_config_changes: "Systole does not start Pacemaker",
  record_pengine_inputs: "Systole does not start Pacemaker",
  rtprio: "the service manager configures the scheduling priority (CPUSchedulingPriority=)",
  syslogmsgfmt: "the log has only one format",
  use_apphbd: "Systole has no application heartbeat daemon",
};

/** Values that only ask for what Systole does anyway, in lower case. */
const SILENT_VALUES: Readonly<Record<string, readonly string[]>> = {
  syslogmsgfmt: ["true", "on", "yes", "y", "1"],
  use_apphbd: ["false", "off", "no", "n", "0"],
};

/** Warns once for each directive. */
const ignore: DirectiveReader = ({ directive, values }, draft, problems) => {
  const name = directive.text;
  const value = values.at(-1)?.text;
  if (value !== undefined) draft.recorded[name] = value;
  if (draft.seen.has(name)) return;
  draft.seen.set(name, directive);
  if (value !== undefined && SILENT_VALUES[name]?.includes(value.toLowerCase())) return;
  problems.warning(
    directive,
    "directive.ignored",
    `${name} has no effect: ${IGNORED_DIRECTIVES[name] ?? ""}`,
  );
};

const READERS: ReadonlyMap<string, DirectiveReader> = new Map<string, DirectiveReader>([
  ...Object.keys(IGNORED_DIRECTIVES).map((name): [string, DirectiveReader] => [name, ignore]),
  ...Object.entries(VALUE_READERS).map(([name, read]): [string, DirectiveReader] => [name, single(read)]),
  ...MEDIA_READERS,
  ...MEMBER_READERS,
  ["stonith", readStonith],
  ["stonith_host", readStonithHost],
]);

/** Every directive that is understood, used or not. */
export const HA_CF_DIRECTIVES: readonly string[] = [...READERS.keys()].toSorted();
