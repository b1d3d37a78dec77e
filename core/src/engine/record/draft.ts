// The next version of the record, while its writer decides about the requested changes.
import { newEvent } from "../../events/index.js";
import type { ClusterRecord, EngineEvent, RecordChange } from "../../ports/index.js";
import { attempt } from "../read-json.js";
import { changedRecord, membersIn, obstacle, withMemberNames } from "./change-record.js";
import { sharedHistory } from "./history.js";
import { type ChangeId, isSame, type KeptRecord, nextVersion } from "./kept-record.js";
import type { OwnCopy } from "./own-copy.js";
import { readChange } from "./read-record.js";
import { changeText } from "./record-words.js";
import type { RecordContext } from "./record-context.js";

/** Returns the change in the form in which it is recorded, for example with a group's name instead of a resource's, or why it is refused. */
export type Judge = (
  change: RecordChange,
  record: ClusterRecord,
) => RecordChange | { readonly refused: string };

export interface Asked {
  readonly from: string;
  readonly id: ChangeId;
  /** Not checked yet: another node may have sent anything. */
  readonly change: unknown;
}

export interface Decision {
  readonly changed: boolean;
  readonly refused?: string | undefined;
}

export class Draft {
  /** To be reported when the draft has become the record. */
  readonly events: EngineEvent[] = [];

  constructor(
    public kept: KeptRecord,
    private readonly around: RecordContext,
    private readonly judge: Judge,
  ) {}

  decide(asked: Asked): Decision {
    const result = attempt(() => this.apply(asked));
    return "why" in result ? { changed: false, refused: result.why } : result.value;
  }

  /** Removes expired moves and bans. */
  endWishes(copy: OwnCopy): void {
    if (copy.kept === this.kept && copy.isOverdue())
      this.write(copy.current, "a move or ban with a time limit has ended");
  }

  /** Makes the configured nodes the members. */
  followFiles(): void {
    const { record } = this.kept;
    const nodes = this.around.configured(record);
    this.write(withMemberNames(record, nodes), `the members are ${nodes.join(", ")}`);
  }

  private apply(asked: Asked): Decision {
    const { record } = this.kept;
    const change = this.judge(readChange(asked.change), record);
    if ("refused" in change) return { changed: false, refused: change.refused };
    const listed =
      membersIn(change) === undefined ? record : withMemberNames(record, this.around.members(record));
    const refused = obstacle(listed, change);
    if (refused !== undefined) return { changed: false, refused };
    const next = changedRecord(listed, change);
    if (next === listed) return { changed: false };
    this.write(next, changeText(change), asked);
    return { changed: true };
  }

  private write(content: ClusterRecord, what: string, asked?: Asked): void {
    const { around, kept } = this;
    const { record, history } = kept;
    if (content === record) return;
    const behind = around.lacking(around.members(record), ({ status }) => isSame(status.saved, record));
    const before = behind.length > 0 ? kept : { ...kept, history: sharedHistory(history, record.version) };
    const version =
      Math.max(record.version, ...[...around.peers.values()].map(({ stamp }) => stamp.version)) + 1;
    const isAlone = around.lacking(around.members(record)).length > 0;
    this.kept = nextVersion(before, content, { version, by: around.self, life: around.life, isAlone }, asked);
    this.events.push(newEvent("record.changed", { version, what, asked: asked?.from }));
  }
}
