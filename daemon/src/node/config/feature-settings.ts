// The keys of systole.yaml that belong to the plugins of the program. Each has the same name in the model. All nodes agree on its value, which may change while they run.
import { dirname, basename } from "node:path";
import { advised } from "@systole/core/command-lines";
import type { GenericIssue } from "valibot";
import { type NeededFile, Settings } from "@systole/sdk/daemon";
import type { ClusterModel } from "@systole/core";
import type { Machine, Installation } from "../../kit/machine.js";
import type { SchemaOf } from "../../kit/schemas.js";
import { ownToken } from "../../kit/token.js";
import type { MachineFacts } from "./machine-facts.js";
import type { Position, Problems } from "./problem.js";
import type * as parts from "./systole-yaml/schema-parts.js";
import type { SealingChoice } from "./sealing-choice.js";
import { offered } from "../../kit/plugins.js";

/** Passed to a plugin, because every command loads the plugins, and most need no schema. */
export type SchemaParts = typeof parts;

/** The port `Settings`, as a bundled plugin may implement it. */
export interface BundledSettings<Written = unknown> extends Omit<Settings<Written>, "schema"> {
  schema(parts: SchemaParts): SchemaOf<Written>;
  /** Checks the value against the rest of the configuration, and against this machine. */
  check?(written: Written, context: SettingsContext, problems: Problems): void;
}

export interface SettingsContext {
  readonly machine: Machine;
  /** Of a path below the key. */
  readonly place: (...path: readonly PropertyKey[]) => Position;
  /** Undefined: there is such a group. */
  readonly groupProblem: (name: string) => string | undefined;
  readonly haDirectory: string;
  readonly sealing: SealingChoice;
  readonly facts: MachineFacts;
}

/** By their keys. */
export const settingsOfPlugins = (installation: Installation): ReadonlyMap<string, BundledSettings> =>
  offered(installation, Settings);

export const keysOfPlugins = (installation: Installation): readonly string[] => [
  ...settingsOfPlugins(installation).keys(),
];

/** The settings that a file or a model has, with their values. */
export function settingsIn(
  installation: Installation,
  values: object,
): readonly { readonly key: string; readonly settings: BundledSettings; readonly written: unknown }[] {
  return [...settingsOfPlugins(installation)].flatMap(([key, settings]) =>
    key in values ? { key, settings, written: Reflect.get(values, key) as unknown } : [],
  );
}

/** The part of the model that the core reads. */
export function withoutSettings(installation: Installation, model: ClusterModel): ClusterModel {
  const rest = { ...model };
  for (const key of keysOfPlugins(installation)) Reflect.deleteProperty(rest, key);
  return rest;
}

/** The keys of configured plugins, as those have checked them. A daemon reads them when it starts, like the rest of a plugin's configuration. */
export type Sections = Readonly<
  Record<
    string,
    {
      readonly value?: unknown;
      readonly files?: readonly NeededFile[];
      readonly issues?: readonly GenericIssue[];
    }
  >
>;

/** What only the code of the plugins in a file can tell. This is a port, because the code that reads a configuration may not import the loader. */
export interface PluginQuestions {
  /** `keys`: the keys of systole.yaml that the program does not know. */
  sections(machine: Machine, text: string, haDirectory: string, keys: readonly string[]): Promise<Sections>;
  agents(machine: Machine, model: ClusterModel): Promise<readonly string[]>;
}

export const PluginQuestions = ownToken<PluginQuestions>("plugin-questions");

/** The prefix keeps such a key apart from the model's own fields. */
export const SECTION = "section ";

export function sectionOf(model: ClusterModel, key: string, isOfConfiguredPlugin: boolean): unknown {
  return Reflect.get(model, isOfConfiguredPlugin ? SECTION + key : key);
}

/** Warnings only, because a cluster serves without these files. */
export function checkFiles(
  files: readonly NeededFile[],
  { place, facts }: Pick<SettingsContext, "place" | "facts">,
  problems: Problems,
): void {
  for (const { path, isProgram, at, matters, advice } of files) {
    const exists = facts.namesIn(dirname(path)).includes(basename(path));
    if (isProgram ? facts.isExecutableFile(path) : exists) continue;
    problems.warning(
      place(...at),
      "yaml.program-missing",
      exists
        ? `${path} is not executable, so ${matters}; run ${advised`chmod +x ${path}`}`
        : `this machine has no ${isProgram ? "program" : "file"} ${path}, so ${matters}; ${advice}`,
    );
  }
}

/** The entries of a file's mapping that belong to plugins. */
export function writtenSections(
  installation: Installation,
  written: unknown,
  sections: Sections = {},
): readonly (readonly [string, unknown])[] {
  const keys = [...keysOfPlugins(installation), ...Object.keys(sections)];
  return Object.entries(written ?? {}).filter(([key]) => keys.includes(key));
}
