// A plugin whose resource runs inside the daemon: it prints a line every second.
import { definePlugin, type OperationResult, ResourceAgent } from "@systole/sdk";

class TickerAgent implements ResourceAgent {
  readonly supports = { announce: false };
  #timer: NodeJS.Timeout | undefined;

  start(): Promise<OperationResult> {
    this.#timer ??= setInterval(() => console.log("tick"), 1000);
    return this.status();
  }

  stop(): Promise<OperationResult> {
    clearInterval(this.#timer);
    this.#timer = undefined;
    return this.status();
  }

  async status(): Promise<OperationResult> {
    return { ok: true, state: this.#timer === undefined ? "stopped" : "running" };
  }

  async validate(): Promise<readonly string[]> {
    return [];
  }
}

export const ticker = definePlugin({
  name: "agent-ticker",
  runtimes: ["node"],
  register(host) {
    host.provide(ResourceAgent, "ticker", { inject: [], create: () => new TickerAgent() });
  },
});
