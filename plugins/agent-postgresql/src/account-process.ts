// A child process that has become an account, and does its file work and sends its signals. The kernel thus allows only what the account may do itself.
import { type ChildProcess, spawn } from "node:child_process";
import { getPriority } from "node:os";

/** Ends an unused child, so that the account can be deleted after its database. */
const IDLE_MS = 60_000;
/** The account can stop the child with a signal. It is continued this often while a call waits. */
const CONTINUE_MS = 200;
/** Accesses that hang on one disk must leave threads for the others. */
const THREADS = 16;
/** They save memory. With a thread for the garbage collector, a child with real-time priority could block a processor. */
const FLAGS = ["--no-opt", "--no-sparkplug", "--v8-pool-size=0", "--single-threaded", "--no-warnings"];

export interface Identity {
  readonly user: string;
  readonly uid: number;
  readonly gid: number;
}

/** The child changes its user itself, because the account may be unable to execute this Node.js. It offers `calls`, and those of node:fs/promises. */
const PROGRAM = `
const { constants: { O_NONBLOCK, O_RDONLY, O_WRONLY }, promises: fs, readFileSync, renameSync, statSync } = require("node:fs");
const { user, uid, gid, nice } = JSON.parse(process.argv[1]);
// Otherwise the account could open a debugger with this signal.
process.on("SIGUSR1", () => {});
process.title = "systole files";
// A failover waits for these calls, so they get the priority of the daemon, also among sessions. A daemon without that right works without it.
try {
  require("node:os").setPriority(nice);
  require("node:fs").writeFileSync("/proc/self/autogroup", String(nice));
} catch {}
if (process.getuid() === 0 && uid !== 0) {
  process.initgroups(user, gid);
  process.setgid(gid);
  process.setuid(uid);
}
async function withFile(path, flags, use) {
  const file = await fs.open(path, flags, 0o600);
  return use(file).finally(() => file.close());
}
async function store(file, text) {
  await file.writeFile(text);
  await file.truncate(Buffer.byteLength(text));
  await file.sync();
}
// ALTER SYSTEM writes PATH.tmp, flushes it, and renames it. An older one is left from a crash.
function isStill(path, text) {
  const stat = (one) => statSync(one, { throwIfNoEntry: false });
  if (Math.abs(Date.now() - (stat(path + ".tmp")?.mtimeMs ?? 0)) < 1000) return false;
  return (stat(path) ? readFileSync(path, { encoding: "utf8", flag: O_RDONLY | O_NONBLOCK }) : "") === text;
}
const held = new Map();
const calls = {
  read: (path, bytes, isEnd) => withFile(path, O_RDONLY | O_NONBLOCK, async (file) => {
    const { size } = await file.stat();
    const buffer = Buffer.alloc(Math.min(size, bytes));
    return buffer.subarray(0, (await file.read(buffer, 0, buffer.length, isEnd ? size - buffer.length : 0)).bytesRead);
  }),
  overwrite: (path, text) => withFile(path, O_WRONLY | O_NONBLOCK, (file) => store(file, text)),
  touch: (path) => withFile(path, O_RDONLY | O_NONBLOCK, (file) => file.utimes(new Date(), new Date()).then(() => file.sync())),
  async replace(path, text, mode, former) {
    await fs.rm(path + ".new", { force: true });
    await withFile(path + ".new", "wx", (file) => file.chmod(mode).then(() => store(file, text)));
    if (former === undefined) await fs.rename(path + ".new", path);
    // Nothing may come between the look and the rename.
    else if (isStill(path, former)) renameSync(path + ".new", path);
    else return fs.rm(path + ".new").then(() => false);
    await withFile(require("node:path").dirname(path), O_RDONLY, (directory) => directory.sync());
    return true;
  },
  async hold(path, flags) {
    const file = await fs.open(path, flags);
    const name = "/proc/" + process.pid + "/fd/" + file.fd;
    held.set(name, file);
    return name;
  },
  async letGo(name) {
    const file = held.get(name);
    held.delete(name);
    await file?.close();
  },
  groups: async () => process.getgroups(),
  kill: async (pid, signal) => process.kill(pid, signal),
};
process.on("message", async ({ id, name, args }) => {
  const answer = await (calls[name] ?? fs[name])(...args).then((value) => ({ value }), ({ code, message }) => ({ code, message }));
  process.send({ id, ...answer }, () => {});
});
process.on("disconnect", () => process.kill(process.pid, "SIGKILL"));
`;

/** The answer of the system to a call. Other errors tell nothing about the file. */
export class FileError extends Error {
  override readonly name = "FileError";

  constructor(
    readonly code: string,
    message: string,
  ) {
    super(message);
  }
}

type Answer = { readonly value: unknown } | { readonly code: string; readonly message: string };

interface Child {
  readonly process: ChildProcess;
  /** Each gets undefined if the child ends. */
  readonly waiting: Map<number, (answer: Answer | undefined) => void>;
  readonly idle: NodeJS.Timeout;
}

/** The child starts with the first call, and again after it has ended. It ends with its parent. */
export class AccountProcess {
  private child: Child | undefined;
  private lastId = 0;

  constructor(readonly identity: Identity) {}

  /** A call is made once more if the child ends, as after `pkill -u`. Rejects with a `FileError` if the system refuses it. */
  async call<Value>(name: string, ...args: readonly unknown[]): Promise<Value> {
    const answer = (await this.ask(name, args)) ?? (await this.ask(name, args));
    if (answer === undefined)
      throw new Error(`the process that works as ${this.identity.user} has ended; see what ends it`);
    if ("value" in answer) return answer.value as Value;
    throw new FileError(answer.code, answer.message);
  }

  private ask(name: string, args: readonly unknown[]): Promise<Answer | undefined> {
    const { process: child, waiting, idle } = (this.child ??= this.start());
    const id = (this.lastId += 1);
    // This timer also keeps a command alive until the answer.
    const timer = setInterval(() => child.kill("SIGCONT"), CONTINUE_MS);
    return new Promise<Answer | undefined>((resolve) => {
      waiting.set(id, resolve);
      // After a failure, the end of the child answers.
      if (child.connected) child.send({ id, name, args }, () => undefined);
    }).finally(() => {
      clearInterval(timer);
      waiting.delete(id);
      idle.refresh();
    });
  }

  private start(): Child {
    const start = JSON.stringify({ ...this.identity, nice: getPriority() });
    const child = spawn(process.execPath, [...FLAGS, "--eval", PROGRAM, start], {
      cwd: "/",
      env: { UV_THREADPOOL_SIZE: String(THREADS) },
      stdio: ["ignore", "ignore", "ignore", "ipc"],
      serialization: "advanced",
      // Ctrl-C for the daemon must leave it the child while it stops its groups.
      detached: true,
    });
    const waiting: Child["waiting"] = new Map();
    const end = (): void => {
      if (this.child?.process === child) this.child = undefined;
      child.kill("SIGKILL");
      for (const resolve of waiting.values()) resolve(undefined);
    };
    child.on("message", (answer: Answer & { readonly id: number }) => waiting.get(answer.id)?.(answer));
    child.on("error", end).on("disconnect", end).on("exit", end).unref();
    child.channel?.unref();
    return { process: child, waiting, idle: setTimeout(() => waiting.size === 0 && end(), IDLE_MS).unref() };
  }
}
