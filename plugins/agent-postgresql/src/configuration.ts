// The owner's configuration on one node, and how it differs from the primary's. `systole sync` copies nothing in the data directory, so a standby
// takes the files there from the primary's profile. Nothing is merged.
import { hash } from "node:crypto";
import { dirname, join, relative } from "node:path";
import { errorText } from "@systole/sdk";
import { autoFile } from "./auto-conf.js";
import { checkSettings } from "./checks.js";
import { isUnder, type Settings } from "./contract.js";
import { environmentFile } from "./environment.js";
import type { Installation } from "./installation.js";
import { isLimit } from "./limits.js";
import type { Ask } from "./session.js";
import { serverFile } from "./settings.js";
import { localFile, sharedSettings, writeShared } from "./shared-settings.js";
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

export const digestOf = (text: string): string => hash("sha256", text).slice(0, 12);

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
    isFile(key) ? "files" : key.includes("/") ? "elsewhere" : "settings",
  );
  return { settings: Object.fromEntries(settings), files: Object.fromEntries(files) };
}

/** See `CopyState.filesDigest`. */
export const filesDigestOf = (items: Settings): string => digestOf(JSON.stringify(partsOf(items).files));

/**
 * Gives a standby the primary's settings, or its files. Resolves to what it has replaced; undefined: nothing. Rejects, and changes nothing, if the
 * server would not start with them here.
 */
export async function takeItems(
  here: Installation,
  part: "settings" | "files",
  ofPrimary: Settings,
  signal: AbortSignal,
): Promise<Settings | undefined> {
  const [own = {}, wanted = {}] = [await itemsOf(here, Object.keys(ofPrimary)), ofPrimary].map(
    (items) => partsOf(items)[part],
  );
  const write = async (items: Settings): Promise<unknown> => {
    if (part === "settings") return writeShared(here, items);
    for (const key of Object.keys(own)) {
      await here.account.mkdir(dirname(join(here.paths.data, key)));
      await here.account.edit(join(here.paths.data, key), items[key] ?? "");
    }
  };
  const others = Object.keys({ ...own, ...wanted }).filter((key) => own[key] !== wanted[key]);
  if (others.length === 0) return undefined;
  if (others.some((key) => wanted[key]?.includes("\uFFFD"))) throw new Error("they are not in UTF-8");
  await write(wanted);
  const refusal = await checkSettings(here, signal).then(({ refusals }) => refusals[0], errorText);
  if (refusal === undefined) return Object.fromEntries(others.map((key) => [key, own[key] ?? ""]));
  await write(own);
  throw new Error(refusal);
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
