// Durations as people write and read them.

const UNIT_MS: Readonly<Record<string, number>> = {
  ms: 1,
  s: 1000,
  m: 60_000,
  min: 60_000,
  h: 3_600_000,
  d: 86_400_000,
};

/** A number and its unit: `500ms`, `1.5s`, `10m` or `10min`, `2h`, `1d`. */
export const DURATION = /^(\d+(?:\.\d+)?)(ms|s|m|min|h|d)$/;

/** In whole milliseconds. NaN: the text is no `DURATION`. */
export function parseDuration(text: string): number {
  const [, amount, unit = ""] = DURATION.exec(text) ?? [];
  return Math.round(Number(amount) * (UNIT_MS[unit] ?? Number.NaN));
}

/** For sentences: `80 ms`, `12.3 s`, `4 min 5 s`, `2 h`, `3 days 4 h`. */
export function durationText(ms: number): string {
  if (ms > 0 && ms < 100) return `${Math.max(1, Math.round(ms))} ms`;
  if (ms < 120_000) return `${Number((ms / 1000).toFixed(1))} s`;
  const inUnits = (size: number, unit: string, smaller: number, smallerUnit: string): string => {
    const rest = Math.floor((ms % size) / smaller);
    return `${Math.floor(ms / size)} ${unit}${rest === 0 ? "" : ` ${rest} ${smallerUnit}`}`;
  };
  if (ms < 3_600_000) return inUnits(60_000, "min", 1000, "s");
  return ms < 2 * 86_400_000
    ? inUnits(3_600_000, "h", 60_000, "min")
    : inUnits(86_400_000, "days", 3_600_000, "h");
}
