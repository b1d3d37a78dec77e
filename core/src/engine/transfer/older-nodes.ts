// Which nodes cannot join pieces and fragments: those that run heartbeat, or Systole 1.0 or earlier. Every other node marks its status messages.
// From Systole 1.2 on, the mark also says that the node can send any text.
import { type Message, type NodeView, textField } from "../../ports/index.js";

const MARK = { name: "wire", type: "string", value: "3" } as const;
/** The mark of Systole 1.1. */
const LATIN1_MARK = "2";

export function marked({ fields }: Message): Message {
  return { fields: [...fields, MARK] };
}

export class OlderNodes {
  /** For each node whose status this daemon has received: its mark, or the empty text. */
  private readonly heard = new Map<string, string>();
  /** The older nodes that may be listening. One that is dead may still hear this node; one that has left does not. */
  names: readonly string[] = [];

  /** Called for each authenticated message. Returns whether it says something new. */
  hear(message: Message, nodes: () => readonly NodeView[]): boolean {
    if (textField(message, "t") !== "status") return false;
    const name = textField(message, "src")?.toLowerCase() ?? "";
    const mark = textField(message, MARK.name) ?? "";
    if (this.heard.get(name) === mark) return false;
    if (!nodes().some((node, index) => index > 0 && node.name === name)) return false;
    this.heard.set(name, mark);
    return true;
  }

  /** Called when `hear` has found something new, and when a node has changed. */
  update(nodes: readonly NodeView[]): void {
    this.names = nodes
      .filter(
        ({ name, state, reason }) =>
          this.heard.get(name) === "" && !(state === "dead" && reason === "stopped"),
      )
      .map(({ name }) => name);
  }

  /** Also true of a node that has left, because it follows the configuration when it is back. */
  sendsOnlyLatin1(name: string): boolean {
    const mark = this.heard.get(name);
    return mark === "" || mark === LATIN1_MARK;
  }

  isKnown(name: string): boolean {
    return this.heard.has(name);
  }
}
