// Drives decide.ts. It runs on every node, and acts on the living one whose name sorts first. If two take themselves for that one, compare-and-set
// lets only one of them write.
import { isSameData } from "@systole/core";
import { errorText } from "@systole/core/errors";
import type { RecordConflict } from "@systole/core/ports";
import { background, pause, unlessAborted, waitFor } from "../../kit/time.js";
import { livingNodes } from "../peers/living-peers.js";
import { type Facts, Report, decide, sideToKeep } from "./decide.js";
import { ask } from "./questions.js";
import {
  type Recorded,
  type SharedState,
  decodeState,
  isChanging,
  newRevision,
  recordedIn,
  writeState,
  type Revision,
} from "./revision.js";
import type { SharedContext } from "./shared-context.js";

const LOOK_EVERY_MS = 250;
const REPORT_MS = 5000;
/** The pause between two attempts to complete a partial revision. */
const PARTIAL_MS = 10_000;

/** What the coordinator has gathered about one state of the record. */
interface Round {
  readonly encoded: string;
  readonly reports: Map<string, Report>;
  readonly asked: Set<string>;
}

/** The candidate whose groups all nodes have. */
interface Adopted {
  readonly id: string;
  readonly atMs: number;
  rest: "unasked" | "asked" | "reached";
}

export class Coordinator {
  private round: Round | undefined;
  private adopted: Adopted | undefined;
  private endPause: () => void = () => undefined;

  constructor(private readonly context: SharedContext) {}

  async run(): Promise<void> {
    const { machine, handle, signal, log } = this.context;
    handle.onRecord(() => this.endPause());
    handle.access.watch(({ kind }) => kind === "node.changed" && this.endPause());
    while (!signal.aborted) {
      const { promise: woken, resolve } = Promise.withResolvers<void>();
      this.endPause = resolve;
      const limitMs = await this.look().catch((error: unknown) => {
        log.error("daemon.service.failed", { service: "apply", reason: errorText(error) });
        return PARTIAL_MS;
      });
      await (limitMs === undefined
        ? unlessAborted(woken, signal)
        : waitFor(background(machine.clock), woken, { limitMs, signal }));
    }
  }

  /** Returns when to look again. Undefined: only after a change of the record or of the nodes. */
  private async look(): Promise<number | undefined> {
    const { handle, signal, log } = this.context;
    const status = handle.status();
    const [recorded, living] = [recordedIn(status), livingNodes(status)];
    if (recorded === undefined || living[0] !== status.self) return undefined;
    const conflict = status.policy.record?.conflicts?.["configuration"];
    // Any write would end the conflict, and with it the change of the other side.
    if (conflict !== undefined) return this.endConflict(recorded, conflict);
    if (!isChanging(status)) return recorded.state.current.isPartial ? this.complete(recorded) : undefined;

    const { state } = recorded;
    const reports = this.gather(recorded, living);
    const absent = this.context.model().nodes.filter((name) => !living.includes(name));
    const next = decide(state, {
      reports,
      absent,
      groups: status.policy.groups,
      ...this.restOf(state, reports),
    });
    const isWritten = next !== state && (await writeState(handle, next, recorded, signal)).ok;
    if (isWritten && next.dropped !== state.dropped)
      log.warn("daemon.configuration.undone", { reason: next.dropped?.why });
    return LOOK_EVERY_MS;
  }

  /** Returns the reports so far, and asks for new ones. A slow node must not delay the decision to drop a change. */
  private gather({ encoded }: Recorded, living: readonly string[]): Facts["reports"] {
    if (this.round?.encoded !== encoded) this.round = { encoded, reports: new Map(), asked: new Set() };
    const { reports, asked } = this.round;
    for (const node of new Set(living).difference(asked)) void this.askForReport(node, this.round);
    // The last report of a node that is late may be its last for good.
    const { silences } = this.context.handle.status();
    return new Map(
      living.map((node) => [node, silences?.has(node) === true ? undefined : reports.get(node)]),
    );
  }

  private async askForReport(node: string, { reports, asked }: Round): Promise<void> {
    asked.add(node);
    const answer = await ask(this.context, node, { ask: "report" }, Report, { timeoutMs: REPORT_MS });
    if (answer.ok && !isSameData(reports.get(node), answer.value)) {
      reports.set(node, answer.value);
      this.endPause();
    }
    await pause(background(this.context.machine.clock), LOOK_EVERY_MS / 2);
    asked.delete(node);
  }

  /** This node may call the cluster stable before it has heard what the others do about the change. The answer to a barrier waits for them. */
  private restOf(
    { candidate }: SharedState,
    reports: Facts["reports"],
  ): Pick<Facts, "adoptedMs" | "isAtRest"> {
    const { machine, handle } = this.context;
    const id = candidate?.revision.id;
    const hasAdopted = (report?: Report): boolean => report?.revision === id && report?.state !== "preparing";
    if (id !== undefined && this.adopted?.id !== id && reports.values().every(hasAdopted))
      this.adopted = { id, atMs: machine.clock.nowMs(), rest: "unasked" };
    const { adopted } = this;
    if (adopted === undefined || adopted.id !== id) return { adoptedMs: -1, isAtRest: false };
    if (adopted.rest === "unasked") void this.awaitRest(adopted);
    const { stable, trials } = handle.status().policy;
    const isAtRest = adopted.rest === "reached" && stable && trials === undefined;
    return { adoptedMs: machine.clock.nowMs() - adopted.atMs, isAtRest };
  }

  private async awaitRest(adopted: Adopted): Promise<void> {
    const { handle, signal } = this.context;
    adopted.rest = "asked";
    const { ok } = await handle.request({ kind: "record", change: { kind: "barrier" } }, signal);
    adopted.rest = ok ? "reached" : "unasked";
    if (ok) this.endPause();
  }

  private async endConflict(recorded: Recorded, conflict: RecordConflict): Promise<number | undefined> {
    const { handle, signal } = this.context;
    if (typeof conflict.other.value !== "string") return undefined;
    const [other, base] = [
      decodeState(conflict.other.value),
      conflict.base === undefined ? undefined : decodeState(conflict.base),
    ];
    const side = sideToKeep(recorded.state, other, base);
    if (side === undefined) return base && this.keepBoth(recorded, other.current, base.current);
    const change = { kind: "choose", setting: "configuration", side } as const;
    await handle.request({ kind: "record", change, recordOnly: true }, signal);
    return LOOK_EVERY_MS;
  }

  private async keepBoth(recorded: Recorded, other: Revision, base: Revision): Promise<number | undefined> {
    const { machine, handle, signal, configuration, model } = this.context;
    const { current: kept, candidate } = recorded.state;
    const both = (await import("./both-sides.js")).withBothChanges(base, kept, other);
    if (both === undefined || candidate !== undefined) return undefined;
    const revision = newRevision(machine, { ...both, parent: kept.id }, model().self);
    const { change } = await configuration.check(revision, undefined);
    if (change === undefined || change.blockers.length > 0) return undefined;
    await writeState(handle, { current: revision }, recorded, signal);
    return LOOK_EVERY_MS;
  }

  /** The last step of an upgrade from 1.2. It succeeds when every member runs this release. */
  private async complete(recorded: Recorded): Promise<number> {
    const { handle, signal, model } = this.context;
    const { firstRevision } = await import("./first-revision.js");
    const first = await firstRevision(this.context, recorded.state.current, model().nodes);
    if (typeof first !== "string") await writeState(handle, { current: first.revision }, recorded, signal);
    return PARTIAL_MS;
  }
}
