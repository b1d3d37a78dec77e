// The saved list of nodes as JSON. It corresponds to heartbeat's files hostcache and delhostcache.
import { isRecord } from "../../ports/index.js";
import { LIMITS } from "../limits.js";
import { isCount, textsIn } from "../read-json.js";
import { DEFAULT_WEIGHT } from "./roster.js";

export interface SavedNode {
  readonly name: string;
  /** 16 bytes; undefined while unknown. */
  readonly uuid: Uint8Array | undefined;
  readonly weight: number;
  readonly site: string | undefined;
  /** The node was in the configuration. Undefined: not known. */
  readonly configured?: boolean;
}

export interface SavedNodes {
  readonly nodes: readonly SavedNode[];
  /** Names of deleted nodes. */
  readonly deleted: readonly string[];
  /** Names that were removed from the configuration. Absent: none. */
  readonly unconfigured?: readonly string[];
}

const NONE: SavedNodes = { nodes: [], deleted: [] };
const UUID = /^[0-9a-f]{32}$/;

/** The value that is stored under `nodes`: plain data for `readSavedNodes`. */
export function savedNodes({ nodes, deleted, unconfigured }: SavedNodes): unknown {
  return {
    version: 1,
    nodes: nodes.map(({ uuid, ...node }) => ({ ...node, uuid: hexText(uuid) })),
    deleted,
    unconfigured,
  };
}

/** Never throws. Invalid entries are ignored. */
export function readSavedNodes(value: unknown): SavedNodes {
  if (!isRecord(value) || value["version"] !== 1) return NONE;
  const { nodes, deleted, unconfigured } = value;
  return {
    nodes: Array.isArray(nodes) ? nodes.slice(0, LIMITS.nodes).flatMap(readNode) : [],
    deleted: namesOf(deleted),
    ...(namesOf(unconfigured).length > 0 && { unconfigured: namesOf(unconfigured) }),
  };
}

function namesOf(value: unknown): readonly string[] {
  return textsIn(value).slice(0, LIMITS.deletedNodes);
}

function readNode(value: unknown): readonly SavedNode[] {
  if (!isRecord(value)) return [];
  const { name, uuid, weight, site, configured } = value;
  if (typeof name !== "string" || name === "") return [];
  return [
    {
      name,
      uuid: typeof uuid === "string" && UUID.test(uuid) ? bytes(uuid) : undefined,
      weight: isCount(weight) ? weight : DEFAULT_WEIGHT,
      site: typeof site === "string" ? site : undefined,
      ...(typeof configured === "boolean" && { configured }),
    },
  ];
}

/** Bytes as hexadecimal text. */
export function hexText(uuid: Uint8Array | undefined): string | undefined {
  if (uuid === undefined) return undefined;
  return [...uuid].map((byte) => byte.toString(16).padStart(2, "0")).join("");
}

function bytes(text: string): Uint8Array {
  return Uint8Array.from(text.match(/../g) ?? [], (pair) => Number.parseInt(pair, 16));
}
