// `systole agents list` and `systole agents describe`: the agents of this machine, and the parameters and actions of one.
import { AgentCatalogue, type AgentDescription, type AgentParameter } from "@systole/core/ports";
import { EXIT_CODES } from "../../kit/exit-codes.js";
import type { Machine } from "../../kit/machine.js";
import {
  sanitize,
  paint,
  WIDTH,
  wrappedText,
  type Output,
  type Terminal,
  jsonText,
} from "../../kit/terminal.js";
import { timeLimit } from "../../kit/time.js";
import { nativeAgent } from "../../node/config/resolve-resource.js";
import { whileStarted } from "../../node/plugins/standalone-providers.js";
import { AGENT_CLASSES } from "./agent-classes.js";
import { localAgents, resourceOf, type LocalAgentsOptions } from "./compose-agents.js";

export interface ListOptions extends LocalAgentsOptions {
  readonly json?: boolean;
}

const LIST_TIMEOUT_MS = 30_000;

/** Resolves to the exit code. `wanted` is a key of `AGENT_CLASSES`. */
export async function listAgents(
  machine: Machine,
  wanted: string | undefined,
  options: ListOptions,
  terminal: Terminal,
): Promise<number> {
  const { providers, pluginAgents } = await localAgents(machine, options, AgentCatalogue);
  const signal = timeLimit(machine.clock, LIST_TIMEOUT_MS);
  const lists = await Promise.all(
    [...providers].map(async ([name, compose]) =>
      pluginAgents.includes(name)
        ? []
        : whileStarted(compose, signal, (one) => one.get(AgentCatalogue, name).list(signal)),
    ),
  );
  const all = [...lists.flat(), ...pluginAgents.map((name) => `plugin:${name}`)];
  const names = all.filter((name) => wanted === undefined || classOf(name) === wanted);
  terminal.out.write(options.json === true ? json(names) : table(names, wanted, terminal));
  return EXIT_CODES.ok;
}

function classOf(name: string): string {
  return name.slice(0, name.indexOf(":"));
}

function json(names: readonly string[]): string {
  const agents = names.map((name) => ({ class: classOf(name), name }));
  return jsonText({ agents });
}

function table(names: readonly string[], wanted: string | undefined, { out }: Terminal): string {
  const classes = [...AGENT_CLASSES].filter(([kind]) => wanted === undefined || kind === wanted);
  const sections = classes.flatMap(([kind, meaning]) => {
    const members = names.filter((name) => classOf(name) === kind);
    const prefixes = members.length === 0 ? [kind] : [...new Set(members.map(prefixOf))];
    return prefixes.map((prefix) => {
      const below = members.filter((name) => prefixOf(name) === prefix);
      const head = `${paint(out, "bold", prefix)}  ${paint(out, "dim", `${below.length} · ${meaning}`)}\n`;
      const shown = below.map((name) => name.slice(prefix.length + 1));
      return head + (below.length === 0 ? "  none\n" : inColumns(shown, "  "));
    });
  });
  return sections.join("\n");
}

/** The heading that the agent is listed under: its class, with the provider for OCF. */
function prefixOf(name: string): string {
  const kind = classOf(name);
  return kind === "ocf" ? name.split(":").slice(0, 2).join(":") : kind;
}

/** Names below each other in as many columns as fit, read downwards as `ls` does it. */
function inColumns(names: readonly string[], indent: string): string {
  const width = Math.max(...names.map((name) => name.length), 1) + 2;
  const columns = Math.max(1, Math.floor((WIDTH - indent.length + 2) / width));
  const rows = Math.ceil(names.length / columns);
  const lines = Array.from({ length: rows }, (_, row) =>
    names
      .filter((_name, index) => index % rows === row)
      .map((name) => sanitize(name).padEnd(width))
      .join("")
      .trimEnd(),
  );
  return lines.map((line) => `${indent}${line}\n`).join("");
}

export interface DescribeOptions extends LocalAgentsOptions {
  readonly json?: boolean;
}

const DESCRIBE_TIMEOUT_MS = 30_000;

/** Resolves to the exit code; 1 when there is no such agent or it does not describe itself. */
export async function describeAgent(
  machine: Machine,
  name: string,
  options: DescribeOptions,
  terminal: Terminal,
): Promise<number> {
  const { providers, pluginAgents } = await localAgents(machine, options, AgentCatalogue);
  // Native agents are named without a resource.
  const native = nativeAgent(name);
  const { agent, args } = native
    ? { agent: native, args: [] }
    : resourceOf(machine, [name], options, pluginAgents).resolution;
  const [compose, signal] = [providers.get(agent), timeLimit(machine.clock, DESCRIBE_TIMEOUT_MS)];
  const lookup =
    compose &&
    (await whileStarted(compose, signal, (one) => one.get(AgentCatalogue, agent).describe(args, signal)));
  if (lookup?.ok !== true) {
    const reason = lookup?.reason ?? `${agent} does not describe itself; see the README of its plugin`;
    terminal.err.write(`systole: ${sanitize(reason)}\n`);
    return EXIT_CODES.error;
  }
  const [{ description }, { out }] = [lookup, terminal];
  out.write(options.json === true ? jsonText({ name, ...description }) : page(name, description, out));
  return EXIT_CODES.ok;
}

function page(name: string, description: AgentDescription, out: Output): string {
  const { title, version, text, parameters, actions, refusal } = description;
  const edition = version === undefined ? "" : `  ${paint(out, "dim", `version ${sanitize(version)}`)}`;
  const head = `${paint(out, "bold", sanitize(name))}${edition}\n${wrappedText(title, "  ")}`;
  const warning = refusal === undefined ? "" : `\n${paint(out, "red", wrappedText(refusal, "  "))}`;
  const more = text === "" ? "" : `\n${wrappedText(text, "  ")}`;
  const table = parameters.length === 0 ? "  none\n" : parameters.map((one) => entry(one, out)).join("");
  const listed = actions.map(({ name: action, timeoutMs }) =>
    timeoutMs === undefined ? action : `${action} (${timeoutMs / 1000} s)`,
  );
  return `${head}${warning}${more}\n${paint(out, "bold", "Parameters")}\n${table}\n${paint(out, "bold", "Actions")}, with the time it advises\n${wrappedText(listed.join(", "), "  ")}`;
}

function entry(
  { name, type, required, default: fallback, title, text }: AgentParameter,
  out: Output,
): string {
  const facts = [
    type,
    ...(required ? ["required"] : []),
    ...(fallback === undefined ? [] : [`default ${fallback}`]),
  ];
  const head = `  ${paint(out, "cyan", sanitize(name))}  ${paint(out, "dim", sanitize(facts.join(", ")))}\n`;
  // Often both texts are the same.
  const words = text.length > title.length ? text : title;
  return head + (words === "" ? "" : wrappedText(words, "      "));
}
