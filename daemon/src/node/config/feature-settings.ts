// The keys of systole.yaml that belong to features. Each has the same name in the model. All nodes agree on its value, which may change while they run.
import { dirname, basename } from "node:path";
import { advised } from "@systole/core/command-lines";
import type { GenericIssue } from "valibot";
import type { NeededFile } from "@systole/sdk/daemon";
import type { ClusterModel } from "@systole/core";
import type { Machine, Installation } from "../../kit/machine.js";
import type { SchemaOf } from "../../kit/schemas.js";
import { ownToken } from "../../kit/token.js";
import type { MachineFacts } from "./machine-facts.js";
import type { Position, Problems } from "./problem.js";
import type * as parts from "./systole-yaml/schema-parts.js";
import type { SealingChoice } from "./sealing-choice.js";

/** Passed to a feature, because every command loads the features, and most need no schema. */
export type SchemaParts = typeof parts;

export interface Settings<Written = unknown> {
  readonly key: string;
  schema(parts: SchemaParts): SchemaOf<Written>;
  /** Checks the value against the rest of the configuration, and against this machine. */
  check(written: Written, surroundings: SettingsSurroundings, problems: Problems): void;
  /** Must be JSON. */
  toModel(written: Written): unknown;
}

export interface SettingsSurroundings {
  readonly machine: Machine;
  /** Of a path below the key. */
  readonly place: (...path: readonly PropertyKey[]) => Position;
  /** Undefined: there is such a group. */
  readonly groupProblem: (name: string) => string | undefined;
  readonly haDirectory: string;
  readonly sealing: SealingChoice;
  readonly facts: MachineFacts;
}

export const FeatureSettings = ownToken<Settings>("settings");

/** The settings that a file or a model has, with their values. */
export function settingsIn(
  installation: Installation,
  values: object,
): readonly (readonly [Settings, unknown])[] {
  return installation
    .offered(FeatureSettings)
    .flatMap((one) => (one.key in values ? [[one, Reflect.get(values, one.key)] as const] : []));
}

/** The part of the model that the core reads. */
export function withoutSettings(installation: Installation, model: ClusterModel): ClusterModel {
  const rest = { ...model };
  for (const { key } of installation.offered(FeatureSettings)) Reflect.deleteProperty(rest, key);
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

/** Asks the plugins of a file about `keys`, which Systole does not know. */
export type SectionReader = (
  machine: Machine,
  text: string,
  haDirectory: string,
  keys: readonly string[],
) => Promise<Sections>;
export const SectionReader = ownToken<SectionReader>("section-reader");

/** The prefix keeps such a key apart from the model's own fields. */
export const SECTION = "section ";

export function sectionOf(model: ClusterModel, key: string, isOfConfiguredPlugin: boolean): unknown {
  return Reflect.get(model, isOfConfiguredPlugin ? SECTION + key : key);
}

/** Warnings only, because a cluster serves without these files. */
export function checkFiles(
  files: readonly NeededFile[],
  { place, facts }: Pick<SettingsSurroundings, "place" | "facts">,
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

/** Stands for `pluginAgentsOf`, because the code that reads a configuration may not import the code that loads plugins. */
export type PluginAgents = (machine: Machine, model: ClusterModel | undefined) => Promise<readonly string[]>;
export const PluginAgents = ownToken<PluginAgents>("plugin-agents");

/** The entries of a file's mapping that belong to features and plugins. */
export function writtenSections(
  installation: Installation,
  written: unknown,
  sections: Sections = {},
): readonly (readonly [string, unknown])[] {
  const keys = [...installation.offered(FeatureSettings).map(({ key }) => key), ...Object.keys(sections)];
  return Object.entries(written ?? {}).filter(([key]) => keys.includes(key));
}
