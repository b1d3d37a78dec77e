// The agent's lines in pg_hba.conf and pg_ident.conf. They come first, and are the same on all nodes. If the account may not change one of these files,
// the server starts with a copy that has the lines, and the agent keeps the copy up to date.
import { dirname, join } from "node:path";
import { ifRefused, isForbidden } from "./account.js";
import type { Installation, Paths } from "./installation.js";
import { AGENT_ROLE, configured, REPLICATION_ROLE } from "./settings.js";

const LINES = {
  hba_file: [
    `local all ${AGENT_ROLE} peer map=${AGENT_ROLE}`,
    `hostssl replication,postgres ${REPLICATION_ROLE} all scram-sha-256`,
  ],
  ident_file: [`${AGENT_ROLE} root ${AGENT_ROLE}`],
} as const;
type Setting = keyof typeof LINES;
const SETTINGS = Object.keys(LINES) as readonly Setting[];

const [BEGIN, END] = ["# Systole needs these lines for replication.\n", "# End of Systole's lines.\n"];
const COPY_OF = "# Systole overwrites this copy. Edit ";
/** What comes before a relative name of another file. */
const RELATIVE = /(?:^[ \t]*include\w*[ \t]+|(?<![^\s,=])@)(?=[^\s/"]|"[^/])/gm;

const copyOf = ({ work }: Paths, setting: Setting): string => join(work, `${setting}.conf`);

/** For a server that is about to start. */
export async function prepareAccess(here: Installation, signal: AbortSignal): Promise<void> {
  const prepare = async (setting: Setting): Promise<void> => {
    const path = await configured(here, setting, signal);
    if (await edit(here, path, LINES[setting])) await here.account.remove(copyOf(here.paths, setting));
    else await writeCopy(here, setting, path);
  };
  await Promise.all(SETTINGS.map(prepare));
}

/** Those outside the directories of the configuration and the data. The account names them, so root may copy only its `own`. */
export async function accessFilesElsewhere(
  here: Installation,
  signal: AbortSignal,
): Promise<Record<"own" | "withheld", string[]>> {
  const [{ account, paths }, found] = [here, { own: [] as string[], withheld: [] as string[] }];
  for (const setting of SETTINGS) {
    const path = await configured(here, setting, signal).catch(() => undefined);
    if (path === undefined || [paths.config, paths.data].some((one) => path.startsWith(`${one}/`))) continue;
    found[(await account.stat(path))?.uid === (await account.uid()) ? "own" : "withheld"].push(path);
  }
  return found;
}

/** The settings that make a server read the copies. */
export async function accessSettings(here: Installation): Promise<readonly (readonly [string, string])[]> {
  return (await copiesOf(here)).map(([setting]) => [setting, copyOf(here.paths, setting)]);
}

/** Returns whether a copy has changed. */
export async function refreshCopies(here: Installation): Promise<boolean> {
  const copies = await copiesOf(here);
  return (await Promise.all(copies.map(([setting, path]) => writeCopy(here, setting, path)))).includes(true);
}

/** For a server that runs, after the operator's files were replaced. */
export async function restoreAccess(here: Installation, signal: AbortSignal): Promise<void> {
  const copied = new Map(await copiesOf(here));
  await refreshCopies(here);
  for (const setting of SETTINGS.filter((one) => !copied.has(one))) {
    const path = await configured(here, setting, signal);
    if (!(await edit(here, path, LINES[setting])))
      throw new Error(
        `${path} lacks Systole's lines, and the account ${here.paths.user} may not add them; restart the group, whose servers then use a copy of the file`,
      );
  }
}

/** Returns a sentence for each file that keeps the lines. */
export async function removeAccess(here: Installation, signal: AbortSignal): Promise<readonly string[]> {
  const sentences: string[] = [];
  for (const setting of SETTINGS) {
    const path = await configured(here, setting, signal);
    await here.account.remove(copyOf(here.paths, setting));
    if (!(await edit(here, path, [])) && (await here.account.textOf(path))?.includes(BEGIN))
      sentences.push(
        `Delete Systole's lines from ${path}, which the account ${here.paths.user} may not change.`,
      );
  }
  return sentences;
}

/** The settings that have a copy, each with the operator's file. */
async function copiesOf({ account, paths }: Installation): Promise<readonly (readonly [Setting, string])[]> {
  const texts = await Promise.all(SETTINGS.map((setting) => account.read(copyOf(paths, setting))));
  return SETTINGS.flatMap((setting, index) => {
    const path = texts[index]?.split("\n", 1)[0]?.slice(COPY_OF.length);
    return path === undefined ? [] : [[setting, path] as const];
  });
}

/** Returns false if the account may not do that. */
async function edit({ account }: Installation, path: string, lines: readonly string[]): Promise<boolean> {
  try {
    await account.edit(path, withLines((await account.read(path)) ?? "", lines));
    return true;
  } catch (error) {
    if (isForbidden(error)) return false;
    throw error;
  }
}

/** Like PostgreSQL, this does without a pg_ident.conf that it cannot read, but not without pg_hba.conf. */
async function writeCopy({ account, paths }: Installation, setting: Setting, path: string): Promise<boolean> {
  const read = account.bytes(path).then(String);
  const text = (await (setting === "hba_file" ? read : read.catch(ifRefused))) ?? "";
  const moved = text.replaceAll(RELATIVE, (before) => `${before}"${dirname(path)}/"`);
  return account.write(copyOf(paths, setting), `${COPY_OF}${path}\n${withLines(moved, LINES[setting])}`);
}

function withLines(text: string, lines: readonly string[]): string {
  const [from, to] = [text.indexOf(BEGIN), text.indexOf(END)];
  const rest = from >= 0 && to > from ? text.slice(0, from) + text.slice(to + END.length) : text;
  return lines.length === 0 ? rest : `${BEGIN}${lines.join("\n")}\n${END}${rest}`;
}
