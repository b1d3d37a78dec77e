// The promises that a round must keep. Those that need a running cluster are checked in round.ts.
//
// | violation | promise                                                                                  |
// |-----------|------------------------------------------------------------------------------------------|
// | lost      | a command that exited with 0 is in effect, unless a later one may have replaced it       |
// | refused   | a command that exited with 1 is not in effect                                            |
// | twice     | no group runs on two nodes, except beside a daemon that is dead or hangs                 |
// | forbidden | nothing starts where a confirmed disable, ban, standby or maintenance forbids it         |
// | untrue    | `status --check` exits with 0 only while every group runs exactly once                   |
// | address   | users never reach two nodes that answer for the address                                  |
// | unsettled | after the faults all nodes are stable, users are served, and groups run where they must  |
// | differ    | all nodes then have the same record, members, groups and systole.yaml                    |

/** What operators have set, by keys such as `standby alpha`. False: not set. */
export type Settings = Readonly<Record<string, string | boolean>>;

/** In ms since 1970. */
export interface Span {
  readonly fromMs: number;
  readonly toMs: number;
}

export interface Run extends Span {
  readonly group: string;
  readonly node: string;
}

/** What a command asked for, while it ran. */
export interface Write extends Span {
  readonly key: string;
  readonly value: string | boolean;
  readonly outcome: "done" | "refused" | "unknown";
}

export interface RoundHistory {
  readonly beganMs: number;
  readonly before: Settings;
  readonly after: Settings;
  readonly writes: readonly Write[];
  readonly runs: readonly Run[];
  /** While the daemon of a node was dead or hung. */
  readonly unmanaged: readonly (Span & { readonly node: string })[];
}

/** A daemon that returns has this long to stop what runs elsewhere by now. */
const RETURN_MS = 8000;
/** A start that was under way when a command ended. */
const START_MS = 500;
/** On a busy machine, a resource that runs may be silent for this long. */
const SILENT_MS = 1500;

export function violationsOf(history: RoundHistory): readonly string[] {
  return [...wrongSettings(history), ...doubleRuns(history), ...forbiddenStarts(history)];
}

function wrongSettings({ before, after, writes }: RoundHistory): readonly string[] {
  return Object.entries(after).flatMap(([key, value]) => {
    const own = writes.filter((write) => write.key === key);
    const done = own.filter(({ outcome }) => outcome === "done");
    if (done.length === 0 && value === before[key]) return [];
    const isReplaced = (write: Write): boolean =>
      write.outcome === "done" && done.some(({ fromMs }) => fromMs > write.toMs);
    const causes = own.filter((write) => write.value === value && !isReplaced(write));
    if (causes.some(({ outcome }) => outcome !== "refused")) return [];
    return `${causes.length === 0 ? "lost" : "refused"}: ${key} is ${value}, and was ${before[key]}`;
  });
}

function doubleRuns({ beganMs, runs, unmanaged }: RoundHistory): readonly string[] {
  return runs.flatMap((one, index) =>
    runs.slice(index + 1).flatMap((other) => {
      const [fromMs, toMs] = [Math.max(one.fromMs, other.fromMs, beganMs), Math.min(one.toMs, other.toMs)];
      if (one.group !== other.group || one.node === other.node || toMs <= fromMs) return [];
      const isAllowed = unmanaged.some(
        (span) =>
          [one.node, other.node].includes(span.node) && span.fromMs <= toMs && toMs <= span.toMs + RETURN_MS,
      );
      return isAllowed
        ? []
        : `twice: ${one.group} ran on ${one.node} and ${other.node} from ${timeOf(fromMs)} to ${timeOf(toMs)}`;
    }),
  );
}

function forbiddenStarts({ beganMs, before, after, writes, runs }: RoundHistory): readonly string[] {
  const wasSet = (key: string, atMs: number): boolean => {
    const own = writes.filter((write) => write.key === key);
    if (after[key] !== true || own.some(({ value, fromMs }) => value === false && fromMs < atMs))
      return false;
    return (
      before[key] === true || own.some(({ outcome, toMs }) => outcome === "done" && toMs + START_MS < atMs)
    );
  };
  return runs.flatMap(({ group, node, fromMs }) =>
    [...barsOf(group, node), `maintenance ${group}`]
      .filter((key) => fromMs > beganMs && wasSet(key, fromMs))
      .map((key) => `forbidden: ${group} started on ${node} at ${timeOf(fromMs)} in spite of ${key}`),
  );
}

/** For a `status --check` that ran during `asked` and exited with 0. */
export function untruths(settings: Settings, runs: readonly Run[], asked: Span): readonly string[] {
  return groupsOf(settings, runs).flatMap((group) => {
    const own = runs.filter((run) => run.group === group);
    if (own.filter(({ fromMs, toMs }) => fromMs <= asked.fromMs && toMs >= asked.toMs).length > 1)
      return `untrue: ${group} runs twice`;
    const ran = own.some(
      ({ fromMs, toMs }) => fromMs <= asked.toMs + START_MS && toMs >= asked.fromMs - SILENT_MS,
    );
    return ran || !["web", "db", settings["apply"]].includes(group) ? [] : `untrue: ${group} runs nowhere`;
  });
}

/** The groups that do not run where the settings demand. */
export function misplaced(
  settings: Settings,
  names: readonly string[],
  running: readonly Run[],
): readonly string[] {
  return groupsOf(settings, running).flatMap((group) => {
    const nodes = running.filter((run) => run.group === group).map(({ node }) => node);
    const exists = groupsOf(settings, []).includes(group);
    const allowed = names.filter(
      (name) => exists && !barsOf(group, name).some((key) => settings[key] === true),
    );
    const movedTo = allowed.find((name) => name === settings[`move ${group}`]);
    const isRight =
      settings[`maintenance ${group}`] === true
        ? nodes.length <= 1
        : nodes.length === Math.min(1, allowed.length) &&
          nodes.every((node) => allowed.includes(node) && node === (movedTo ?? node));
    return isRight ? [] : `unsettled: ${group} runs on [${nodes.join()}]`;
  });
}

function groupsOf(settings: Settings, runs: readonly Run[]): readonly string[] {
  return [
    ...new Set(["web", "db", "job", "opt", String(settings["apply"]), ...runs.map(({ group }) => group)]),
  ];
}

/** The settings that keep a group from a node. */
function barsOf(group: string, node: string): readonly string[] {
  return [`standby ${node}`, `disable ${group}`, `ban ${group} ${node}`];
}

/** As in the logs. */
export function timeOf(ms: number): string {
  return new Date(ms).toISOString().slice(11);
}
