// `systole convert`: heartbeat's three files, and a systole.yaml beside them, become one systole.yaml that means the same. Pure.
import type { Converted } from "@systole/sdk/daemon";
import { normalized } from "../../kit/line-ends.js";
import type { Installation } from "../../kit/machine.js";
import { inline, keyText } from "../../kit/yaml-text.js";
import {
  DEFAULT_UDP_PORT,
  type ClusterSettings,
  type Medium,
  type WrittenGroup,
} from "../../node/config/cluster-settings.js";
import { shownLine, splitLines, withoutComment } from "../../node/config/config-file.js";
import type { AuthKeys } from "../../node/config/signing-keys.js";
import { rewritten } from "../../node/config/systole-yaml/editor.js";
import { parseSystoleYaml } from "../../node/config/systole-yaml/parse-systole-yaml.js";
import { settingsOf } from "../../node/config/systole-yaml/reader.js";
import { heartbeatWords } from "../../node/config/systole-yaml/settings-from-yaml.js";
import { writtenDuration } from "../../node/config/timings.js";
import { SettingsDraft } from "../../node/reconfigure/edit-settings.js";

interface ThreeFiles {
  readonly haCf: ClusterSettings;
  readonly authKeys: AuthKeys;
  readonly groups: readonly WrittenGroup[];
  readonly texts: { readonly haCf: string; readonly haResources: string };
  /** The systole.yaml beside them; "" if it does not exist. */
  readonly systoleYaml: string;
  /** This node's name, lower-case. */
  readonly self: string;
}

const HEAD = `# Written by \`systole convert\` from ha.cf, authkeys and haresources. Comments show the original lines.
# \`systole config explain KEY\` explains a key; \`systole check\` checks this file.
`;
/** Keys of an existing systole.yaml that the conversion writes itself. */
const REPLACED = ["cluster", "nodes", "timings", "watchdog"] as const;

export function toYaml(installation: Installation, files: ThreeFiles): Converted {
  const notes: string[] = [];
  const keys = keyFiles(files.authKeys);
  const rest = remaining(files, notes);
  const compose = (environment: Readonly<Record<string, string>>): string =>
    [HEAD, ...sections(files, keys, environment).map((lines) => `${lines.join("\n")}\n`), rest].join("");
  const first = missingWords(installation, files.haCf, compose({}));
  // The variables themselves can change what the new keys imply.
  const environment = { ...first, ...missingWords(installation, files.haCf, compose(first)) };
  if (Object.keys(environment).length > 0)
    notes.push(
      "heartbeat.environment keeps the HA_… variables of scripts as ha.cf spelled them; delete those that no script reads",
    );
  notes.push(...conversionNotes(files));
  const hasSecrets = files.haCf.stonith.some(({ parameters }) => parameters !== undefined);
  const yaml = { name: "systole.yaml", text: compose(environment), mode: hasSecrets ? 0o600 : 0o644 };
  return {
    files: [yaml, ...keys.map(({ file, key }) => ({ name: file, text: `${key}\n`, mode: 0o600 }))],
    notes,
  };
}

/** Variables of scripts that do not follow from the new keys as they were written in ha.cf. */
function missingWords(
  installation: Installation,
  { environment }: ClusterSettings,
  yaml: string,
): Readonly<Record<string, string>> {
  const { settings } = parseSystoleYaml(installation, yaml, "systole.yaml").value;
  const written = Object.values(settings.groups ?? {})[0]?.failback ?? settings.defaults?.failback;
  const recorded = heartbeatWords(
    settings,
    written === "auto" ? "on" : written === "legacy" ? written : "off",
  );
  return Object.fromEntries(Object.entries(environment).filter(([name, text]) => recorded[name] !== text));
}

interface KeyFile {
  readonly index: number;
  readonly file: string;
  readonly key: string;
}

function keyFiles({ keys }: AuthKeys): readonly KeyFile[] {
  const secret = keys.flatMap(({ index, key }) => (key === undefined ? [] : [{ index, key }]));
  return secret.map(({ index, key }) => ({
    index,
    key,
    file: secret.length === 1 ? "cluster.key" : `cluster-${index}.key`,
  }));
}

