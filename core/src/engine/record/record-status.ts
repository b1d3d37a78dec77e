// The status that each node publishes about its record. Every status message may carry it, so it is written as a short list.
import type { RecordStamp } from "../../ports/index.js";
import type { ReplicaStatus } from "../consensus/replica.js";
import { type Position, positionOf } from "../consensus/rules.js";
import { count, listOf, type Read, text } from "../read-json.js";

export interface RecordStatus extends ReplicaStatus {
  /** The version on its disk. */
  readonly saved: RecordStamp;
  /** Its disk does not take a write. */
  readonly isFailing: boolean;
  /** It has missed no change that was confirmed. */
  readonly isCurrent?: boolean;
  /** The node that it wants as leader: Raft's pre-vote. */
  readonly supports?: string | undefined;
  /** A quorum supports it. */
  readonly isSupported?: boolean;
  /** A checksum of the nodes and the voting rule in its configuration. */
  readonly configured?: string;
}

/** A peer that this node hears. */
export interface PeerRecord {
  readonly stamp: RecordStamp;
  readonly status: RecordStatus;
}

export function encodeRecordStatus(status: RecordStatus): unknown {
  const {
    saved,
    isFailing,
    isCurrent,
    isSupported,
    supports = "",
    configured = "",
    committed,
    report,
  } = status;
  const flags = [isFailing && "f", isCurrent && "c", isSupported && "s"].filter(Boolean).join("");
  const first = [saved.version, saved.by, flags, configured];
  if (report === undefined && committed === undefined) return first;
  const voter = report
    ? [report.id, report.term, report.vote, listed(report.accepted), listed(report.committed)]
    : [];
  return [...first, supports, listed(positionOf(committed)), ...voter];
}

function listed({ era, term, version }: Position): readonly number[] {
  return [era, term, version];
}

const position: Read<Position> = (value, place) => {
  const [era = 0, term = 0, version = 0] = listOf(count)(value, place);
  return { era, term, version };
};

export const readRecordStatus: Read<RecordStatus> = (value, place) => {
  const [version, by, written, configured, supports = "", known = [], ...voter] = listOf((one) => one)(
    value,
    place,
  );
  const [id, term, vote, accepted, committed] = voter;
  const flags = text(written, place);
  return {
    saved: { version: count(version, place), by: text(by, place) },
    isFailing: flags.includes("f"),
    isCurrent: flags.includes("c"),
    isSupported: flags.includes("s"),
    configured: text(configured, place),
    supports: text(supports, place),
    committed: position(known, place),
    report:
      id === undefined
        ? undefined
        : {
            id: text(id, place),
            term: count(term, place),
            vote: text(vote, place),
            accepted: position(accepted, place),
            committed: position(committed, place),
          },
  };
};
