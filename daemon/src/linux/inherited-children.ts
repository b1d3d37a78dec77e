// A daemon that replaces another keeps its process id, and so inherits its children, such as the address guard and the worker of a job. Node.js reaps
// only the children that it has started itself, so these would stay as zombies.
import { readFileSync } from "node:fs";
import { loadKoffi } from "./koffi.js";
import { orUndefined } from "../kit/or-undefined.js";

const WNOHANG = 1;

/** Reaps the present children when they have ended. Must be called before this program starts any, whose exit status it would take away. */
export function reapInheritedChildren(): void {
  const listed = orUndefined(() => readFileSync(`/proc/self/task/${process.pid}/children`, "latin1"));
  let children = listed?.match(/\d+/g)?.map(Number) ?? [];
  if (children.length === 0) return;
  const waitpid = loadKoffi().load("libc.so.6").func("int waitpid(int pid, int *status, int options)");
  const reap = (): void => {
    children = children.filter((pid) => waitpid(pid, null, WNOHANG) === 0);
    if (children.length === 0) process.off("SIGCHLD", reap);
  };
  process.on("SIGCHLD", reap);
  reap();
}
