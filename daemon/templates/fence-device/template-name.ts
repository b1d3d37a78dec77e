// Fences nodes through a power switch with an HTTP interface. It must report success only when the node is really off, because another node then
// starts the services.
import type { FenceAction, FenceDevice, FenceResult } from "@systole/sdk";
import { httpFetch } from "@systole/sdk/http";

export interface TemplateNameConfig {
  /** Address of the switch. It answers `POST URL/NODE/ACTION` when the action is complete, and `GET URL/NODE` with `on` or `off`. */
  readonly url: string;
  /** Names of the nodes that the switch can fence. */
  readonly nodes: readonly string[];
}

export class TemplateNameFenceDevice implements FenceDevice {
  constructor(private readonly config: TemplateNameConfig) {}

  async execute(action: FenceAction, node: string, signal: AbortSignal): Promise<FenceResult> {
    if (!this.config.nodes.includes(node))
      return {
        ok: false,
        kind: "unknown-node",
        reason: `this switch does not control ${JSON.stringify(node)}`,
      };
    try {
      await this.ask("POST", `${node}/${action}`, signal);
      return { ok: true };
    } catch (error) {
      const reason = error instanceof Error ? error.message : String(error);
      return { ok: false, kind: signal.aborted ? "timeout" : "error", reason };
    }
  }

  async status(node: string, signal: AbortSignal): Promise<"on" | "off" | "unknown"> {
    if (!this.config.nodes.includes(node)) return "unknown";
    const state = await this.ask("GET", node, signal).catch(() => "unknown");
    return state === "on" || state === "off" ? state : "unknown";
  }

  async list(): Promise<readonly string[]> {
    return this.config.nodes;
  }

  private async ask(method: "GET" | "POST", path: string, signal: AbortSignal): Promise<string> {
    const answer = await httpFetch(`${this.config.url}/${path}`, { method, signal });
    const text = await answer.text();
    if (!answer.ok) throw new Error(`the switch answers ${answer.status}`);
    return text;
  }
}
