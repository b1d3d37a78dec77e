// Counts what happens to groups, from the daemon's events: moves, outages, failures and fencing.
import { FAULTS, isResourceFailure, typed } from "@systole/core/events";
import type { JournalEntry } from "@systole/daemon/internal/host";
import type { Family, Sample } from "./exposition.js";

/** In seconds. A switchover takes milliseconds, a failover about deadtime. */
const BUCKETS = [0.01, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10, 30, 60, 300] as const;
/** Names come from the configuration, so there are few. This protects the process from a daemon that sends more. */
const MAX_SERIES = 10_000;

type Kind = "planned" | "failover";

interface Durations {
  readonly counts: number[];
  sum: number;
  total: number;
}

export class MoveCounters {
  readonly #series = new Map<string, { readonly family: string; readonly sample: Sample }>();
  readonly #durations: Readonly<Record<Kind, Durations>> = {
    planned: noDurations(),
    failover: noDurations(),
  };

  take(entry: JournalEntry): void {
    const event = typed(entry);
    const { name, fields } = event;
    if (name === "group.served") {
      const { group, nodes = [], from = [], unservedMs = 0, cause = "unknown", fault } = fields;
      this.#add("unserved", { group }, unservedMs / 1000);
      const isAdopted = from.length === 0 && unservedMs === 0;
      if (isAdopted || !nodes.includes(entry.node) || from.includes(entry.node)) return;
      this.#add("moves", { group, reason: cause });
      const isFault = fault !== undefined || FAULTS.some((one) => one === cause);
      this.#time(isFault ? "failover" : "planned", unservedMs / 1000);
    } else if (name === "fence.done" || name === "fence.failed")
      this.#add("fencings", { node: fields.node, result: name === "fence.done" ? "done" : "failed" });
    else if (isResourceFailure(event))
      this.#add("failures", { group: event.fields.group, resource: event.fields.resource });
  }

  #add(family: string, labels: Readonly<Record<string, string | undefined>>, by = 1): void {
    const key = `${family} ${JSON.stringify(labels)}`;
    const before = this.#series.get(key)?.sample.value ?? 0;
    if (before === 0 && this.#series.size >= MAX_SERIES) return;
    this.#series.set(key, { family, sample: { labels, value: before + by } });
  }

  #time(kind: Kind, seconds: number): void {
    const durations = this.#durations[kind];
    durations.total += 1;
    durations.sum += seconds;
    for (const [index, limit] of BUCKETS.entries())
      if (seconds <= limit) durations.counts[index] = (durations.counts[index] ?? 0) + 1;
  }

  #samples(family: string): readonly Sample[] {
    return [...this.#series.values()].flatMap((one) => (one.family === family ? [one.sample] : []));
  }

  /** These groups have a value before their first outage too. */
  families(groups: readonly string[]): readonly Family[] {
    const unserved = this.#samples("unserved");
    const served = groups.filter((group) => !unserved.some(({ labels }) => labels?.["group"] === group));
    return [
      {
        name: "systole_group_unserved_seconds_total",
        type: "counter",
        help: "Time in which no node served the group, as this node saw it. Added when the outage ends.",
        samples: [...unserved, ...served.map((group) => ({ labels: { group }, value: 0 }))],
      },
      {
        name: "systole_moves_total",
        type: "counter",
        help: "How often this node began to serve the group, by cause.",
        samples: this.#samples("moves"),
      },
      {
        name: "systole_move_duration_seconds",
        type: "histogram",
        help: "For how long no node served a group that came to this node.",
        samples: (["planned", "failover"] as const).flatMap((kind) => histogram(kind, this.#durations[kind])),
      },
      {
        name: "systole_resource_failures_total",
        type: "counter",
        help: "Failures of a resource on this node.",
        samples: this.#samples("failures"),
      },
      {
        name: "systole_fencings_total",
        type: "counter",
        help: "Attempts to fence a node that this node knows of, by result.",
        samples: this.#samples("fencings"),
      },
    ];
  }
}

function noDurations(): Durations {
  return { counts: BUCKETS.map(() => 0), sum: 0, total: 0 };
}

function histogram(kind: Kind, { counts, sum, total }: Durations): readonly Sample[] {
  return [
    ...BUCKETS.map((limit, index) => ({
      suffix: "_bucket",
      labels: { kind, le: String(limit) },
      value: counts[index] ?? 0,
    })),
    { suffix: "_bucket", labels: { kind, le: "+Inf" }, value: total },
    { suffix: "_sum", labels: { kind }, value: sum },
    { suffix: "_count", labels: { kind }, value: total },
  ];
}
