// The names of the files in pg_wal, and positions in the log, which are counted in bytes.
import { join } from "node:path";
import type { Installation, Paths } from "./installation.js";

export const walPath = ({ data }: Paths, name = ""): string => join(data, "pg_wal", name);

const hex = (number: number): string => number.toString(16).toUpperCase().padStart(8, "0");

export const isSegment = (name: string): boolean => /^[\dA-F]{24}$/.test(name);
export const isHistory = (name: string): boolean => /^[\dA-F]{8}\.history$/.test(name);
export const timelineOf = (name: string): number => Number.parseInt(name.slice(0, 8), 16);
export const historyOf = (timeline: number): string => `${hex(timeline)}.history`;

export function newestTimeline(names: readonly string[]): number {
  return names.reduce(
    (most, name) => (isSegment(name) || isHistory(name) ? Math.max(most, timelineOf(name)) : most),
    1,
  );
}

export function startOf(segment: string, segmentBytes: number): number {
  return (
    Number.parseInt(segment.slice(8, 16), 16) * 2 ** 32 +
    Number.parseInt(segment.slice(16, 24), 16) * segmentBytes
  );
}

/** `lsn`: such as `0/3000148`. */
export function positionOf(lsn = "0/0"): number {
  const [high = 0, low = 0] = lsn.split("/").map((part) => Number.parseInt(part, 16));
  return high * 2 ** 32 + low;
}

/** The earlier timelines in a history file, each with the position at which it ends. */
export function forksIn(history: string): readonly (readonly [number, number])[] {
  return [...history.matchAll(/^(\d+)\t(\S+)/gm)].map(([, timeline, lsn]) => [
    Number(timeline),
    positionOf(lsn),
  ]);
}

/** Reads the log from `start` on. Undefined: no record begins there or later. */
export async function endOfLog(
  { account, paths }: Installation,
  timeline: number,
  start: number,
  signal: AbortSignal,
): Promise<number | undefined> {
  // It ends with an error at the end of the log.
  const script = '"$0" --stats --path "$1" --timeline "$2" --start "$3" || true';
  const from = `${hex(Math.floor(start / 2 ** 32))}/${hex(start % 2 ** 32)}`;
  const words = [join(paths.programs, "pg_waldump"), walPath(paths), String(timeline), from];
  const end = /^WAL statistics between \S+ and (\w+\/\w+)/.exec(
    await account.run(["sh", "-c", script, ...words], signal),
  );
  return end === null ? undefined : positionOf(end[1]);
}
