/** Storage of leases in files, for a witness on Node.js. `listen` of `@systole/sdk/functions/node` runs the server. @packageDocumentation */
import { link, mkdir, open, readFile, rm } from "node:fs/promises";
import { join } from "node:path";
import { setTimeout } from "node:timers/promises";
import { Mutex } from "@systole/sdk";
import { isAlive, processAt, replaceFile } from "@systole/sdk/node";
import {
  type LeaseClock,
  type LeaseStore,
  processClock,
  type StoredLease,
  type TextStore,
} from "./leases.js";

const LOCK = ".lock";
/** Time after which a new lock is checked again, see `confirmLock`. */
const CONFIRM_MS = 50;

/** Stores a lease file and a register file for each cluster. Only one process at a time may use the directory, and leases end by its clock. */
export class LeaseFiles implements LeaseStore {
  readonly clock: LeaseClock = processClock();
  readonly registers: TextStore = {
    read: (cluster) => this.#read(`${cluster}.register`),
    write: (cluster, text, over) => this.#write(`${cluster}.register`, text, over),
  };
  readonly #directory: string;
  readonly #writes = new Mutex();

  private constructor(directory: string) {
    this.#directory = directory;
  }

  /** Creates the directory if it is missing. Throws when another process uses it, or when it cannot be written. */
  static async open(directory: string): Promise<LeaseFiles> {
    await mkdir(directory, { recursive: true, mode: 0o700 });
    await lock(directory);
    return new LeaseFiles(directory);
  }

  /** Waits for running writes. After that, another process may use the directory. */
  async close(): Promise<void> {
    await this.#writes.idle();
    await rm(join(this.#directory, LOCK), { force: true });
  }

  read(cluster: string): Promise<StoredLease | undefined> {
    return this.#read(`${cluster}.lease`);
  }

  write(cluster: string, text: string, over: string | undefined): Promise<boolean> {
    return this.#write(`${cluster}.lease`, text, over);
  }

  /** Waits for a running write, whose text can be seen before it is durable. */
  async #read(file: string): Promise<StoredLease | undefined> {
    const text = await this.#writes.run(() => readText(this.#path(file)), file);
    return text === undefined ? undefined : { text, version: text };
  }

  #write(file: string, text: string, over: string | undefined): Promise<boolean> {
    const path = this.#path(file);
    return this.#writes.run(async () => {
      if ((await readText(path)) !== over) return false;
      await replaceFile(path, text, { mode: 0o600 });
      return true;
    }, file);
  }

  /** Safe because the name of a cluster contains no slash and does not begin with a dot. */
  #path(file: string): string {
    return join(this.#directory, file);
  }
}

async function readText(path: string): Promise<string | undefined> {
  try {
    return await readFile(path, "utf8");
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "ENOENT") return undefined;
    throw error;
  }
}

/**
 * Creates the lock file, which names this process. The file is written under another name first, so that no process can see it empty.
 * The lock of a dead process is replaced.
 */
async function lock(directory: string): Promise<void> {
  const path = join(directory, LOCK);
  const [own, name] = [`${path}.${process.pid}`, await ownName()];
  await rm(own, { force: true });
  const file = await open(own, "wx", 0o600);
  await file.writeFile(name);
  await file.close();
  try {
    for (let attempts = 0; attempts < 2; attempts += 1) {
      try {
        await link(own, path);
        return await confirmLock(path, name, directory);
      } catch (error) {
        if ((error as NodeJS.ErrnoException).code !== "EEXIST") throw error;
      }
      const pid = await livingHolder((await readText(path)) ?? "");
      if (pid !== undefined && pid !== process.pid)
        throw new Error(`${directory} is in use by process ${pid}: a witness needs a directory of its own`);
      await rm(path, { force: true });
    }
    throw new Error(`${directory} is in use: another witness has just been started`);
  } finally {
    await rm(own, { force: true });
  }
}

/** Two processes that start at the same time may both replace the lock of a dead process. The one that was later keeps it. */
async function confirmLock(path: string, name: string, directory: string): Promise<void> {
  await setTimeout(CONFIRM_MS);
  if ((await readText(path)) !== name)
    throw new Error(`${directory} is in use: another witness has just been started`);
}

/** `PID START BOOT`, as far as /proc shows them. A lock outlasts a power cut, after which any process may have that id. */
async function ownName(): Promise<string> {
  const startedAt = processAt(process.pid, () => true)?.startedAt;
  return [process.pid, ...(startedAt === undefined ? [] : [startedAt, await bootId()])].join(" ").trim();
}

/** The id of the process that a lock names, if it still runs. */
async function livingHolder(name: string): Promise<number | undefined> {
  const [id, startedAt, boot] = name.split(" ");
  const pid = Number(id);
  if (boot !== undefined && ![boot, ""].includes(await bootId())) return undefined;
  return (startedAt === undefined ? exists(pid) : isAlive({ pid, startedAt })) ? pid : undefined;
}

/** Empty where it is hidden, as in the unit of the witness. */
async function bootId(): Promise<string> {
  return (await readFile("/proc/sys/kernel/random/boot_id", "utf8").catch(() => "")).trim();
}

function exists(pid: number): boolean {
  if (!Number.isInteger(pid) || pid < 1) return false;
  try {
    process.kill(pid, 0);
    return true;
  } catch (error) {
    return (error as NodeJS.ErrnoException).code === "EPERM";
  }
}
