// Holds the owner's configuration and databases against the contract, for `init`, `sync` and `doctor`. It reads the files as this process sees them,
// which in a trial of `sync` are not those of the running server.
import { resolve } from "node:path";
import { errorText } from "@systole/sdk";
import { ArchiveStore } from "./archive-store.js";
import { alteredSettings } from "./auto-conf.js";
import { type Settings, termsOf } from "./contract.js";
import { hasUnloggedTables, slotsOfOwner } from "./data-directory.js";
import type { Installation } from "./installation.js";
import { libraryPaths } from "./machine.js";
import { findPostmaster } from "./postmaster.js";
import type { Ask } from "./session.js";
import { allConfigured, configured } from "./settings.js";
import { FAILS_OVER, IS_OWN } from "./slots.js";
import { type AskIn, listed, survey, unloggedText } from "./survey.js";

/** This view reads the file anew. A rule that has an error and a type is only one that never matches. */
const ACCESS_ERRORS = `select format('%s, line %s: %s', current_setting('hba_file'), line_number, error) as text
  from pg_hba_file_rules where error is not null and type is null`;
const UNCONFIRMED = "(of|f|n|0|local|remote_write)";
/** The roles and databases whose commits do not wait until a standby has them on disk. */
const ASYNCHRONOUS = `select coalesce('the role ' || nullif(setrole, 0)::regrole, 'the database ' || datname, 'all roles')
  from pg_db_role_setting left join pg_database on oid = setdatabase, unnest(setconfig) as line where line ~* '^synchronous_commit=${UNCONFIRMED}'`;
const OUTSIDE_THE_PROMISE = `select
  array(select slot_name::text from pg_replication_slots as slot where not ${IS_OWN} and not temporary and ${FAILS_OVER} is not true order by 1) as slots,
  array(select format('the subscription %s', subname) from pg_subscription where subsynccommit ~* '^${UNCONFIRMED}'
    union ${ASYNCHRONOUS} order by 1) as unconfirmed`;

export interface CheckResult {
  /** Why no server would start or replicate with these files, as sentences. */
  readonly refusals: readonly string[];
  readonly warnings: readonly string[];
  /** The libraries and other files that they name, and that this machine has. */
  readonly files: readonly string[];
}

/** `ask`: of a server that runs with these files. */
export async function checkSettings(
  here: Installation,
  signal: AbortSignal,
  ask?: Ask,
): Promise<CheckResult> {
  const terms = termsOf("checked", await here.version(signal));
  const all = await allConfigured(here, ["ssl", ...terms.map(([name]) => name)], signal).catch(errorText);
  if (typeof all === "string") return { refusals: [all], warnings: [], files: [] };
  const altered = await alteredSettings(here);
  const [refusals, warnings, files]: [string[], string[], string[]] = [[], [], []];
  for (const [name, { refuses, warns, refers, why }] of terms) {
    const value = all[name] ?? "";
    if (refuses?.(value, all, altered)) refusals.push(`${name} is ${value}: ${why}`);
    if (warns?.(value, all, altered)) warnings.push(`${name} is ${value}: ${why}`);
    for (const [named, paths] of refers === undefined ? [] : await referredTo(here, name, refers, all)) {
      const found = await Promise.all(paths.map((path) => here.account.exists(path)));
      files.push(...paths.filter((_, index) => found[index]).slice(0, 1));
      if (paths.length > 0 && !found.includes(true))
        refusals.push(
          `${name} names ${named}, which ${refers === "file" ? "does not exist" : "is not installed"}`,
        );
    }
  }
  const postmaster = await findPostmaster(here);
  if (postmaster?.isOwn === true && String(postmaster.port) !== all["port"])
    refusals.push(
      "the port cannot change while the database runs; disable its group, edit the file, and enable it",
    );
  const errors = (await ask?.<{ text: string }>(ACCESS_ERRORS).catch(() => [])) ?? [];
  return { refusals: [...errors.map(({ text }) => text), ...refusals], warnings, files };
}

/** Each name in the value of a setting, with the paths at which it may be. */
async function referredTo(
  here: Installation,
  name: string,
  kind: "libraries" | "file",
  all: Settings,
): Promise<readonly (readonly [string, readonly string[]])[]> {
  const value = all[name] ?? "";
  const isReplaced = all["ssl"] !== "on" && /^ssl_(?:cert|key)/.test(name);
  const path = resolve(here.paths.data, value);
  // The first copy brings those among the data.
  const isToCome = path.startsWith(`${here.paths.data}/`) && (await findPostmaster(here))?.isOwn !== true;
  if (kind === "file") return value === "" || isReplaced || isToCome ? [] : [[value, [path]]];
  const libraries = [...value.matchAll(/"([^"]+)"|[^\s,"]+/g)].map(([bare, inQuotes = bare]) => inQuotes);
  return Promise.all(
    libraries.map(async (one) => [one, await libraryPaths(here, one, all["dynamic_library_path"])] as const),
  );
}

/** Whether the settings may let the server acknowledge a commit that no standby has. If the server does not answer, only its files tell. */
export async function commitsAlone(here: Installation, ask: Ask, signal: AbortSignal): Promise<boolean> {
  const level = await configured(here, "synchronous_commit", signal).catch(() => undefined);
  if (level !== "on" && level !== "remote_apply") return true;
  return (await ask(ASYNCHRONOUS).catch(() => [])).length > 0;
}

/** What a failover would not keep, as sentences. Without a server that answers, the files tell less. */
export async function checkDatabases(
  here: Installation,
  askIn: AskIn,
  signal: AbortSignal,
): Promise<readonly string[]> {
  const [found] = await askIn("postgres")<Record<"slots" | "unconfirmed", readonly string[]>>(
    OUTSIDE_THE_PROMISE,
  ).catch(() => []);
  const { slots = await slotsOfOwner(here), unconfirmed = [] } = found ?? {};
  const unlogged =
    (await hasUnloggedTables(here, signal)) &&
    ((found && unloggedText(await survey(askIn))) ?? "the rows of unlogged tables");
  const way = (await here.version(signal)) < 17 ? "from PostgreSQL 17 on, " : "";
  const store = await ArchiveStore.of(here, signal);
  return [
    unlogged && `a failover or switchover loses ${unlogged}; a restart keeps them`,
    slots.length > 0 &&
      `a failover or switchover leaves ${listed("the replication slot", slots)} behind; ${way}a logical slot with the option \`failover\` follows the primary`,
    unconfirmed.length > 0 &&
      `a failure can lose the last commits of ${unconfirmed.join(", ")}; set synchronous_commit to on there`,
    store.mode !== "off" &&
      store.reader === "" &&
      "restore_command is not set, so a new primary cannot see which timelines and segments the archive has",
  ].filter((remark) => remark !== false);
}
