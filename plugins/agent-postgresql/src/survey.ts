// Reads from the catalogs what the databases need outside their directory, and what no standby gets.
import { FIRST_USER_OID } from "./data-directory.js";
import type { Ask } from "./session.js";

/** For each database. Each column is a list, and those of all databases are joined. */
const SURVEY = `with shared as (select setting as directory from pg_config where name = 'SHAREDIR'),
  collations as (select collprovider as provider, array[collcollate, collctype]::text[] as locales from pg_collation
      where oid in (select refobjid from pg_depend where refclassid = 'pg_collation'::regclass)
    union select unnest(array['c', datlocprovider]), array[datcollate, datctype] from pg_database where datname = current_database())
select array(select distinct probin from pg_proc where oid >= ${FIRST_USER_OID} and probin <> '') as libraries,
  array(select format('%s/extension/%s.control', directory, extname) from pg_extension, shared
    union select format('%s/tsearch_data/%s.%s', directory, word[1], kind) from pg_ts_dict, shared, regexp_matches(dictinitoption, '''(\\w+)''', 'g') as word,
      unnest('{dict,affix,stop,syn,ths,rules}'::text[]) as kind where oid >= ${FIRST_USER_OID}) as files,
  array(select distinct unnest(locales) from collations where provider = 'c') as locales,
  array(select distinct provider::text from collations) as providers,
  array(select format('%s.%s', current_database(), oid::regclass) from pg_class where relpersistence = 'u' and relkind = 'r' order by 1 limit 100) as unlogged`;

/** One that is being dropped has the limit -2. */
const DATABASES =
  "select datname as name from pg_database where datallowconn and datconnlimit <> -2 order by 1";

export type Survey = Readonly<
  Record<"libraries" | "files" | "locales" | "providers" | "unlogged", readonly string[]>
>;

/** Asks in the database of this name. */
export type AskIn = (database: string) => Ask;

/** A database that cannot be asked is left out, because it may just have been dropped. */
export async function survey(askIn: AskIn): Promise<Survey> {
  const all: Survey[] = [];
  for (const { name } of await askIn("postgres")<{ name: string }>(DATABASES))
    all.push(...(await askIn(name)<Survey>(SURVEY).catch(() => [])));
  const joined = (key: keyof Survey): readonly string[] =>
    [...new Set(all.flatMap((one) => one[key]))].toSorted();
  return {
    libraries: joined("libraries"),
    files: joined("files"),
    locales: joined("locales"),
    providers: joined("providers"),
    unlogged: joined("unlogged"),
  };
}

export function unloggedText({ unlogged }: Survey): string | undefined {
  return unlogged.length === 0 ? undefined : `the rows of ${listed("the unlogged table", unlogged)}`;
}

/** `the slots a, b, c and others` */
export function listed(noun: string, names: readonly string[], most = 3): string {
  return `${noun}${names.length > 1 ? "s" : ""} ${names.slice(0, most).join(", ")}${names.length > most ? " and others" : ""}`;
}
