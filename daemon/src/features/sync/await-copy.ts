// Whether the files of a group have been copied, before a step that needs them on the other nodes.
import type { InferOutput } from "valibot";
import { HANDOVER_WAIT_MS } from "@systole/core";
import type { OperatorRequest } from "@systole/core/ports";
import { pause, within } from "../../kit/time.js";
import { groupOfMember } from "../../node/config/written-groups.js";
import { checked, type NodeAnswer } from "../../node/control/call-answers.js";
import type { DaemonContext } from "../../node/peers/service.js";
import { fingerprintOf, isInScope, type FileList, type Scope } from "./file-list.js";
import { changedNames } from "./group-files.js";
import { Listing, namedReason, type Question } from "./sync-calls.js";

type List = (node: string, unless?: string) => Promise<NodeAnswer<InferOutput<typeof Listing>>>;

const ASK_EVERY_MS = 250;

/**
 * Makes a planned move wait for the automatic copy that is due, while the old node still serves. It waits before an operator's request, and before
 * this node prepares a handover, which a failback or `apply` may have begun. A copy that fails is a problem in the status, and holds nothing up.
 */
export function holdPlannedMoves(
  context: DaemonContext,
  sourceOf: (group: string) => string | undefined,
): void {
  const { handle, model, machine } = context;
  /** By group. Its resources are prepared side by side, and share one wait. */
  const waits = new Map<string, Promise<unknown>>();
  const copied = async (isMeant: (group: string, source: string) => boolean): Promise<void> => {
    const due = (model().sync ?? []).flatMap(({ group, copy }) => {
      const source = sourceOf(group);
      if (copy !== "auto" || source === undefined || !isMeant(group, source)) return [];
      const wait =
        waits.get(group) ??
        within(machine.clock, HANDOVER_WAIT_MS, new AbortController().signal, (signal) =>
          whyNotCopied(group, [source], context, signal),
        ).finally(() => waits.delete(group));
      waits.set(group, wait);
      return wait;
    });
    await Promise.allSettled(due);
  };
  handle.beforeMoves.add((request) => copied((_, source) => mayMove(request, source === model().self)));
  handle.beforeHandovers.add((resource) => copied((group) => group === groupOfMember(model(), resource)));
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
  // An older node also lists the files that its agents name.
  const synced = (all: FileList): FileList => all.filter(({ path }) => isInScope(path, scope));
  for (const node of nodes) {
    const other = await list(node, fingerprintOf(files));
    if (!other.ok) return namedReason(other);
    const names = changedNames(synced(other.value.files ?? files), synced(files));
    if (names !== "") return `${node} differs in ${names}`;
  }
  return undefined;
}
