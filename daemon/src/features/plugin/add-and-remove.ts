// `systole plugin add` and `plugin remove`: change `plugins` of systole.yaml, and apply that. The nodes fetch a new plugin, and replace their daemons in turn.
import { advised } from "@systole/core/command-lines";
import { Settings } from "@systole/sdk/daemon";
import { everyNodeBut, inspectComposition, type Answer } from "@systole/core";
import { errorText } from "@systole/core/errors";
import { Notifier, ResourceAgent, type Token } from "@systole/core/ports";
import type { Machine } from "../../kit/machine.js";
import type { Terminal } from "../../kit/terminal.js";
import { optionValue } from "../../kit/yaml-text.js";
import { originOf } from "../../node/config/plugin-entry.js";
import { ownStatus } from "../../node/control/control-client.js";
import type { Result } from "../../node/control/operate.js";
import { type Entry, entriesIn } from "../../node/reconfigure/plugin-copies.js";
import { loadPlugin } from "../../node/plugins/load-plugins.js";
import { packedPlace, readManifest } from "../../node/plugins/locate-plugin.js";
import { setIn, type SettingsDraft, withSettings } from "../../node/reconfigure/edit-settings.js";
import { type ChangeOptions, type FileChange, loadFileChange } from "../resources/index.js";
import { digestOf, keep, MAX_ARCHIVE_BYTES, unpack } from "./archive.js";
import { sectionOf } from "../../node/config/feature-settings.js";

export interface AddOptions extends ChangeOptions {
  /** The plugin's configuration, in YAML. */
  readonly with?: string;
}

/** What a plugin is called and provides, as in `notifier:chat`. */
interface Contents {
  readonly name: string;
  readonly provides: readonly string[];
}

export async function addPlugin(
  machine: Machine,
  file: string,
  options: AddOptions,
  terminal: Terminal,
): Promise<number> {
  return (await loadFileChange()).changeFile(machine, "plugin add", options, terminal, async (change) => {
    if (!machine.files.blocking.exists(file)) throw new Error(`there is no file ${file}`);
    if ((await machine.files.info(file)).isDirectory())
      throw new Error(`${file} is a directory; ${advised`systole plugin pack ${file}`} makes the file`);
    if ((await machine.files.info(file)).size > MAX_ARCHIVE_BYTES)
      throw new Error(`${file} is larger than ${MAX_ARCHIVE_BYTES / 2 ** 20} MiB`);
    const bytes = await machine.files.read(file);
    const place = packedPlace(change.haDirectory, digestOf(bytes));
    const isNew = !machine.files.blocking.exists(place);
    try {
      await unpack(machine, bytes, place).catch((error: unknown) =>
        Promise.reject(new Error(`${file} cannot be added: ${errorText(error)}`)),
      );
      return await add(machine, await keep(machine.files, bytes, change.haDirectory), options, change);
    } catch (error) {
      if (isNew) for (const path of [place, `${place}.tgz`]) await machine.files.remove(path, "tree");
      throw error;
    }
  });
}

async function add(
  machine: Machine,
  digest: string,
  options: AddOptions,
  change: FileChange,
): Promise<Result> {
  const read = readManifest(machine.files, packedPlace(change.haDirectory, digest));
  if (!read.ok) throw new Error(read.reason);
  const { name: use, version } = read.manifest;
  const entries = entriesIn(change.text);
  const before = entries.find((one) => one.use === use);
  const config: unknown = options.with === undefined ? before?.with : optionValue(options.with);
  const entry = { use, digest, ...(config !== undefined && { with: config }) };
  const { provides } = await contentsOf(machine, entry, change);
  const had =
    before === undefined
      ? []
      : ((await contentsOf(machine, before, change).catch(() => undefined))?.provides ?? provides);
  const text = withSettings(change.text, (document) => {
    const all =
      before === undefined ? [...entries, entry] : entries.map((one) => (one === before ? entry : one));
    setIn(document, ["plugins"], all);
    exchangeNotifiers(document, had, provides);
  });
  if (text === change.text)
    return { ok: true, changed: false, reason: `every node has ${use} ${version} already` };
  const answer = await change.apply(
    text,
    [`${use} ${version} provides ${provides.join(", ")}; it runs as root on every node`],
    true,
  );
  return resultOf(machine, options, answer, `has ${use} ${version}`);
}

