// Finds out with the program `ss` whether the connections of nginx are idle.
import type { Processes } from "@systole/sdk";
import type { OpenSocket } from "./listening-processes.js";

/** A connection that has carried nothing for this long is idle. */
const IDLE_MS = 1000;
const TIMEOUT_MS = 5000;
/** Enough for about 10 000 connections. Further ones are not looked at. */
const MAX_OUTPUT_BYTES = 8 * 1024 * 1024;

/** `idle`: there are connections, and all of them are idle. */
export type Connections = "none" | "busy" | "idle" | "unknown";

export async function connectionsOn(
  sockets: readonly OpenSocket[],
  processes: Processes,
  signal: AbortSignal,
): Promise<Connections> {
  const ports = new Set(
    sockets.flatMap((socket) => (socket.kind === "tcp" ? [`sport = :${socket.port}`] : [])),
  );
  if (ports.size === 0) return "none";
  const args = ["-Htni", "state", "established", `( ${[...ports].join(" or ")} )`];
  const result = await processes
    .run({ command: "ss", args, timeoutMs: TIMEOUT_MS, maxOutputBytes: MAX_OUTPUT_BYTES }, signal)
    .catch(() => undefined);
  return result?.exitCode === 0 ? parseConnections(result.stdout) : "unknown";
}

/** Each connection has a line that begins with its two queues, and an indented one with its counters. `ss` leaves out a counter that is 0. */
export function parseConnections(text: string): Connections {
  const found = [...text.matchAll(/^(\d+) +(\d+) [^\n]*\n\s([^\n]*)\n/gmu)];
  if (found.length === 0) return "none";
  const allIdle = found.every(([, unread, undelivered, counters = ""]) => {
    const agoMs = [/ lastsnd:(\d+)/u, / lastrcv:(\d+)/u].map((counter) =>
      Number(counter.exec(counters)?.[1] ?? 0),
    );
    return unread === "0" && undelivered === "0" && Math.min(...agoMs) >= IDLE_MS;
  });
  return allIdle ? "idle" : "busy";
}
