// Mistakes in the configuration files with which a running server goes on, but the next one would not start.
import { errorText } from "@systole/sdk";
import { isStandby } from "./data-directory.js";
import { findPostmaster, loadCopies } from "./postmaster.js";
import type { Server } from "./server.js";

/** These views read the files anew. A rule that has an error and a type is only one that never matches. */
const OBSTACLES = `with written as (select distinct on (lower(name)) lower(name) as name, setting from pg_file_settings order by lower(name), seqno desc),
  libraries as (select replace(btrim(library, ' "'), '$libdir/', '') as library from written, string_to_table(setting, ',') as library
    where name = 'shared_preload_libraries' and not exists (select from written where name = 'dynamic_library_path'))
select format('%s, line %s: %s', current_setting('hba_file'), line_number, error) as text from pg_hba_file_rules where error is not null and type is null
union all
select format('%s names %s, which does not exist', name, setting) from written
  where name in ('ssl_cert_file', 'ssl_key_file', 'ssl_ca_file') and setting <> '' and pg_stat_file(setting, true) is null
union all
select 'the port cannot change while the database runs; disable its group, edit the file, and enable it' from written
  where name = 'port' and setting <> current_setting('port')
union all
select format('shared_preload_libraries names %s, which is not installed', library) from libraries, pg_config
  where name = 'PKGLIBDIR' and library !~ '^$|/' and pg_stat_file(format('%s/%s.so', setting, regexp_replace(library, '\\.so$', '')), true) is null`;

/** Undefined: there is none, or no server that could tell. */
export async function startObstacle(server: Server, signal: AbortSignal): Promise<string | undefined> {
  const postmaster = await findPostmaster(server.here);
  if (postmaster?.isOwn !== true || !postmaster.isOpen) return undefined;
  // A standby is asked about files that are not in place yet, and which its server must not get.
  const unread = (await isStandby(server.here))
    ? undefined
    : await loadCopies(server.here, postmaster).catch(errorText);
  if (unread !== undefined) return unread;
  const rows = await server.rows<{ text: string }>(OBSTACLES, signal).catch(() => []);
  return rows[0]?.text;
}
