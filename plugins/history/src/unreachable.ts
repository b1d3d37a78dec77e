// The times in which a group runs, and clients cannot reach it. Only its own node knows of them, and the others see the group as served. So they are
// noted beside the tracks, and cut out of the merged spans.
import { typed } from "@systole/core/events";
import { HISTORY_LIMITS, type Span } from "@systole/core/spans";
import { type JournalEntry, wallMsOf } from "@systole/daemon/internal/host";
import type { NodeHistory, Unreachable } from "./node-history.js";

/** Returns whether the entry begins or ends such a time. */
export function noteUnreachable(all: Unreachable[], entry: JournalEntry): boolean {
  const { name, fields } = typed(entry);
  if (name !== "group.unreachable" && name !== "group.unreachable-ended") return false;
  const { group = "" } = fields;
  const atMs = wallMsOf(entry);
  for (const one of all) if (one.group === group) one.toMs ??= atMs;
  if (name === "group.unreachable")
    all.push({ group, reason: fields.reason ?? "", fromMs: atMs - (fields.forMs ?? 0) });
  all.splice(0, all.length - HISTORY_LIMITS.unreachable);
  return true;
}

/** `records`: by node. */
export function withUnreachable(
  group: string,
  spans: readonly Span[],
  records: ReadonlyMap<string, NodeHistory>,
): readonly Span[] {
  return spans.flatMap((span) => {
    const { state, nodes, toMs: endMs } = span;
    const [node = ""] = nodes;
    const noted = state === "served" && nodes.length === 1 ? (records.get(node)?.unreachable ?? []) : [];
    const parts: Span[] = [];
    let rest = span;
    for (const one of noted.filter((other) => other.group === group)) {
      const [fromMs, toMs] = [Math.max(one.fromMs, rest.fromMs), Math.min(one.toMs ?? endMs, endMs)];
      if (fromMs >= toMs) continue;
      const fault = `clients could not reach ${group}, because ${one.reason}`;
      parts.push({ ...rest, toMs: fromMs }, { fromMs, toMs, state: "unserved", nodes, fault });
      rest = { fromMs: toMs, toMs: endMs, state, nodes };
    }
    return parts.length === 0 ? span : [...parts, rest].filter(({ fromMs, toMs }) => fromMs < toMs);
  });
}
