// Makes docs/reference/events.md and docs/reference/problems.md from the declarations. `npm run test:unit -- reference-pages --update` writes them.
import { existsSync, readdirSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { DECLARATIONS, PUBLIC_EVENTS } from "@systole/core/events";
import type { EventDeclaration } from "@systole/core/ports";
import { expect, it } from "vitest";
import { DOCTOR_PROBLEMS } from "./node/problems/of-doctor.js";
import { STATUS_PROBLEMS } from "./node/problems/of-status.js";
import type { DeclaredProblem } from "./node/problems/problems.js";

const SEVERITIES = { debug: "debug", info: "info", warn: "warning", error: "critical" };
const SECTIONS = {
  "Problems and incidents": ["problem", "incident"],
  "Nodes and links": ["node", "nodes", "link", "partition", "isolation", "coordinator", "protocol", "status"],
  "This machine": ["self", "obstacle", "medium"],
  "Groups and resources": ["group", "resource"],
  Databases: ["replica"],
  Fencing: ["fence", "watchdog"],
  Files: ["sync"],
  "Cluster record and messages": ["configuration", "record", "frame", "message", "messages"],
  "Updates and drills": ["update", "drill"],
  "Beside heartbeat": ["r1"],
};

const shown = (text: string): string =>
  text.replaceAll(/\{(\w+)\}/g, (_, name: string) => (name === "self" ? "node" : name).toUpperCase());
const code = (names: readonly string[]): string => names.map((name) => `\`${name}\``).join(", ");

function eventTable(events: readonly (readonly [string, EventDeclaration])[]): string {
  const rows = events.map(([name, { levels, fields, sentence, meaning, advice }]) => {
    const says = [
      typeof sentence === "string" && `The node ${shown(sentence)}.`,
      meaning,
      advice && `Advice: ${shown(advice)}.`,
    ];
    const severities = levels.map((level) => SEVERITIES[level]).join(", ");
    return `| \`${name}\` | ${severities} | ${says.filter(Boolean).join(" ")} | ${code(Object.keys(fields))} |\n`;
  });
  return `| event | severity | meaning | fields |\n|---|---|---|---|\n${rows.join("")}`;
}

/** From each events.ts that exports a `reportTo` for the log. */
async function loggedByPlugins(): Promise<readonly (readonly [string, EventDeclaration])[]> {
  const root = fileURLToPath(new URL("../../", import.meta.url));
  const folders = [
    ...readdirSync(`${root}plugins`).map((name) => `plugins/${name}/src`),
    "sdk/src/node/proxy",
  ];
  const events: Record<string, EventDeclaration> = {};
  for (const path of folders.map((folder) => `${root}${folder}/events.ts`).filter(existsSync)) {
    const module = (await import(path)) as { readonly EVENTS: object };
    if ("reportTo" in module) Object.assign(events, module.EVENTS);
  }
  return Object.entries(events).toSorted(([one], [other]) => one.localeCompare(other, "en"));
}

it("every event says what it means, and its advice names only its fields", () => {
  const wrong = [...DECLARATIONS].filter(([, { sentence, meaning, advice = "", fields }]) => {
    const known = ["self", ...Object.keys(fields).map((key) => key.replace("?", ""))];
    const isUnknown = [...advice.matchAll(/\{(\w+)\}/g)].some(([, name = ""]) => !known.includes(name));
    return isUnknown || (typeof sentence !== "string" && meaning === undefined);
  });
  expect(wrong.map(([name]) => name)).toEqual([]);
});

it("docs/reference/events.md has every event", async () => {
  const all = [...DECLARATIONS];
  const isChosen = ([name, { levels }]: (typeof all)[number]): boolean =>
    PUBLIC_EVENTS.includes(name) || levels[0] === "debug";
  const sections = Object.entries(SECTIONS).map(([title, prefixes]) => ({
    title,
    events: all.filter((one) => isChosen(one) && prefixes.includes(one[0].split(".")[0] ?? "")),
  }));
  expect(sections.flatMap(({ events }) => events)).toHaveLength(all.filter(isChosen).length);
  await expect(`# Events

This page is generated from the source. It lists what \`systole events\` shows, and what [alerts](../guides/monitoring.md) and [notifiers](plugins.md) can report.

An event has a name, a severity, the node that reports it, a time, and fields. Programs should read names and fields, because sentences may change.

- A field with \`?\` may be absent. A field that ends with \`Ms\` is in milliseconds.
- \`why\` and \`reason\` are sentences; \`cause\` is [a fixed word](daemon.md#log).
- \`debug\` events are only in the log.
- The log and the journal also have lines that are not declared as events. They are shown with their fields, and may change in any version.

${sections.map(({ title, events }) => `## ${title}\n\n${eventTable(events)}`).join("\n")}
## Only in the journal or the log

These cannot be chosen for alerts.

${eventTable(all.filter((one) => !isChosen(one)))}
## Logged by plugins

These are only in the log. PROXY is \`nginx\` or \`haproxy\`.

${eventTable(await loggedByPlugins())}`).toMatchFileSnapshot("../../docs/reference/events.md");
});

function problemList(problems: Readonly<Record<string, DeclaredProblem>>): string {
  const entries = Object.entries(problems).map(([name, problem]) => {
    const { text, why = "", meaning, matters, advice, level, permitsUpdate } = problem;
    const lines = [
      text !== "{reason}." && `Message: ${shown(`${text} ${why}`.trim())}`,
      meaning,
      level === "outage" && "This is an outage.",
      `Why it matters: ${matters}`,
      `What to do: ${shown(advice)}`,
      permitsUpdate && "It does not stop an update.",
    ];
    return `### ${name}\n\n${lines.flatMap((line) => (line ? `- ${line}\n` : [])).join("")}`;
  });
  return entries.join("\n");
}

it("docs/reference/problems.md has every problem", async () => {
  await expect(`# Problems

This page is generated from the source. Look up a problem by its \`name\`, as \`systole status --json\` and \`systole doctor --json\` print it.

## In the status

${problemList(STATUS_PROBLEMS)}
## Found by the doctor

\`systole doctor\` shows these in addition.

${problemList(DOCTOR_PROBLEMS)}`).toMatchFileSnapshot("../../docs/reference/problems.md");
});
