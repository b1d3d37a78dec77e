// Starts programs with `posix_spawn` of the C library, in a thread of the pool. Spawning blocks the caller until the child has been scheduled and its
// executable loaded, and the `fork` of Node.js also copies the daemon's page tables.
import { EventEmitter } from "node:events";
import { constants as files } from "node:fs";
import { access, stat } from "node:fs/promises";
import { Socket } from "node:net";
import { constants } from "node:os";
import { join } from "node:path";
import { getSystemErrorName, promisify } from "node:util";
import type { Leader, ProgramStart } from "@systole/core/node";
import { Semaphore } from "@systole/core/ports";
import { loadKoffi, type Koffi } from "./koffi.js";
import type { OomScore } from "./oom-score.js";

type Call = (...args: unknown[]) => number;

/** Space for structures of the C library. These sizes are larger than the real ones. */
const ACTIONS_BYTES = 256;
const ATTRIBUTES_BYTES = 1024;
const SIGNAL_SET_BYTES = 128;
const SETSIGDEF = 0x04;
const SETSIGMASK = 0x08;
const SETSID = 0x80;
const CLOSE_ON_EXEC = 0o2000000;
const WNOHANG = 1;

const SIGNAL_NAMES = new Map(Object.entries(constants.signals).map(([name, number]) => [number, name]));

/** Limits the programs that are being started at the same time. One whose file is on a disk that hangs keeps its thread. */
const starts = new Semaphore(8);

let loaded: CLibrary | undefined;

/** Returns the function that starts a program. Undefined: glibc is older than 2.29, and lacks a function. */
export function posixSpawn(
  score: Pick<OomScore, "unspared"> = { unspared: (start) => start() },
): ((start: ProgramStart) => Promise<Leader>) | undefined {
  try {
    const library = (loaded ??= new CLibrary(loadKoffi()));
    return (start) => starts.run(() => startProgram(library, score, start));
  } catch {
    return undefined;
  }
}

class CLibrary {
  /** Programs that are running, or whose end was not processed yet, by process id. */
  readonly running = new Map<number, SpawnedProgram>();
  readonly spawn: (...args: unknown[]) => Promise<number>;
  readonly initActions: Call;
  readonly destroyActions: Call;
  readonly addDuplicate: Call;
  readonly addOpen: Call;
  readonly addDirectory: Call;
  readonly attributes = Buffer.alloc(ATTRIBUTES_BYTES);
  private readonly pipe2: Call;
  private readonly closeFile: Call;
  private readonly waitpid: Call;

  constructor(koffi: Koffi) {
    const library = koffi.load("libc.so.6");
    const call = (prototype: string): Call => library.func(prototype) as Call;
    const spawn = library.func(
      "int posix_spawn(int *pid, const char *path, void *actions, void *attributes, const char **argv, const char **envp)",
    );
    this.spawn = promisify(spawn.async) as CLibrary["spawn"];
    this.initActions = call("int posix_spawn_file_actions_init(void *actions)");
    this.destroyActions = call("int posix_spawn_file_actions_destroy(void *actions)");
    this.addDuplicate = call("int posix_spawn_file_actions_adddup2(void *actions, int from, int to)");
    this.addOpen = call(
      "int posix_spawn_file_actions_addopen(void *actions, int fd, const char *path, int flags, uint32_t mode)",
    );
    this.addDirectory = call("int posix_spawn_file_actions_addchdir_np(void *actions, const char *path)");
    this.pipe2 = call("int pipe2(int *ends, int flags)");
    this.closeFile = call("int close(int fd)");
    this.waitpid = call("int waitpid(int pid, int *status, int options)");
    // A program must not inherit ignored or blocked signals. It gets its own session, so that all its child processes can be killed together.
    const [all, none] = [Buffer.alloc(SIGNAL_SET_BYTES), Buffer.alloc(SIGNAL_SET_BYTES)];
    call("int sigfillset(void *set)")(all);
    call("int posix_spawnattr_init(void *attributes)")(this.attributes);
    call("int posix_spawnattr_setsigdefault(void *attributes, void *set)")(this.attributes, all);
    call("int posix_spawnattr_setsigmask(void *attributes, void *set)")(this.attributes, none);
    const flags = SETSIGDEF | SETSIGMASK | SETSID;
    call("int posix_spawnattr_setflags(void *attributes, int16_t flags)")(this.attributes, flags);
    process.on("SIGCHLD", () => this.collectEnded());
  }

