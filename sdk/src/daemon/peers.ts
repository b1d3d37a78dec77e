// Calls between the nodes of a cluster. They carry JSON of at most 4 MiB each way, and are authenticated like all messages.
import { type Token, token } from "@systole/core/ports";

/** Answers in the daemon of each node. Only the same plugin can call it. */
export interface PeerService {
  /** Users who may only read the status may call it too: always, or with some inputs. */
  readonly forReaders?: boolean | ((input: unknown) => Promise<boolean>);
  /** `input` may come from another version of the plugin. `from`: the calling node. The caller receives the message of an error. */
  answer(input: unknown, signal: AbortSignal, from: string): Promise<unknown>;
}

export const PeerService: Token<PeerService> = token<PeerService>("daemon/peer-service", 1);

/** `reason` is written to follow the node's name and a colon. A service never runs twice for one call, but may have run without an answer. */
export type PeerAnswer = { readonly node: string } & (
  | { readonly ok: true; readonly value: unknown }
  | { readonly ok: false; readonly code: string; readonly reason: string }
);

/** `timeoutMs` is 10 s by default. Calls reject only in a command, when the daemon of its machine does not make them. */
export interface Peers {
  ask(node: string, service: string, input?: unknown, timeoutMs?: number): Promise<PeerAnswer>;
  /** One answer for each node, this one first. */
  askAll(service: string, input?: unknown, timeoutMs?: number): Promise<readonly PeerAnswer[]>;
}

export const Peers: Token<Peers> = token<Peers>("daemon/peers", 1);
