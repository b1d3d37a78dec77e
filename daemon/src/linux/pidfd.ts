// Learns from the kernel that a process has ended, through a pidfd (Linux 5.3).
import { closeSync } from "node:fs";
import { loadKoffi } from "./koffi.js";

/** The same on all processors. The C library has a function for it only since version 2.36. */
const SYS_PIDFD_OPEN = 434;

let syscall: ((...args: number[]) => number | bigint) | undefined;

/** See `Processes.watch`. Undefined: the kernel refuses, or there is no such process. */
export function watchByPidfd(pid: number, ended: () => void): (() => void) | undefined {
  const koffi = loadKoffi();
  syscall ??= koffi.load(null).func("long syscall(long number, long pid, long flags)");
  const fd = Number(syscall(SYS_PIDFD_OPEN, pid, 0));
  if (fd < 0) return undefined;
  let isOpen = true;
  const close = (): void => {
    if (!isOpen) return;
    isOpen = false;
    handle.close();
    closeSync(fd);
  };
  const report = (): void => {
    if (!isOpen) return;
    close();
    ended();
  };
  // koffi calls back outside of Node's callback scope, where promises would not continue. It holds the handle only weakly; `close` keeps it.
  const handle = koffi.node.poll(fd, { readable: true }, () => void setImmediate(report));
  return close;
}
