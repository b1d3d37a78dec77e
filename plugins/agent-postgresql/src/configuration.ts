// The owner's configuration on one node, and how a standby takes over that of its primary.
//
// `systole sync` copies nothing in the data directory, so the agent makes a three-way merge there. Each setting of ALTER SYSTEM and each file is one
// item. The base has the items as they were when the nodes last agreed, so a standby can tell the primary's change from its own, which it keeps.
// A primary cannot know what its standbys have taken. So it leaves its base alone, lists the items that it changes, and learns from its successor.
import { dirname, join, relative } from "node:path";
import { isDeepStrictEqual } from "node:util";
import { parsedJson } from "@systole/sdk";
import { alter, alteredSettings, autoFile } from "./auto-conf.js";
import { isUnder, type Settings } from "./contract.js";
import { environmentFile } from "./environment.js";
import type { Installation, Paths } from "./installation.js";
import { isLimit } from "./limits.js";
import type { Ask } from "./session.js";
import { configured, serverFile } from "./settings.js";
import { listed } from "./survey.js";

/** These views read the files anew. */
const CONFIGURATION = `with lines as (select * from pg_file_settings where name is not null and sourcefile <> all ($1))
select (select coalesce(jsonb_object_agg(lower(name), setting order by seqno), '{}') from lines) as written,
  (select jsonb_object_agg(lower(name), setting) from pg_settings where context = 'postmaster') as started,
  (select md5(string_agg(row(type, database, user_name, address, netmask, auth_method, options)::text, '')) from pg_hba_file_rules) as access,
  array(select sourcefile from lines union select current_setting('hba_file') union select current_setting('ident_file') order by 1) as paths`;

/** A copy or rewind brings that of the primary. */
const baseFile = ({ data }: Paths): string => join(data, "systole.settings");
const changesFile = ({ data }: Paths): string => join(data, "systole.changes");
const ownFile = ({ work }: Paths): string => join(work, "before-rewind.json");
const isFile = (key: string): boolean => key.startsWith("./");

export interface Configuration {
  /** What the files set, without ALTER SYSTEM. */
  readonly written: Settings;
  /** The settings in force that only a restart changes. */
  readonly started: Settings;
  /** A digest of the rules of pg_hba.conf. */
  readonly access: string;
  /** The key of a file is `./PATH`. */
  readonly items: Settings;
}

/** A file among the `earlier` items stays one, also if it sets nothing any more. */
export async function readConfiguration(
  here: Installation,
  ask: Ask,
  earlier: readonly string[] = [],
): Promise<Configuration> {
  type Row = Omit<Configuration, "items"> & { readonly paths: readonly string[] };
  const [row] = await ask<Row>(CONFIGURATION, [[autoFile(here.paths), serverFile(here.paths)]]);
  const { paths, ...rest } = row as Row;
  return {
    ...rest,
    items: await itemsOf(here, [
      ...earlier,
      ...[...paths, environmentFile(here.paths)].map((path) => `./${relative(here.paths.data, path)}`),
    ]),
  };
}

/** The files from which the items come. */
export function pathsOfItems(paths: Paths, items: Settings): readonly string[] {
  return [
    autoFile(paths),
    ...Object.keys(items).flatMap((key) => (isFile(key) ? join(paths.data, key) : [])),
  ];
}

/** Whether the files differ from these items, or else from the base. */
export async function haveChanged(here: Installation, items?: Settings): Promise<boolean> {
  const known = items ?? (await readBase(here));
  return known !== undefined && !isDeepStrictEqual(await itemsOf(here, Object.keys(known)), known);
}

export async function readBase({ account, paths }: Installation): Promise<Settings | undefined> {
  return parsedJson((await account.textOf(baseFile(paths))) ?? "") as Settings | undefined;
}

export async function writeBase({ account, paths }: Installation, items: Settings): Promise<void> {
  await account.write(baseFile(paths), JSON.stringify(items, Object.keys(items).toSorted()));
}

/** The items that this copy has changed as a primary. */
export async function readChanges({ account, paths }: Installation): Promise<readonly string[]> {
  return (parsedJson((await account.textOf(changesFile(paths))) ?? "") ?? []) as readonly string[];
}

/** On a primary. Resolves to the base. */
export async function noteChanges(here: Installation, items: Settings): Promise<Settings> {
  const [base, known] = [await readBase(here), await readChanges(here)];
  if (base === undefined) return writeBase(here, items).then(() => items);
  const added = Object.keys({ ...base, ...items }).filter(
    (key) => base[key] !== items[key] && !known.includes(key),
  );
  if (added.length > 0)
    await here.account.write(changesFile(here.paths), JSON.stringify([...known, ...added]));
  return base;
}

/** Sets the base of those items to what the next primary had of them. After a copy or rewind that is what the files have. */
export async function settleChanges(here: Installation, baseOfPrimary?: Settings): Promise<void> {
  const changes = await readChanges(here);
  if (changes.length === 0) return;
  const agreed = Object.entries(baseOfPrimary ?? (await itemsOf(here, changes)));
  const base = Object.entries((await readBase(here)) ?? {});
  const isChanged = ([key]: readonly [string, string]): boolean => changes.includes(key);
  await writeBase(
    here,
    Object.fromEntries([...base.filter((one) => !isChanged(one)), ...agreed.filter(isChanged)]),
  );
  await here.account.remove(changesFile(here.paths));
}

