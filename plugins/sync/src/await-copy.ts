// Whether the files of a group have been copied, before a step that needs them on the other nodes.
import type { InferOutput } from "valibot";
import { HANDOVER_WAIT_MS } from "@systole/core";
import { errorText, type OperatorRequest } from "@systole/core/ports";
import {
  checked,
  type FileList,
  fingerprintOf,
  groupOfMember,
  isInScope,
  type NodeAnswer,
  pause,
  type Scope,
  within,
} from "@systole/daemon/internal/host";
import type { DaemonContext } from "@systole/daemon/internal";
import { changedNames } from "./group-files.js";
import { Listing, namedReason, type Question } from "./sync-calls.js";

type List = (node: string, unless?: string) => Promise<NodeAnswer<InferOutput<typeof Listing>>>;

const ASK_EVERY_MS = 250;

/**
 * Makes a switchover wait for the automatic copy that is due, while the old node still serves. It waits before an operator's request, and before
 * this node prepares a handover, which a failback or `apply` may have begun. A copy that fails holds nothing up, but commands warn of it.
 */
export class DueCopies {
  /** By group. Its resources are prepared side by side, and share one wait. */
  private readonly waits = new Map<string, Promise<string | undefined>>();

  constructor(
    private readonly context: DaemonContext,
    private readonly sourceOf: (group: string) => string | undefined,
  ) {
    const { handle, model } = context;
    handle.beforeMoves.add(async (request) => {
      await this.ended((group) => mayMove(request, sourceOf(group) === model().self));
    });
    handle.beforeHandovers.add(async (resource) => {
      await this.ended((group) => group === groupOfMember(model(), resource));
    });
  }

  /** Resolves to a sentence for each copy that has not succeeded. Never rejects. */
  async ended(isMeant: (group: string) => boolean): Promise<readonly string[]> {
    const rules = (this.context.model().sync ?? []).filter(
      ({ group, copy }) => copy === "auto" && isMeant(group),
    );
    const reasons = await Promise.all(rules.map(({ group }) => this.waits.get(group) ?? this.wait(group)));
    return rules.flatMap(({ group }, at) =>
      reasons[at] ? `files of ${group} are not copied: ${reasons[at]}` : [],
    );
  }

  private wait(group: string): Promise<string | undefined> | undefined {
    const { context, waits } = this;
    const source = this.sourceOf(group);
    if (source === undefined) return undefined;
    const wait = within(context.machine.clock, HANDOVER_WAIT_MS, new AbortController().signal, (signal) =>
      whyNotCopied(group, [source], context, signal).then((reason) => reason ?? ""),
    )
      .then((reason) => reason ?? "the copy is still under way", errorText)
      .finally(() => waits.delete(group));
    waits.set(group, wait);
    return wait;
  }
}

function mayMove(request: OperatorRequest, isHere: boolean): boolean {
  if (request.kind === "record") return request.change.kind === "mode" || request.change.kind === "wish";
  return request.kind === "stop" ? isHere : request.kind !== "cleanup";
}

/** Resolves to why the `others` lack the files of the serving node. It waits for an automatic copy. */
export async function whyNotCopied(
  group: string,
  [serving, ...others]: readonly [string, ...string[]],
  { model, call, machine }: DaemonContext,
  signal: AbortSignal,
): Promise<string | undefined> {
  const rule = model().sync?.find((one) => one.group === group);
  if (rule === undefined) return undefined;
  const question: Question = { ask: "list", group, paths: [], isSyncedOnly: true };
  const list: List = async (node, unless) =>
    checked(await call(node, "sync", { ...question, unless }), Listing);
  for (let known: string | undefined; ; await pause(machine.clock, ASK_EVERY_MS)) {
    const own = await list(serving, known);
    if (!own.ok) return namedReason(own);
    const { files, problem, isCopying } = own.value;
    if (rule.copy === "manual") return firstDifference(files ?? [], others, rule, list);
    if (!isCopying) return problem;
    if (signal.aborted) return problem ?? "the copy is still under way";
    if (files !== undefined) known = fingerprintOf(files);
  }
}

async function firstDifference(
  files: FileList,
  nodes: readonly string[],
  scope: Scope,
  list: List,
): Promise<string | undefined> {
  // A peer's rule may have more paths.
  const synced = (all: FileList): FileList => all.filter(({ path }) => isInScope(path, scope));
  for (const node of nodes) {
    const other = await list(node, fingerprintOf(files));
    if (!other.ok) return namedReason(other);
    const names = changedNames(synced(other.value.files ?? files), synced(files));
    if (names !== "") return `${node} differs in ${names}`;
  }
  return undefined;
}
