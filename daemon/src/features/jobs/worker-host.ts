// All that a worker can see and do, on its machine and in the cluster. Every call may be its last: the worker can die before or after it.
import type { Loss } from "@systole/core";
import type { Store } from "@systole/core/ports";
import { refusal } from "../../kit/exit-codes.js";
import type { Machine } from "../../kit/machine.js";
import type { Operation } from "../../node/control/protocol.js";
import { replicationBehind } from "../../node/status/replication.js";
import type { StatusDocument } from "../../node/status/status-schema.js";
import { type UpdateOrder } from "./job.js";
import type { Ask } from "./job-client.js";
import type { Place } from "./worker-process.js";

/** Time limit of a move, and of the wait for a cluster at rest. */
export const SETTLE_MS = 180_000;
const MAX_SHOWN = 5;

/** A call that fails throws the reason for the operator. */
export interface WorkerHost {
  readonly machine: Machine;
  readonly node: string;
  readonly runDir: string;
  readonly place: Place;
  readonly logPath: string;
  readonly store: Store;
  readonly ask: Ask;
  /** Whether the daemon has recorded this process as the worker. */
  isRecordedWorker(): Promise<boolean>;
  daemon(): Promise<{ pid: number; status: StatusDocument }>;
  operate(operation: Operation): Promise<void>;
  /** The findings of `systole doctor` that could keep a node from taking over. */
  doctor(scope: "cluster" | "node"): Promise<readonly Obstacle[]>;
  /** Those of the groups that no node would serve after the loss. */
  forecast(loss: Loss, groups: readonly string[]): Promise<readonly Obstacle[]>;
  runCommand(order: UpdateOrder): Promise<void>;
  installedVersion(): Promise<string>;
  /** Whether the daemon runs the program and the runtime that are installed. */
  isDaemonCurrent(): Promise<boolean>;
  /** Returns the messages of `systole restart-daemon`. */
  restartDaemon(): Promise<string>;
  bootId(): Promise<string>;
  isRebootRequired(): Promise<boolean>;
  /** The daemon's unit, if systemd does not start it at boot. */
  disabledUnit(): Promise<string | undefined>;
  reboot(): Promise<void>;
}

export type Obstacle = { readonly name: string; readonly text: string; readonly node?: string | undefined };

/** Throws with the obstacles that the operator has not accepted. */
export function requireNone(obstacles: readonly Obstacle[], ignore: readonly string[]): void {
  const lines = obstacles
    .filter(({ name }) => !ignore.includes(name))
    .map(({ name, text, node }) => `${node === undefined ? "" : `${node}: `}${text} [${name}]`);
  if (lines.length === 0) return;
  const more = lines.length > MAX_SHOWN ? [`and ${lines.length - MAX_SHOWN} more`] : [];
  const advice = "Fix the cause, or accept it with --ignore and the name in brackets.";
  throw refusal([...lines.slice(0, MAX_SHOWN), ...more, advice].join("\n"));
}

/** The node of each group that runs once, by the name of the group. */
export type Owners = Readonly<Record<string, string>>;

export function ownersIn({ groups }: StatusDocument): Owners {
  return Object.fromEntries(
    groups.flatMap(({ key, owner, copyOf, state }) =>
      owner !== null && copyOf === undefined && state === "started" ? [[key, owner]] : [],
    ),
  );
}

/** The group for which an operator's move or ban decides where this one runs: itself, or the replicated one that it runs with. */
export function placedIn(status: StatusDocument, group: string): string | undefined {
  const leader = replicationBehind(group, status)?.group;
  return status.record?.wishes.find((wish) => wish.group === group || wish.group === leader)?.group;
}

export function nodesIn({ nodes }: StatusDocument): readonly string[] {
  return nodes.filter(({ kind }) => kind === "normal").map(({ name }) => name);
}
