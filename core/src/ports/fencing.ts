// Fencing: devices that make sure that a node is off or cut off, rules for their use, and questions to a person.
import { token, type Token } from "./plugin.js";
import type { Mailbox } from "./watchdog.js";

export type FenceAction = "off" | "on" | "reset";

export type FenceResult =
  /** `byMessage` is set by the host: the device has a `mailbox`, and the message has been there for long enough. */
  | { readonly ok: true; readonly byMessage?: true }
  | { readonly ok: false; readonly kind: "timeout" | "unknown-node" | "error"; readonly reason: string };

/**
 * Makes sure that a node no longer runs anything. A successful `off` or `reset` guarantees that the node has stopped; a timeout is a failure. Secrets
 * must come from files or the environment, never from a command line.
 */
export interface FenceDevice {
  /** The device can only fence the node on which it runs. A node uses it at once when it has lost control of a resource. */
  readonly endsOwnNode?: boolean;
  /**
   * `off` separates the node from its disks or its network, but the node keeps running. Such a node is reconnected only after another device has
   * stopped it, so that it never writes at the same time as its successor.
   */
  readonly leavesRunning?: boolean;
  /** The device only leaves a message, on which the node resets itself. */
  readonly mailbox?: Mailbox;
  execute(action: FenceAction, node: string, signal: AbortSignal): Promise<FenceResult>;
  /** The power state of the node according to the device. */
  status(node: string, signal: AbortSignal): Promise<"on" | "off" | "unknown">;
  /** Why the device could not fence the node now, such as a refused login. Undefined: it could. Changes nothing. Asked when the status is `unknown`. */
  problem?(node: string, signal: AbortSignal): Promise<string | undefined>;
  /** Names of the nodes that this device can fence. */
  list(signal: AbortSignal): Promise<readonly string[]>;
}

export const FenceDevice: Token<FenceDevice> = token<FenceDevice>("fence-device", 1);

/** Configured rules for when a node is fenced. */
export interface FencingRules {
  /** By node: how long its peers wait before they fence it when it falls silent, in ms. Absent: they do not wait. */
  readonly delayMs: Readonly<Record<string, number>>;
  /** Additional delay in ms for the side that runs fewer groups, when neither side of a divided cluster has a majority. */
  readonly priorityDelayMs: number;
  /** Pause in ms after the first failed attempt. It doubles after each further one, up to `longestRetryMs`. */
  readonly retryMs: number;
  readonly longestRetryMs: number;
  /** Number of failed attempts after which an operator must intervene. 0: the attempts never end. */
  readonly attempts: number;
}

/** A node that must be fenced and has not been fenced yet. */
export interface FenceCaseView {
  readonly node: string;
  /** Why it must be fenced, as a sentence. */
  readonly why: string;
  /** `elsewhere`: another node fences it. `given-up`: an operator must intervene. */
  readonly phase: "delayed" | "under-way" | "retrying" | "given-up" | "elsewhere";
  /** What the fence is waiting for, as a sentence. */
  readonly waitsFor: string;
  /** Number of failed attempts. */
  readonly failures: number;
  /** Reason of the last failure. */
  readonly lastFailure?: string;
  /** Time until the next attempt, if one is planned. */
  readonly nextInMs?: number;
}

/** Asks a person whether a node is off. Provided by the host; the person answers with a command such as `systole fence confirm NODE`. */
export interface Confirmations {
  /**
   * Asks a person to make sure that `node` is off, and waits for the answer. Resolves to `true` when a person confirms it while the question is open;
   * an earlier confirmation does not count. Resolves to `false` when a person refuses or `signal` aborts, even if it had aborted before the call.
   * Simultaneous questions about the same node are answered together. Never rejects.
   */
  ask(node: string, signal: AbortSignal): Promise<boolean>;
}

export const Confirmations: Token<Confirmations> = token<Confirmations>("confirmations", 1);

/** Resets this machine by its watchdog. Provided by the host. Does nothing where no watchdog is in use. */
export interface SelfReset {
  /**
   * Stops feeding the watchdog for good and leaves it armed, so that it resets this machine. Returns the time in ms until then, or undefined where no
   * watchdog is in use. Further calls have no effect.
   */
  stopFeeding(reason: string): number | undefined;
}

export const SelfReset: Token<SelfReset> = token<SelfReset>("self-reset", 1);
