// The only way to the files, programs and processes of the account that runs a server. Whatever that account owns or can name is touched by a process
// that has become the account. The linter keeps the other files of the agent from the file system and from other processes.
//
// Root itself does only this, all of it here, apart from the network (see network.ts):
// - It reads /proc, asks for the account's numbers, calls systemctl and nft, and writes a drop-in for systemd.
// - It makes an empty directory that the parameters name, in a directory of root.
// - It reads the password, from a file that the account cannot replace or has opened.
// - It connects to a socket that the account has opened and owns, because pg_ident.conf admits the agent as root.
import { constants, existsSync, readFileSync, readlinkSync, type Stats, type StatsFs } from "node:fs";
import { chmod, lchown, mkdir, open, readlink, rm, stat, writeFile } from "node:fs/promises";
import { basename, dirname, join, relative } from "node:path";
import {
  endingOf,
  Mutex,
  type Processes,
  type ProcessRequest,
  type ProcessResult,
  quotedWords,
  readSecret,
  timeLimit,
} from "@systole/sdk";
import { LOCAL_SECRETS, writersOf } from "@systole/sdk/node";
import { AccountProcess, FileError } from "./account-process.js";

/** For programs that only read a file or ask a question. */
const PROGRAM_MS = 60_000;
/** @limit Databases: Size of a configuration file or catalog that the agent reads. A larger one is an error. */
const MAX_FILE_BYTES = 64 * 1024 * 1024;
/** Names a file without opening it. */
const O_PATH = 0o10000000;
/** The exit code of getent for an unknown name. */
const NOT_FOUND = 2;
/** The units that postgresql.service starts. */
const WANTED = "/run/systemd/generator/postgresql.service.wants";

/** The kernel should end a backend rather than the postmaster when memory runs out. Only root can ask for that. */
const PROTECT = 'echo -900 2>/dev/null >/proc/self/oom_score_adj; exec "$@"';
const AT_HOME = 'export HOME="$1"; shift; exec "$@"';

/** There is no `env`, because root's programs would get it. A script of the account can read variables from its `input`. */
export interface RunOptions extends Partial<
  Pick<ProcessRequest, "input" | "timeoutMs" | "scope" | "insteadOf">
> {
  /** From the kernel, when memory runs out. */
  readonly isProtected?: boolean;
}

type FileInfo = Pick<Stats, "uid" | "mode" | "dev" | "ino" | "mtimeMs" | "birthtimeMs">;

/** For `catch`: a missing file gives undefined. */
export function ifMissing(error: unknown): undefined {
  if (error instanceof FileError && ["ENOENT", "ENOTDIR"].includes(error.code)) return undefined;
  throw error;
}

/** For `catch`: whatever the system answers gives undefined. */
export function ifRefused(error: unknown): undefined {
  if (error instanceof FileError) return undefined;
  throw error;
}

export function isForbidden(error: unknown): error is FileError {
  return error instanceof FileError && ["EACCES", "EPERM", "EROFS"].includes(error.code);
}

/** By the entry of the account in /etc/passwd. All its databases share one. */
const children = new Map<string, AccountProcess>();
/** Writes of one path share `PATH.new`. */
const writes = new Mutex();

/** Without such an account, all its files are missing. */
export class Account {
  private found: AccountProcess | undefined;

  constructor(
    readonly user: string,
    private readonly home: string,
    private readonly processes: Processes,
  ) {}

  async uid(): Promise<number> {
    return (await this.child()).identity.uid;
  }

  /** Returns the output, and rejects if the program fails. Its messages are in English. */
  async run(command: readonly string[], signal: AbortSignal, options: RunOptions = {}): Promise<string> {
    const { uid, gid } = (await this.child()).identity;
    const { isProtected = false, ...request } = options;
    const words = [
      ...(isProtected ? ["sh", "-c", PROTECT, "sh"] : []),
      ...(process.getuid?.() === uid
        ? []
        : ["setpriv", `--reuid=${uid}`, `--regid=${gid}`, "--init-groups", "--"]),
    ].concat("sh", "-c", AT_HOME, "sh", this.home, command);
    return outputOf(basename(command[0] ?? ""), await asRoot(this.processes, words, signal, request));
  }

