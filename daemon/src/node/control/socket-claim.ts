// Creates the control socket: replaces one that a dead daemon left behind, and refuses while another daemon listens.
import { randomBytes } from "node:crypto";
import { dirname, join } from "node:path";
import type { Files } from "@systole/core/files";
import { SystoleError, errnoOf } from "@systole/core/ports";
import { EXIT_CODES } from "../../kit/exit-codes.js";
import type { OpenPort, Machine } from "../../kit/machine.js";
import { orUndefined } from "../../kit/or-undefined.js";
import { probeSocket } from "./control-client.js";

const OWNER_ONLY = 0o600;
const OWNER_AND_GROUP = 0o660;
const ATTEMPTS = 5;
/** A unix socket's address holds 108 bytes with its terminator; the temporary names need some of them. */
const MAX_PATH_BYTES = 100;

/** Removes the socket, unless another daemon has replaced it. Resolves when its connections have ended. */
export type Release = () => Promise<void>;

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

/** Links `path` to the socket. Returns false when the name is taken. */
function publish(files: Files, from: string, path: string): boolean {
  try {
    files.blocking.link("hard", from, path);
    return true;
  } catch (error) {
    if (errorCode(error) === "EEXIST") return false;
    throw error;
  }
}

/** Removes the socket of a dead daemon. Puts it back if another daemon has just created it. */
async function removeDead(machine: Machine, path: string, aside: string): Promise<void> {
  try {
    machine.files.blocking.rename(path, aside);
  } catch (error) {
    if (errorCode(error) === "ENOENT") return;
    throw error;
  }
  if ((await probeSocket(machine, aside)).kind === "alive") publish(machine.files, aside, path);
  machine.files.blocking.remove(aside);
}

/** Throws `CONTROL_REFUSED` if a daemon answers at `path`. Resolves to whether a dead one has left something there. */
export async function refuseWhenRunning(machine: Machine, path: string): Promise<boolean> {
  const found = await probeSocket(machine, path);
  if (found.kind !== "alive") return found.kind !== "absent";
  const pid = found.pid === undefined ? "" : ` with pid ${found.pid}`;
  throw refuse(`a daemon is already running${pid}: it answers at ${path}`, {
    pid: found.pid,
    exitCode: EXIT_CODES.alreadyRunning,
  });
}

async function refuseWhenTaken(machine: Machine, path: string): Promise<void> {
  if (!(await refuseWhenRunning(machine, path))) return;
  if (!machine.files.blocking.linkInfo(path).isSocket())
    throw refuse(`${path} is not a socket, so the daemon cannot listen there; delete it`);
  await removeDead(machine, path, join(dirname(path), `.old-${randomName()}`));
}

/**
 * Listens at `path`, with mode 0600, or 0660 for the group `readers`. The socket is created under a temporary name and then linked to
 * `path`, so that of two daemons that start at once only one succeeds. Throws `CONTROL_REFUSED` when a daemon already listens there.
 */
export async function claimSocket(
  machine: Machine,
  listen: (path: string) => Promise<OpenPort>,
  path: string,
  readers?: number,
): Promise<Release> {
  if (Buffer.byteLength(path) > MAX_PATH_BYTES) {
    throw refuse(`the path ${path} is too long for a socket; give a shorter --run-dir`);
  }
  await refuseWhenTaken(machine, path);
  const temporary = join(dirname(path), `.new-${randomName()}`);
  const server = await listen(temporary);
  try {
    if (readers !== undefined)
      machine.files.blocking.change(temporary, { owner: { uid: machine.process.uid, gid: readers } });
    machine.files.blocking.change(temporary, { mode: readers === undefined ? OWNER_ONLY : OWNER_AND_GROUP });
    for (let attempt = 0; attempt < ATTEMPTS; attempt += 1) {
      if (publish(machine.files, temporary, path)) {
        const { ino } = machine.files.blocking.linkInfo(path);
        return () => {
          if (orUndefined(() => machine.files.blocking.linkInfo(path))?.ino === ino)
            machine.files.blocking.remove(path);
          return server.close();
        };
      }
      await refuseWhenTaken(machine, path);
    }
    throw refuse(`another daemon keeps creating ${path}; check whether one is starting`);
  } catch (error) {
    void server.close();
    throw error;
  } finally {
    machine.files.blocking.remove(temporary);
  }
}
