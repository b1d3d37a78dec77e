// Reads the line of a fault, as `faultLine` of the simulator writes it.
import type { NodeMode, RecordChange, ResourceAction } from "@systole/core/ports";
import {
  type AgentTrouble,
  BROKEN,
  NO_IMPAIRMENT,
  type Fault,
  isRareKind,
  NEIGHBOURS,
  type RareFault,
  type SwitchBehaviour,
  UNITS_MS,
  WATCHDOG_BEHAVIOURS,
  type Impairment,
} from "@systole/sim";

/**
 * The words after each kind of fault, as error messages show them. `minWords` counts the words before a colon, an optional part in brackets or an
 * alternative.
 */
const SHAPES = {
  cut: "NODE NODE [MEDIUM]",
  "half-cut": "NODE NODE: frames of the first node no longer reach the second",
  isolate: "NODE",
  mend: "",
  impairment: "none | loss 30%, duplicates 10%, corruption 5%, replays 20%, late 10% by 200ms",
  kill: "NODE",
  "power-off": "NODE",
  start: "NODE",
  freeze: "NODE",
  hang: "NODE",
  thaw: "NODE",
  "lose-disk": "NODE",
  "tear-disk": "NODE",
  reload: "NODE",
  forge: "NODE",
  slow: "NODE 50ms",
  drift: "NODE 1.01",
  "set-clock": "NODE 1h",
  crash: "NODE RESOURCE",
  agent: "NODE RESOURCE start|stop|status fails [because WORDS] | hangs | lies | limps",
  "agents-well": "",
  switch: "NODE works|fails|hangs|late|caught|lies",
  watchdog: "NODE works|late|slow|missing|paused",
  standby: "NODE [all|local|foreign]",
  takeover: "NODE [all|local|foreign]",
  stop: "NODE",
  cleanup: "NODE",
  fence: "NODE NODE: an operator on the first node fences the second",
  confirm: "NODE NODE: an operator on the first node confirms that the second is off",
  witness: "go|return|forget",
  resume: "NODE",
  replace: "NODE 300ms: the daemon is killed, and another one starts after this time",
  observe: "NODE [suspended 2s] [stolen 500ms] [pressure 0.7]",
  say: "NODE 500 [NODE]: a program on the first node sends so many bytes, to the second or to all nodes",
  hint: "NODE NODE MEDIUM: the medium reports to the first node that the second may have left",
  add: "NODE NAME",
  weigh: "NODE NODE 50: an operator on the first node sets the weight of the second",
  place: "NODE NODE SITE: an operator on the first node sets the site of the second",
  clean: "NODE NAME: an operator cleans up the failures of a group or a resource",
  restart: "NODE NAME: an operator restarts a group or a resource",
  move: "NODE GROUP [NODE]: an operator on the first node moves the group, to the second if one is given",
  record:
    "NODE clear [GROUP] | mode NODE online|standby|maintenance | maintenance on|off [GROUP] | move|ban GROUP NODE [for 10s]: an operator on the first node changes the cluster state",
  fitness: "NODE RESOURCE 50: the agent reports this promotion score on the node",
  squat: "RESOURCE: a host outside the cluster uses this address",
  go: "RESOURCE: the host outside the cluster no longer uses this address",
  proxy: "RESOURCE: a switch answers ARP for this address, also for a dead machine",
  unproxy: "RESOURCE: the switch no longer does",
  "lose-probes": "50%: so many probes of addresses are lost, while heartbeats pass",
  neighbour: "NODE stranger|namesake|other-key: the node hears a host of another cluster",
} as const satisfies Readonly<Record<Fault["kind"], string>>;

export const FAULT_SHAPES: Readonly<Record<string, string>> = SHAPES;

