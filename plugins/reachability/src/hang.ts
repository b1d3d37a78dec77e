// The kernel answers a handshake for a process that hangs. But then clients wait, and unlike an overloaded service it uses no processor time.
import type { Machine } from "@systole/daemon/internal/host";
import { waitingAt } from "./listeners.js";

const HANG_MS = 30_000;

export class Hang {
  private last: { readonly usage: string; readonly sinceMs: number } | undefined;

  /** Called after each check. `pid`: the main process of a unit. Returns why the service counts as hanging. */
  async look({ files, clock }: Machine, pid: number, ports: readonly string[]): Promise<string | undefined> {
    const textOf = (path: string): Promise<string> => files.text(path).catch(() => "");
    const waiting = await waitingAt(files, ports);
    const group = waiting > 0 ? /^0::(.+)/m.exec(await textOf(`/proc/${pid}/cgroup`))?.[1] : undefined;
    const usage = group && /^usage_usec \d+/.exec(await textOf(`/sys/fs/cgroup${group}/cpu.stat`))?.[0];
    if (usage !== this.last?.usage) this.last = usage ? { usage, sinceMs: clock.nowMs() } : undefined;
    const hangs = this.last !== undefined && clock.nowMs() - this.last.sinceMs >= HANG_MS;
    return hangs
      ? `it hangs: clients have waited for ${HANG_MS / 1000} s, and it has done nothing`
      : undefined;
  }
}