  /** Creates a pipe with close-on-exec on both ends. Throws an error with the system's code. */
  pipe(): readonly [read: number, write: number] {
    const ends = new Int32Array(2);
    if (this.pipe2(ends, CLOSE_ON_EXEC) < 0) throw systemError(constants.errno.EMFILE, "pipe2");
    return [ends[0] ?? -1, ends[1] ?? -1];
  }

  close(descriptor: number): void {
    this.closeFile(descriptor);
  }

  /** Reaps the programs that have exited. */
  collectEnded(): void {
    const status = new Int32Array(1);
    for (const [pid, program] of this.running) {
      if (this.waitpid(pid, status, WNOHANG) === 0) continue;
      this.running.delete(pid);
      program.ended(status[0] ?? 0);
    }
  }
}

/** Rejects with the system's code, e.g. `ENOENT`. */
async function startProgram(
  library: CLibrary,
  score: Pick<OomScore, "unspared">,
  { command, args, cwd, env, hasInput }: ProgramStart,
): Promise<Leader> {
  const path = await programAt(command, env["PATH"]);
  const actions = Buffer.alloc(ACTIONS_BYTES);
  library.initActions(actions);
  using always = new DisposableStack();
  using unlessStarted = new DisposableStack();
  always.defer(() => void library.destroyActions(actions));
  /** Connects a descriptor of the program to a new pipe, and returns the daemon's end. */
  const pipeTo = (descriptor: 0 | 1 | 2): number => {
    const [read, write] = library.pipe();
    const [theirs, ours] = descriptor === 0 ? [read, write] : [write, read];
    always.defer(() => library.close(theirs));
    unlessStarted.defer(() => library.close(ours));
    library.addDuplicate(actions, theirs, descriptor);
    return ours;
  };
  if (!hasInput) library.addOpen(actions, 0, "/dev/null", files.O_RDONLY, 0);
  const [input, output, errors] = [hasInput ? pipeTo(0) : undefined, pipeTo(1), pipeTo(2)];
  library.addDirectory(actions, cwd);
  const [pid, argv] = [new Int32Array(1), [command, ...args, null]];
  const variables = [...Object.entries(env).map(([name, value]) => `${name}=${value}`), null];
  const errno = await score.unspared(() =>
    library.spawn(pid, path, actions, library.attributes, argv, variables),
  );
  if (errno !== 0) throw systemError(errno, `spawn ${command}`);
  unlessStarted.move();
  const program = new SpawnedProgram(pid[0] ?? 0, input, output, errors);
  library.running.set(program.pid, program);
  // It may have ended already.
  setImmediate(() => library.collectEnded());
  return program;
}

class SpawnedProgram extends EventEmitter implements Leader {
  readonly stdin: Socket | null;
  readonly stdout: Socket;
  readonly stderr: Socket;

  constructor(
    readonly pid: number,
    input: number | undefined,
    output: number,
    errors: number,
  ) {
    super();
    this.stdin = input === undefined ? null : new Socket({ fd: input, readable: false, writable: true });
    this.stdout = new Socket({ fd: output, readable: true, writable: false });
    this.stderr = new Socket({ fd: errors, readable: true, writable: false });
  }

  /** `status`: the exit status in the format of `waitpid`. */
  ended(status: number): void {
    const signal = status & 0x7f;
    if (signal === 0) this.emit("exit", (status >> 8) & 0xff, null);
    else this.emit("exit", null, SIGNAL_NAMES.get(signal) ?? `signal ${signal}`);
  }
}

/** Finds the file of a program in the search path, as `execvp` does. */
async function programAt(command: string, searchPath = ""): Promise<string> {
  if (command.includes("/")) return command;
  let errno: number = constants.errno.ENOENT;
  for (const directory of searchPath.split(":")) {
    const path = join(directory === "" ? "." : directory, command);
    if ((await stat(path).catch(() => undefined))?.isFile() !== true) continue;
    try {
      await access(path, files.X_OK);
      return path;
    } catch {
      errno = constants.errno.EACCES;
    }
  }
  throw systemError(errno, `spawn ${command}`);
}

function systemError(errno: number, action: string): Error {
  const code = getSystemErrorName(-errno);
  return Object.assign(new Error(`${action} ${code}`), { code, errno: -errno });
}
