// XML as Pacemaker prints it: one element a line, and attributes in a fixed order, because agents read it with grep and sed.
import { DOMParser, type Element } from "@xmldom/xmldom";
import { EXIT, Exit, unsupported } from "./call.js";

export interface Xml {
  readonly tag: string;
  readonly attributes: Readonly<Record<string, string>>;
  readonly children: readonly Xml[];
}

export function xml(
  tag: string,
  attributes: Readonly<Record<string, string | number | boolean>> = {},
  children: readonly Xml[] = [],
): Xml {
  const texts = Object.entries(attributes).map(([name, value]) => [name, String(value)]);
  return { tag, attributes: Object.fromEntries(texts), children };
}

const ENTITIES: Readonly<Record<string, string>> = { "&": "&amp;", "<": "&lt;", ">": "&gt;", '"': "&quot;" };

function escaped(text: string): string {
  return text.replaceAll(/[&<>"\t\n\r]/g, (one) => ENTITIES[one] ?? `&#${one.charCodeAt(0)};`);
}

export function printXml({ tag, attributes, children }: Xml, indent = ""): string {
  const pairs = Object.entries(attributes).map(([name, value]) => ` ${name}="${escaped(value)}"`);
  const opening = `${indent}<${tag}${pairs.join("")}`;
  if (children.length === 0) return `${opening}/>\n`;
  return `${opening}>\n${children.map((child) => printXml(child, `${indent}  `)).join("")}${indent}</${tag}>\n`;
}

export function parseXml(text: string): Xml {
  const parser = new DOMParser({
    onError(_level, message) {
      throw new Error(message);
    },
  });
  try {
    return treeOf(parser.parseFromString(text, "text/xml").documentElement as Element);
  } catch {
    throw new Exit(EXIT.usage, "the input is not XML");
  }
}

function treeOf({ tagName, attributes, childNodes }: Element): Xml {
  return xml(
    tagName,
    Object.fromEntries([...attributes].map(({ name, value }) => [name, value])),
    [...childNodes].flatMap((node) => (node.nodeType === node.ELEMENT_NODE ? treeOf(node as Element) : [])),
  );
}

const STEP = /(\/\/?)([\w*-]+)((?:\[[^\]]*\])*)/gy;
const CONDITION = /^(?:@([\w-]+)=(["'])(.*)\2|starts-with\(@([\w-]+), ?(["'])(.*)\5\))$/;

/** A part of XPath: steps with `/` and `//`, and the conditions `@name='value'` and `starts-with(@name,'value')`, joined by `and`. */
export function select(root: Xml, path: string): readonly Xml[] {
  const steps = [...path.matchAll(STEP)];
  if (path === "" || steps.map(([step]) => step).join("") !== path) unsupported(`the XPath ${path}`);
  let found: readonly Xml[] = [xml("", {}, [root])];
  for (const [, axis, tag, brackets = ""] of steps) {
    const conditions = brackets
      .slice(1, -1)
      .split(/\]\[| and /)
      .filter(Boolean)
      .map(conditionOf);
    const below = found.flatMap((one) => (axis === "/" ? one.children : descendantsOf(one)));
    found = [...new Set(below)].filter(
      (one) => (tag === "*" || one.tag === tag) && conditions.every((holds) => holds(one)),
    );
  }
  return found;
}

function conditionOf(text: string): (element: Xml) => boolean {
  const [, name, , value, prefixed = "", , prefix = ""] =
    CONDITION.exec(text.trim()) ?? unsupported(`the XPath condition ${text}`);
  return ({ attributes }) =>
    name === undefined ? attributes[prefixed]?.startsWith(prefix) === true : attributes[name] === value;
}

function descendantsOf({ children }: Xml): readonly Xml[] {
  return children.flatMap((child) => [child, ...descendantsOf(child)]);
}
