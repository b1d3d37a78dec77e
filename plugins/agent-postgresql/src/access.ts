// The agent's lines in pg_hba.conf and pg_ident.conf. They come first, and are the same on all nodes. If the account may not change one of these files,
// the server starts with a copy that has the lines, and the agent keeps the copy up to date.
//
// The lines list the nodes. `sync` copies the operator's files from the primary, and takes an edit elsewhere for a conflict. So only `keepAccess` changes
// lines that are there already, and a standby calls it only when the primary's files do not come.
import { dirname, join } from "node:path";
import { ifRefused, isForbidden } from "./account.js";
import type { Installation, Paths } from "./installation.js";
import { AGENT_ROLE, configured, REPLICATION_ROLE } from "./settings.js";

const SETTINGS = ["hba_file", "ident_file"] as const;
type Setting = (typeof SETTINGS)[number];

const admitting = (clients: string): string =>
  `hostssl replication,postgres ${REPLICATION_ROLE} ${clients} scram-sha-256`;
/** No rule of the operator may admit the roles. `all` does not include `replication`. */
const REJECT = `host all,replication ${AGENT_ROLE},${REPLICATION_ROLE} all reject`;

const [BEGIN, END] = ["# Systole needs these lines for replication.\n", "# End of Systole's lines.\n"];
const COPY_OF = "# Systole overwrites this copy. Edit ";
/** What comes before a relative name of another file. */
const RELATIVE = /(?:^[ \t]*include\w*[ \t]+|(?<![^\s,=])@)(?=[^\s/"]|"[^/])/gm;

const copyOf = ({ work }: Paths, setting: Setting): string => join(work, `${setting}.conf`);

/** For a server that is about to start. */
export async function prepareAccess(here: Installation, signal: AbortSignal): Promise<void> {
  const prepare = async (setting: Setting): Promise<void> => {
    const path = await configured(here, setting, signal);
    // The list of nodes may change while the server runs.
    const isReadOnly =
      setting === "hba_file" && (await here.account.exists(path)) && !(await here.account.mayWrite(path));
    if (!isReadOnly && (await edit(here, path, (text) => presentLines(here, setting, text))))
      await here.account.remove(copyOf(here.paths, setting));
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
export function restoreAccess(here: Installation, signal: AbortSignal): Promise<void> {
  return putLines(here, presentLines, signal);
}

/** Makes the lines of a server that runs list the present nodes. */
export function keepAccess(here: Installation, signal: AbortSignal): Promise<void> {
  return putLines(here, wantedLines, signal);
}

/** Whether this pg_hba.conf begins with the lines for the present nodes. */
export async function isAccessKept(here: Installation, path: string): Promise<boolean> {
  if (path === copyOf(here.paths, "hba_file")) return true;
  const text = (await here.account.read(path)) ?? "";
  return text === withLines(text, wantedLines(here, "hba_file", text));
}

async function putLines(
  here: Installation,
  linesFor: typeof wantedLines,
  signal: AbortSignal,
): Promise<void> {
  const copied = new Map(await copiesOf(here));
  await refreshCopies(here);
  for (const setting of SETTINGS.filter((one) => !copied.has(one))) {
    const path = await configured(here, setting, signal);
    if (!(await edit(here, path, (text) => linesFor(here, setting, text))))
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
    if (!(await edit(here, path, () => [])) && (await here.account.textOf(path))?.includes(BEGIN))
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
async function edit(
  { account }: Installation,
  path: string,
  linesFor: (text: string) => readonly string[],
): Promise<boolean> {
  try {
    const text = (await account.read(path)) ?? "";
    await account.edit(path, withLines(text, linesFor(text)));
    return true;
  } catch (error) {
    if (isForbidden(error)) return false;
    throw error;
  }
}

/** Like PostgreSQL, this does without a pg_ident.conf that it cannot read, but not without pg_hba.conf. */
async function writeCopy(here: Installation, setting: Setting, path: string): Promise<boolean> {
  const { account, paths } = here;
  const read = account.bytes(path).then(String);
  const text = (await (setting === "hba_file" ? read : read.catch(ifRefused))) ?? "";
  const moved = text.replaceAll(RELATIVE, (before) => `${before}"${dirname(path)}/"`);
  const lines = wantedLines(here, setting, (await account.read(copyOf(paths, setting))) ?? "");
  return account.write(copyOf(paths, setting), `${COPY_OF}${path}\n${withLines(moved, lines)}`);
}

/** `text`: of the file as it is. A 1.2 node insists on its own line, and all nodes must have the same. */
function wantedLines({ network }: Installation, setting: Setting, text: string): readonly string[] {
  if (setting === "ident_file") return [`${AGENT_ROLE} root ${AGENT_ROLE}`];
  const [{ known }, present] = [network, linesIn(text)];
  if (known === undefined && present !== undefined) return present;
  const isEarlier = known?.hasEarlierRelease ?? present?.includes(admitting("all")) === true;
  const ofNodes = network.ofNodes().map((one) => admitting(`${one}/${one.includes(":") ? 128 : 32}`));
  return [
    `local all ${AGENT_ROLE} peer map=${AGENT_ROLE}`,
    ...(isEarlier ? [admitting("all")] : [...ofNodes, REJECT]),
  ];
}

/** The agent could not reach a server whose first line was damaged. */
function presentLines(here: Installation, setting: Setting, text: string): readonly string[] {
  const [wanted, present] = [wantedLines(here, setting, text), linesIn(text)];
  return present !== undefined && present[0] === wanted[0] ? present : wanted;
}

function linesIn(text: string): readonly string[] | undefined {
  const [from, to] = [text.indexOf(BEGIN), text.indexOf(END)];
  return from >= 0 && to > from ? text.slice(from + BEGIN.length, to - 1).split("\n") : undefined;
}

function withLines(text: string, lines: readonly string[]): string {
  const [from, to] = [text.indexOf(BEGIN), text.indexOf(END)];
  const rest = from >= 0 && to > from ? text.slice(0, from) + text.slice(to + END.length) : text;
  return lines.length === 0 ? rest : `${BEGIN}${lines.join("\n")}\n${END}${rest}`;
}
