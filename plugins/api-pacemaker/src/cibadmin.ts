// cibadmin and crm_diff: queries of the CIB, and changes of constraints, directly or as a patch that was made from a copy in a file.
import { type Call, EXIT, Exit, lastOf, parseOptions, required, unsupported } from "./call.js";
import { cibOf } from "./cib.js";
import type { ClusterState, Program } from "./cluster-state.js";
import { placeConstraint, removeConstraint } from "./constraints.js";
import { parseXml, printXml, select, xml, type Xml } from "./xml.js";

const CONSTRAINTS = "/cib/configuration/constraints";

const CIBADMIN_OPTIONS = {
  query: "-Q --query",
  place: "-C --create -M --modify -R --replace",
  delete: "-D --delete",
  patch: "-P --patch",
  xpath: "-A --xpath =",
  scope: "-o --scope =",
  text: "-X --xml-text =",
  file: "-x --xml-file =",
  pipe: "-p --xml-pipe",
  ignored: "-l --local -c --allow-create -s --sync-call",
  ignoredValue: "-t --timeout =",
} as const;

export const cibadmin: Program = async (call, state) => {
  const options = parseOptions(call.args, CIBADMIN_OPTIONS);
  const command = lastOf(options, ["query", "place", "delete", "patch"]);
  if (command === undefined) throw new Exit(EXIT.usage, "the command is missing");
  const copy = call.cibFile === "" ? undefined : parseXml(await call.read(call.cibFile));
  if (command === "query") {
    const scope = options.has("scope") ? `//${options.get("scope")}` : "/cib";
    return query(copy ?? cibOf(state), options.get("xpath") ?? scope);
  }
  if (options.has("xpath")) unsupported("changes by XPath");
  const file = options.has("pipe") ? "-" : options.get("file");
  const input = parseXml(options.get("text") ?? (await call.read(required(file, "the input"))));
  if (input.tag !== (command === "patch" ? "diff" : "rsc_location") || (copy && command === "patch"))
    unsupported("changes of the CIB other than a ban on promotion");
  const id = input.attributes["id"] ?? "";
  if (copy !== undefined)
    call.write(call.cibFile, printXml(replaced(copy, id, command === "place" ? [input] : [])));
  else if (command === "patch") await applyPatch(input, call, state);
  else if (command === "place") await placeConstraint(input, state, call.signal);
  else await removeConstraint(id, state, call.signal);
  return "";
};

function query(cib: Xml, path: string): string {
  const found = select(cib, path);
  const [first] = found;
  if (first === undefined) throw new Exit(EXIT.missing, `nothing matches ${path}`);
  return printXml(found.length === 1 ? first : xml("xpath-query", {}, found));
}

/** The tree with other elements in the place of the constraint `id`. */
function replaced(element: Xml, id: string, by: readonly Xml[]): Xml {
  const children =
    element.tag === "constraints"
      ? [...element.children.filter(({ attributes }) => attributes["id"] !== id), ...by]
      : element.children.map((child) => replaced(child, id, by));
  return { ...element, children };
}

/** Like diff(1), it exits with 1 when there is a difference. */
export const crmDiff: Program = async (call) => {
  const options = parseOptions(call.args, { original: "-o --original =", changed: "-n --new =" });
  const original = parseXml(await call.read(required(options.get("original"), "the original file")));
  const changed = parseXml(await call.read(required(options.get("changed"), "the new file")));
  if (printXml(withoutConstraints(original)) !== printXml(withoutConstraints(changed)))
    unsupported("differences outside the constraints");
  const [before = [], after = []] = [original, changed].map((cib) => select(cib, `${CONSTRAINTS}/*`));
  const deleted = before
    .filter(({ attributes: { id } }) => !after.some(({ attributes }) => attributes["id"] === id))
    .map(({ tag, attributes: { id } }) =>
      xml("change", { operation: "delete", path: `${CONSTRAINTS}/${tag}[@id='${id}']` }),
    );
  const created = after
    .filter((one) => !before.some((other) => printXml(other) === printXml(one)))
    .map((one) => xml("change", { operation: "create", path: CONSTRAINTS, position: 0 }, [one]));
  const version = xml("version", {}, [xml("source", { epoch: original.attributes["epoch"] ?? 0 })]);
  const changes = [...deleted, ...created];
  if (changes.length === 0) return "";
  throw new Exit(EXIT.error, "", printXml(xml("diff", { format: 2 }, [version, ...changes])));
};

function withoutConstraints(element: Xml): Xml {
  return {
    ...element,
    children: element.tag === "constraints" ? [] : element.children.map(withoutConstraints),
  };
}

async function applyPatch(patch: Xml, { signal }: Call, state: ClusterState): Promise<void> {
  const [source] = select(patch, "/diff/version/source");
  if (source?.attributes["epoch"] !== cibOf(state).attributes["epoch"])
    throw new Exit(EXIT.outdated, "the cluster state has changed since the patch was made");
  for (const { attributes, children } of select(patch, "/diff/change")) {
    const { operation, path = "" } = attributes;
    const [, id] = /\/rsc_location\[@id='(.*)'\]$/.exec(path) ?? [];
    const [created] = children;
    if (operation === "create" && created !== undefined) await placeConstraint(created, state, signal);
    else if (operation === "delete" && id !== undefined) await removeConstraint(id, state, signal);
    else unsupported("changes of the CIB other than a ban on promotion");
  }
}
