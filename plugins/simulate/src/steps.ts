// The faults that `systole simulate` is asked for: their order, whether they are possible, and their limits.

export const SIMULATE_LIMITS = {
  lives: 10_000_000,
  hours: 10_000_000,
  /** The duration of one start or stop. */
  agentsTakeSeconds: 3600,
  /** The latest time after `@`: a day. */
  atSeconds: 86_400,
  /** A seed has 32 bits. */
  seed: 4_294_967_295,
  /** Faults on one command line. */
  steps: 32,
  /** Broken promises that are shown. */
  complaints: 20,
} as const;

export const SIMULATE_DEFAULTS = {
  haDir: "/etc/ha.d",
  lives: 200,
  agentsTakeSeconds: 0.5,
} as const;

export const DEEDS = ["kill", "power-off", "cut", "isolate", "freeze", "stop", "standby"] as const;
export type Deed = (typeof DEEDS)[number];

export interface Step {
  readonly deed: Deed;
  /** One node; for a cut, both ends. */
  readonly names: readonly string[];
  /** Since the cluster was stable. Absent: at the moment of the step before, the first one at 0. */
  readonly atSeconds?: number;
}

export interface TimedStep extends Step {
  readonly atMs: number;
}

/** In the order in which they happen. */
export function inOrder(steps: readonly Step[]): readonly TimedStep[] {
  let lastMs = 0;
  const timed = steps.map((step) => {
    lastMs = step.atSeconds === undefined ? lastMs : step.atSeconds * 1000;
    return { ...step, atMs: lastMs };
  });
  return timed.toSorted((one, other) => one.atMs - other.atMs);
}

/** After these the daemon of the node is gone, and nothing more can be done to it. */
const ENDS: ReadonlySet<Deed> = new Set(["kill", "power-off", "stop"]);

/** Why the steps are impossible, as a sentence; undefined: they are possible. `ends`: hosts other than nodes that can be cut off. `offline`: nodes that are down before the first step. */
export function objectionTo(
  steps: readonly TimedStep[],
  nodes: readonly string[],
  ends: readonly string[],
  offline: readonly string[] = [],
): string | undefined {
  const gone = new Map<string, Deed>();
  for (const { deed, names } of steps) {
    for (const name of names) {
      const known = deed === "cut" ? [...nodes, ...ends] : nodes;
      if (!known.includes(name)) return `--${deed} ${name}: unknown name; write one of ${known.join(", ")}`;
    }
    const [first = "", second] = names;
    if (first === second) return `--${deed} ${names.join(",")}: a node cannot be cut off from itself`;
    if (deed !== "cut" && offline.includes(first)) return `--${deed} ${first}: ${first} is offline already`;
    const before = gone.get(first);
    if (before !== undefined && deed !== "cut" && !(deed === "power-off" && before === "kill"))
      return `--${deed} ${first}: after --${before} nothing runs on ${first} any more; remove one of the two, or change their order`;
    if (ENDS.has(deed)) gone.set(first, deed);
    if (deed === "freeze") gone.set(first, deed);
  }
  return undefined;
}

const SAYINGS: Readonly<Record<Deed, (names: readonly string[]) => string>> = {
  kill: ([node]) => `the daemon on ${node} dies, as after kill -9`,
  "power-off": ([node]) => `${node} loses its power`,
  cut: ([one, other]) => `${one} and ${other} do not reach each other any more`,
  isolate: ([node]) => `${node} reaches nothing any more, and nothing reaches it`,
  freeze: ([node]) => `the whole machine of ${node} is paused`,
  stop: ([node]) => `an operator runs \`systole stop\` on ${node}`,
  standby: ([node]) => `an operator runs \`systole node standby\` on ${node}`,
};

export function describeStep({ deed, names }: Step): string {
  return SAYINGS[deed](names);
}
