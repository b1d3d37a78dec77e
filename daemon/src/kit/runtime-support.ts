// How long each release line of Node.js gets security fixes. `systole doctor` and scripts/package-linux.mjs warn afterwards.

/** The last days, from the schedule of the Node.js project. A later line counts as supported. */
const END_OF_LIFE: Readonly<Record<number, string>> = {
  20: "2026-04-30",
  22: "2027-04-30",
  23: "2025-06-01",
  24: "2028-04-30",
  25: "2026-06-01",
  26: "2029-04-30",
};

/** Undefined while the line of this version is supported. */
export function endOfLifeWarning(version: string, nowMs: number): string | undefined {
  const lastDay = END_OF_LIFE[Number.parseInt(version)];
  if (lastDay === undefined || new Date(nowMs).toISOString().slice(0, 10) <= lastDay) return undefined;
  return `Node.js ${version} has had no security fixes since ${lastDay}`;
}
