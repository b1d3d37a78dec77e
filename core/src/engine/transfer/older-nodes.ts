// Which nodes cannot join pieces and fragments: those that run heartbeat, or Systole 1.0 or earlier. Every other node marks its status messages.
import { type Message, type NodeView, textField } from "../../ports/index.js";

const MARK = { name: "wire", type: "string", value: "2" } as const;

export function marked({ fields }: Message): Message {
  return { fields: [...fields, MARK] };
}

export class OlderNodes {
  /** For each node whose status this daemon has received: whether it is older. */
  private readonly heard = new Map<string, boolean>();
  /** The older nodes that may be listening. One that is dead may still hear this node; one that has left does not. */
  names: readonly string[] = [];

  /** Called for each authenticated message. Returns whether it says something new. */
  hear(message: Message, nodes: () => readonly NodeView[]): boolean {
    if (textField(message, "t") !== "status") return false;
    const name = textField(message, "src")?.toLowerCase() ?? "";
    const isOlder = textField(message, MARK.name) === undefined;
    if (this.heard.get(name) === isOlder) return false;
    if (!nodes().some((node, index) => index > 0 && node.name === name)) return false;
    this.heard.set(name, isOlder);
    return true;
  }

  /** Called when `hear` has found something new, and when a node has changed. */
  update(nodes: readonly NodeView[]): void {
    this.names = nodes
      .filter(
        ({ name, state, reason }) => this.heard.get(name) && !(state === "dead" && reason === "stopped"),
      )
      .map(({ name }) => name);
  }

  isKnown(name: string): boolean {
    return this.heard.has(name);
  }
}