function sections(
  files: ThreeFiles,
  keys: readonly KeyFile[],
  environment: Readonly<Record<string, string>>,
): readonly (readonly string[])[] {
  const { haCf } = files;
  const origins = new Origins("ha.cf", files.texts.haCf);
  const nodes = nodeLines(files, origins);
  const media = mediaLines(haCf, origins);
  // heartbeat's programs list nodes and ping nodes in the order of the file.
  const pingsFirst = (haCf.pings[0]?.at.line ?? Infinity) < (haCf.nodes[0]?.at.line ?? Infinity);
  return [
    clusterLines(haCf, origins),
    timeLines(haCf, origins),
    ...(pingsFirst ? [media, nodes] : [nodes, media]),
    authenticationLines(files.authKeys, keys),
    groupLines(files),
    loggingLines(haCf, origins),
    heartbeatLines(haCf, origins, environment),
  ].filter((lines) => lines.length > 0);
}

function clusterLines({ clusterName, watchdog }: ClusterSettings, origins: Origins): readonly string[] {
  return [
    ...(clusterName === undefined || !isName(clusterName.value)
      ? []
      : [withOrigin(`cluster: ${inline(clusterName.value)}`, origins.of(clusterName.at.line))]),
    "preset: heartbeat # the defaults of heartbeat; lan, vm, cloud and wan detect failures sooner",
    ...(watchdog === undefined
      ? []
      : [withOrigin(`watchdog: ${inline(watchdog.value)}`, origins.of(watchdog.at.line))]),
  ];
}

function isName(text: string): boolean {
  return /^[A-Za-z0-9_.-]{1,64}$/.test(text);
}

function timeLines(haCf: ClusterSettings, origins: Origins): readonly string[] {
  const times = Object.entries(haCf.times).flatMap(([name, { value, at }]) => [
    ...origins.remarks(at.line),
    withOrigin(`${name}: ${writtenDuration(value)}`, origins.of(at.line)),
  ]);
  const retransmit = isWritten(haCf, "max_rexmit_delay")
    ? [withOrigin(`retransmit: ${haCf.maxRetransmitDelayMs}ms`, origins.ofDirective("max_rexmit_delay"))]
    : [];
  const lines = [...times, ...retransmit];
  return lines.length === 0 ? [] : ["timings:", ...indented(lines)];
}

function nodeLines({ haCf, self }: ThreeFiles, origins: Origins): readonly string[] {
  const nodes = haCf.nodes.flatMap(({ value, at }) => [
    ...origins.remarks(at.line),
    withOrigin(`${keyText(value)}:`, origins.of(at.line)),
  ]);
  return ["nodes:", ...indented(nodes.length === 0 ? [`${keyText(self)}:`] : nodes)];
}

function authenticationLines({ keys, sign }: AuthKeys, files: readonly KeyFile[]): readonly string[] {
  if (keys.length === 0) return [];
  const entries = keys.map(({ index, method }) => {
    const file = files.find((one) => one.index === index)?.file;
    return `- ${inline({ id: index, method, ...(file !== undefined && { key: { file } }) })} # authkeys; each key now has its own file`;
  });
  return ["authentication:", `  sign: ${sign ?? 0}`, "  keys:", ...indented(entries, "    ")];
}

function groupLines({ haCf, groups, texts }: ThreeFiles): readonly string[] {
  if (groups.length === 0) return [];
  const origins = new Origins("haresources", texts.haResources);
  const entries = groups.flatMap(({ node, resources }) => {
    const [first] = resources;
    return [
      ...origins.remarks(node.line),
      withOrigin(`${keyText(first?.text ?? "")}:`, origins.of(node.line)),
      ...indented([
        `resources: ${inline(resources.map(({ text }) => text))}`,
        `prefer: ${inline([node.text])}`,
        `failback: ${failbackWord(haCf)} # auto_failback ${haCf.failback?.value ?? "is not set, which means legacy"}`,
      ]),
    ];
  });
  return [
    "groups: # each is named after its first resource, because the other nodes know it by that name",
    ...indented(entries),
  ];
}

function failbackWord({ failback }: ClusterSettings): string {
  return { on: "auto", off: "manual", legacy: "legacy" }[failback?.value ?? "legacy"];
}

