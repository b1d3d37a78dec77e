// `systole plugin new`: creates the package of a new plugin from a template. The package builds and passes its contract tests without changes.
import { dirname, join, relative, resolve } from "node:path";
import { fileURLToPath } from "node:url";
import { commandLine } from "@systole/core/command-lines";
import { HOST_SDK_VERSION } from "@systole/core";
import type { Files } from "@systole/core/files";
import { SystoleError } from "@systole/core/ports";
import { EXIT_CODES } from "../../kit/exit-codes.js";
import type { Machine } from "../../kit/machine.js";
import type { Terminal } from "../../kit/terminal.js";
import { SDK_PACKAGE } from "../../node/plugins/locate-plugin.js";
import { libraryTarball } from "./library-tarball.js";
import { PLUGIN_KINDS, type PluginKind } from "./plugin-kinds.js";

export interface NewPluginOptions {
  /** The directory of the package. Absent: a new one with the name of the package. */
  readonly directory?: string;
}

const TEMPLATES = new URL("../../../templates/", import.meta.url);
const NAME = /^[a-z][a-z0-9]*(-[a-z0-9]+)*$/;
const MAX_NAME_CHARACTERS = 40;

/** Returns the exit code. Throws `CONFIG_INVALID`, and writes nothing, if the name is invalid or the directory exists. */
export async function newPlugin(
  machine: Machine,
  port: string,
  name: string,
  options: NewPluginOptions,
  terminal: Terminal,
): Promise<number> {
  const kind = PLUGIN_KINDS.find((candidate) => candidate.port === port);
  if (kind === undefined)
    throw refusal(
      `there is no kind of plugin "${port}"; write one of: ${PLUGIN_KINDS.map(({ port }) => port).join(", ")}`,
    );
  if (!NAME.test(name) || name.length > MAX_NAME_CHARACTERS)
    throw refusal(
      `"${name}" is not a valid name; write lower-case words joined by "-", at most ${MAX_NAME_CHARACTERS} characters, e.g. queue-depth`,
    );
  const directory = resolve(options.directory ?? packageName(kind, name));
  if (machine.files.blocking.exists(directory))
    throw refusal(`${directory} already exists; choose another directory with --directory`);
  const sdk = await libraryTarball(machine, SDK_PACKAGE);
  const files = [
    ...fillTemplate(machine.files, kind, name),
    { path: `vendor/${sdk.fileName}`, text: sdk.bytes },
  ];
  for (const { path, text } of files) {
    const target = join(directory, path);
    machine.files.blocking.makeDirectory(dirname(target));
    machine.files.blocking.write(target, text, { how: "create" });
  }
  const shown = relative(resolve("."), directory);
  terminal.out.write(
    `Wrote ${files.length} files to ${directory}.\nNext: ${commandLine`cd ${shown === "" ? "." : shown}`} && npm install && npm test\n`,
  );
  return EXIT_CODES.ok;
}

function refusal(message: string): SystoleError {
  return new SystoleError("CONFIG_INVALID", message, { details: { exitCode: EXIT_CODES.usage } });
}

interface NewFile {
  /** Relative to the directory of the package. */
  readonly path: string;
  readonly text: string;
}

/** Returns the files of a new plugin. `name`: lower-case words joined by "-". */
export function fillTemplate(files: Files, kind: PluginKind, name: string): readonly NewFile[] {
  const fill = (text: string) => filled(text, kind, name);
  const sources = filesOf(files, kind.port).map(({ path, text }) => ({
    path: `src/${fill(path)}`,
    text: fill(text),
  }));
  const packageFiles = filesOf(files, "package").map(({ path, text }) => ({
    path: path.endsWith(".ts") ? `src/${path}` : path.replace(".template", ""),
    text: fill(text),
  }));
  return [...packageFiles, ...sources];
}

function packageName(kind: PluginKind, name: string): string {
  return `systole-${kind.prefix}-${name}`;
}

function filesOf(files: Files, template: string): readonly NewFile[] {
  const directory = fileURLToPath(new URL(template, TEMPLATES));
  return files.blocking
    .list(directory)
    .map((path) => ({ path, text: files.blocking.text(`${directory}/${path}`) }));
}

/** Converts `queue-depth` to `QueueDepth`. */
function pascal(name: string): string {
  return name.replaceAll(/(?:^|-)([a-z0-9])/g, (_, letter: string) => letter.toUpperCase());
}

/** Replaces the placeholders of a template. */
function filled(text: string, kind: PluginKind, name: string): string {
  return text
    .replaceAll("template-package", packageName(kind, name))
    .replaceAll("template-with", kind.with === undefined ? "" : `\n    with: ${kind.with}`)
    .replaceAll("template-kind", kind.port)
    .replaceAll("template-sdk", HOST_SDK_VERSION)
    .replaceAll("template-use\n", kind.use(name))
    .replaceAll("template-name", name)
    .replaceAll("TemplateName", pascal(name));
}
