// postgresql.auto.conf has the owner's lines of ALTER SYSTEM, and after them the role of the server, which there also binds one that is started by hand.
import { join } from "node:path";
import { isDeepStrictEqual } from "node:util";
import { type Confirmers, Mutex } from "@systole/sdk";
import { isUnder, type Settings } from "./contract.js";
import type { Installation, Paths } from "./installation.js";

/** After so long a silent peer's connection is closed. */
export const SILENCE = "10s";
const NO_STANDBY = 'ANY 1 ("no standby follows")';
/** No standby has this name, so a server that is promoted by hand acknowledges nothing. */
export const NOBODY = standbyNames({ nodes: ["systole has not promoted this replica"], count: 1 });

// The owner may have set these too. A line is the agent's only with the value that stands here.
const STANDBY = { restore_command: "", recovery_min_apply_delay: "0" };
const ATTACHED = { wal_retrieve_retry_interval: "500ms", wal_receiver_timeout: SILENCE };
/** The server logs each attempt, and a reload or a promotion ends the pause. No query may delay a failover. */
const DETACHED = {
  wal_retrieve_retry_interval: "1min",
  max_standby_streaming_delay: "0",
  max_standby_archive_delay: "0",
};
const FEEDBACK = { hot_standby_feedback: "YES" };

const LINE = /^[ \t]*([\w.]+)[ \t]*=?[ \t]*(?:'((?:[^'\\\n]|\\.|'')*)'|([^\s#]*)).*\n?/gm;
/** Then the file is written regardless: a role must not wait for an endless series of ALTER SYSTEM. */
const MOST_ATTEMPTS = 100;
const edits = new Mutex();

export const autoFile = ({ data }: Paths): string => join(data, "postgresql.auto.conf");

/** `connection`: empty for a standby without a source. `slot`: its slot on the primary, if it synchronizes failover slots. */
export function standbyRole(connection: string, slot = ""): Settings {
  return {
    synchronous_standby_names: NOBODY,
    ...STANDBY,
    primary_slot_name: slot,
    primary_conninfo: connection,
    ...(connection === "" ? DETACHED : ATTACHED),
    ...(slot !== "" && { sync_replication_slots: "on", ...FEEDBACK }),
  };
}

export function standbyNames({ nodes, count }: Confirmers): string {
  if (count > 0 && nodes.length === 0) return NO_STANDBY;
  return count === 0 ? "" : `ANY ${count} (${nodes.map((node) => `"${node}"`).join(", ")})`;
}

/** Undefined: somebody else has written this. */
export function confirmersIn(names: string): Confirmers | undefined {
  if (names === NO_STANDBY) return { nodes: [], count: 1 };
  const confirmers = {
    nodes: [...names.matchAll(/"([^"]+)"/g)].map(([, node = ""]) => node),
    count: Number(/^ANY (\d+)/.exec(names)?.[1] ?? 0),
  };
  return standbyNames(confirmers) === names ? confirmers : undefined;
}

/** Returns whether the file has changed. Calls take effect in their order. */
export function writeRole(here: Installation, role: Settings): Promise<boolean> {
  return edit(here, (text) => {
    const entries = [...text.matchAll(LINE)].map(entryOf);
    const inForce = new Map(entries);
    // ALTER SYSTEM changes the order of the lines, which is no reason to write.
    const isSo =
      Object.entries(role).every(([name, value]) => inForce.get(name) === value) &&
      entries.every(([name, value]) => role[name] === value || !isOfRole(name, value));
    return isSo ? text : without(text, isOfRole) + linesOf(role);
  });
}

/** The owner's settings. */
export async function alteredSettings({ account, paths }: Installation): Promise<Settings> {
  return settingsIn((await account.read(autoFile(paths))) ?? "");
}

/** Of any configuration file, without the role. */
export function settingsIn(text: string): Settings {
  const lines = [...text.matchAll(LINE)].map(entryOf);
  return Object.fromEntries(lines.filter(([name, value]) => !isOfRole(name, value)));
}

/** Replaces the owner's settings. Returns whether the file has changed. */
export function writeAltered(here: Installation, settings: Settings): Promise<boolean> {
  return edit(here, (text) =>
    isDeepStrictEqual(settingsIn(text), settings)
      ? text
      : without(text, (name, value) => !isOfRole(name, value)).replace(
          /^(?:#.*\n)*/,
          (head) => head + linesOf(settings),
        ),
  );
}

export function linesOf(settings: Settings): string {
  return Object.entries(settings)
    .map(([name, value]) => `${name} = ${quoted(value)}\n`)
    .join("");
}

export function quoted(value: string): string {
  return `'${value.replaceAll(/['\\]/g, "$&$&")}'`;
}

/** The target of a restore has served its purpose. */
function isOfRole(name: string, value: string): boolean {
  if (isUnder("role", name) || name.startsWith("recovery_target")) return true;
  return [STANDBY, ATTACHED, DETACHED, FEEDBACK].some((own: Settings) => own[name] === value);
}

function entryOf([, name = "", inQuotes, bare = ""]: readonly (string | undefined)[]): readonly [
  string,
  string,
] {
  return [name.toLowerCase(), inQuotes?.replaceAll(/['\\](['\\])/g, "$1") ?? bare];
}

function without(text: string, isMeant: (name: string, value: string) => boolean): string {
  return text
    .replaceAll(LINE, (line: string, ...parts: string[]) =>
      isMeant(...entryOf([line, ...parts])) ? "" : line,
    )
    .replace(/(?<=[^\n])$/, "\n");
}

/** The server's lock on the file is out of reach, so an edit begins anew if ALTER SYSTEM has come in between. */
function edit({ account, paths }: Installation, change: (text: string) => string): Promise<boolean> {
  const path = autoFile(paths);
  return edits.run(async () => {
    for (let attempt = 1; ; attempt += 1) {
      const former = (await account.read(path)) ?? "";
      const text = change(former);
      if (text === former) return attempt > 1;
      if (attempt === MOST_ATTEMPTS) return account.write(path, text);
      if (await account.replace(path, former, text)) return true;
    }
  }, path);
}
