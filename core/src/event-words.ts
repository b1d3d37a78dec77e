// Events as sentences for the transcript of a simulation. Each text continues a sentence that begins with the node's name.
import { sentenceOf } from "./events/index.js";
import { setText } from "./events/words.js";
import type { EngineEvent } from "./ports/index.js";

export { secondsText } from "./events/words.js";

/** The events of a simulated heartbeat. */
const OF_HEARTBEAT: Readonly<Record<string, (fields: EngineEvent["fields"]) => string>> = {
  "heartbeat.node.restarted": ({ node }) => `learns that ${String(node)} has restarted`,
  "heartbeat.comm.up": () => "has reached every other node, or waited long enough",
  "heartbeat.node.status": ({ node, status }) => `reaches ${String(node)}: ${String(status)}`,
  "heartbeat.node.dead": ({ node }) => `declares ${String(node)} offline`,
  "heartbeat.node.late": ({ node }) => `has had no heartbeat from ${String(node)} for too long`,
  "heartbeat.takeover": ({ node }) => `takes over the groups of ${String(node)}`,
  "heartbeat.partition.healed": ({ node }) => `reaches ${String(node)} again, which it had declared offline`,
  "heartbeat.both.own": () => "reports that both nodes own the same groups",
  "heartbeat.leaving": ({ restart }) =>
    restart === true ? "stops everything to restart itself" : "stops everything and leaves",
  "heartbeat.restart": () => "restarts itself",
  "heartbeat.standby.begins": ({ role, set }) =>
    role === "giver"
      ? `gives up ${setText(String(set))}`
      : `agrees to take ${setText(String(set), "its peer")}`,
  "heartbeat.standby.done": ({ holds }) => `has finished the standby and runs ${setText(String(holds))}`,
};

/** Events that are reported once with their number. */
const COUNTED: Readonly<Record<string, (count: string) => string>> = {
  "node.late": (often) => `hears its peers late, ${often}`,
  "messages.lost": (often) => `has lost messages, ${often}`,
  "message.irretrievable": (often) => `is asked for messages that are too old, ${often}`,
  "message.duplicate": (often) => `ignores repeated messages, ${often}`,
  "message.stale": (often) => `ignores messages from before a restart, ${often}`,
  "message.replayed": (often) => `ignores replayed messages of an earlier run, ${often}`,
  "message.foreign": (often) => `ignores messages from unknown nodes, ${often}`,
  "message.incomplete": (often) => `ignores incomplete messages, ${often}`,
  "self.late": (often) => `runs late itself, ${often}`,
};
/** Events of which one or two are normal at every start. */
const COMMON = new Set(["message.duplicate", "message.stale"]);
const FEW = 4;

/** Undefined: such events are not reported one by one. */
export function wordsFor(event: EngineEvent, self: string): string | undefined {
  const { name, level, fields } = event;
  if (isCounted(name)) return undefined;
  return OF_HEARTBEAT[name]?.(fields) ?? (level === "debug" ? undefined : sentenceOf(event, self));
}

export function isCounted(name: string): boolean {
  return COUNTED[name] !== undefined;
}

/** `name` is that of a counted event, or the reason for which frames were refused. Undefined: too few to be reported. */
export function wordsForCounted(name: string, count: number): string | undefined {
  const often = count === 1 ? "once" : `${count} times`;
  if (COMMON.has(name) && count < FEW) return undefined;
  return COUNTED[name]?.(often) ?? `refuses packets, ${often}: ${REFUSALS[name] ?? name}`;
}

const REFUSALS: Readonly<Record<string, string>> = {
  mismatch: "they are not signed with the cluster's key",
};
