// Notices a standby that gets no further, and asks its primary why. PostgreSQL itself would try again for ever.
import { type CopySource, errorText, timeLimit } from "@systole/sdk";
import type { Installation } from "./installation.js";
import { recoveryOf } from "./postmaster.js";
import { askPrimary, routeTo } from "./primary-facts.js";

const PROBE_MS = 10_000;
/** A standby that gets nowhere although its primary has answered so often in a row needs a new copy. */
const STALLED_PROBES = 3;

const SENDERS = `select json_build_object('streaming', json_agg(application_name) filter (where state in ('catchup', 'streaming')),
  'hasRoom', count(*) < current_setting('max_wal_senders')::int) from pg_stat_replication`;
/** A standby that has the beginning of a record that its former primary never finished asks for the next segment. It learns better only when that exists. */
const NEXT_SEGMENT = "select pg_logical_emit_message(false, 'systole', ''), pg_switch_wal()";

interface Senders {
  readonly streaming: readonly string[] | null;
  readonly hasRoom: boolean;
}

interface Suspicion {
  readonly at: string;
  answers: number;
  isAsking: boolean;
}

type Finding = "streams" | "stalls" | { readonly problem: string };

export class Stall {
  /** See `CopyState.cannotFollow`. */
  cannotFollow: string | undefined;
  /** Why the standby does not reach its source. */
  unreachable: string | undefined;
  private suspicion: Suspicion | undefined;

  constructor(private readonly here: Installation) {}

  forget(): void {
    this.suspicion = this.cannotFollow = this.unreachable = undefined;
  }

  /** To be called every few seconds. A suspicion lasts until `progress` changes, or the primary says that the standby streams. */
  watch(source: CopySource | undefined, progress: unknown, isSuspect: boolean): void {
    const at = JSON.stringify([source, progress]);
    const { suspicion } = this;
    if (source === undefined || suspicion?.at !== at) {
      this.forget();
      if (source !== undefined && isSuspect) this.suspicion = { at, answers: 0, isAsking: false };
      return;
    }
    if (!suspicion.isAsking) void this.investigate(suspicion, source);
  }

  /** For a standby that takes no connection. */
  async watchClosed(source: CopySource | undefined): Promise<void> {
    const segment = (await recoveryOf(this.here))?.segment;
    this.watch(source, segment, segment !== undefined);
  }

  private async investigate(suspicion: Suspicion, source: CopySource): Promise<void> {
    suspicion.isAsking = true;
    const found = await this.probe(source).catch((error: unknown): Finding => ({
      problem: errorText(error),
    }));
    if (this.suspicion !== suspicion) return;
    if (found === "streams") return this.forget();
    suspicion.isAsking = false;
    suspicion.answers = found === "stalls" ? suspicion.answers + 1 : 0;
    this.unreachable =
      found === "stalls" ? undefined : `it cannot stream from ${source.node}: ${found.problem}`;
    this.cannotFollow =
      suspicion.answers >= STALLED_PROBES ? `${source.node} does not have the log that it needs` : undefined;
  }

  private async probe(source: CopySource): Promise<Finding> {
    const { here } = this;
    const signal = timeLimit(PROBE_MS);
    const route = await routeTo(here, source.addresses, signal);
    const { streaming, hasRoom } = JSON.parse(await askPrimary(here, route, SENDERS, signal)) as Senders;
    if (streaming?.includes(source.self)) return "streams";
    if (!hasRoom) return { problem: "it has no free connection for replication; raise max_wal_senders" };
    await askPrimary(here, route, NEXT_SEGMENT, signal);
    return "stalls";
  }
}
