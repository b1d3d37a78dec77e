// Shared by the benchmarks that compare Systole with heartbeat and keepalived: their command line, and the median, range and ratio that
// they report.
import { parseArgs } from "node:util";
import type { Implementation } from "../lab-kit/programs.js";

export interface Figures {
  readonly median: number;
  readonly min: number;
  readonly max: number;
  readonly values: readonly number[];
}

/** Undefined when there are no values. */
export function figuresOf(values: readonly number[]): Figures | undefined {
  const sorted = values.toSorted((a, b) => a - b);
  const min = sorted[0];
  const max = sorted.at(-1);
  if (min === undefined || max === undefined) return undefined;
  const lower = sorted[Math.floor((sorted.length - 1) / 2)] ?? min;
  const upper = sorted[Math.floor(sorted.length / 2)] ?? min;
  return { median: (lower + upper) / 2, min, max, values };
}

/** How many times longer `other` takes than `own`, by medians; undefined when one of them is 0. */
export function ratioOf(own: Figures | undefined, other: Figures | undefined): number | undefined {
  if (own === undefined || other === undefined || own.median === 0 || other.median === 0) return undefined;
  return Math.round((other.median / own.median) * 100) / 100;
}

/** Rows as lines, with each column as wide as its widest cell. */
export function alignColumns(rows: readonly (readonly string[])[]): string {
  const widths = (rows[0] ?? []).map((_, column) =>
    Math.max(...rows.map((row) => (row[column] ?? "").length)),
  );
  const lines = rows.map((row) =>
    row
      .map((text, column) => text.padEnd(widths[column] ?? 0))
      .join("  ")
      .trimEnd(),
  );
  return lines.join("\n");
}

export interface BenchOptions {
  readonly json: boolean;
  readonly runs: number;
  /** Only for `bench:failover`. */
  readonly timings: "ordinary" | "fast" | "defaults";
  readonly faults: boolean;
  readonly service: "nginx" | "haproxy";
  readonly nodes: 2 | 3;
  /** Only for `bench:failover`: the numbers of addresses to measure, whether each is a group, and whether they are of IPv6. */
  readonly addresses: readonly number[];
  readonly asGroups: boolean;
  readonly ipv6: boolean;
  /** Systole is the first. */
  readonly implementations: readonly Implementation[];
}

const MAX_ADDRESSES = 10_000;
const OTHERS: readonly Implementation[] = ["heartbeat", "keepalived"];

/** Throws TypeError with a sentence for a bad option. */
export function parseBenchOptions(args: readonly string[]): BenchOptions {
  const { values } = parseArgs({
    args: [...args],
    options: {
      json: { type: "boolean", default: false },
      runs: { type: "string", default: "3" },
      against: { type: "string" },
      only: { type: "string", default: "" },
      fast: { type: "boolean", default: false },
      defaults: { type: "boolean", default: false },
      faults: { type: "boolean", default: false },
      service: { type: "string", default: "nginx" },
      nodes: { type: "string" },
      addresses: { type: "string" },
      groups: { type: "boolean", default: false },
      ipv6: { type: "boolean", default: false },
    },
  });
  const runs = Number(values.runs);
  if (!Number.isInteger(runs) || runs < 1 || runs > 100)
    throw new TypeError("--runs takes a number from 1 to 100");
  const addresses = values.addresses?.split(",").map(Number) ?? [];
  if (addresses.some((count) => !Number.isInteger(count) || count < 1 || count > MAX_ADDRESSES))
    throw new TypeError(`--addresses takes numbers from 1 to ${String(MAX_ADDRESSES)}, such as 1,100,1000`);
  const isMany = addresses.length > 0;
  const { json, fast, only, against = isMany ? "keepalived" : "", service, groups: asGroups, ipv6 } = values;
  if (service !== "nginx" && service !== "haproxy") throw new TypeError("--service takes nginx or haproxy");
  const implementations =
    only === "" ? (["systole", ...namesIn(against, OTHERS)] as const) : namesIn(only, ["systole", ...OTHERS]);
  const hasHeartbeat = implementations.includes("heartbeat");
  const nodes = Number(values.nodes ?? (hasHeartbeat ? 2 : 3));
  if (nodes !== 2 && nodes !== 3) throw new TypeError("--nodes takes 2 or 3");
  const timings = fast ? "fast" : values.defaults ? "defaults" : "ordinary";
  const isPlain = timings === "ordinary" && service === "nginx";
  if (hasHeartbeat && (!isPlain || nodes !== 2 || isMany))
    throw new TypeError("heartbeat is measured only with nginx on two nodes, without further options");
  if (isMany && (!isPlain || values.nodes !== undefined))
    throw new TypeError("--addresses is measured without --fast, --defaults, --service and --nodes");
  if (!isMany && (asGroups || ipv6)) throw new TypeError("--groups and --ipv6 need --addresses");
  return {
    json,
    timings,
    faults: values.faults,
    service,
    nodes,
    runs,
    addresses,
    asGroups,
    ipv6,
    implementations,
  };
}

function namesIn(list: string, allowed: readonly Implementation[]): Implementation[] {
  return list
    .split(",")
    .filter((name) => name !== "")
    .map((name) => {
      const found = allowed.find((one) => one === name);
      if (found === undefined) throw new TypeError(`${name}: choose from ${allowed.join(", ")}`);
      return found;
    });
}

export function secondsCell(figures: Figures | undefined): string {
  return figures === undefined
    ? "-"
    : `${figures.median.toFixed(1)} (${figures.min.toFixed(1)}-${figures.max.toFixed(1)})`;
}