/** Reads the line of a fault. Throws an error that says what to write instead. */
export function parseFault(line: string): Fault {
  const [kind = "", ...words] = line.split(" ");
  const [one = "", other = ""] = words;
  const oneOf = <T extends string>(given: string | undefined, ...known: readonly T[]): T => {
    const found = known.find((candidate) => candidate === given);
    if (found === undefined) throw usageError(kind);
    return found;
  };
  const isComplete = words.length >= minWords(kind);
  const rare = isComplete ? parseRareFault(kind, words) : undefined;
  if (rare !== undefined) return rare;
  if (!isKind(kind) || !isComplete || isRareKind(kind)) throw usageError(kind);
  switch (kind) {
    case "mend":
    case "agents-well":
      return { kind };
    case "cut":
      return { kind, left: one, right: other, ...(words[2] !== undefined && { medium: words[2] }) };
    case "half-cut":
      return { kind, from: one, to: other };
    case "impairment":
      return { kind, impairment: parseImpairment(words.join(" ")) };
    case "slow":
      return { kind, node: one, slowMs: parseSpan(other) };
    case "drift":
      return { kind, node: one, rate: Number(other) };
    case "set-clock":
      return { kind, node: one, byMs: parseSpan(other) };
    case "crash":
      return { kind, node: one, resource: other };
    case "agent":
      return parseAgent(words);
    case "switch":
      return { kind, node: one, behaviour: oneOf<SwitchBehaviour>(other, ...SWITCHES) };
    case "watchdog":
      return { kind, node: one, behaviour: oneOf(other, ...WATCHDOG_BEHAVIOURS) };
    case "standby":
    case "takeover":
      return { kind, node: one, set: oneOf(words[1] ?? "all", "all", "local", "foreign") };
    case "fence":
    case "confirm":
      return { kind, by: one, node: other };
    case "witness":
      return { kind, does: oneOf(one, "go", "return", "forget") };
    default:
      return { kind, node: one };
  }
}

const SWITCHES = ["works", "fails", "hangs", "late", "caught", "lies"] as const;
const ACTIONS: readonly string[] = [
  "start",
  "stop",
  "status",
  "announce",
  "warm",
  "elsewhere",
] satisfies ResourceAction[];

function isKind(kind: string): kind is Fault["kind"] {
  return Object.hasOwn(SHAPES, kind);
}

