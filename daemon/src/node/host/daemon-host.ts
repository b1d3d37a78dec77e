// What a daemon needs of its machine, and a command does not.
import type { createCluster, WatchdogDevice, ClusterModel } from "@systole/core";
import type { Logger } from "@systole/core/ports";
import type { Environment } from "../../kit/machine.js";
import type { LoggingChoice } from "../config/read-config.js";
import type { JournalEntry } from "../journal/journal-entry.js";

export interface DaemonHost {
  /** Has systemd's variables. */
  readonly environment: Environment;
  /** Whether the machine was suspended or lacked processor time. */
  readonly self: NonNullable<Parameters<typeof createCluster>[2]["self"]>;
  /** `named` adds the group to an event that names only a resource. */
  openLog(choice: LoggingChoice, node: string, named: (entry: JournalEntry) => JournalEntry): OpenLog;
  openNotifySocket(path: string): NotifySocket;
  /** `device`: undefined if the best one is to be chosen. */
  watchdog(
    device: string | undefined,
    log: Logger,
    runDirectory?: string,
    stateDirectory?: string,
  ): MachineWatchdog;
  /** Runs the installed program in this process, with the same arguments. Throws if that fails. */
  execute(environment: Readonly<Environment>): void;
  /** Reports errors that nothing catches, until the returned function is called. */
  onCrash(crashed: (error: Error) => void): () => void;
  /** The returned function counts, by name, the timers and sockets that were opened since this call, and that nothing closes. */
  countOpen(): () => Promise<Readonly<Record<string, number>>>;
  /** Fits priority and memory to the work. Absent: they are left alone. */
  readonly tuning?:
    | {
        start(model: ClusterModel, log: Logger): void;
        noteResources(count: number): void;
        noteEvent(name: string): void;
      }
    | undefined;
}

export interface MachineWatchdog extends WatchdogDevice {
  fences: boolean;
  stopFeeding(reason: string): number | undefined;
  close(orderly: boolean): void;
  disarmLeftover(isUsed: boolean): void;
}

export interface OpenLog {
  readonly log: Logger;
  /** Opens the files again after they were moved. The daemon notices that itself within ten seconds. */
  reopen(): void;
  /** Resolves when everything is written. Logging afterwards does nothing. */
  close(): Promise<void>;
}

export interface NotifySocket {
  /** Sends lines of `NAME=value`. Returns the error as a sentence, or undefined. Never blocks. */
  send(text: string): string | undefined;
  close(): void;
}