  async systemctl(args: readonly string[], signal: AbortSignal, timeoutMs = PROGRAM_MS): Promise<string> {
    return outputOf("systemctl", await asRoot(this.processes, ["systemctl", ...args], signal, { timeoutMs }));
  }

  /** As root: makes a drop-in that lasts until the next boot, or removes it. */
  async dropIn(name: string, text: string | undefined, signal: AbortSignal): Promise<void> {
    const path = `/run/systemd/system/${name}`;
    if (existsSync(path) === (text !== undefined)) return;
    await mkdir(dirname(path), { recursive: true });
    await (text === undefined ? rm(path) : writeFile(path, text));
    await this.systemctl(["daemon-reload"], signal);
  }

  /** As root. Never rejects. */
  async nft(rules: string, signal: AbortSignal): Promise<void> {
    const options = { input: `${rules}\n`, timeoutMs: 2000 };
    await asRoot(this.processes, ["nft", "-f", "-"], signal, options).catch(() => undefined);
  }

  /** A negative number names a group of processes. It is no error if they have ended. */
  async kill(pid: number, signal: NodeJS.Signals): Promise<void> {
    await this.call("kill", pid, signal).catch(ifRefused);
  }

  /** At most `bytes` from the beginning or the end of a file. */
  async part(path: string, bytes: number, from: "start" | "end"): Promise<Buffer> {
    return Buffer.from(await this.call<Uint8Array>("read", path, bytes, from === "end"));
  }

  async bytes(path: string): Promise<Buffer> {
    const bytes = await this.part(path, MAX_FILE_BYTES + 1, "start");
    if (bytes.length <= MAX_FILE_BYTES) return bytes;
    throw new FileError("EFBIG", `${path} is larger than ${MAX_FILE_BYTES / 2 ** 20} MiB; shorten it`);
  }

  /** Undefined: there is no such file. */
  read(path: string): Promise<string | undefined> {
    return this.bytes(path).then(String, ifMissing);
  }

  /** Undefined: the file cannot be read. */
  textOf(path: string): Promise<string | undefined> {
    return this.bytes(path).then(String, ifRefused);
  }

  /** The last `bytes` of a file. Empty: it cannot be read. */
  async endOf(path: string, bytes: number): Promise<string> {
    return (await this.part(path, bytes, "end").then(String, ifRefused)) ?? "";
  }

  /** For the agent's own files. Leaves one alone that has this text, so that a full disk does not matter. Returns whether it has changed. */
  write(path: string, text: string): Promise<boolean> {
    return writes.run(async () => {
      if ((await this.textOf(path)) === text) return false;
      await this.call("replace", path, text, 0o600);
      return true;
    }, path);
  }

  /** For a file that the server writes too. Returns false, and changes nothing, if it does not have the `former` text any more. */
  replace(path: string, former: string, text: string): Promise<boolean> {
    return writes.run(() => this.call<boolean>("replace", path, text, 0o600, former), path);
  }

  /** For the operator's files, which keep their owner, their mode and the links to them. */
  edit(path: string, text: string): Promise<void> {
    return writes.run(async () => {
      if (((await this.read(path)) ?? "") === text) return;
      const real = (await this.realpath(path)) ?? path;
      const [info, uid] = [await this.stat(real), await this.uid()];
      if (info !== undefined && (info.uid !== uid || !(await this.mayWrite(dirname(real)))))
        await this.call("overwrite", real, text);
      else await this.call("replace", real, text, (info?.mode ?? 0o640) & 0o777);
    }, path);
  }

  /** Undefined: the path leads to nothing that the account can reach. The same holds for the next two. */
  stat(path: string): Promise<FileInfo | undefined> {
    return this.call<FileInfo>("stat", path).catch(ifRefused);
  }

