// `systole convert`: the files of heartbeat, keepalived or Pacemaker become systole.yaml, or systole.yaml becomes heartbeat's three files.
import { type Conversion, type Converted, Converter, type SourceFile } from "@systole/sdk/daemon";
import { randomBytes } from "node:crypto";
import { join, resolve } from "node:path";
import { errnoOf, SystoleError } from "@systole/core/errors";
import type { Files } from "@systole/core/files";
import { EXIT_CODES } from "../../kit/exit-codes.js";
import type { Machine } from "../../kit/machine.js";
import { orUndefined } from "../../kit/or-undefined.js";
import { sanitize, paint, type Terminal } from "../../kit/terminal.js";
import { ConfigFile, shownLine, splitLines } from "../../node/config/config-file.js";
import { parseHaCf } from "../../node/config/heartbeat-files/parse-ha-cf.js";
import { parseHaResources } from "../../node/config/heartbeat-files/parse-haresources.js";
import { factsOf, type MachineFacts } from "../../node/config/machine-facts.js";
import { hasErrors, type Problem } from "../../node/config/problem.js";
import { refuseConfiguration } from "../../node/config/problem-text.js";
import { selfName } from "../../node/config/self-name.js";
import { parseAuthKeys } from "../../node/config/signing-keys.js";
import { parseSystoleYaml } from "../../node/config/systole-yaml/parse-systole-yaml.js";
import type { SourceOptions } from "./sources.js";
import { toHeartbeat } from "./to-heartbeat.js";
import { toYaml } from "./to-yaml.js";
import { offered } from "../../kit/plugins.js";
import { importedPlugins } from "../../node/plugins/configured-plugins.js";

export interface ConvertOptions extends SourceOptions {
  readonly toHeartbeat?: boolean;
  /** A directory for the files; without it the main one goes to stdout. */
  readonly out?: string;
  readonly force?: boolean;
}

const KEY_FILE = "cluster.key";

type Outcome =
  | { readonly ok: true; readonly converted: Converted }
  | { readonly ok: false; readonly problems: readonly Problem[]; readonly files: readonly ConfigFile[] };

/** Resolves to the exit code: 6 when the files have errors, 1 when a file cannot be written. */
export function convert(
  machine: Machine,
  options: ConvertOptions,
  terminal: Terminal,
  facts: MachineFacts = factsOf(machine),
): number {
  if (options.nodes !== undefined || options.interface !== undefined)
    return wrongUsage("--nodes and --interface need files of keepalived or Pacemaker; name them", terminal);
  const haDirectory = resolve(options.haDir);
  const { name } = selfName(machine.files, haDirectory, options.node, facts);
  const outcome =
    options.toHeartbeat === true
      ? backwards(machine, haDirectory, name)
      : forwards(machine, haDirectory, name);
  if (!outcome.ok) {
    const sources = new Map(outcome.files.map(({ path, text }) => [path, splitLines(text).map(shownLine)]));
    return refuseConfiguration({ problems: outcome.problems, sources }, terminal.err, "not converted, ");
  }
  const sources = ["ha.cf", "haresources", "systole.yaml"].map((file) => join(haDirectory, file));
  return deliver(machine, asPrivateAs(machine.files, sources, outcome.converted), options, terminal);
}

/** Converts files of keepalived or Pacemaker. Resolves to the same exit codes as `convert`. */
export async function convertFiles(
  machine: Machine,
  paths: readonly string[],
  options: ConvertOptions,
  terminal: Terminal,
  facts: MachineFacts = factsOf(machine),
): Promise<number> {
  if (options.toHeartbeat === true)
    return wrongUsage(
      "--to-heartbeat takes no files; give the directory of systole.yaml with --ha-dir",
      terminal,
    );
  const { readSource, contextOf } = await import("./sources.js");
  const context = contextOf(machine, options, facts);
  if (typeof context === "string") return wrongUsage(context, terminal);
  try {
    const { files, notes } = await firstConversion(
      machine,
      paths.map((path) => readSource(machine.files, path)),
      context,
    );
    // Other nodes may use an existing key already.
    const hasKey = options.out !== undefined && machine.files.blocking.exists(join(options.out, KEY_FILE));
    const key = { name: KEY_FILE, text: `${randomBytes(32).toString("hex")}\n`, mode: 0o600 };
    return deliver(
      machine,
      asPrivateAs(machine.files, paths, { files: hasKey ? files : [...files, key], notes }),
      options,
      terminal,
    );
  } catch (error) {
    if (!(error instanceof Error) || errnoOf(error) !== "CONFIG_INVALID") throw error;
    terminal.err.write(`systole: conversion failed: ${sanitize(error.message)}\n`);
    return EXIT_CODES.notConfigured;
  }
}

async function firstConversion(
  machine: Machine,
  sources: readonly SourceFile[],
  around: Conversion,
): Promise<Converted> {
  const configured = await importedPlugins(machine, around.haDirectory, () => undefined);
  const plugins = [...configured, ...machine.installation.plugins];
  for (const converter of offered({ plugins }, Converter).values()) {
    const converted = await converter.convert(sources, around);
    if (converted !== undefined) return converted;
  }
  throw new SystoleError(
    "CONFIG_INVALID",
    `${sources[0]?.path}: this is not keepalived.conf, cib.xml, corosync.conf, the settings of SBD, or the output of \`pcs config\` or \`crm configure show\`, and no plugin reads it; for heartbeat's files use --ha-dir DIRECTORY`,
  );
}

