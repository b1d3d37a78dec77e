// The plugin that safety tests load into the daemon: it can block the event loop.
// Test and plugin communicate through files of the host.
import { existsSync, readFileSync, rmSync } from "node:fs";
import { definePlugin, Notifier, type Startable } from "@systole/sdk";

/** Holds the number of milliseconds for which the daemon's event loop is to be blocked. */
export const BUSY_FILE = "/var/log/rig-busy";

const LOOK_EVERY_MS = 20;

function textOf(path: string): string {
  return existsSync(path) ? readFileSync(path, "utf8").trim() : "";
}

/** Blocks the event loop once, for the time in the file. */
class BusyLoop implements Notifier, Startable {
  private timer: NodeJS.Timeout | undefined;

  async start(): Promise<void> {
    this.timer = setInterval(() => {
      const forMs = Number(textOf(BUSY_FILE));
      if (forMs === 0) return;
      rmSync(BUSY_FILE);
      const endMs = performance.now() + forMs;
      while (performance.now() < endMs);
    }, LOOK_EVERY_MS);
  }

  async stop(): Promise<void> {
    clearInterval(this.timer);
  }

  async notify(): Promise<void> {
    // A notifier only because the daemon starts notifiers.
  }
}

export default definePlugin({
  name: "safety-rig",
  version: "0.1.0",
  runtimes: ["node"],
  register(host) {
    host.provide(Notifier, "busy-loop", { inject: [], create: () => new BusyLoop() });
  },
});
