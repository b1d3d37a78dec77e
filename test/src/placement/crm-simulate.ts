// Asks Pacemaker's scheduler (crm_simulate) what it would do in a situation: its actions in order, and the nodes of each group afterwards.
import { execFile } from "node:child_process";
import { readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { promisify } from "node:util";
import type { PlacementGroup } from "@systole/core/ports";
import { hostEnvironment } from "../lab-kit/requirements.js";
import { FENCE_DEVICE } from "./cib.js";
import { deedName, type Deed, type Outcome } from "./outcome.js";

const run = promisify(execFile);

export const PROGRAM = "crm_simulate";
export const DEBIAN_PACKAGE = "pacemaker-cli-utils";

interface Question {
  readonly name: string;
  readonly cib: string;
  readonly groups: readonly PlacementGroup[];
  readonly nowMs: number;
}

/** Writes the file into `directory`, which must exist. */
export async function askPacemaker(
  directory: string,
  { name, cib, groups, nowMs }: Question,
): Promise<Outcome> {
  const path = join(directory, `${name}.xml`);
  await writeFile(path, cib);
  const time = new Date(nowMs).toISOString().replace("T", " ").replace(".000", "");
  const { stdout } = await run(
    PROGRAM,
    ["-x", path, "-S", "-t", time, "-G", `${path}.graph`, "--output-as=xml"],
    {
      env: { ...hostEnvironment(), CIB_shadow_dir: directory },
      timeout: 20_000,
      maxBuffer: 16 * 1024 * 1024,
    },
  );
  return { ...outcomeFrom(stdout, groups), orders: await ordersIn(`${path}.graph`, groups) };
}

type Attributes = Readonly<Record<string, string | undefined>>;

function elements(xml: string, name: string): readonly Attributes[] {
  return [...xml.matchAll(new RegExp(`<${name} ([^>]*?)/?>`, "g"))].map(([, text = ""]) =>
    attributesOf(text),
  );
}

function attributesOf(text: string): Attributes {
  return Object.fromEntries(
    [...text.matchAll(/([\w-]+)="([^"]*)"/g)].map(([, key = "", value]) => [key, value]),
  );
}

function section(xml: string, name: string): string {
  const begin = xml.indexOf(`<${name}>`);
  const end = xml.indexOf(`</${name}>`);
  if (begin < 0 || end < 0) throw new Error(`crm_simulate answered without <${name}>:\n${xml}`);
  return xml.slice(begin, end);
}

function outcomeFrom(xml: string, groups: readonly PlacementGroup[]): Omit<Outcome, "orders"> {
  const revised = section(xml, "revised_cluster_status").replaceAll(/<resource [^>]*\/>/g, "");
  // Resources may still run on a node that was not fenced, but the scheduler has not placed them there.
  const unclean = elements(revised, "node").filter((one) => one["unclean"] === "true");
  const silent = new Set(unclean.map(({ name }) => name));
  const places = groups.map((group) => ({
    group: group.name,
    nodes: placesOf(group, revised).filter((node) => !silent.has(node.replace("*", ""))),
  }));
  return { places, deeds: deedsIn(section(xml, "transition"), groups) };
}

/** A group runs on the nodes that run all its resources. */
function placesOf(group: PlacementGroup, revised: string): readonly string[] {
  const each = group.resources.map(({ name }) => {
    const found = [
      ...revised.matchAll(
        new RegExp(`<resource id="${name}(?::\\d+)?" ([^>]*?)>([\\s\\S]*?)</resource>`, "g"),
      ),
    ];
    return found.flatMap(([, head = "", body = ""]) => {
      const promoted = /^(Promoted|Master)$/.test(attributesOf(head)["role"] ?? "") ? "*" : "";
      return elements(body, "node").map(({ name: node = "" }) => `${node}${promoted}`);
    });
  });
  const [first = [], ...others] = each;
  return first.filter((node) => others.every((one) => one.includes(node))).toSorted();
}

const KINDS: ReadonlySet<string> = new Set(["start", "stop", "promote", "demote"]);

/** The steps in the order in which they were done. */
function deedsIn(transition: string, groups: readonly PlacementGroup[]): readonly Deed[] {
  const groupOf = new Map(
    groups.flatMap(({ name, resources }) => resources.map((one) => [one.name, name] as const)),
  );
  return [...transition.matchAll(/<(rsc_action|fencing_action) ([^>]*?)\/>/g)].flatMap(
    ([, element, text = ""]): readonly Deed[] => {
      const { op = "", resource = "", node = "", target = "", interval } = attributesOf(text);
      if (element === "fencing_action") return [{ kind: "fence", node: target, group: undefined }];
      if (!KINDS.has(op) || interval !== undefined || resource === FENCE_DEVICE) return [];
      return [
        { kind: op as Deed["kind"], node, group: groupOf.get(resource.replace(/:\d+$/, "")) ?? resource },
      ];
    },
  );
}

/**
 * Which steps must wait for which, directly or through others, as `EARLIER < LATER`, from the graph of a transition. Only for groups with
 * one resource.
 */
async function ordersIn(path: string, groups: readonly PlacementGroup[]): Promise<readonly string[]> {
  const xml = await readFile(path, "utf8");
  const before = new Map<string, readonly string[]>();
  const names = new Map<string, string>();
  for (const synapse of xml.split("<synapse ").slice(1)) {
    const [acts = "", inputs = ""] = synapse.split(/<inputs/);
    const ids = [...acts.matchAll(ACTION)].map(([, , id = ""]) => id);
    for (const [text, , id = ""] of acts.matchAll(ACTION)) {
      const name = nameOf(text, groups);
      if (name !== undefined) names.set(id, name);
    }
    const needed = [...inputs.matchAll(ACTION)].map(([, , id = ""]) => id);
    for (const id of ids) before.set(id, needed);
  }
  const orders = [...names].flatMap(([id, later]) =>
    [...reachable(id, before)].flatMap((one) => {
      const earlier = names.get(one);
      return earlier === undefined || earlier === later ? [] : [`${earlier} < ${later}`];
    }),
  );
  return [...new Set(orders)].toSorted();
}

const ACTION = /<(rsc_op|pseudo_event|crm_event) id="(\d+)"[^>]*>/g;

function nameOf(text: string, groups: readonly PlacementGroup[]): string | undefined {
  const kind = /operation="(start|stop|promote|demote|stonith)"/.exec(text)?.[1];
  const node = /on_node="([^"]*)"/.exec(text)?.[1];
  if (kind === undefined || node === undefined) return undefined;
  if (kind === "stonith") return deedName({ kind: "fence", node, group: undefined });
  const resource = / operation_key="([^"]*)_[a-z]+_0"/.exec(text)?.[1]?.replace(/:\d+$/, "");
  const group = groups.find(({ resources }) => resources.length === 1 && resources[0]?.name === resource);
  return group === undefined ? undefined : deedName({ kind: kind as Deed["kind"], node, group: group.name });
}

function reachable(from: string, before: ReadonlyMap<string, readonly string[]>): ReadonlySet<string> {
  const seen = new Set<string>();
  const open = [...(before.get(from) ?? [])];
  for (let id = open.pop(); id !== undefined; id = open.pop()) {
    if (seen.has(id)) continue;
    seen.add(id);
    open.push(...(before.get(id) ?? []));
  }
  return seen;
}