/** Returns how many words a kind of fault needs at least. */
function minWords(kind: string): number {
  const [shape = ""] = (FAULT_SHAPES[kind] ?? "").replace(/ \[.*/, "").split(/:| \|/);
  return shape === "" ? 0 : Math.min(shape.split(" ").length, kind === "impairment" ? 1 : 4);
}

function usageError(kind: string): Error {
  const shape = FAULT_SHAPES[kind];
  return shape === undefined
    ? new Error(`there is no command ${kind}; the commands are ${Object.keys(SHAPES).join(", ")}`)
    : new Error(`write: ${kind} ${shape}`);
}

function parseShare(text: string): number {
  return text.endsWith("%") ? Number(text.slice(0, -1)) / 100 : Number(text);
}

function parseImpairment(text: string): Impairment {
  if (text === "none") return NO_IMPAIRMENT;
  const shares = { ...NO_IMPAIRMENT };
  for (const part of text.split(", ")) {
    const [name = "", share = "", , by = "0ms"] = part.split(" ");
    if (name === "late") Object.assign(shares, { lateShare: parseShare(share), lateMs: parseSpan(by) });
    else if (Object.hasOwn(NO_IMPAIRMENT, name)) Object.assign(shares, { [name]: parseShare(share) });
    else throw usageError("impairment");
  }
  return shares;
}

function parseAgent([node = "", resource = "", action = "", does = "", ...rest]: readonly string[]): Fault {
  const isAction = (text: string): text is ResourceAction => ACTIONS.includes(text);
  if (!isAction(action)) throw usageError("agent");
  const reason = rest[0] === "because" ? rest.slice(1).join(" ") : BROKEN;
  const troubles: Readonly<Record<string, AgentTrouble>> = {
    fails: { ok: false, kind: "error", reason },
    hangs: { kind: "hangs" },
    lies: { kind: "lies" },
    limps: { ok: true, state: "failed" },
  };
  const trouble = troubles[does];
  if (trouble === undefined) throw usageError("agent");
  return { kind: "agent", node, resource, action, trouble };
}

/** Undefined: the words do not describe a rare fault. */
function parseRareFault(kind: string, words: readonly string[]): RareFault | undefined {
  const [node = "", one = "", other = ""] = words;
  switch (kind) {
    case "resume":
      return { kind, node };
    case "replace":
      return { kind, node, afterMs: parseSpan(one) };
    case "observe":
      return parseObserved(node, words.slice(1));
    case "say":
      return { kind, node, bytes: Number(one), ...(words[2] !== undefined && { to: words[2] }) };
    case "hint":
      return { kind, node, of: one, medium: other };
    case "move":
      return { kind, node, group: one, ...(words[2] !== undefined && { to: words[2] }) };
    case "add":
    case "clean":
    case "restart":
      return { kind, node, name: one };
    case "squat":
    case "go":
    case "proxy":
    case "unproxy":
      return { kind, resource: node };
    case "lose-probes":
      return { kind, share: parseShare(node) };
    case "record": {
      const change = parseChange(words.slice(1));
      return change === undefined ? undefined : { kind, node, change };
    }
    case "fitness":
      return { kind, node, resource: one, score: Number(other) };
    case "weigh":
      return { kind, node, of: one, weight: Number(other) };
    case "place":
      return { kind, node, of: one, site: other };
    case "neighbour": {
      const who = NEIGHBOURS.find((known) => known === one);
      return who === undefined ? undefined : { kind, node, who };
    }
    default:
      return undefined;
  }
}

function parseObserved(node: string, words: readonly string[]): RareFault {
  const valueAfter = (name: string): string | undefined => {
    const at = words.indexOf(name);
    return at < 0 ? undefined : words[at + 1];
  };
  const [suspended, stolen, pressure] = ["suspended", "stolen", "pressure"].map(valueAfter);
  return {
    kind: "observe",
    node,
    ...(suspended !== undefined && { suspendedMs: parseSpan(suspended) }),
    ...(stolen !== undefined && { stolenMs: parseSpan(stolen) }),
    ...(pressure !== undefined && { cpuPressure: Number(pressure) }),
  };
}

const MODES: readonly NodeMode[] = ["online", "standby", "maintenance"];

/** Undefined: the words do not describe a change of the cluster state. */
function parseChange(words: readonly string[]): RecordChange | undefined {
  const [kind, one = "", other = "", , span] = words;
  switch (kind) {
    case "mode": {
      const mode = MODES.find((known) => known === other);
      return mode === undefined ? undefined : { kind, node: one, mode };
    }
    case "maintenance":
      return { kind, on: one === "on", ...(other !== "" && { group: other }) };
    case "move":
    case "ban":
    case "ban-promotion": {
      const lasts = span === undefined ? {} : { forMs: parseSpan(span) };
      const what = kind === "ban-promotion" ? ({ kind: "ban", role: "promoted" } as const) : { kind };
      return { kind: "wish", wish: { ...what, group: one, node: other, ...lasts } };
    }
    case "disable":
    case "enable":
      return { kind: "disable", group: one, on: kind === "disable" };
    case "clear":
      return { kind, ...(one !== "" && { group: one }) };
    default:
      return undefined;
  }
}

/** Returns a duration in milliseconds. Throws if the text is not a duration. */
export function parseSpan(text: string): number {
  const [, number = "", unit = ""] = /^([+-]?\d+(?:\.\d+)?)(ms|s|min|h)$/.exec(text) ?? [];
  const unitMs = UNITS_MS[unit];
  if (unitMs === undefined)
    throw new Error(`"${text}" is not a duration; write for example 100ms, 1.5s, 2min or 1h`);
  return Number(number) * unitMs;
}
