// All events of Systole, and the typed ways to report and to read them. docs/reference/events.md is made from these declarations.
import {
  type EngineEvent,
  type EventCause,
  type EventDeclaration,
  type EventFields,
  type EventFunction,
  eventMaker,
  type FieldTypes,
} from "../ports/events.js";
import type { Logger } from "../ports/index.js";
import { MEMBERSHIP_EVENTS } from "../ports/membership-events.js";
import { filledIn } from "../ports/templates.js";
import { JOB_EVENTS, JOURNAL_EVENTS, PROBLEM_EVENTS } from "./of-daemon.js";
import { FENCE_EVENTS } from "./fencing.js";
import { GROUP_EVENTS } from "./groups.js";
import { HEARTBEAT_EVENTS } from "./heartbeat.js";
import { MACHINE_EVENTS, NODE_EVENTS } from "./nodes.js";
import { FILE_EVENTS, RECORD_EVENTS } from "./record.js";
import { REPLICA_EVENTS } from "./replicas.js";
import { RESOURCE_EVENTS, RESOURCE_FAILURES } from "./resources.js";

const EVENTS = {
  ...PROBLEM_EVENTS,
  ...NODE_EVENTS,
  ...MEMBERSHIP_EVENTS,
  ...MACHINE_EVENTS,
  ...GROUP_EVENTS,
  ...RESOURCE_EVENTS,
  ...REPLICA_EVENTS,
  ...FENCE_EVENTS,
  ...RECORD_EVENTS,
  ...FILE_EVENTS,
  ...JOB_EVENTS,
  ...HEARTBEAT_EVENTS,
  ...JOURNAL_EVENTS,
};
type Events = typeof EVENTS;

export type EventName = keyof Events;
export type FieldsOf<Name extends EventName> = EventFields<Events[Name]["fields"]>;

/** The compiler rejects a cause whose name or fields are not declared. */
type CheckedCauses = {
  readonly [Name in EventName]?: OneOrMore<EventCause<EngineEvent["fields"], FieldsOf<Name>>>;
};
type OneOrMore<One> = One | readonly One[];
type CauseName = { [Name in EventName]: keyof NonNullable<Events[Name]["causes"]> }[EventName];
type Checked = [CauseName] extends [EventName]
  ? EventDeclaration<FieldTypes, EngineEvent["level"], CheckedCauses>
  : { readonly unknownCause: Exclude<CauseName, EventName> };

export const DECLARATIONS: ReadonlyMap<string, EventDeclaration> = new Map(
  Object.entries(EVENTS satisfies Record<EventName, Checked>) as [string, EventDeclaration][],
);

/** The events that can be chosen for alerts, and that notifiers receive. */
export const PUBLIC_EVENTS: readonly string[] = [...DECLARATIONS]
  .filter(([name, { levels }]) => levels[0] !== "debug" && !Object.hasOwn(JOURNAL_EVENTS, name))
  .map(([name]) => name);

export type Reporter<Result = void> = EventFunction<Events, Result>;

export const newEvent: Reporter<EngineEvent> = eventMaker(EVENTS);

/** The effect with which a state machine reports an event. */
export const eventEffect: Reporter<{ readonly kind: "event"; readonly event: EngineEvent }> = (...args) => ({
  kind: "event",
  event: newEvent(...args),
});

export function logEvent(log: Logger, { name, level, fields }: EngineEvent): void {
  log[level](name, fields);
}

/** An event as it is read. Any field may be absent, because another version may have written it. */
export type ReadEvent = {
  [Name in EventName]: {
    readonly name: Name;
    readonly fields: Partial<FieldsOf<Name>> & { readonly group?: string; readonly copyOf?: string };
  };
}[EventName];

type Untyped = Pick<EngineEvent, "name" | "fields">;

/** Gives an event the type that belongs to its name. It has no fields if one of them has another type than is declared. */
export function typed(event: Untyped): ReadEvent {
  const fits = fieldChecks(event.name).every(
    ({ key, test }) => event.fields[key] === undefined || test(event.fields[key]),
  );
  return (fits ? event : { name: event.name, fields: {} }) as ReadEvent;
}

export function isResourceFailure(
  event: ReadEvent,
): event is Extract<ReadEvent, { name: keyof typeof RESOURCE_FAILURES }> {
  return Object.hasOwn(RESOURCE_FAILURES, event.name);
}

/** Whether the event is declared, and has the fields of its declaration. */
export function isWhole({ name, fields }: Untyped): boolean {
  return (
    DECLARATIONS.has(name) &&
    fieldChecks(name).every(({ key, isOptional, test }) =>
      fields[key] === undefined ? isOptional : test(fields[key]),
    )
  );
}

/** Continues a sentence that begins with the name of `self`, the node that reports. An unknown event is shown with its name and fields. */
export function sentenceOf(event: Untyped, self: string): string {
  const { name, fields } = event;
  const declared = DECLARATIONS.get(name);
  if (declared !== undefined && isWhole(event)) return filledIn(declared.sentence, fields, self);
  if (isOfPlugin(event)) return [fields["sentence"], fields["advice"] ?? []].flat().join("; ");
  const values = Object.entries(fields).map(
    ([key, value]) => `${key}=${typeof value === "string" ? value : JSON.stringify(value ?? null)}`,
  );
  return `reports ${[name, ...values].join(" ")}`;
}

export function adviceOf({ name, fields }: Untyped, self: string): string | undefined {
  const declared = DECLARATIONS.get(name)?.advice;
  return typeof fields["advice"] === "string"
    ? fields["advice"]
    : declared && filledIn(declared, fields, self);
}

/** Whether a plugin has declared the event. See `eventReporter`. */
export function isOfPlugin({ name, fields }: Untyped): boolean {
  return typeof fields["sentence"] === "string" && !DECLARATIONS.has(name);
}

interface FieldCheck {
  readonly key: string;
  readonly isOptional: boolean;
  readonly test: (value: unknown) => boolean;
}

const isText = (value: unknown): boolean => typeof value === "string";
const TESTS: Readonly<Record<string, FieldCheck["test"]>> = {
  "text or null": (value) => value === null || isText(value),
  number: (value) => typeof value === "number",
  flag: (value) => typeof value === "boolean",
  list: (value) => Array.isArray(value) && value.every(isText),
  json: () => true,
};
const checks = new Map<string, readonly FieldCheck[]>();

/** A later version may add to the words that a field can be, so any text counts as one of them. */
function fieldChecks(name: string): readonly FieldCheck[] {
  const declared = DECLARATIONS.get(name);
  if (declared === undefined) return [];
  const known =
    checks.get(name) ??
    Object.entries(declared.fields).map(([key, type]) => ({
      key: key.replace("?", ""),
      isOptional: key.endsWith("?"),
      test: TESTS[String(type)] ?? isText,
    }));
  checks.set(name, known);
  return known;
}
