// What a service is: a named function of the daemon that the daemons of other nodes, and commands, can call with JSON.
import type { ClusterModel } from "@systole/core";
import type { Parts } from "@systole/core/parts";
import type { Logger } from "@systole/core/ports";
import type * as v from "valibot";
import type { Machine } from "../../kit/machine.js";
import { ownToken } from "../../kit/token.js";
import type { NodeAnswer } from "../control/call-answers.js";
import type { Answer, ClusterHandle, DaemonRequests } from "../control/cluster-handle.js";
import type { Operation } from "../control/protocol.js";
import type { RecentEntries } from "../journal/journal.js";

/** @limit Commands: Size of a call between daemons, and of its answer. */
export const MAX_BODY_BYTES = 4 * 1024 * 1024;
export const DEFAULT_CALL_MS = 10_000;

export interface CallOptions {
  /** Default: `DEFAULT_CALL_MS`. */
  readonly timeoutMs?: number | undefined;
  readonly signal?: AbortSignal | undefined;
}

/** The running daemon, as services and hooks see it. */
export interface DaemonContext {
  readonly machine: Machine;
  /** The daemon's container. */
  readonly parts: Parts;
  readonly handle: ClusterHandle;
  readonly requests: DaemonRequests;
  /** The configuration in effect. */
  readonly model: () => ClusterModel;
  /** Absolute paths. */
  readonly directories: { readonly ha: string; readonly state: string; readonly run: string };
  /** Writes to the log and the journal. */
  readonly log: Logger;
  readonly events: RecentEntries;
  /** This node sends and accepts only encrypted packets. Otherwise the network can read calls, though it cannot forge or replay them. */
  readonly isSealed: () => boolean;
  /** Calls a service of a node, which may be this one. Never rejects. */
  readonly call: (
    node: string,
    service: string,
    input: unknown,
    options?: CallOptions,
  ) => Promise<NodeAnswer>;
}

export const Daemon = ownToken<DaemonContext>("daemon");

export interface ServiceContext extends DaemonContext {
  /** The calling node; this node for its own commands. */
  readonly from: string;
  /** Aborts when the caller has stopped waiting, or the daemon stops. */
  readonly signal: AbortSignal;
}

export interface Service<Input = unknown> {
  readonly input: v.GenericSchema<unknown, Input>;
  /** Whether users of the readers' socket may make this call. */
  forReaders(input: Input): boolean;
  /** Returns a JSON value, or a promise of one. It runs in the daemon, so it must not block. The caller receives the message of an error. */
  answer(input: Input, context: ServiceContext): unknown;
}

export interface OperationWrapper {
  /** Performs an operator's request by calling `proceed`, or refuses it. */
  wrap(operation: Operation, context: DaemonContext, proceed: () => Promise<Answer>): Promise<Answer>;
}

export const OperationWrapper = ownToken<OperationWrapper>("operation-wrapper");

/** The type of all messages of calls. With `NS_` they have no sequence number, so membership neither keeps nor repeats them. */
export const CALL_MESSAGE = "NS_systole_call";