/** The rest of an existing systole.yaml, without the keys that were converted. */
function remaining({ haCf, authKeys, groups, systoleYaml }: ThreeFiles, notes: string[]): string {
  const document = new SettingsDraft(settingsOf(systoleYaml) ?? {});
  if ("watchdog" in document.toJS() && haCf.watchdog === undefined)
    notes.push(
      "`watchdog` of systole.yaml is left out, because beside ha.cf it had no effect; write it again to use that device",
    );
  for (const key of REPLACED) document.deleteIn([key]);
  if (groups.length === 0) document.setIn(["defaults", "failback"], failbackWord(haCf));
  const signer = authKeys.keys.find(({ index }) => index === authKeys.sign);
  if (signer?.method === "crc") {
    document.setIn(["security", "insecure"], true);
    notes.push(
      "crc signs packets, and anybody can forge it; change to sha1, then delete `security.insecure`, which allows crc",
    );
  }
  const text = rewritten(normalized(systoleYaml), document.toJS());
  return /^(null|\{\})?\s*$/.test(text) ? "" : text;
}

function conversionNotes({ haCf, self }: ThreeFiles): readonly string[] {
  const { clusterName } = haCf;
  return [
    ...(clusterName !== undefined && !isName(clusterName.value)
      ? [`the name of the cluster, "${clusterName.value}", has invalid characters; it is left out`]
      : []),
    ...(haCf.nodes.length === 0 ? [`ha.cf names no node; systole.yaml names this one, ${self}`] : []),
    ...(haCf.media.some(({ kind }) => kind === "ucast")
      ? [
          "unicast goes to the addresses of this node's ha.cf. Convert on each node, or give `nodes` their addresses and delete them from `media`, and the file is the same everywhere",
        ]
      : []),
  ];
}

// `logging` and `heartbeat`.

/** A key, the directive that it comes from, and its value. */
type Entry = readonly [key: string, directive: string, value: unknown];

function loggingLines(haCf: ClusterSettings, origins: Origins): readonly string[] {
  const entries: readonly Entry[] = [
    ["file", "logfile", haCf.logFile],
    ["debug-file", "debugfile", haCf.debugFile],
    ["facility", "logfacility", haCf.logFacility],
    ["level", "debug", isWritten(haCf, "debug") ? haCf.debugLevel : undefined],
  ];
  return yamlBlock("logging:", entryLines(entries, origins));
}

function heartbeatLines(
  haCf: ClusterSettings,
  origins: Origins,
  environment: Readonly<Record<string, string>>,
): readonly string[] {
  const entries: readonly Entry[] = [
    ["message-format", "msgfmt", haCf.innerSignature ? "classic" : "netstring"],
    ["hop-fudge", "hopfudge", haCf.hopFudge],
    ["uuid-from", "uuidfrom", haCf.uuidFrom],
    ["autojoin", "autojoin", haCf.autoJoin?.value],
    ["traditional-compression", "traditional_compression", haCf.traditionalCompression],
    ["compression-threshold", "compression_threshold", haCf.compressionThresholdKib],
    ["log-bad-packets", "log_badpack", haCf.logsRefusedFrames],
  ];
  const written = entries.filter(([, directive]) => isWritten(haCf, directive));
  const lines = [
    ...entryLines(written, origins),
    ...(haCf.ipfail === undefined ? [] : [withOrigin("ipfail: true", origins.of(haCf.ipfail.line))]),
    ...programLines(haCf, origins),
    ...yamlBlock(
      "environment:",
      Object.entries(environment).map(([name, text]) => `${keyText(name)}: ${inline(text)}`),
    ),
  ];
  return yamlBlock("heartbeat:", lines);
}

function programLines(
  { clients, clientAccess, stonith }: ClusterSettings,
  origins: Origins,
): readonly string[] {
  const respawn = clients.map(({ value: { kind, user, command }, at }) => {
    const entry = { user, command, ...(kind === "failfast" && { failfast: true }) };
    return withOrigin(`- ${inline(entry)}`, `ha.cf, line ${at.line}`);
  });
  const access = clientAccess.map(({ value: { name, users, groups }, at }) => {
    const entry = { ...(users.length > 0 && { users }), ...(groups.length > 0 && { groups }) };
    return withOrigin(`${keyText(name)}: ${inline(entry)}`, origins.of(at.line));
  });
  // Parameters may be passwords, so the old line is not added as a comment.
  const devices = stonith.map(({ from, type, parameters, configFile, at }) => {
    const settings = configFile === undefined ? { parameters: parameters ?? "" } : { file: configFile };
    return withOrigin(`- ${inline({ from, type, ...settings })}`, `ha.cf, line ${at.line}`);
  });
  return [
    ...yamlBlock("respawn:", respawn),
    ...yamlBlock("apiauth:", access),
    ...yamlBlock("stonith:", devices),
  ];
}

