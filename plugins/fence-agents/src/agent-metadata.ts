// Reads the XML in which a fence agent describes itself: its parameters, its actions, and the parameter that selects a machine.
import { type FenceAction, errorText } from "@systole/sdk";
import { type Document, DOMParser, type Element } from "@xmldom/xmldom";

/** Longest output of the action `metadata`. An agent that prints more is refused. */
export const MAX_METADATA_BYTES = 1_048_576;
/** Time limit for one run of the action `metadata`. */
export const METADATA_TIMEOUT_MS = 20_000;
/** Number of agents that run `metadata` at the same time. */
export const DESCRIBED_AT_ONCE = 4;
/** Greatest number of plugs that are read from an agent's list. The rest is ignored. */
export const MAX_PLUGS = 1000;

export interface FenceAgentParameter {
  readonly name: string;
  readonly required: boolean;
  readonly default?: string;
  /** The older name of the same parameter, which the agent accepts too. */
  readonly obsoletes?: string;
}

export interface FenceAgentDescription {
  /** A short description in one line. */
  readonly title: string;
  readonly parameters: readonly FenceAgentParameter[];
  /** Names of actions: `on`, `off`, `reboot`, `status`, `list` and the like. */
  readonly actions: readonly string[];
  /** The agent separates nodes from disks or networks and does not stop them. Agents mark this by `automatic="1"` at their action `on`. */
  readonly leavesRunning: boolean;
  /** The action `on` lets in the machine that runs it, so each node must run it for itself. Agents mark this by `on_target="1"` at that action. */
  readonly needsUnfencing: boolean;
}

/** Throws an `Error` with the reason if the text is not the metadata of an agent. */
export function parseMetadata(text: string): FenceAgentDescription {
  const root = documentOf(text).documentElement;
  if (root?.tagName !== "resource-agent") throw new Error("its outermost element is not <resource-agent>");
  const actions = entriesOf(root, "actions", "action");
  const on = actions.find((action) => nameOf(action) === "on");
  return {
    title: (root.getAttribute("shortdesc") ?? "").replaceAll(/\s+/g, " ").trim(),
    parameters: entriesOf(root, "parameters", "parameter").map(parameterOf),
    actions: actions.map(nameOf),
    leavesRunning: on?.getAttribute("automatic") === "1",
    needsUnfencing: on?.getAttribute("on_target") === "1",
  };
}

/** Skips text before the XML, because agents may print warnings there. */
function documentOf(text: string): Document {
  const begin = text.search(/<(\?xml|resource-agent)/);
  if (begin < 0) throw new Error("it printed no XML");
  const problems: string[] = [];
  const parser = new DOMParser({
    onError: (level, message) => {
      if (level !== "warning") problems.push(String(message).split("\n")[0] ?? "");
    },
  });
  let document: Document | undefined;
  try {
    document = parser.parseFromString(text.slice(begin), "text/xml");
  } catch (cause) {
    problems.push(errorText(cause).split("\n")[0] ?? "");
  }
  if (document === undefined || problems.length > 0) throw new Error(`its XML is wrong: ${problems[0]}`);
  return document;
}

function parameterOf(element: Element): FenceAgentParameter {
  const fallback = children(element, "content")[0]?.getAttribute("default");
  const obsoletes = element.getAttribute("obsoletes");
  return {
    name: nameOf(element),
    required: element.getAttribute("required") === "1",
    ...(fallback && { default: fallback }),
    ...(obsoletes && { obsoletes }),
  };
}

function nameOf(element: Element): string {
  return element.getAttribute("name") ?? "";
}

function entriesOf(root: Element, list: string, entry: string): Element[] {
  return children(root, list).flatMap((parent) => children(parent, entry));
}

function children(parent: Element, name: string): Element[] {
  return [...parent.children].filter(({ tagName }) => tagName === name);
}

/** Names of the parameter for the plug: the current one, then the older one. */
const PLUG_NAMES = ["plug", "port"];
const NODE_NAME = "nodename";

/** Returns `plug` or `port`; undefined if the agent has no plugs. */
export function plugParameter({ parameters }: FenceAgentDescription): string | undefined {
  return PLUG_NAMES.find((name) => parameters.some((parameter) => parameter.name === name));
}

/** Whether the agent selects the machine by the node's name. For an agent with plugs the parameter `nodename` has another meaning. */
export function wantsNodeName(description: FenceAgentDescription): boolean {
  const { parameters } = description;
  return plugParameter(description) === undefined && parameters.some(({ name }) => name === NODE_NAME);
}

/** Names of parameters that only Systole sets. */
export function reservedParameters(description: FenceAgentDescription): readonly string[] {
  return ["action", "option", ...PLUG_NAMES, ...(wantsNodeName(description) ? [NODE_NAME] : [])];
}

export function canList({ actions }: FenceAgentDescription): boolean {
  return actions.includes("list");
}

/** Returns the agent's actions that carry out a fence action, in order. Undefined if the agent lacks one of them. */
export function agentActions(
  { actions, leavesRunning }: FenceAgentDescription,
  action: FenceAction,
): readonly string[] | undefined {
  const resets = leavesRunning ? [["reboot"], ["off"]] : [["reboot"], ["off", "on"], ["off"]];
  const sequences = action === "reset" ? resets : [[action]];
  return sequences.find((sequence) => sequence.every((step) => actions.includes(step)));
}
