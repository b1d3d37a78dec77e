// `systole convert --to-heartbeat`: writes systole.yaml as heartbeat's three files for one node, as far as these can express it.
import type { Converted } from "@systole/sdk/daemon";
import type { Machine } from "../../kit/machine.js";
import type { ClusterSettings, Medium, WrittenGroup } from "../../node/config/cluster-settings.js";
import { MAX_LINE_CHARACTERS } from "../../node/config/config-file.js";
import { WHOLE_FILE, type Problems } from "../../node/config/problem.js";
import { keysOf, type AuthKeys } from "../../node/config/signing-keys.js";
import { HEARTBEAT_KEYS } from "../../node/config/systole-yaml/check-systole-yaml.js";
import { rewritten } from "../../node/config/systole-yaml/editor.js";
import { haResourcesWord } from "../../node/config/resolve-resource.js";
import { failbackOf, givenMeanings, groupsOf } from "../../node/config/systole-yaml/groups-from-yaml.js";
import type { SystoleFile, SystoleSettings } from "../../node/config/systole-yaml/parse-systole-yaml.js";
import { dotted, PLACEMENT, placementNeeds } from "../../node/config/systole-yaml/placement.js";
import { settingsOf as writtenSettings } from "../../node/config/systole-yaml/reader.js";
import type { SystoleYaml } from "../../node/config/systole-yaml/schema.js";
import { settingsOf, timeText } from "../../node/config/systole-yaml/settings-from-yaml.js";
import {
  DEFAULT_PRESET,
  HEARTBEAT_TIMES,
  membershipTimings,
  presetTimes,
} from "../../node/config/timings.js";
import { SettingsDraft } from "../../node/reconfigure/edit-settings.js";

interface WholeFileToConvert {
  readonly systoleYaml: SystoleFile;
  readonly text: string;
  readonly haDirectory: string;
  readonly self: string;
}

export function toHeartbeat(
  machine: Machine,
  { systoleYaml, text, haDirectory, self }: WholeFileToConvert,
  problems: Problems,
): Converted {
  const { settings } = systoleYaml;
  if (settings.nodes === undefined) {
    const message = "the file has no `nodes`, so it is not a whole configuration and cannot be converted";
    problems.error(WHOLE_FILE, "yaml.missing-key", message);
    return { files: [], notes: [] };
  }
  refusePlacement(systoleYaml, problems);
  const haCf = settingsOf(systoleYaml, self, failbackOf(settings), problems);
  const groups = groupsOf(systoleYaml, problems);
  const places = {
    directory: haDirectory,
    environment: machine.process.env,
    credentialsDirectory: machine.process.env["CREDENTIALS_DIRECTORY"],
  };
  const keys = keysOf(machine.files, systoleYaml, places, problems);
  const notes: string[] = [];
  const words = resourceWords(settings, groups, notes);
  const rest = remaining(text, groups, words);
  return {
    files: [
      { name: "ha.cf", text: haCfText(haCf, settings, problems), mode: 0o644 },
      { name: "haresources", text: haResourcesText(groups, words), mode: 0o644 },
      ...(keys.keys.length === 0 ? [] : [{ name: "authkeys", text: authKeysText(keys), mode: 0o600 }]),
      ...(rest === "" ? [] : [{ name: "systole.yaml", text: rest, mode: 0o644 }]),
    ],
    notes: [...notes, ...placementNotes(settings), ...conversionNotes(settings, groups, words, rest)],
  };
}

function haCfText(
  haCf: ClusterSettings,
  { preset = DEFAULT_PRESET }: SystoleYaml,
  problems: Problems,
): string {
  const times = membershipTimings(haCf, problems, presetTimes(preset));
  const isHeartbeat = presetTimes(preset) === HEARTBEAT_TIMES;
  const timing = (name: keyof ClusterSettings["times"], ms: number): readonly string[] =>
    isHeartbeat && haCf.times[name] === undefined ? [] : [`${name} ${timeText(ms)}`];
  const { failback, clusterName, watchdog } = haCf;
  const words = haCf.environment;
  const kept = Object.keys(words).filter((name) => !SET_BY_DIRECTIVES.has(name));
  return lines([
    `# Written by \`systole convert --to-heartbeat\`, for this node only.`,
    ...(haCf.debugFile === undefined ? [] : [`debugfile ${haCf.debugFile}`]),
    ...(haCf.logFile === undefined ? [] : [`logfile ${haCf.logFile}`]),
    ...(haCf.logFacility === undefined ? [] : [`logfacility ${haCf.logFacility}`]),
    ...(haCf.debugLevel === 0 ? [] : [`debug ${haCf.debugLevel}`]),
    ...timing("keepalive", times.keepaliveMs),
    ...timing("deadtime", times.deadMs),
    ...timing("warntime", times.warnMs),
    ...timing("initdead", times.initialDeadMs),
    ...timing("deadping", times.pingDeadMs),
    ...(haCf.maxRetransmitDelayMs === 250 ? [] : [`max_rexmit_delay ${haCf.maxRetransmitDelayMs}`]),
    ...(clusterName === undefined ? [] : [`cluster ${clusterName.value}`]),
    ...(watchdog === undefined ? [] : [`watchdog ${watchdog.value}`]),
    ...mediaLines(haCf),
    `auto_failback ${failback?.value ?? "legacy"}`,
    ...haCf.nodes.map(({ value }) => `node ${value}`),
    ...haCf.pings.map(({ name, group, hosts }) =>
      group ? `ping_group ${name} ${hosts.join(" ")}` : `ping ${name}`,
    ),
    ...heartbeatLines(haCf),
    ...kept.map((name) => `env ${name}=${words[name] ?? ""}`),
  ]);
}