  realpath(path: string): Promise<string | undefined> {
    return this.call<string>("realpath", path).catch(ifRefused);
  }

  readlink(path: string): Promise<string | undefined> {
    return this.call<string>("readlink", path).catch(ifRefused);
  }

  async exists(path: string): Promise<boolean> {
    return (await this.stat(path)) !== undefined;
  }

  async mayWrite(path: string): Promise<boolean> {
    return (await this.call("access", path, constants.W_OK).then(() => true, ifRefused)) ?? false;
  }

  readdir(path: string): Promise<readonly string[]> {
    return this.call("readdir", path);
  }

  /** Empty: the directory cannot be read. */
  async namesIn(path: string): Promise<readonly string[]> {
    return (await this.readdir(path).catch(ifRefused)) ?? [];
  }

  statfs(path: string): Promise<Pick<StatsFs, "bavail" | "blocks" | "bsize">> {
    return this.call("statfs", path);
  }

  /** Sets the time of the last change, and waits until the disk has it. */
  touch(path: string): Promise<void> {
    return this.call("touch", path);
  }

  rename(from: string, to: string): Promise<void> {
    return this.call("rename", from, to);
  }

  /** It is no error if the file is missing. */
  remove(path: string): Promise<void> {
    return this.call<void>("unlink", path).catch(ifMissing);
  }

  async mkdir(path: string, mode = 0o700): Promise<void> {
    await this.call("mkdir", path, { recursive: true, mode });
  }

  /** Only for a path from root's configuration, because root makes the directory where the account cannot. An existing one stays as it is. */
  async provideDirectory(path: string, mode: number): Promise<void> {
    const { uid, gid } = (await this.child()).identity;
    try {
      await this.mkdir(dirname(path), 0o755);
      await this.mkdir(path, mode);
    } catch (error) {
      const make = async (directory: string, names: readonly string[]): Promise<void> => {
        let made = directory;
        // Each fails if the name exists, so none leads through a link.
        for (const name of names) await mkdir((made = join(made, name))).then(() => chmod(made, 0o755));
        await chmod(made, mode);
        await lchown(made, uid, gid);
      };
      if (!isForbidden(error)) throw error;
      if (!(await writes.run(() => inDirectoryOfRoot(path, make).catch(() => this.exists(path)), path)))
        throw new Error(
          `the account ${this.user} may not make ${path}; make it with \`install -d -m ${mode.toString(8)} -o ${this.user}\``,
          { cause: error },
        );
    }
  }

  /** The account learns the secret. So if it can choose the file, it must be able to read it. */
  async secret(path: string): Promise<string> {
    const [own, groups] = [await this.uid(), await this.call<readonly number[]>("groups")];
    const canChoose = (await writersOf(path)).some(({ uid, gid }) =>
      uid === undefined ? gid === undefined || groups.includes(gid) : uid === own,
    );
    const read: typeof LOCAL_SECRETS.read = () =>
      this.holding(path, constants.O_RDONLY | constants.O_NONBLOCK, async (held) => {
        if ((await stat(held)).isFile()) return LOCAL_SECRETS.read(held);
        throw new Error("it is not a regular file");
      });
    return readSecret({ file: path }, canChoose ? { ...LOCAL_SECRETS, read } : LOCAL_SECRETS);
  }

  /** Calls `connect` with a name for the socket that the account cannot redirect. */
  withSocket(path: string, connect: (held: string) => Promise<unknown>): Promise<unknown> {
    return this.holding(path, O_PATH, async (held) => {
      if ((await stat(held)).uid === (await this.uid())) return connect(held);
      throw new Error(`${path} is not a socket of the account ${this.user}`);
    });
  }

  private async holding<Result>(
    path: string,
    flags: number,
    use: (held: string) => Promise<Result>,
  ): Promise<Result> {
    const held = await this.call<string>("hold", path, flags);
    return use(held).finally(() => this.call("letGo", held));
  }