/** A source that not every user may read can have passwords, which the new files repeat. */
function asPrivateAs(files: Files, sources: readonly string[], converted: Converted): Converted {
  const isPublic = (path: string): boolean =>
    ((orUndefined(() => files.blocking.info(path).mode) ?? 0o644) & 0o004) !== 0;
  if (sources.every(isPublic)) return converted;
  return { ...converted, files: converted.files.map((file) => ({ ...file, mode: 0o600 })) };
}

function wrongUsage(message: string, { err }: Terminal): number {
  err.write(`systole: ${sanitize(message)}\n`);
  return EXIT_CODES.usage;
}

function deliver(
  machine: Machine,
  { files, notes }: Converted,
  options: ConvertOptions,
  terminal: Terminal,
): number {
  const code = options.out === undefined ? show(files, terminal) : write(machine, files, options, terminal);
  for (const note of notes)
    terminal.err.write(`${paint(terminal.err, "yellow", "note:")} ${sanitize(note)}\n`);
  return code;
}

/** From heartbeat's files to systole.yaml, without checks against this machine. */
export function forwards(machine: Machine, haDirectory: string, self: string): Outcome {
  const haCfFile = new ConfigFile(machine.files, haDirectory, "ha.cf");
  const systoleYamlFile = new ConfigFile(machine.files, haDirectory, "systole.yaml", true);
  const systoleYaml = parseSystoleYaml(machine.installation, systoleYamlFile.text, systoleYamlFile.path);
  const { transports = [], security } = systoleYaml.value.settings;
  const keysFile = new ConfigFile(machine.files, haDirectory, "authkeys", security?.mode === "enforce");
  const resourcesFile = new ConfigFile(machine.files, haDirectory, "haresources");
  const haCf = parseHaCf(haCfFile.text, haCfFile.path, transports.length > 0);
  const authKeys = parseAuthKeys(keysFile.text, keysFile.path);
  const groups = parseHaResources(resourcesFile.text, resourcesFile.path);
  const read: readonly (readonly [ConfigFile, readonly Problem[]])[] = [
    [haCfFile, haCf.problems],
    [keysFile, authKeys.problems],
    [resourcesFile, groups.problems],
    [systoleYamlFile, systoleYaml.problems],
  ];
  for (const [file, problems] of read) if (file.file.ok) file.add(problems);
  const problems = read.flatMap(([file]) => file.problems());
  if (hasErrors(problems)) {
    const files = read.map(([file]) => file).filter((file) => file !== keysFile);
    return { ok: false, problems: problems.filter(({ severity }) => severity === "error"), files };
  }
  return {
    ok: true,
    converted: toYaml(machine.installation, {
      haCf: haCf.value,
      authKeys: keysFile.file.ok ? authKeys.value : { sign: undefined, keys: [] },
      groups: groups.value,
      texts: { haCf: haCfFile.text, haResources: resourcesFile.text },
      systoleYaml: systoleYamlFile.text,
      self,
    }),
  };
}

function backwards(machine: Machine, haDirectory: string, self: string): Outcome {
  const file = new ConfigFile(machine.files, haDirectory, "systole.yaml");
  const { value, problems } = parseSystoleYaml(machine.installation, file.text, file.path);
  if (file.file.ok) file.add(problems);
  const converted = file.check((found) =>
    toHeartbeat(machine, { systoleYaml: value, text: file.text, haDirectory, self }, found),
  );
  if (converted === undefined || hasErrors(file.problems()))
    return { ok: false, problems: file.problems(), files: [file] };
  return { ok: true, converted };
}

function show(files: Converted["files"], { out, err }: Terminal): number {
  const [main, ...others] = files;
  (out.verbatim ?? out).write(main?.text ?? "");
  const names = others.map(({ name }) => name).join(", ");
  if (others.length > 0) err.write(`systole: ${names} not shown; --out DIRECTORY writes all files\n`);
  return EXIT_CODES.ok;
}

/** Existing files are replaced only with `--force`. A file with a key is never readable for others, not even while it is written. */
function write(
  machine: Machine,
  files: Converted["files"],
  { out = ".", force }: ConvertOptions,
  { err, out: stdout }: Terminal,
): number {
  machine.files.blocking.makeDirectory(out);
  const how = force === true ? "overwrite" : "create";
  for (const file of files) {
    const path = join(out, file.name);
    try {
      const opened = machine.files.blocking.open(path, how, { mode: file.mode });
      // A file that is replaced would keep its mode.
      if (file.mode === 0o600) opened.change({ mode: file.mode });
      opened.write(file.text);
      opened.close();
    } catch (error) {
      const reason = errnoOf(error) === "EEXIST" ? "the file exists; replace it with --force" : String(error);
      err.write(`systole: ${path} was not written: ${reason}\n`);
      return EXIT_CODES.error;
    }
    stdout.write(`wrote ${path}\n`);
  }
  return EXIT_CODES.ok;
}
