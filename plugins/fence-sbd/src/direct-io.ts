// Reads and writes disks past the page cache, in a child process. An access can hang for ever, and a process with such a thread cannot end.
import { type ChildProcess, spawn } from "node:child_process";
import { getSystemErrorMap } from "node:util";

/** A read, or with `bytes` a write that has reached the disk when it ends. Position and length are whole sectors. */
export interface Access {
  readonly path: string;
  readonly position: number;
  readonly length: number;
  readonly bytes?: Uint8Array;
}

type Answer = { readonly id: number } & (
  | { readonly bytes: Uint8Array }
  | { readonly errno?: number; readonly message: string }
);

/** Of one disk. Accesses that hang are waited for, and must leave threads for the other two disks. */
export const MOST_ACCESSES = 8;

/** Direct I/O needs an aligned buffer, and the memory of WebAssembly begins at a page. The child has no environment, so no `NODE_OPTIONS`. */
const PROGRAM = `
const { open, constants: { O_DIRECT, O_RDONLY, O_SYNC, O_WRONLY } } = require("node:fs/promises");
process.title = "systole sbd";
const free = [];
async function access({ path, position, length, bytes }, buffer) {
  const file = await open(path, O_DIRECT | (bytes ? O_WRONLY | O_SYNC : O_RDONLY));
  try {
    if (!bytes) return buffer.slice(0, (await file.read(buffer, 0, length, position)).bytesRead);
    buffer.set(bytes);
    return buffer.slice(0, (await file.write(buffer, 0, length, position)).bytesWritten);
  } finally {
    await file.close();
  }
}
process.on("message", async ({ id, ...request }) => {
  const buffer = free.pop() ?? new Uint8Array(new WebAssembly.Memory({ initial: 32 }).buffer);
  const answer = await access(request, buffer).then((bytes) => ({ bytes }), ({ errno, message }) => ({ errno, message }));
  free.push(buffer);
  process.send({ id, ...answer }, () => {});
});
process.on("disconnect", () => process.kill(process.pid, "SIGKILL"));
`;

/** The child starts with the first access, and again after it has died. It ends with its parent. */
export class DirectIo {
  private child: ChildProcess | undefined;
  private readonly waiting = new Map<number, (answer: Answer) => void>();
  private lastId = 0;

  /** Resolves to the bytes that were read or written, which are fewer at the end of a disk. At most 2 MiB. */
  async access(access: Access): Promise<Buffer> {
    const child = (this.child ??= this.start());
    const id = (this.lastId += 1);
    child.channel?.ref();
    const answer = await new Promise<Answer>((resolve) => {
      this.waiting.set(id, resolve);
      child.send({ id, ...access }, (error) => error && resolve({ id, message: error.message }));
    }).finally(() => {
      this.waiting.delete(id);
      if (this.waiting.size === 0) child.channel?.unref();
    });
    if ("bytes" in answer) return Buffer.from(answer.bytes);
    throw new Error(getSystemErrorMap().get(answer.errno ?? 0)?.[1] ?? answer.message);
  }

  private start(): ChildProcess {
    const child = spawn(process.execPath, ["--disable-wasm-trap-handler", "--eval", PROGRAM], {
      env: { UV_THREADPOOL_SIZE: String(3 * MOST_ACCESSES) },
      stdio: ["ignore", "ignore", "ignore", "ipc"],
      serialization: "advanced",
      // Ctrl-C for the daemon must leave it the disk while it stops its groups.
      detached: true,
    });
    const onEnd = (): void => {
      if (this.child !== child) return;
      this.child = undefined;
      for (const [id, resolve] of this.waiting)
        resolve({ id, message: "the process that reads it has ended" });
    };
    child.on("message", (answer: Answer) => this.waiting.get(answer.id)?.(answer));
    child.on("error", onEnd).on("disconnect", onEnd).unref();
    return child;
  }
}