/** `state`: of each node that has taken part, as in "runs without lamp". */
async function resultOf(
  machine: Machine,
  { runDir }: ChangeOptions,
  answer: Answer,
  state: string,
): Promise<Result> {
  if (!answer.ok) return answer;
  const { nodes } = (await ownStatus(machine, runDir)).status;
  const absent = nodes.flatMap(({ name, kind, state: its }) =>
    kind === "normal" && its === "dead" ? name : [],
  );
  return { ...answer, reason: `${everyNodeBut(absent)} ${state}` };
}

export async function removePlugin(
  machine: Machine,
  name: string,
  options: ChangeOptions,
  terminal: Terminal,
): Promise<number> {
  return (await loadFileChange()).changeFile(machine, "plugin remove", options, terminal, async (change) => {
    const entries = entriesIn(change.text);
    const all = await Promise.all(
      entries.map((entry) => contentsOf(machine, entry, change).catch(() => undefined)),
    );
    const at = entries.findIndex(({ use }, index) => use === name || all[index]?.name === name);
    if (at < 0)
      return {
        ok: true,
        changed: false,
        reason: `\`plugins\` has no ${name}; it has ${entries.map(({ use }) => use).join(", ") || "none"}`,
      };
    const model = await change.modelOf(change.text);
    // A key that Systole has too is not the plugin's.
    const keys = namesFor(Settings, all[at]?.provides ?? []).filter(
      (key) => model && sectionOf(model, key, true) !== undefined,
    );
    const users = (model?.groups ?? []).flatMap(({ resources }) =>
      resources.flatMap((one) =>
        all[at]?.provides.includes(`${ResourceAgent.port}:${one.agent}`) ? one.name : [],
      ),
    );
    if (users.length > 0)
      throw new Error(`resources need ${name}; run ${advised`systole remove ${users}`} first`);
    const text = withSettings(change.text, (document) => {
      document.deleteIn(entries.length === 1 ? ["plugins"] : ["plugins", at]);
      exchangeNotifiers(document, all[at]?.provides ?? [], []);
      for (const key of keys) document.deleteIn([key]);
    });
    return resultOf(machine, options, await change.apply(text, [], true), `runs without ${name}`);
  });
}

/** Throws if the plugin cannot be loaded, or refuses its configuration. */
async function contentsOf(machine: Machine, entry: Entry, { haDirectory }: FileChange): Promise<Contents> {
  const { use, with: config } = entry;
  const loaded = await loadPlugin(machine, { use, with: config, from: originOf(entry, haDirectory) });
  if ("problem" in loaded) throw new Error(loaded.problem);
  const { plugin } = loaded;
  const { declarations, problems } = await inspectComposition({
    runtime: "node",
    plugins: [{ plugin, with: config }],
    required: [],
    services: {},
    hostServices: [],
  });
  const refused = problems
    .filter(({ code }) => code === "PLUGIN_CONFIG_INVALID")
    .map(({ message }) => message);
  if (refused.length > 0)
    throw new Error(`${refused.join("; ")}; give the configuration as --with '{ KEY: VALUE }'`);
  return { name: plugin.name, provides: declarations.map(({ token, name }) => `${token.port}:${name}`) };
}

/** A notifier needs no further choice, so it is in use from when it is first provided. */
function exchangeNotifiers(
  document: SettingsDraft,
  before: readonly string[],
  after: readonly string[],
): void {
  const onlyIn = (one: readonly string[], other: readonly string[]): readonly string[] =>
    namesFor(
      Notifier,
      one.filter((text) => !other.includes(text)),
    );
  const present = document.listIn(["notifiers"]).map(String);
  const wanted = [...new Set([...present, ...onlyIn(after, before)])].filter(
    (name) => !onlyIn(before, after).includes(name),
  );
  if (wanted.length === 0) document.deleteIn(["notifiers"]);
  else if (wanted.join() !== present.join()) setIn(document, ["notifiers"], wanted);
}

function namesFor({ port }: Token<unknown>, provides: Contents["provides"]): readonly string[] {
  return provides.flatMap((text) => (text.startsWith(`${port}:`) ? text.slice(port.length + 1) : []));
}
