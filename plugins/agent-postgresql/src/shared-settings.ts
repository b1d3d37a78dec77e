// The settings of ALTER SYSTEM, which the primary publishes and each standby takes whole.
//
// A node's own values are in local.conf. ALTER SYSTEM would override them, so the primary's values of those names wait in a file of the agent.
import { join } from "node:path";
import { parsedJson } from "@systole/sdk";
import { alteredSettings, linesOf, settingsIn, writeAltered } from "./auto-conf.js";
import type { Settings } from "./contract.js";
import type { Installation, Paths } from "./installation.js";

export const localFile = ({ work }: Paths): string => join(work, "local.conf");
const withheldFile = ({ work }: Paths): string => join(work, "withheld.json");

export async function localSettings({ account, paths }: Installation): Promise<Settings> {
  return settingsIn((await account.textOf(localFile(paths))) ?? "");
}

export async function sharedSettings(here: Installation): Promise<Settings> {
  const [withheld, altered] = await Promise.all([
    jsonIn(here, withheldFile(here.paths)),
    alteredSettings(here),
  ]);
  return { ...(withheld as Settings | undefined), ...altered };
}

/** Resolves to whether the server must reload. */
export async function writeShared(here: Installation, settings: Settings): Promise<boolean> {
  const local = await localSettings(here);
  const { own = [], others = [] } = Object.groupBy(Object.entries(settings), ([name]) =>
    name in local ? "own" : "others",
  );
  const path = withheldFile(here.paths);
  if (own.length > 0 || (await here.account.exists(path)))
    await here.account.write(path, JSON.stringify(Object.fromEntries(own)));
  return writeAltered(here, Object.fromEntries(others));
}

/** For a standby, after a copy or an edit of local.conf. Resolves to whether it must reload. */
export async function keepLocalSettings(here: Installation): Promise<boolean> {
  return writeShared(here, await sharedSettings(here));
}

/** Systole 1.2 let a standby keep its own changes, and noted in the data directory what had come from the primary. They move to local.conf. */
export async function migrateOwnSettings(here: Installation, isStandby: boolean): Promise<void> {
  const { account, paths } = here;
  const [baseFile, changesFile] = [join(paths.data, "systole.settings"), join(paths.data, "systole.changes")];
  const base = (await jsonIn(here, baseFile)) as Settings | undefined;
  if (base === undefined) return;
  const ofPrimary = ((await jsonIn(here, changesFile)) ?? []) as readonly string[];
  const [key, text] = [
    "./postgresql.conf",
    (await account.textOf(join(paths.data, "postgresql.conf"))) ?? "",
  ];
  const hasOwnFile = key in base && !ofPrimary.includes(key);
  const before = { ...settingsIn(hasOwnFile ? (base[key] ?? "") : ""), ...base };
  const now = { ...settingsIn(hasOwnFile ? text : ""), ...(await alteredSettings(here)) };
  const own = Object.entries(now).filter(
    ([name, value]) => before[name] !== value && !ofPrimary.includes(name) && !name.startsWith("include"),
  );
  if (isStandby && own.length > 0)
    await account.write(
      localFile(paths),
      linesOf({ ...Object.fromEntries(own), ...(await localSettings(here)) }),
    );
  for (const path of [baseFile, changesFile]) await account.remove(path);
}

async function jsonIn({ account }: Installation, path: string): Promise<unknown> {
  return parsedJson((await account.textOf(path)) ?? "");
}
