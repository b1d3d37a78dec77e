// Which peers speak an older wire format: those that run heartbeat, or a release of Systole that is no longer supported. Both get every message in one
// frame, so that they keep hearing this node and do not take its groups. Every other node marks its heartbeats.
import { type Message, type NodeView, textField } from "../../ports/index.js";

const MARK = { name: "wire", type: "string", value: "3" } as const;

export function marked({ fields }: Message): Message {
  return { fields: [...fields, MARK] };
}

/** The one message for a peer, a cluster or a machine whose release is too old. */
export function unsupportedRelease(node: string): string {
  return `${node} runs a release of Systole that is too old for this one; upgrade it to 1.2 first`;
}

export class OlderNodes {
  /** For each node whose status this daemon has received: whether it is older. */
  private readonly heard = new Map<string, boolean>();
  /** The older nodes that may be listening. One that is dead may still hear this node; one that has left does not. */
  names: readonly string[] = [];
  /** Those of them that run Systole. */
  unsupported: readonly string[] = [];

  /** Called for each authenticated message. Returns whether it says something new. */
  hear(message: Message, nodes: () => readonly NodeView[]): boolean {
    if (textField(message, "t") !== "status") return false;
    const name = textField(message, "src")?.toLowerCase() ?? "";
    const isOlder = Number(textField(message, MARK.name) ?? 0) < Number(MARK.value);
    if (this.heard.get(name) === isOlder) return false;
    if (!nodes().some((node, index) => index > 0 && node.name === name)) return false;
    this.heard.set(name, isOlder);
    return true;
  }

  /** Called when `hear` has found something new, and when a node has changed. Returns the nodes that are newly unsupported. */
  update(nodes: readonly NodeView[]): readonly string[] {
    const older = nodes.filter(
      ({ name, state, reason }) =>
        this.heard.get(name) === true && !(state === "dead" && reason === "stopped"),
    );
    const known = this.unsupported;
    this.names = older.map(({ name }) => name);
    this.unsupported = older.filter(({ dialect }) => dialect === "systole").map(({ name }) => name);
    return this.unsupported.filter((name) => !known.includes(name));
  }

  isKnown(name: string): boolean {
    return this.heard.has(name);
  }
}