function entryLines(entries: readonly Entry[], origins: Origins): readonly string[] {
  return entries.flatMap(([key, directive, value]) =>
    value === undefined ? [] : [withOrigin(`${key}: ${inline(value)}`, origins.ofDirective(directive))],
  );
}

function yamlBlock(head: string, lines: readonly string[]): readonly string[] {
  return lines.length === 0 ? [] : [head, ...indented(lines)];
}

// `media`.

function mediaLines(haCf: ClusterSettings, origins: Origins): readonly string[] {
  const baud = isWritten(haCf, "baud") ? { baud: haCf.baud } : {};
  const entries = [
    ...haCf.media.map((medium) => ({ at: medium.at, entry: entryOf(medium) })),
    ...haCf.serialPorts.map(({ device, at }) => ({ at, entry: { serial: { device, ...baud } } })),
    ...haCf.brokers.map(({ url, prefix, at }) => ({
      at,
      entry: { mqtt: { url, ...(prefix !== undefined && { prefix }) } },
    })),
    ...haCf.pings.map(({ name, group, hosts, at }) => ({
      at,
      entry: { ping: group ? { name, hosts } : name },
    })),
  ];
  if (entries.length === 0) return [];
  const lines = entries.flatMap(({ at, entry }) => [
    ...origins.remarks(at.line),
    withOrigin(`- ${inline(entry).replace(/^\{ (.*) \}$/, "$1")}`, origins.of(at.line)),
  ]);
  return ["media:", ...indented(lines)];
}

function entryOf(medium: Medium): Readonly<Record<string, unknown>> {
  const port = medium.port === DEFAULT_UDP_PORT ? {} : { port: medium.port };
  const common = { interface: medium.interface };
  if (medium.kind === "bcast") return { broadcast: { ...common, ...port } };
  if (medium.kind === "ucast") return { unicast: { ...common, address: medium.address, ...port } };
  const { group, ttl, loop } = medium;
  return { multicast: { ...common, group, ...port, ttl, loop } };
}

// Comments: the old line that each new one comes from, and the remarks that stood above it.

const MOST_COMMENT_LINES = 3;
/** `#keepalive 2`: a setting that is switched off, and no remark. */
const SWITCHED_OFF = /^#\s*[a-z][a-z_0-9]*\s+\S+\s*$/;

class Origins {
  private readonly lines: readonly string[];
  /** Lines whose remarks were copied already. */
  private readonly copied = new Set<number>();

  constructor(
    private readonly file: string,
    text: string,
  ) {
    this.lines = splitLines(text);
  }

  /** `ha.cf, line 9: ucast eth0 192.0.2.2`. */
  of(line: number): string {
    const text = shownLine(this.lines[line - 1] ?? "")
      .trim()
      .replaceAll(/\s+/g, " ");
    return `${this.file}, line ${line}: ${text}`;
  }

  /** The same for the last line of a directive; undefined if the file does not contain it. */
  ofDirective(name: string): string | undefined {
    const index = this.lines.findLastIndex(
      (line) =>
        withoutComment(line)
          .trim()
          .split(/[ \t]+/)[0] === name,
    );
    return index === -1 ? undefined : this.of(index + 1);
  }

  /** Remarks right above a line, each once. */
  remarks(line: number): readonly string[] {
    const found: string[] = [];
    for (let number = line - 1; number >= 1 && found.length < MOST_COMMENT_LINES; number -= 1) {
      const text = (this.lines[number - 1] ?? "").trim();
      if (!/^#.*[A-Za-z]/.test(text) || SWITCHED_OFF.test(text) || this.copied.has(number)) break;
      this.copied.add(number);
      found.unshift(shownLine(text).replace(/^#+\s*/, "# "));
    }
    return found;
  }
}

/** Whether ha.cf has the directive at all. */
function isWritten({ environment }: Pick<ClusterSettings, "environment">, directive: string): boolean {
  return Object.hasOwn(environment, directive);
}

/** Adds `origin` to the line as a comment. */
function withOrigin(line: string, origin: string | undefined): string {
  return origin === undefined ? line : `${line} # ${origin}`;
}

function indented(lines: readonly string[], by = "  "): string[] {
  return lines.map((line) => (line === "" ? line : `${by}${line}`));
}
