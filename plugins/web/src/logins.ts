// The login that `systole web enable` makes or changes.
import { randomBytes } from "node:crypto";
import { resolve } from "node:path";
import { text } from "node:stream/consumers";
import { compare, hash, truncates } from "bcryptjs";
import { askSecret, hasTerminal, type Machine } from "@systole/daemon/internal/host";
import { readNamedFile } from "./ui-unit.js";
import type { NewFiles } from "./secret-files.js";
import { USER_ADVICE, USER_NAME, type WebYaml } from "./settings.js";

const FIRST_USER = "admin";
const BCRYPT_COST = 10;
const LEAST_CHARACTERS = 8;

export interface LoginOptions {
  readonly user?: string;
  readonly actions?: boolean;
  readonly newPassword?: boolean;
  /** `-`: the terminal, or standard input. */
  readonly passwordFile?: string;
}

export interface Login {
  readonly user: string;
  /** Only one that was generated now. */
  readonly password?: string;
  /** All users, with this one. */
  readonly users: WebYaml["users"];
}

export async function loginFor(
  machine: Machine,
  options: LoginOptions,
  users: WebYaml["users"],
  haDirectory: string,
  files: NewFiles,
): Promise<Login> {
  const { user = Object.keys(users)[0] ?? FIRST_USER, passwordFile } = options;
  if (!USER_NAME.test(user)) throw new Error(`--user ${user}: ${USER_ADVICE}`);
  const before = Object.hasOwn(users, user) ? users[user] : undefined;
  const actions = options.actions ?? before?.actions;
  const withFile = (file: string): Login => ({
    user,
    users: { ...users, [user]: { file, ...(actions === true && { actions }) } },
  });
  const given = passwordFile === undefined ? undefined : await readPassword(machine, passwordFile, user);
  if (before !== undefined && options.newPassword !== true) {
    const stored = await readNamedFile(machine.files, resolve(haDirectory, before.file)).catch(() => "");
    if (given === undefined || (await compare(given, stored.trim()))) return withFile(before.file);
  }
  const password = given ?? randomBytes(12).toString("hex");
  const login = withFile(files.add("hash", `${await hash(password, BCRYPT_COST)}\n`));
  return given === undefined ? { ...login, password } : login;
}

async function readPassword(machine: Machine, file: string, user: string): Promise<string> {
  const typed = (): Promise<string | undefined> =>
    hasTerminal(machine) ? askSecret(`Password of ${user}`) : text(machine.process.input());
  const password = (await (file === "-" ? typed() : readNamedFile(machine.files, file)))?.replace(
    /\r?\n$/,
    "",
  );
  if (password === undefined) throw new Error("cancelled; nothing was changed");
  if (password.length < LEAST_CHARACTERS || truncates(password) || password.includes("\n"))
    throw new Error(`write the password as one line of ${LEAST_CHARACTERS} characters to 72 bytes`);
  return password;
}
