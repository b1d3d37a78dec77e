// The owner's configuration on one node, and how it differs from the primary's. `systole sync` copies nothing in the data directory, so a standby
// takes the files there from the primary's profile. Nothing is merged.
import { createHash } from "node:crypto";
import { dirname, join, relative } from "node:path";
import { autoFile } from "./auto-conf.js";
import { isUnder, type Settings } from "./contract.js";
import { environmentFile } from "./environment.js";
import type { Installation, Paths } from "./installation.js";
import { isLimit } from "./limits.js";
import type { Ask } from "./session.js";
import { configured, serverFile } from "./settings.js";
import { localFile, sharedSettings } from "./shared-settings.js";
import { listed } from "./survey.js";

/** These views read the files anew. */
const CONFIGURATION = `with lines as (select * from pg_file_settings where name is not null and sourcefile <> all ($1))
select (select coalesce(jsonb_object_agg(lower(name), setting order by seqno), '{}') from lines) as written,
  (select jsonb_object_agg(lower(name), setting) from pg_settings where context = 'postmaster') as started,
  (select md5(string_agg(row(type, database, user_name, address, netmask, auth_method, options)::text, '')) from pg_hba_file_rules) as access,
  array(select sourcefile from lines union select current_setting('hba_file') union select current_setting('ident_file') order by 1) as paths`;

const isFile = (key: string): boolean => key.startsWith("./") && !key.split("/").includes("..");

export interface Configuration {
  /** What the files set, without ALTER SYSTEM and local.conf. */
  readonly written: Settings;
  /** The settings in force that only a restart changes. */
  readonly started: Settings;
  /** A digest of the rules of pg_hba.conf. */
  readonly access: string;
  /** The shared settings, and the texts of the files in the data directory, whose keys are `./PATH`. */
  readonly items: Settings;
}

export const digestOf = (text: string): string =>
  createHash("sha256").update(text).digest("hex").slice(0, 12);

/** A file among the `earlier` items stays one, also if it sets nothing any more. */
export async function readConfiguration(
  here: Installation,
  ask: Ask,
  earlier: Settings = {},
): Promise<Configuration> {
  type Row = Omit<Configuration, "items"> & { readonly paths: readonly string[] };
  const [row] = await ask<Row>(CONFIGURATION, [
    [autoFile, serverFile, localFile].map((file) => file(here.paths)),
  ]);
  const { paths, ...rest } = row as Row;
  const keys = [...paths, environmentFile(here.paths)].map((path) => `./${relative(here.paths.data, path)}`);
  return { ...rest, items: await itemsOf(here, [...Object.keys(earlier), ...keys]) };
}

/** The shared settings, and the files among `keys`. A missing file is an empty one. */
export async function itemsOf(here: Installation, keys: readonly string[]): Promise<Settings> {
  const items = { ...(await sharedSettings(here)) };
  for (const key of keys.filter(isFile).toSorted())
    items[key] = (await here.account.textOf(join(here.paths.data, key))) ?? "";
  return items;
}

export function partsOf(items: Settings): Record<"settings" | "files", Settings> {
  const { files = [], settings = [] } = Object.groupBy(Object.entries(items), ([key]) =>
    key.startsWith("./") ? "files" : "settings",
  );
  return { settings: Object.fromEntries(settings), files: Object.fromEntries(files) };
}

/** See `CopyState.filesDigest`. */
export const filesDigestOf = (items: Settings): string => digestOf(JSON.stringify(partsOf(items).files));

/** The files from which the items come. */
export function pathsOfItems(paths: Paths, items: Settings): readonly string[] {
  return [autoFile(paths), ...Object.keys(partsOf(items).files).map((key) => join(paths.data, key))];
}

/** Resolves to the former texts of the files that it has replaced. It replaces none if PostgreSQL cannot read them here. */
export async function takeFiles(
  here: Installation,
  ofPrimary: Settings,
  signal: AbortSignal,
): Promise<Settings> {
  const { files: own } = partsOf(await itemsOf(here, Object.keys(ofPrimary)));
  // A file in another encoding would be damaged.
  const others = Object.entries(own).filter(
    ([key, text]) => text !== ofPrimary[key] && !ofPrimary[key]?.includes("\uFFFD"),
  );
  const write = async (texts: Settings): Promise<void> => {
    for (const [key] of others) {
      await here.account.mkdir(dirname(join(here.paths.data, key)));
      await here.account.edit(join(here.paths.data, key), texts[key] ?? "");
    }
  };
  await write(ofPrimary);
  // They may include a file, or name a locale, that this machine lacks.
  if (others.length === 0 || (await configured(here, "port", signal).then(Boolean, () => false)))
    return Object.fromEntries(others);
  await write(own);
  return {};
}

/** Each continues "it lacks". `pending`: the settings for which the standby needs a restart. `local`: its own. */
export function differences(
  own: Configuration,
  primary: Configuration,
  pending: readonly string[],
  local: Settings,
): readonly string[] {
  const counts = (name: string): boolean =>
    !(name in local) &&
    !(["server", "role", "standby"] as const).some((kind) => isUnder(kind, name)) &&
    (name in primary.items || !isUnder("local", name));
  const written = Object.keys({ ...own.written, ...primary.written }).filter(
    (name) => own.written[name] !== primary.written[name] && !(name in primary.items) && counts(name),
  );
  // A standby's limits can only be higher, with which it would serve as well.
  const old = pending.filter(
    (name) => own.started[name] !== primary.started[name] && counts(name) && !isLimit(name),
  );
  return [
    written.length > 0 && listed("the primary's setting", written),
    old.length > 0 && `a restart for ${listed("the setting", old)}`,
    own.access !== primary.access && "the primary's rules in pg_hba.conf",
  ].filter((one) => one !== false);
}

/** The files that a standby could not take. As the primary it would give its own to the others. */
export function otherFiles(own: Settings, ofPrimary: Settings): readonly string[] {
  const names = Object.keys(ofPrimary).flatMap((key) =>
    isFile(key) && own[key] !== ofPrimary[key] ? key.slice("./".length) : [],
  );
  return names.length === 0 ? [] : [`the primary's version of ${listed("the file", names)}`];
}
