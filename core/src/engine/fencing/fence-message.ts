// heartbeat's message `stonith`, with which nodes report the result of a fence, so that a node is fenced only once.
import { type Message, textField, textMessage } from "../../ports/index.js";

export interface FenceReport {
  readonly node: string;
  readonly ok: boolean;
  /** Set in a report to a peer that has just started: why the node is off. */
  readonly known?: "fenced" | "left";
}

export function fenceMessage({ node, ok, known }: FenceReport): Message {
  return textMessage({ t: "stonith", node, result: ok ? "OK" : "bad", ...(known && { known }) });
}

/** Undefined for other messages, and for results that decide nothing: `n_stnth`, `unneeded`. */
export function readFenceMessage(message: Message): FenceReport | undefined {
  if (textField(message, "t") !== "stonith") return undefined;
  const node = textField(message, "node");
  const result = textField(message, "result");
  if (node === undefined || result === undefined) return undefined;
  const known = textField(message, "known");
  if (result === "OK") return { node, ok: true, ...((known === "left" || known === "fenced") && { known }) };
  return result === "bad" || result === "badhost" ? { node, ok: false } : undefined;
}
