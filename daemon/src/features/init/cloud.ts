// `systole init --cloud`: has the cloud's plugin examine this machine and the addresses, and makes the lines of systole.yaml for it.
import { join, resolve } from "node:path";
import { text } from "node:stream/consumers";
import { type Cloud, errorText, type Clock } from "@systole/core/ports";
import type { Machine } from "../../kit/machine.js";
import { timeLimit, pause } from "../../kit/time.js";
import { inline } from "../../kit/yaml-text.js";
import { optionValue } from "../../kit/yaml-text.js";
import { builtInCloud } from "../../node/plugins/standalone-providers.js";

export interface CloudOptions {
  readonly haDir: string;
  readonly cloud?: string;
  /** `KEY=VALUE` */
  readonly cloudOption?: readonly string[];
  readonly cloudTokenFile?: string;
  /** The cloud switches off an unreachable node. Undefined: ask where that is possible. */
  readonly fence?: boolean;
  readonly force?: boolean;
}

export interface CloudAnswer {
  readonly name: string;
  /** The configuration of its plugin. */
  readonly settings: Readonly<Record<string, unknown>>;
  /** By the name of their file, beside systole.yaml. */
  readonly secrets: Readonly<Record<string, string>>;
  readonly notes: readonly string[];
  readonly fences: boolean;
  /** Waits until the cloud delivers the addresses to this machine. Resolves to one that it does not. */
  readonly undelivered: (addresses: readonly string[], signal: AbortSignal) => Promise<string | undefined>;
}

const ASK_MS = 60_000;
const DELIVERY_MS = 30_000;
const LOOK_EVERY_MS = 2000;

/** Throws unless the cloud would deliver every address to this machine. Changes nothing. */
export async function examineCloud(
  machine: Machine,
  name: string,
  options: CloudOptions,
  addresses: readonly string[],
): Promise<Omit<CloudAnswer, "fences">> {
  const given = Object.fromEntries((options.cloudOption ?? []).map(settingOf));
  const token =
    options.cloudTokenFile === undefined ? {} : { token: await tokenIn(machine, options.cloudTokenFile) };
  const cloud = await builtInCloud(machine, name, { ...given, ...token });
  if (cloud === undefined)
    throw new Error(
      `--cloud ${name}: Systole has no plugin for that cloud; docs/recipes/clouds.md lists the supported clouds, and has recipes for others`,
    );
  // Outside a daemon, plugins know the machine by this name.
  const [node, signal] = [machine.system.hostname().toLowerCase(), timeLimit(machine.clock, ASK_MS)];
  const { settings = {}, secrets = {}, notes = [] } = (await cloud.propose?.(addresses, node, signal)) ?? {};
  const proposed = (await builtInCloud(machine, name, { ...given, ...settings, ...secrets })) ?? cloud;
  for (const address of addresses) {
    await proposed.test?.(address, node, signal);
    const holder = (await proposed.holderOf(address, node, signal)) ?? node;
    if (holder !== node && options.force !== true)
      throw new Error(
        `${address} is assigned to ${holder}; correct the virtual IP, or take it from there with --force`,
      );
  }
  const files = Object.keys(secrets).map((key) => [
    key,
    { file: join(resolve(options.haDir), `${name}.${key}`) },
  ]);
  return {
    name,
    settings: { ...given, ...settings, ...Object.fromEntries(files) },
    secrets: Object.fromEntries(
      Object.entries(secrets).map(([key, value]) => [`${name}.${key}`, `${value}\n`]),
    ),
    notes,
    undelivered: (wanted, stop) =>
      undeliveredAmong(machine.clock, wanted, proposed, node, timeLimit(machine.clock, DELIVERY_MS, stop)),
  };
}

async function undeliveredAmong(
  clock: Clock,
  addresses: readonly string[],
  cloud: Cloud,
  node: string,
  limit: AbortSignal,
): Promise<string | undefined> {
  for (const address of addresses.map((one) => one.replace(/\/.*/, "")))
    while ((await cloud.holderOf(address, node, limit).catch(() => undefined)) !== node) {
      if (limit.aborted) return address;
      await pause(clock, LOOK_EVERY_MS, limit);
    }
  return undefined;
}

/** The entry under `plugins`, and the keys of the top level. */
export function cloudLines({ name, settings, fences }: CloudAnswer): {
  readonly plugin: string;
  readonly keys: string;
} {
  const fence = `fence: [${name}] # an unreachable node is powered off before another takes over\n`;
  return {
    plugin: `  - ${inline({ use: `cloud-${name}`, ...(Object.keys(settings).length > 0 && { with: settings }) })}\n`,
    keys: `addresses: { cloud: ${name} } # its API moves the virtual IPs\n${fences ? fence : ""}`,
  };
}

function settingOf(written: string): readonly [string, unknown] {
  const [, key, value] = /^(\w+)=(.+)$/.exec(written) ?? [];
  if (key === undefined || value === undefined) throw new Error(`--cloud-option ${written}: write KEY=VALUE`);
  return [key, optionValue(value)];
}

async function tokenIn(machine: Machine, file: string): Promise<string> {
  const name = file === "-" ? "standard input" : file;
  const content = await (file === "-" ? text(machine.process.input()) : machine.files.text(file)).catch(
    (error: unknown) => {
      throw new Error(`${name} cannot be read: ${errorText(error)}`);
    },
  );
  if (/^[!-~]+$/.test(content.trim())) return content.trim();
  throw new Error(`${name} must have the API token, and nothing else`);
}
