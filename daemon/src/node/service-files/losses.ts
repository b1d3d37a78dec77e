// What a machine would lose when the cluster takes a service over, for `join` and `add`: files that someone has written, and a running service with data.
import { join } from "node:path";
import type { ClusterModel } from "@systole/core";
import type { Files } from "@systole/core/files";
import * as v from "valibot";
import type { Machine } from "../../kit/machine.js";
import { hasTerminal, confirmation } from "../../kit/questions.js";
import { sanitize } from "../../kit/terminal.js";
import { timeLimit } from "../../kit/time.js";
import type { ManagedResource } from "../plugins/standalone-setup.js";
import { FileList, type Scope, byPath, changesBetween } from "./file-list.js";
import { ownValuesOf } from "./own-values.js";
import { Scanner } from "./scanner.js";
import { outermost, copyable } from "./service-needs.js";
import type { SyncRule } from "./sync-rule.js";
import { writtenAmong } from "./written-files.js";

const ASK_MS = 30_000;
const MAX_DATA_FILES = 2000;
/** A service writes its first data within these times: of its start, and of its installation. */
const FRESH_MS = { start: 3000, installation: 600_000 } as const;

/** Each is a line for the operator. */
export const Losses = v.object({ files: v.array(v.string()), services: v.array(v.string()) });
export type Losses = v.InferOutput<typeof Losses>;

export interface Consent {
  readonly replaceFiles?: boolean;
  readonly stopServices?: boolean;
  readonly yes?: boolean;
  readonly json?: boolean;
}

type Rule = Pick<SyncRule, "paths" | "exclude" | "perNode">;

export function filesOfRule(machine: Machine, model: ClusterModel, rule: Rule): Promise<FileList> {
  return filesIn(machine, { ...rule, own: ownValuesOf(model, rule.perNode) });
}

function filesIn(machine: Machine, scope: Scope): Promise<FileList> {
  return new Scanner(machine).scan(scope, timeLimit(machine.clock, ASK_MS));
}

/** `coming`: the files that a copy would bring. `kept`: the digests of contents that need no question. */
export async function filesLost(
  machine: Machine,
  model: ClusterModel,
  rule: Rule,
  coming: FileList,
  kept: ReadonlySet<string> = new Set(),
): Promise<string[]> {
  const own = await filesOfRule(machine, model, rule);
  const next = byPath(coming);
  const lost = changesBetween(coming, own).changed.filter(
    ({ path, content }) => next.get(path)?.content !== content && !kept.has(content),
  );
  const written = await writtenAmong(
    machine,
    lost.map(({ path }) => path),
  );
  return written.map(
    (path) => `${path} on ${model.self} would be ${next.has(path) ? "replaced" : "deleted"}`,
  );
}

/** The contents that a machine has kept as a node before. They are versions of a cluster, and stay where `join` has set them aside. */
export async function formerContents(files: Files, stateDirectory: string): Promise<ReadonlySet<string>> {
  const list = (...path: readonly string[]): Promise<readonly string[]> =>
    files.list(join(stateDirectory, ...path)).catch(() => []);
  const digests: (readonly string[])[] = [];
  for (const former of (await list()).filter((name) => name.startsWith("former-")))
    for (const group of await list(former, "sync"))
      digests.push(await list(former, "sync", group, "contents"));
  return new Set(digests.flat());
}

