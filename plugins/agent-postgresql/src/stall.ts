// Notices a standby that gets no further, and asks its primary why. PostgreSQL itself would try again for ever.
import { type CopySource, errorText, timeLimit } from "@systole/sdk";
import type { Installation } from "./installation.js";
import { recoveryOf } from "./postmaster.js";
import { askPrimary, logOfPrimary, type PrimaryLog, routeTo } from "./primary-facts.js";
import { lastMessage } from "./server-log.js";
import { forksIn, historyOf, newestTimeline, startOf, walPath } from "./wal.js";

const PROBE_MS = 20_000;
/** A standby is given up when it has got nowhere during so many probes in a row, and each has shown that it cannot. */
const STALLED_PROBES = 3;
/** What a standby logs when it gets nothing. */
const COMPLAINT = /primary server|WAL stream|timeline|^(?:incorrect|invalid|record with) /;

const SENDERS = `select json_build_object('streaming', json_agg(application_name) filter (where state in ('catchup', 'streaming')),
  'hasRoom', count(*) < current_setting('max_wal_senders')::int) from pg_stat_replication`;
/** A standby that has the beginning of a record that its former primary never finished asks for the next segment. It learns better only when that exists. */
const NEXT_SEGMENT = "select pg_logical_emit_message(false, 'systole', ''), pg_switch_wal()";
const MOST_SWITCHES = 8;

interface Senders {
  readonly streaming: readonly string[] | null;
  readonly hasRoom: boolean;
}

interface Suspicion {
  readonly at: string;
  proofs: number;
  switches: number;
  isAsking: boolean;
}

/** `isFinal`: only a new copy helps. */
type Finding = "streams" | { readonly problem: string; readonly isFinal?: true; readonly hasDiverged?: true };

/** A position, or the segment at which a standby stands that takes no connection. */
type Place = number | string;

export class Stall {
  /** See `CopyState.cannotFollow`. */
  cannotFollow: string | undefined;
  /** See `CopyState.hasDiverged`. */
  hasDiverged: true | undefined;
  /** Why the standby does not reach its source. */
  unreachable: string | undefined;
  private suspicion: Suspicion | undefined;

  constructor(private readonly here: Installation) {}

  forget(): void {
    this.suspicion = this.cannotFollow = this.hasDiverged = this.unreachable = undefined;
  }

  /** To be called every few seconds. A suspicion lasts until `place` changes, or the primary says that the standby streams. */
  watch(source: CopySource | undefined, place: Place, isSuspect: boolean): void {
    const at = JSON.stringify([source, place]);
    const { suspicion } = this;
    if (source === undefined || suspicion?.at !== at) {
      this.forget();
      if (source !== undefined && isSuspect) this.suspicion = { at, proofs: 0, switches: 0, isAsking: false };
      return;
    }
    if (!suspicion.isAsking) void this.investigate(suspicion, source, place);
  }

  /** For a standby that takes no connection. */
  async watchClosed(source: CopySource | undefined): Promise<void> {
    const segment = (await recoveryOf(this.here))?.segment;
    this.watch(source, segment ?? "", segment !== undefined);
  }

  private async investigate(suspicion: Suspicion, source: CopySource, place: Place): Promise<void> {
    suspicion.isAsking = true;
    const found = await this.probe(suspicion, source, place).catch((error: unknown): Finding => ({
      problem: errorText(error),
    }));
    if (this.suspicion !== suspicion) return;
    if (found === "streams") return this.forget();
    suspicion.isAsking = false;
    suspicion.proofs = found.isFinal ? suspicion.proofs + 1 : 0;
    this.unreachable = `it cannot stream from ${source.node}: ${found.problem}`;
    this.hasDiverged = found.hasDiverged;
    this.cannotFollow = suspicion.proofs >= STALLED_PROBES ? found.problem : undefined;
  }

  private async probe(suspicion: Suspicion, source: CopySource, place: Place): Promise<Finding> {
    const { here } = this;
    const signal = timeLimit(PROBE_MS);
    const route = await routeTo(here, source, signal);
    const { streaming, hasRoom } = JSON.parse(await askPrimary(here, route, SENDERS, signal)) as Senders;
    if (streaming?.includes(source.self)) return "streams";
    if (!hasRoom) return { problem: "it has no free connection for replication; raise max_wal_senders" };
    const log = await logOfPrimary(here, route, signal);
    const position = typeof place === "number" ? place : startOf(place, log.segmentBytes);
    if (await this.hasBranchedOff(log, position))
      return {
        problem: `its timeline is not in the history of ${source.node}`,
        isFinal: true,
        hasDiverged: true,
      };
    if (position < log.start)
      return { problem: `${source.node} does not have the WAL that it needs`, isFinal: true };
    if ((suspicion.switches += 1) <= MOST_SWITCHES) await askPrimary(here, route, NEXT_SEGMENT, signal);
    return { problem: (await lastMessage(here, COMPLAINT)) ?? "the server's log shows no cause" };
  }

  private async hasBranchedOff({ timeline, forks }: PrimaryLog, position: number): Promise<boolean> {
    const { account, paths } = this.here;
    const own = newestTimeline(await account.readdir(walPath(paths)));
    const ownForks = forksIn((await account.textOf(walPath(paths, historyOf(own)))) ?? "");
    const end = own === timeline ? Infinity : (forks.find(([one]) => one === own)?.[1] ?? -1);
    return (
      position > end ||
      ownForks.some((fork, index) => fork.join() !== forks[index]?.join()) ||
      (await this.isPastFork())
    );
  }

  /** It may have the primary's history file, and refuse to follow that. */
  private async isPastFork(): Promise<boolean> {
    return /forked off|is not a child/.test(
      (await lastMessage(this.here, /^new (?:target )?timeline/)) ?? "",
    );
  }
}