  private async call<Value>(name: string, ...args: readonly unknown[]): Promise<Value> {
    return (await this.child()).call<Value>(name, ...args).catch((error: unknown) => {
      if (!isForbidden(error) || error.code === "EROFS") throw error;
      const [verb, path] = [["read", "hold", "readdir"].includes(name) ? "read" : "change", String(args[0])];
      throw new FileError(
        error.code,
        `the account ${this.user} may not ${verb} ${path}; correct the owner or the mode of that path or of its directory`,
      );
    });
  }

  private async child(): Promise<AccountProcess> {
    if (this.found !== undefined) return this.found;
    const result = await asRoot(this.processes, ["getent", "passwd", "--", this.user], timeLimit(PROGRAM_MS));
    if (result.exitCode === NOT_FOUND)
      throw new FileError("ENOENT", `there is no account ${this.user}; install PostgreSQL`);
    const entry = outputOf("getent", result);
    const [user = "", , uid, gid] = entry.split(":");
    this.found = children.get(entry) ?? new AccountProcess({ user, uid: Number(uid), gid: Number(gid) });
    children.set(entry, this.found);
    return this.found;
  }
}

/**
 * Calls `use` with the nearest directory above `path` that exists, which it has opened, and with the names from there to `path`. Returns false instead
 * unless only root can write to that directory, and no link of another account has led to it.
 */
async function inDirectoryOfRoot(
  path: string,
  use: (directory: string, names: readonly string[]) => Promise<void>,
): Promise<boolean> {
  let above = dirname(path);
  while (!existsSync(above)) above = dirname(above);
  const directory = await open(above, O_PATH | constants.O_DIRECTORY);
  try {
    const [pinned, { uid, mode }] = [`/proc/self/fd/${directory.fd}`, await directory.stat()];
    const isDirect = (await readlink(pinned)) === above && uid === 0 && (mode & 0o022) === 0;
    if (!isDirect && (await writersOf(above)).length > 0) return false;
    await use(pinned, relative(above, path).split("/"));
    return true;
  } finally {
    await directory.close();
  }
}

function asRoot(
  processes: Processes,
  [command = "", ...args]: readonly string[],
  signal: AbortSignal,
  options: Omit<RunOptions, "isProtected"> = {},
): Promise<ProcessResult> {
  const limits = { timeoutMs: PROGRAM_MS, maxOutputBytes: MAX_FILE_BYTES };
  return processes.run({ command, args, cwd: "/", ...limits, ...options }, signal);
}

function outputOf(name: string, result: ProcessResult): string {
  // Its middle has been replaced by a note.
  if (Buffer.byteLength(result.stdout) > MAX_FILE_BYTES)
    throw new Error(`the answer of ${name} is larger than ${MAX_FILE_BYTES / 2 ** 20} MiB`);
  if (result.exitCode === 0) return result.stdout.trim();
  throw new Error(
    `${name} ${result.timedOut ? "has not ended in time" : endingOf(result)}${quotedWords(result)}`,
  );
}

export function isRoot(): boolean {
  return process.getuid?.() === 0;
}

export async function nameOfUser(uid: number, processes: Processes, signal: AbortSignal): Promise<string> {
  return (await asRoot(processes, ["id", "-nu", String(uid)], signal)).stdout.trim();
}

/** Whether systemd starts this unit of Debian at the boot. */
export function isWanted(unit: string): boolean {
  return existsSync(join(WANTED, basename(unit)));
}

/** What the kernel says about a process. Empty: the process has ended. */
export function ofProcess(pid: number, name: "cgroup" | "maps" | "cwd" | "exe" | "stat" | "status"): string {
  const path = `/proc/${pid}/${name}`;
  try {
    return name === "cwd" || name === "exe" ? readlinkSync(path) : readFileSync(path, "utf8");
  } catch {
    return "";
  }
}

/** NaN: the process has ended. */
export function userOf(pid: number): number {
  return Number(/^Uid:\s+(\d+)/m.exec(ofProcess(pid, "status"))?.[1]);
}
