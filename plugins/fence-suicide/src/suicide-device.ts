// The fence device `suicide`: it ends the node that it runs on. It never reports success, because a node that can still answer has not ended.
import { constants } from "node:fs";
import { open } from "node:fs/promises";
import {
  type Clock,
  type ClusterAccess,
  type FenceAction,
  type FenceDevice,
  type FenceResult,
  type Logger,
  type Processes,
  runAgentProgram,
  type SelfReset,
  errorText,
} from "@systole/sdk";
import * as v from "valibot";

const absolutePath = v.pipe(v.string(), v.startsWith("/", "must be an absolute path"));

export const SuicideConfig = v.optional(
  v.strictObject({
    /** A program and its arguments, such as `[/sbin/reboot, -ff]`. It is tried before the kernel's trigger. */
    command: v.optional(
      v.pipe(
        v.array(v.string()),
        v.minLength(1, "must be a program and its arguments"),
        v.check(
          ([program = ""]) => program.startsWith("/"),
          "must begin with the absolute path of a program",
        ),
      ),
    ),
    /** Whether to stop feeding the watchdog of ha.cf before anything else. It then resets this node if the other ways fail. */
    watchdog: v.optional(v.boolean(), false),
    /** The kernel's trigger file. Default: `/proc/sysrq-trigger`; not used by default if `command` or `watchdog` is set. */
    sysrq: v.optional(absolutePath),
    /** How long to wait after each way, in ms, before the next one is tried. For the watchdog the time counts from its expected reset. */
    waitMs: v.optional(v.pipe(v.number(), v.integer(), v.minValue(1), v.maxValue(60_000)), 10_000),
  }),
  {},
);

export type SuicideConfig = v.InferOutput<typeof SuicideConfig>;

export interface SuicideInit {
  readonly config: SuicideConfig;
  readonly clock: Clock;
  readonly processes: Processes;
  readonly cluster: ClusterAccess;
  readonly selfReset: SelfReset;
  readonly log: Logger;
}

export class SuicideDevice implements FenceDevice {
  readonly endsOwnNode = true;

  constructor(private readonly init: SuicideInit) {}

  async execute(action: FenceAction, node: string, signal: AbortSignal): Promise<FenceResult> {
    const { config, log } = this.init;
    if (signal.aborted) return { ok: false, kind: "timeout", reason: "cancelled before it began" };
    if (node !== this.self())
      return { ok: false, kind: "unknown-node", reason: `${JSON.stringify(node)} is not this node` };
    if (action === "on") return { ok: false, kind: "error", reason: "this node is already on" };
    const failures: string[] = [];
    const { clock, selfReset } = this.init;
    // Done first, so that the watchdog resets this machine even if another way makes it hang.
    const resetMs = config.watchdog ? selfReset.stopFeeding(`${action} of this node`) : undefined;
    const resetAtMs = clock.nowMs() + (resetMs ?? 0);
    for (const way of waysTo(action, config)) {
      const how = nameOf(way);
      log.error("fence.self", { node, action, how });
      const begunMs = clock.nowMs();
      const untilMs = (way.kind === "watchdog" ? resetAtMs : begunMs) + config.waitMs;
      const problem =
        way.kind === "watchdog" && resetMs === undefined
          ? NO_WATCHDOG
          : await this.tryToEnd(way, untilMs, signal).catch((cause: unknown) => errorText(cause));
      failures.push(`${how}: ${problem ?? `still running after ${Math.round(untilMs - begunMs)} ms`}`);
      if (signal.aborted) return { ok: false, kind: "timeout", reason: failures.join("; ") };
    }
    return { ok: false, kind: "error", reason: `this node could not end itself: ${failures.join("; ")}` };
  }

  /** This node can answer, so it is on. */
  async status(node: string): Promise<"on" | "unknown"> {
    return node === this.self() ? "on" : "unknown";
  }

  async list(): Promise<readonly string[]> {
    return [this.self()];
  }

  private self(): string {
    return this.init.cluster.view().node;
  }

  /** Resolves to the problem if this way fails, and to undefined if this node still runs at `untilMs`. */
  private async tryToEnd(way: Way, untilMs: number, signal: AbortSignal): Promise<string | undefined> {
    if (way.kind === "sysrq") await trigger(way.path, way.letter);
    else if (way.kind === "command") {
      const overdue = this.waitUntil(untilMs, signal);
      const run = await runAgentProgram(this.init.processes, way, overdue.signal);
      overdue.cancel();
      if (run.ran && run.result.exitCode !== 0) return `exited with ${String(run.result.exitCode)}`;
      if (!run.ran && run.answer.kind !== "timeout") return run.answer.reason;
    }
    const rest = this.waitUntil(untilMs, signal);
    await rest.ended;
    return undefined;
  }

  /** Waits until `untilMs` or until `signal` aborts. Then `ended` resolves and the returned signal aborts. */
  private waitUntil(untilMs: number, signal: AbortSignal) {
    const ending = new AbortController();
    const end = (): void => ending.abort();
    const cancel = this.init.clock.wakeAt(untilMs, end);
    const ended = new Promise<void>((resolve) => {
      ending.signal.addEventListener("abort", () => resolve(), { once: true });
    }).finally(() => {
      cancel();
      signal.removeEventListener("abort", end);
    });
    if (signal.aborted) end();
    else signal.addEventListener("abort", end, { once: true });
    return { signal: ending.signal, ended, cancel: end };
  }
}

const NO_WATCHDOG = "no watchdog is in use; add `watchdog /dev/watchdog` to ha.cf";

function nameOf(way: Way): string {
  switch (way.kind) {
    case "command":
      return way.command;
    case "sysrq":
      return `writing ${way.letter} to ${way.path}`;
    case "watchdog":
      return "the watchdog";
  }
}

/** Does not create the file, so that a wrong path is reported. */
async function trigger(path: string, letter: string): Promise<void> {
  const file = await open(path, constants.O_WRONLY | constants.O_APPEND);
  try {
    await file.write(letter);
  } finally {
    await file.close();
  }
}

type Way =
  | { readonly kind: "command"; readonly command: string; readonly args: readonly string[] }
  /** Writes a letter to the kernel's trigger file: `o` powers off, `b` reboots at once without writing buffers to disk. */
  | { readonly kind: "sysrq"; readonly path: string; readonly letter: "o" | "b" }
  /** Waits until the watchdog resets the machine. */
  | { readonly kind: "watchdog" };

const SYSRQ = "/proc/sysrq-trigger";

/** Returns the ways to end this node, in order. A node that cannot be powered off is rebooted, because it must not continue to run. */
export function waysTo(
  action: Exclude<FenceAction, "on">,
  { command, sysrq, watchdog }: Pick<SuicideConfig, "command" | "sysrq"> & Partial<SuicideConfig>,
): readonly Way[] {
  const [program, ...args] = command ?? [];
  const path = sysrq ?? (program === undefined && watchdog !== true ? SYSRQ : undefined);
  const letters = action === "off" ? (["o", "b"] as const) : (["b"] as const);
  return [
    ...(program === undefined ? [] : [{ kind: "command" as const, command: program, args }]),
    ...(path === undefined ? [] : letters.map((letter) => ({ kind: "sysrq" as const, path, letter }))),
    ...(watchdog === true ? [{ kind: "watchdog" as const }] : []),
  ];
}