/** Undefined: it does not run here. Empty: it has no data, or is as its package has installed and started it. */
export async function dataOfRunning(
  machine: Machine,
  { agent, spec }: Pick<ManagedResource, "agent" | "spec">,
): Promise<readonly string[] | undefined> {
  const signal = timeLimit(machine.clock, ASK_MS);
  if (
    agent.supports.replication === true ||
    spec.clone !== undefined ||
    (agent.needs ?? agent.files) === undefined
  )
    return undefined;
  const found = await agent.status(spec, signal);
  if (!found.ok || found.state !== "running") return undefined;
  const { configuration = [], data = [] } = (await agent.needs?.(spec, signal)) ?? {};
  // 0: it has only just started.
  const startedMs = agent.loadedAtMs === undefined ? 0 : (await agent.loadedAtMs(spec, signal)) || Infinity;
  const times = await changeTimesIn(machine.files, data, startedMs);
  if (agent.supports.handover === true || times.length === 0) return [];
  const [firstMs, lastMs] = [Math.min(...times), Math.max(...times)];

  if (lastMs > Math.min(startedMs + FRESH_MS.start, firstMs + FRESH_MS.installation)) return outermost(data);
  const settings = await filesIn(machine, {
    ...(await copyable(machine, configuration, signal)),
    exclude: [],
  });
  return (
    await writtenAmong(
      machine,
      settings.map(({ path }) => path),
    )
  ).length > 0
    ? outermost(data)
    : [];
}

/** Whether the service runs here, and its configuration has changed since it was loaded. */
export async function runsWithOlderFiles(
  machine: Machine,
  { agent, spec }: ManagedResource,
): Promise<boolean> {
  const signal = timeLimit(machine.clock, ASK_MS);
  const loadedMs = await agent.loadedAtMs?.(spec, signal);
  if (!loadedMs) return (await agent.isOutdated?.(spec, signal)) === true;
  const { configuration = [] } = (await agent.needs?.(spec, signal)) ?? {};
  return Math.max(...(await changeTimesIn(machine.files, configuration, loadedMs))) > loadedMs;
}

export function serviceLost(name: string, node: string, data: readonly string[] = []): string[] {
  return data.length === 0
    ? []
    : [
        `${name} runs on ${node} with data in ${data.join(", ")}, and would be stopped; if it is a replica, its replication ends`,
      ];
}

/** Without what root has put elsewhere before the start, such as programs and pages. */
async function changeTimesIn(
  files: Files,
  paths: readonly string[],
  startedMs: number,
): Promise<readonly number[]> {
  const [queue, times] = [[...paths], [] as number[]];
  for (const path of queue) {
    const info = await (paths.includes(path) ? files.info(path) : files.linkInfo(path)).catch(
      () => undefined,
    );
    if (
      info?.isFile() &&
      info.size > 0 &&
      (/^\/var\/(?:lib|spool)\//.test(path) || info.uid !== 0 || info.ctimeMs >= startedMs)
    )
      times.push(info.ctimeMs);
    const names = info?.isDirectory() ? await files.list(path).catch(() => []) : [];
    queue.push(...names.slice(0, Math.max(0, MAX_DATA_FILES - queue.length)).map((name) => join(path, name)));
  }
  return times;
}

/** Shows the losses, and throws unless the operator agrees to them, by an answer or by their options. `instead`: how a service can keep running. */
export async function expectConsent(
  machine: Machine,
  { files, services }: Losses,
  options: Consent,
  say: (line: string) => void,
  instead: string,
): Promise<void> {
  for (const line of [...files, ...services]) say(sanitize(line));
  const open = [
    {
      lines: options.stopServices ? [] : services,
      question: "Stop these services?",
      advice: `To stop it, add --stop-services; to leave it running on every node, ${instead}`,
    },
    {
      lines: options.replaceFiles ? [] : files,
      question: "Replace these files? `systole leave` brings them back.",
      advice:
        "No package has brought that. Add --replace-files, which keeps a copy for `systole leave`, or --keep-files",
    },
  ].filter(({ lines }) => lines.length > 0);
  if (open.length > 0 && (options.yes === true || options.json === true || !hasTerminal(machine)))
    throw new Error(
      `nothing was changed: ${open.map(({ lines, advice }) => `${lines[0]}${lines.length > 1 ? `, and ${lines.length - 1} more` : ""}. ${advice}`).join(". ")}`,
    );
  for (const { question } of open)
    if ((await confirmation(machine, {}, false)(question)) !== true)
      throw new Error("cancelled; nothing was changed");
}

export { FileList };
