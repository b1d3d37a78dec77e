// Examines a database that the agent does not run yet, and so has no role in.
import { join } from "node:path";
import { errorText } from "@systole/sdk";
import { checkSettings } from "./checks.js";
import { isUnder } from "./contract.js";
import type { Installation } from "./installation.js";
import type { Postmaster } from "./postmaster.js";
import { insideText } from "./room.js";
import type { Ask } from "./session.js";
import { allConfigured } from "./settings.js";
import type { AskIn } from "./survey.js";

/** Asks as the server's account, which most pg_hba.conf admit. */
export function asOwner(here: Installation, postmaster: Postmaster | undefined, signal: AbortSignal): AskIn {
  return (database) => async (text) => {
    if (postmaster === undefined) throw new Error("PostgreSQL does not run");
    const name = `dbname='${database.replaceAll(/['\\]/g, "\\$&")}' client_encoding=UTF8 options=-csearch_path=pg_catalog`;
    const place = ["-h", postmaster.socketDirectory, "-p", String(postmaster.port), "-d", name];
    return JSON.parse(
      await here.program(
        ["psql", "-XAtqw", ...place, "-c", `select coalesce(json_agg(rows), '[]') from (${text}) as rows`],
        signal,
      ),
    );
  };
}

/** Why the agent could not run it as it runs now. Changes nothing. */
export async function whyNotTaken(
  here: Installation,
  postmaster: Postmaster | undefined,
  ask: Ask,
  signal: AbortSignal,
): Promise<string | undefined> {
  const { programs, config, data } = here.paths;
  if (!(await here.account.exists(join(programs, "pg_waldump"))))
    return `there is no pg_waldump in ${programs}; install it, on some systems with postgresql-contrib`;
  for (const name of await here.account.namesIn(join(data, "pg_tblspc"))) {
    const path = await here.account.readlink(join(data, "pg_tblspc", name));
    if (path?.startsWith(`${data}/`)) return insideText(path);
  }
  const [refusal] = (await checkSettings(here, signal, ask)).refusals;
  if (refusal !== undefined || postmaster === undefined) return refusal;
  const given = await ask<{ name: string; setting: string }>(
    "select name, setting from pg_settings where source = 'command line'",
  ).catch(errorText);
  if (typeof given === "string" && /database "postgres" (?:does not exist|is not currently)/.test(given))
    return "Systole needs the database postgres; run `createdb postgres`, or permit connections to it";
  const options = [
    { name: "port", setting: String(postmaster.port) },
    ...(typeof given === "string" ? [] : given),
  ].filter(({ name }) => !isUnder("server", name) && !name.includes("."));
  const written = await allConfigured(
    here,
    options.map(({ name }) => name),
    signal,
  );
  const other = options.find(({ name, setting }) => written[name] !== setting);
  return (
    other &&
    `PostgreSQL runs with ${other.name} ${other.setting}, which is not that of its configuration; write all its settings into ${join(config, "postgresql.conf")}`
  );
}
