// Finds out whether directories can be written to. Each file system is tried with one test file at a time, so one that is frozen blocks one thread.
import { join } from "node:path";
import type { Files } from "@systole/core/files";
import { errnoOf, errorText, isShortage } from "@systole/core/ports";
import type { Machine } from "../../kit/machine.js";
import { oncePerProcess } from "../../kit/once-per-process.js";
import { background, waitFor } from "../../kit/time.js";

/** Large enough to need a data block of the file system, so that a full disk is noticed. */
const PROBE = new Uint8Array(4096);
const PROBE_NAME = ".systole-probe";
const WAIT_MS = 1000;
/** A busy machine, or a snapshot, holds a writer up for a shorter time. */
const FROZEN_MS = 10_000;

const WORDS: Readonly<Record<string, string>> = {
  EDQUOT: "the disk quota of the daemon's user is used up",
  ENOSPC: "the disk is full",
  EROFS: "the file system is mounted read-only",
};

export interface WriteFailure {
  /** The error code of the system, such as `ENOSPC`; empty: none. */
  readonly code: string;
  readonly reason: string;
}

export const FROZEN: WriteFailure = {
  code: "",
  reason: `the file system has not answered for ${FROZEN_MS / 1000} s`,
};

/** Probes under way, by directory, and their test files, by device. */
const underWay = oncePerProcess(() => ({
  probes: new Map<string, { readonly sinceMs: number; readonly done: Promise<WriteFailure | undefined> }>(),
  testFiles: new Map<number, Promise<void>>(),
}));

/** Returns the directories that cannot be written to. Never rejects, and takes at most one second; a later call learns of a probe that hangs. */
export async function writeFailures(
  machine: Machine,
  directories: readonly string[],
): Promise<ReadonlyMap<string, WriteFailure>> {
  const { probes } = underWay(machine);
  const found = [...new Set(directories)].map(async (directory) => {
    const probe = probes.get(directory) ?? {
      sinceMs: machine.clock.nowMs(),
      done: failureOf(machine, directory).finally(() => probes.delete(directory)),
    };
    probes.set(directory, probe);
    const ended = await waitFor(
      background(machine.clock),
      probe.done.then((failure) => ({ failure })),
      { limitMs: WAIT_MS },
    );
    const isFrozen = ended === undefined && machine.clock.nowMs() - probe.sinceMs >= FROZEN_MS;
    const failure = isFrozen ? FROZEN : ended?.failure;
    return failure === undefined ? [] : [[directory, failure] as const];
  });
  return new Map((await Promise.all(found)).flat());
}

async function failureOf(machine: Machine, directory: string): Promise<WriteFailure | undefined> {
  try {
    // A directory can be mounted read-only although its file system is not.
    await machine.files.checkAccess(`${directory}/`, "write");
    const { dev } = await machine.files.info(directory);
    const { testFiles } = underWay(machine);
    const written =
      testFiles.get(dev) ?? writeTestFile(machine.files, directory).finally(() => testFiles.delete(dev));
    testFiles.set(dev, written);
    await written;
    return undefined;
  } catch (error) {
    if (isShortage(error)) return undefined;
    const code = errnoOf(error) ?? "";
    return { code, reason: WORDS[code] ?? errorText(error) };
  }
}

async function writeTestFile(files: Files, directory: string): Promise<void> {
  const path = join(directory, PROBE_NAME);
  // With `wx`, a symbolic link at that path is not followed.
  const create = (): ReturnType<Files["open"]> => files.open(path, "create", { mode: 0o600 });
  const file = await create().catch(() => files.remove(path).then(create));
  try {
    await file.write(PROBE);
  } finally {
    await file.close();
    await files.remove(path);
  }
}
