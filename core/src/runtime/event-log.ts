// Writes events to the log, with a limited rate for each name, so that a flood of frames cannot fill the disk or slow down the node.
import { logEvent, newEvent } from "../events/index.js";
import type { Clock, EngineEvent, Logger } from "../ports/index.js";

const WINDOW_MS = 10_000;
/** @limit Event log and history: Lines of one event in the log, in ten seconds. Further ones are counted in `log.suppressed`. */
const EVENTS_PER_WINDOW = 20;

interface Window {
  readonly startedAtMs: number;
  written: number;
  suppressed: number;
}

export class EventLog {
  private readonly windows = new Map<string, Window>();

  constructor(
    private readonly log: Logger,
    private readonly clock: Clock,
    private readonly perWindow = EVENTS_PER_WINDOW,
  ) {}

  write(event: EngineEvent): void {
    // Debug events are not limited, because they are only written when an operator has enabled them.
    const { level } = event;
    if (level === "debug") return this.log.debug(event.name, event.fields);
    const nowMs = this.clock.nowMs();
    const window = this.window(event, level, nowMs);
    if (window.written >= this.perWindow) {
      window.suppressed += 1;
      return;
    }
    window.written += 1;
    logEvent(this.log, event);
  }

  private window(event: EngineEvent, level: "info" | "warn" | "error", nowMs: number): Window {
    const current = this.windows.get(event.name);
    if (current !== undefined && nowMs - current.startedAtMs < WINDOW_MS) return current;
    if (current !== undefined && current.suppressed > 0) {
      logEvent(this.log, newEvent("log.suppressed", { event: event.name, times: current.suppressed }, level));
    }
    const window = { startedAtMs: nowMs, written: 0, suppressed: 0 };
    this.windows.set(event.name, window);
    return window;
  }
}