/** What only this copy may have. A value of null: it has removed the item. */
interface OwnItems {
  readonly changes: readonly string[];
  readonly values: Readonly<Record<string, string | null>>;
}

/** Before a rewind, which replaces all files with the primary's. */
export async function saveOwnItems(here: Installation): Promise<void> {
  const [base, changes] = [await readBase(here), await readChanges(here)];
  const items = await itemsOf(here, [...Object.keys(base ?? {}), ...changes]);
  const keys = Object.keys({ ...base, ...items }).filter(
    (key) => base !== undefined && base[key] !== items[key],
  );
  const own = [...changes, ...keys].filter((key) => isInData(key) && isText(items[key]));
  const saved: OwnItems = {
    changes,
    values: Object.fromEntries(own.map((key) => [key, items[key] ?? null])),
  };
  await here.account.write(ownFile(here.paths), JSON.stringify(saved));
}

/** After a rewind. The next merge treats them as if there had been none. */
export async function restoreOwnItems(here: Installation): Promise<void> {
  await settleChanges(here);
  const saved = parsedJson((await here.account.textOf(ownFile(here.paths))) ?? "") as OwnItems | undefined;
  if (saved === undefined) return;
  const items = await itemsOf(here, Object.keys(saved.values));
  for (const [key, value] of Object.entries(saved.values))
    if (items[key] !== (value ?? undefined)) await writeItem(here, key, value ?? undefined);
  await here.account.write(changesFile(here.paths), JSON.stringify(saved.changes));
}

/** Resolves to whether the server must reload. */
export async function mergeItems(
  here: Installation,
  ofPrimary: Settings,
  signal: AbortSignal,
): Promise<boolean> {
  const base = new Map(Object.entries((await readBase(here)) ?? {}));
  const keys = [...new Set([...base.keys(), ...Object.keys(ofPrimary)])].filter(isInData).toSorted();
  const own = await itemsOf(here, keys);
  const taken = keys.filter(
    (key) => own[key] === base.get(key) && own[key] !== ofPrimary[key] && isText(ofPrimary[key]),
  );
  for (const key of taken) await writeItem(here, key, ofPrimary[key]);
  // They may include a file, or name a locale, that this machine lacks.
  if (taken.length > 0 && !(await configured(here, "port", signal).then(Boolean, () => false))) {
    for (const key of taken) await writeItem(here, key, own[key]);
    return false;
  }
  for (const key of keys.filter((one) => taken.includes(one) || own[one] === ofPrimary[one]))
    if (ofPrimary[key] === undefined) base.delete(key);
    else base.set(key, ofPrimary[key]);
  await writeBase(here, Object.fromEntries(base));
  return taken.length > 0;
}

/** Each continues "it lacks". `pending`: the settings for which the standby needs a restart. */
export function differences(
  own: Configuration,
  primary: Configuration,
  pending: readonly string[],
): readonly string[] {
  const [ours, theirs] = [
    { ...own.written, ...own.items },
    { ...primary.written, ...primary.items },
  ];
  const isAltered = (name: string): boolean => name in own.items || name in primary.items;
  const counts = (name: string): boolean =>
    !isFile(name) &&
    !isUnder("server", name) &&
    !isUnder("role", name) &&
    !isUnder("standby", name) &&
    (isAltered(name) || !isUnder("local", name));
  const other = Object.keys({ ...ours, ...theirs }).filter(
    (name) => ours[name] !== theirs[name] && counts(name),
  );
  const [altered, written] = [other.filter(isAltered), other.filter((name) => !isAltered(name))];
  // A standby's limits can only be higher, with which it would serve as well.
  const old = pending.filter(
    (name) => own.started[name] !== primary.started[name] && counts(name) && !isLimit(name),
  );
  return [
    altered.length > 0 && `${listed("the primary's setting", altered)} (see ALTER SYSTEM on both)`,
    written.length > 0 && listed("the primary's setting", written),
    old.length > 0 && `a restart for ${listed("the setting", old)}`,
    own.access !== primary.access && "the primary's rules in pg_hba.conf",
  ].filter((one) => one !== false);
}

/** After a merge: the files in which a standby does not follow its primary. As the primary it would give its own to the others. */
export function otherFiles(own: Settings, ofPrimary: Settings): readonly string[] {
  const names = Object.keys(ofPrimary)
    .filter((key) => isFile(key) && own[key] !== ofPrimary[key])
    .map((key) => key.slice("./".length));
  return names.length === 0 ? [] : [`the primary's version of ${listed("the file", names)}`];
}

const isInData = (key: string): boolean => !key.split("/").includes("..");
/** A file in another encoding would be damaged. */
const isText = (value = ""): boolean => !value.includes("\uFFFD");

/** All settings, and the files among `keys`. */
async function itemsOf(here: Installation, keys: readonly string[]): Promise<Settings> {
  const items = { ...(await alteredSettings(here)) };
  for (const key of keys.filter((one) => isFile(one) && isInData(one))) {
    const text = await here.account.textOf(join(here.paths.data, key));
    if (text !== undefined) items[key] = text;
  }
  return items;
}

async function writeItem(here: Installation, key: string, value: string | undefined): Promise<void> {
  if (!isFile(key)) return void (await alter(here, key, value));
  const path = join(here.paths.data, key);
  if (value === undefined) return here.account.remove(path);
  await here.account.mkdir(dirname(path));
  await here.account.edit(path, value);
}