/** Variables that directives set themselves; the others need `env`. */
const SET_BY_DIRECTIVES: ReadonlySet<string> = new Set(
  "keepalive deadtime warntime initdead deadping max_rexmit_delay auto_failback cluster debug debugfile logfile logfacility watchdog udpport baud use_logd msgfmt hopfudge uuidfrom autojoin traditional_compression compression_threshold log_badpack".split(
    " ",
  ),
);

function mediaLines({ media, serialPorts, brokers, baud }: ClusterSettings): readonly string[] {
  return [
    ...media.flatMap((medium) => mediumLines(medium)),
    ...(serialPorts.length === 0 ? [] : [`baud ${baud}`]),
    ...serialPorts.map(({ device }) => `serial ${device}`),
    ...brokers.map(({ url, prefix }) => ["mqtt", url, ...(prefix === undefined ? [] : [prefix])].join(" ")),
  ];
}

function mediumLines(medium: Medium): readonly string[] {
  const six = (text: string): string => (text.includes(":") ? "6" : "");
  if (medium.kind === "bcast") return [`udpport ${medium.port}`, `bcast ${medium.interface}`];
  if (medium.kind === "ucast")
    return [`udpport ${medium.port}`, `ucast${six(medium.address)} ${medium.interface} ${medium.address}`];
  const { group, port, ttl, loop } = medium;
  return [`mcast${six(group)} ${medium.interface} ${group} ${port} ${ttl} ${loop ? 1 : 0}`];
}

function heartbeatLines(haCf: ClusterSettings): readonly string[] {
  return [
    ...(haCf.innerSignature ? [] : ["msgfmt netstring"]),
    ...(haCf.hopFudge === 1 ? [] : [`hopfudge ${haCf.hopFudge}`]),
    ...(haCf.uuidFrom === "file" ? [] : [`uuidfrom ${haCf.uuidFrom}`]),
    ...(haCf.autoJoin === undefined ? [] : [`autojoin ${haCf.autoJoin.value}`]),
    ...(haCf.traditionalCompression ? ["traditional_compression on"] : []),
    ...(haCf.compressionThresholdKib === 2 ? [] : [`compression_threshold ${haCf.compressionThresholdKib}`]),
    ...(haCf.logsRefusedFrames ? [] : ["log_badpack off"]),
    ...(haCf.ipfail === undefined ? [] : ["respawn hacluster /usr/lib/heartbeat/ipfail"]),
    ...haCf.clients.map(({ value: { kind, user, command } }) => `${kind} ${user} ${command}`),
    ...haCf.clientAccess.map(({ value: { name, users, groups } }) =>
      [
        `apiauth ${name}`,
        ...(users.length > 0 ? [`uid=${users.join(",")}`] : []),
        ...(groups.length > 0 ? [`gid=${groups.join(",")}`] : []),
      ].join(" "),
    ),
    ...haCf.stonith.map(({ from, type, parameters, configFile }) =>
      configFile === undefined
        ? `stonith_host ${from} ${type} ${parameters ?? ""}`
        : `stonith ${type} ${configFile}`,
    ),
  ];
}

