// A disk that hangs: a frozen file system of a node, which must have been mounted from a loop device.
import { spawn } from "node:child_process";
import { once } from "node:events";
import type { Lab } from "./lab.js";

/** Thaws at the end of its input, also when the test is killed: nothing can end a process that waits for a frozen disk. */
const FREEZE =
  'exec 3<"$0"; fsfreeze --freeze /dev/fd/3 && echo frozen; read -r _; fsfreeze --unfreeze /dev/fd/3';

/** Returns what thaws it. */
export async function freezeDisk(
  lab: Lab,
  node: string,
  mountPoint: string,
): Promise<() => Promise<unknown>> {
  const { host } = lab.node(node);
  await host.must(["sh", "-c", 'findmnt -no SOURCE "$0" | tail -n 1 | grep ^/dev/loop', mountPoint]);
  const keeper = spawn("sh", ["-c", FREEZE, `/proc/${String(host.pid)}/root${mountPoint}`], {
    detached: true,
  });
  const ended = once(keeper, "exit");
  const thaw = (): Promise<unknown> => (keeper.stdin.end(), ended);
  lab.onClose(thaw);
  await once(keeper.stdout, "data");
  return thaw;
}
