// `systole plugin test`: runs the contract tests on every provider of a built package.
import { resolve } from "node:path";
import { inspectComposition } from "@systole/core";
// oxlint-disable-next-line no-restricted-imports -- only the tokens are used
import * as ports from "@systole/core/ports";
import { SystoleError, type Plugin } from "@systole/sdk";
import {
  hasContract,
  type PluginSubjects,
  runSubjects,
  type SubjectReport,
  subjectsWith,
} from "@systole/sdk/testkit";
import { EXIT_CODES } from "../../kit/exit-codes.js";
import type { Machine } from "../../kit/machine.js";
import { sanitize, paint, type Output, type Terminal, jsonText } from "../../kit/terminal.js";
import { importDefault, importFile } from "../../node/plugins/import-plugin.js";
import { loadPlugin } from "../../node/plugins/load-plugins.js";
import { entryOf, isPath, readManifest } from "../../node/plugins/locate-plugin.js";

export interface TestPluginOptions {
  readonly json?: boolean;
  /** Time limit of each case, in seconds. */
  readonly timeout?: number;
}

/** The entry point of a package that returns the subjects of the contract tests. */
const CONTRACT_ENTRY = "./contract";
const IMPORT_TIMEOUT_MS = 10_000;
const NOTHING_TESTED = `nothing was tested: with the configuration in ${CONTRACT_ENTRY}, the plugin provides nothing that has contract tests.`;

interface PluginReport {
  readonly ok: boolean;
  readonly plugin: string;
  readonly package: string;
  readonly version: string;
  /** Why the plugin could not be tested completely, as sentences. */
  readonly problems: readonly string[];
  readonly providers: readonly SubjectReport[];
}

/** Resolves to the exit code: 0 if cases passed and none failed. Throws `PLUGIN_MISSING` if the package cannot be loaded. */
export async function testPlugin(
  machine: Machine,
  path: string,
  options: TestPluginOptions,
  terminal: Terminal,
): Promise<number> {
  const report = await reportOn(machine, path, options);
  const { out } = terminal;
  out.write(options.json === true ? jsonText(report) : table(report, out));
  return report.ok ? EXIT_CODES.ok : EXIT_CODES.error;
}

async function reportOn(
  machine: Machine,
  path: string,
  { timeout }: TestPluginOptions,
): Promise<PluginReport> {
  const specifier = isPath(path) ? path : `./${path}`;
  const loaded = await loadPlugin(machine, { use: path, from: { specifier, directory: resolve(".") } });
  if ("problem" in loaded) throw new SystoleError("PLUGIN_MISSING", loaded.problem);
  const { plugin, directory, packageName, version } = loaded;
  const subjects = await subjectsOf(machine, directory);
  const { problems, provided } = await providersOf(plugin, subjects.config);
  const providers = await runSubjects(
    subjectsWith(plugin, subjects),
    timeout === undefined ? undefined : timeout * 1000,
  );
  const untested = provided
    .filter(
      ({ port, name }) =>
        hasContract(port) && !providers.some((one) => one.port === port && one.name === name),
    )
    .map(
      ({ port, name }) =>
        `${port} "${name}" was not tested, because ${CONTRACT_ENTRY} has no subject for it; add one.`,
    );
  const surplus = providers
    .filter(({ port, name }) => !provided.some((one) => one.port === port && one.name === name))
    .map(
      ({ port, name }) =>
        `${CONTRACT_ENTRY} has a subject for ${port} "${name}", which the plugin does not provide; remove the subject, or add the provider.`,
    );
  const found = [...problems, ...untested, ...surplus];
  const outcomes = new Set(providers.flatMap(({ results }) => results.map(({ outcome }) => outcome)));
  const failed = outcomes.has("failed");
  if (found.length === 0 && !failed && !outcomes.has("passed")) found.push(NOTHING_TESTED);
  return {
    ok: found.length === 0 && !failed,
    plugin: plugin.name,
    package: packageName,
    version,
    problems: found,
    providers,
  };
}

export async function subjectsOf(machine: Machine, directory: string): Promise<PluginSubjects> {
  const read = readManifest(machine.files, directory);
  const entry = read.ok ? entryOf(directory, read.manifest, CONTRACT_ENTRY) : undefined;
  if (entry === undefined)
    throw new SystoleError(
      "PLUGIN_MISSING",
      `${directory}/package.json has no entry point "${CONTRACT_ENTRY}" with the subjects of the contract tests; see defineSubjects of @systole/sdk/testkit.`,
    );
  const subjects = await importDefault(machine.clock, () => importFile(entry), IMPORT_TIMEOUT_MS);
  if (typeof (subjects as Partial<PluginSubjects> | undefined)?.subjects === "object")
    return subjects as PluginSubjects;
  throw new SystoleError("PLUGIN_MISSING", `${entry} has no default export made by defineSubjects.`);
}

/** What every plugin can inject on a node. */
export const HOST_SERVICES = [
  ports.Attributes,
  ports.Clock,
  ports.ClusterAccess,
  ports.ClusterValues,
  ports.Confirmations,
  ports.Logger,
  ports.MessageCodec,
  ports.Network,
  ports.NodeProblems,
  ports.Processes,
  ports.Pulse,
  ports.SelfReset,
  ports.Store,
];

export interface Provided {
  readonly port: string;
  readonly name: string;
}

/** Returns the providers that the plugin registers with the configuration of the contract tests. Creates none of them. */
export async function providersOf(
  plugin: Plugin,
  config: unknown,
): Promise<{ readonly problems: readonly string[]; readonly provided: readonly Provided[] }> {
  const { problems, declarations } = await inspectComposition({
    runtime: "node",
    plugins: [{ plugin, with: config }],
    required: [],
    services: {},
    hostServices: HOST_SERVICES.map((token) => ({ token, value: undefined })),
  });
  return {
    problems: problems.map(({ message }) => message),
    provided: declarations.map(({ token, name }) => ({ port: token.port, name })),
  };
}

const MARKS = {
  passed: { style: "green", mark: "ok  " },
  failed: { style: "red", mark: "FAIL" },
  "not-applicable": { style: "dim", mark: "-   " },
} as const;

function table(report: PluginReport, output: Output): string {
  const lines = [paint(output, "bold", `${report.package} ${report.version}, plugin ${report.plugin}`)];
  for (const { port, name, results } of report.providers) {
    lines.push("", paint(output, "bold", `${port} ${sanitize(name)}`));
    for (const { name: sentence, outcome, reason } of results) {
      const { style, mark } = MARKS[outcome];
      const why = reason === undefined ? "" : paint(output, style, ` (${sanitize(reason)})`);
      lines.push(`  ${paint(output, style, mark)} ${sentence}${why}`);
    }
  }
  for (const problem of report.problems) lines.push("", paint(output, "red", sanitize(problem)));
  const results = report.providers.flatMap((provider) => provider.results);
  const count = (wanted: string) => results.filter(({ outcome }) => outcome === wanted).length;
  const verdict = report.ok
    ? paint(output, "green", "The plugin passes its contract tests")
    : paint(output, "red", "The plugin fails its contract tests");
  lines.push(
    "",
    `${verdict}: ${count("passed")} passed, ${count("failed")} failed, ${count("not-applicable")} not applicable`,
  );
  return `${lines.join("\n")}\n`;
}
