// Updates and drills run in processes of their own, which outlive the operator's terminal and the daemon. This starts them and keeps their data.
import { spawn } from "node:child_process";
import { once } from "node:events";
import { open } from "node:fs/promises";
import { join } from "node:path";
import type { Store } from "@systole/core/ports";
import * as v from "valibot";
import { PROGRAM } from "../../kit/version.js";
import type { NodeDirectories } from "../../node/peers/node-subprocess.js";
import type { DaemonContext } from "../../node/peers/service.js";

/** A longer log is emptied when the next process starts. */
const MAX_LOG_BYTES = 8 * 1024 * 1024;

/** The node of a worker and the directories of its daemon. */
export interface Place extends NodeDirectories {
  readonly node: string;
}

export function placeOf({ directories, model }: DaemonContext): Place {
  return { node: model().self, haDir: directories.ha, stateDir: directories.state, runDir: directories.run };
}

export function directoryOptions({ haDir, stateDir, runDir }: Place): readonly string[] {
  return ["--ha-dir", haDir, "--state-dir", stateDir, "--run-dir", runDir];
}

/** The output of workers and of the commands that they run. */
export function logPath({ stateDir }: Place): string {
  return join(stateDir, "update.log");
}

/** Starts `systole` with these arguments in a session of its own. Returns its process id. */
export async function startDetached(args: readonly string[], place: Place): Promise<number | undefined> {
  const log = await open(logPath(place), "a", 0o600);
  try {
    if ((await log.stat()).size > MAX_LOG_BYTES) await log.truncate();
    const child = spawn(process.execPath, [PROGRAM, ...args], {
      cwd: "/",
      detached: true,
      stdio: ["ignore", log.fd, log.fd],
    });
    child.unref();
    await once(child, "spawn");
    return child.pid;
  } finally {
    await log.close();
  }
}

export async function readStored<Value>(
  store: Store,
  name: string,
  schema: v.GenericSchema<unknown, Value>,
): Promise<Value | undefined> {
  const bytes = await store.read(name);
  return bytes && v.parse(schema, JSON.parse(Buffer.from(bytes).toString()));
}

export function writeStored(store: Store, name: string, value: object): Promise<void> {
  return store.write(name, Buffer.from(JSON.stringify(value)));
}

/** Returns a function that opens one value for each daemon. After a failure the next call tries again. */
export function oncePerDaemon<Value>(create: (context: DaemonContext) => Promise<Value>): typeof create {
  const values = new WeakMap<object, Promise<Value>>();
  return (context) => {
    const value = values.get(context.handle) ?? create(context);
    values.set(context.handle, value);
    value.catch(() => values.delete(context.handle));
    return value;
  };
}
