// Creates the control socket: replaces one that a dead daemon left behind, and refuses while another daemon listens.
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { chmodSync, chownSync, linkSync, lstatSync, renameSync, unlinkSync } from "node:fs";
import type { Server } from "node:net";
import { dirname, join } from "node:path";
import { SystoleError, errnoOf } from "@systole/core/ports";
import { EXIT_CODES } from "../../kit/exit-codes.js";
import { probeSocket } from "./control-client.js";

const OWNER_ONLY = 0o600;
const OWNER_AND_GROUP = 0o660;
const ATTEMPTS = 5;
/** A unix socket's address holds 108 bytes with its terminator; the temporary names need some of them. */
const MAX_PATH_BYTES = 100;

/** Removes the socket, unless another daemon has replaced it. */
export type Release = () => void;

function refuse(message: string, details: Record<string, unknown> = {}): SystoleError {
  return new SystoleError("CONTROL_REFUSED", message, { details });
}

/** Random instead of the pid, because daemons in containers may share the directory and have the same pid. */
function randomName(): string {
  return randomBytes(3).toString("hex");
}

function errorCode(error: unknown): string {
  return errnoOf(error) ?? "";
}

function removeQuietly(path: string): void {
  try {
    unlinkSync(path);
  } catch (error) {
    if (errorCode(error) !== "ENOENT") throw error;
  }
}

/** Links `path` to the socket. Returns false when the name is taken. */
function publish(from: string, path: string): boolean {
  try {
    linkSync(from, path);
    return true;
  } catch (error) {
    if (errorCode(error) === "EEXIST") return false;
    throw error;
  }
}

/** Removes the socket of a dead daemon. Puts it back if another daemon has just created it. */
async function removeDead(path: string, aside: string): Promise<void> {
  try {
    renameSync(path, aside);
  } catch (error) {
    if (errorCode(error) === "ENOENT") return;
    throw error;
  }
  if ((await probeSocket(aside)).kind === "alive") publish(aside, path);
  removeQuietly(aside);
}

async function refuseWhenTaken(path: string): Promise<void> {
  const found = await probeSocket(path);
  if (found.kind === "alive") {
    const pid = found.pid === undefined ? "" : ` with pid ${found.pid}`;
    throw refuse(`a daemon is already running${pid}: it answers at ${path}`, {
      pid: found.pid,
      exitCode: EXIT_CODES.alreadyRunning,
    });
  }
  if (found.kind === "absent") return;
  if (!lstatSync(path).isSocket())
    throw refuse(`${path} is not a socket, so the daemon cannot listen there; delete it`);
  await removeDead(path, join(dirname(path), `.old-${randomName()}`));
}

/**
 * Makes `server` listen at `path`, with mode 0600, or 0660 for the group `readers`. The socket is created under a temporary name and then linked to
 * `path`, so that of two daemons that start at once only one succeeds. Throws `CONTROL_REFUSED` when a daemon already listens there.
 */
export async function claimSocket(server: Server, path: string, readers?: number): Promise<Release> {
  if (Buffer.byteLength(path) > MAX_PATH_BYTES) {
    throw refuse(`the path ${path} is too long for a socket; give a shorter --run-dir`);
  }
  await refuseWhenTaken(path);
  const temporary = join(dirname(path), `.new-${randomName()}`);
  await once(server.listen(temporary), "listening");
  try {
    if (readers !== undefined) chownSync(temporary, process.geteuid?.() ?? 0, readers);
    chmodSync(temporary, readers === undefined ? OWNER_ONLY : OWNER_AND_GROUP);
    for (let attempt = 0; attempt < ATTEMPTS; attempt += 1) {
      if (publish(temporary, path)) {
        const { ino } = lstatSync(path);
        return () => {
          if (lstatSync(path, { throwIfNoEntry: false })?.ino === ino) removeQuietly(path);
        };
      }
      await refuseWhenTaken(path);
    }
    throw refuse(`another daemon keeps creating ${path}; check whether one is starting`);
  } catch (error) {
    server.close();
    throw error;
  } finally {
    removeQuietly(temporary);
  }
}