/** The name of each resource in haresources, by its name in systole.yaml. */
function resourceWords(
  settings: SystoleYaml,
  groups: readonly WrittenGroup[],
  notes: string[],
): ReadonlyMap<string, string> {
  const given = givenMeanings(settings);
  const words = new Map<string, string>();
  for (const { text } of groups.flatMap(({ resources }) => resources)) {
    const meaning = given.get(text);
    const written =
      meaning !== undefined && "text" in meaning ? haResourcesWord(meaning.text, meaning.args) : text;
    const word = written ?? text;
    words.set(text, word);
    if (written === undefined)
      notes.push(
        `haresources cannot express the arguments of "${text}", so they stay in systole.yaml; for heartbeat, write a script of that name in resource.d`,
      );
    if (/[\s#\\]/.test(word))
      notes.push(
        `"${word}" contains a space, \`#\` or a backslash, which haresources does not allow; write a script in resource.d instead`,
      );
  }
  return words;
}

function haResourcesText(groups: readonly WrittenGroup[], words: ReadonlyMap<string, string>): string {
  return lines(
    groups.map(({ node, resources }) => {
      const line = [node.text, ...resources.map(({ text }) => words.get(text) ?? text)];
      return line.join(line.join(" ").length > MAX_LINE_CHARACTERS ? " \\\n  " : " ");
    }),
  );
}

function authKeysText({ sign, keys }: AuthKeys): string {
  return lines([
    `auth ${sign ?? ""}`,
    ...keys.map(({ index, method, key }) => [index, method, ...(key === undefined ? [] : [key])].join(" ")),
  ]);
}

/** The systole.yaml that stays beside the three files, with what they cannot express. */
function remaining(
  text: string,
  groups: readonly WrittenGroup[],
  words: ReadonlyMap<string, string>,
): string {
  const document = new SettingsDraft(writtenSettings(text) ?? {});
  for (const key of HEARTBEAT_KEYS) document.deleteIn([key]);
  if (document.getIn(["policy"]) === PLACEMENT) document.deleteIn(["policy"]);
  document.deleteIn(["defaults", "failback"]);
  for (const [name, word] of words) {
    const path = ["resources", name];
    if (word === name || document.getIn(path) === undefined) continue;
    for (const key of ["agent", "arguments"]) document.deleteIn([...path, key]);
    document.setIn(["resources", word], document.getIn(path));
    document.deleteIn(path);
  }
  // In haresources a group has the name of its first resource.
  for (const { key = "", resources } of groups) {
    const files: unknown = document.getIn(["sync", key]);
    if (files === undefined) continue;
    document.deleteIn(["sync", key]);
    document.setIn(["sync", words.get(resources[0]?.text ?? "") ?? key], files);
  }
  const isEmpty = Object.keys(document.toJS()).length === 0;
  return isEmpty ? "" : rewritten(text, document.toJS());
}

function conversionNotes(
  { nodes = {}, fencing, plugins = [] }: SystoleYaml,
  groups: readonly WrittenGroup[],
  words: ReadonlyMap<string, string>,
  rest: string,
): readonly string[] {
  const renamed = groups.filter(
    ({ key, resources: [first] }) => key !== undefined && key !== words.get(first?.text ?? ""),
  );
  const weighed = Object.entries(nodes).filter(([, { weight }]) => weight !== undefined);
  return [
    ...renamed.map(
      ({ key = "", resources: [first] }) =>
        `haresources names the group ${key} after its first resource: ${words.get(first?.text ?? "") ?? ""}; change all nodes at the same time`,
    ),
    ...weighed.map(([name]) => `the weight of ${name} is left out; haresources has no weights`),
    ...(fencing?.watchdog === true || plugins.some(({ use }) => use.endsWith("fence-sbd"))
      ? [
          "only Systole fences by watchdog or shared disk; heartbeat would take over without that, so give it a `stonith` line",
        ]
      : []),
    ...(rest === ""
      ? []
      : [
          "a smaller systole.yaml keeps the settings that the three files cannot express; heartbeat does not read it",
        ]),
  ];
}

function lines(all: readonly string[]): string {
  return all.map((line) => `${line}\n`).join("");
}

// Placement rules, which haresources cannot express.

/** Refuses the conversion if leaving out a rule would make groups run on other nodes. */
function refusePlacement({ settings, place }: SystoleSettings, problems: Problems): void {
  const needs = placementNeeds(settings).filter(([key]) => key !== "nodes");
  for (const path of needs) {
    const message = `\`${dotted(path)}\` cannot be converted, because haresources has one home for each group and one auto_failback for all; delete this key to convert the rest`;
    problems.error(place(...path), "yaml.needs-placement", message);
  }
}

/** Rules that can be left out: no group would run on another node. */
function placementNotes(settings: SystoleYaml): readonly string[] {
  const ofNodes = placementNeeds(settings).filter(([key]) => key === "nodes");
  return [
    ...(settings.policy === PLACEMENT
      ? ["policy: placement is left out; haresources only has a home for each group"]
      : []),
    ...ofNodes.map((path) => `\`${dotted(path)}\` is left out; haresources has no such setting`),
  ];
}
