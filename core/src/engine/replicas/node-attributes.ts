// Attributes that last until a reboot. Each node keeps its own and publishes them in its status; another node writes them by a call. So they need no
// quorum, and a node can never change those of a node that it does not reach.
import type { AttributeValues, RecordChange } from "../../ports/index.js";
import { PLACEMENT_LIMITS } from "../limits.js";
import { isLive } from "../nodes.js";
import type { Answer } from "../operator-requests.js";
import { isGone, peerOf, type World } from "../ownership/world.js";
import { asciiJson, attempt, fields } from "../read-json.js";
import { withEntry } from "../record/change-record.js";
import { ATTRIBUTE } from "../record/read-record.js";
import type { Calls } from "./calls.js";

export type NodeAttributeChange = Extract<RecordChange, { readonly kind: "attribute" }>;

export class NodeAttributes {
  /** By node. */
  private readonly values = new Map<string, AttributeValues>();

  constructor(
    private readonly self: string,
    private readonly calls: Calls,
  ) {}

  of(node: string): AttributeValues {
    return this.values.get(node) ?? {};
  }

  all(): Readonly<Record<string, AttributeValues>> {
    return Object.fromEntries(this.values);
  }

  replace(node: string, values: AttributeValues): void {
    if (Object.keys(values).length > 0) this.values.set(node, values);
    else this.values.delete(node);
  }

  /** Sets an attribute of this node. */
  set({ name, value }: Pick<NodeAttributeChange, "name" | "value">): void {
    this.replace(this.self, withEntry(this.of(this.self), name, value));
  }

  /** Begins a write. Returns its answer, or the id of the call for `outcome`. */
  write({ node, name, value }: NodeAttributeChange, nowMs: number): Answer | string {
    const read = attempt(() => fields<{ name: string; value?: string }>(ATTRIBUTE)({ name, value }, ""));
    if ("why" in read) return { ok: false, reason: `the attribute's ${read.why}` };
    const { nodeAttributeBytes: most } = PLACEMENT_LIMITS;
    if (value !== undefined && asciiJson(withEntry(this.of(node), name, value)).length > most)
      return {
        ok: false,
        reason: `the attributes of ${node} would have more than ${most} bytes; delete some`,
      };
    if (node !== this.self) return this.calls.make({ kind: "write", ...read.value }, nowMs, node);
    this.set(read.value);
    return written(node);
  }

  /** Undefined: the write is under way. */
  outcome(call: string, node: string, world: World): Answer | undefined {
    if (this.calls.hasAnswered(node, call)) return written(node);
    const peer = peerOf(world, node);
    if (peer === undefined || isGone(peer, world))
      return { ok: true, reason: `${node} is down, and starts without such attributes` };
    const isUndecided = isLive(peer) ? peer.report === undefined : world.standing.take !== "no";
    if (isUndecided || this.calls.callees(world).includes(node)) return undefined;
    return { ok: false, reason: `${node} cannot be reached from here` };
  }
}

function written(node: string): Answer {
  return { ok: true, reason: `${node} keeps it until its daemon stops` };
}
