// Finds the files of services that differ between the nodes, for commands. It compares digests, so it needs neither `sync` nor encrypted packets.
import { resolve } from "node:path";
import { didYouMean } from "@systole/sdk";
import type { GenericSchema } from "valibot";
import {
  askNode,
  askReading,
  byPath,
  changesBetween,
  checked,
  type Entry,
  type FileList,
  fileRefusal,
  fingerprintOf,
  type Machine,
  type NodeAnswer,
} from "@systole/daemon/internal/host";
import { Groups, Listing, valueOf, type Question } from "./sync-calls.js";
import type { Comparison, FileDifference } from "@systole/daemon/internal";

const ASK_MS = 30_000;

/**
 * Returns one comparison for each group whose files `sync` or its agents name, and one for `paths`, if there are any. Throws as `askNodes` does, also for a
 * user who may only read the status.
 */
export async function differingFiles(
  machine: Machine,
  runDirectory: string,
  paths: readonly string[] = [],
): Promise<readonly Comparison[]> {
  const cluster = await SyncClient.open(machine, runDirectory);
  const comparisons: Comparison[] = [];
  for (const group of cluster.groups)
    if (group.nodes.length > 0) comparisons.push(await cluster.compare(group));
  if (paths.length === 0) return comparisons;
  const all = { source: cluster.self, nodes: [...cluster.nodes], isSynced: false };
  return [
    ...comparisons,
    await cluster.compare(
      all,
      paths.map((path) => resolve(path)),
    ),
  ];
}

/** The nodes whose files equal the reference's, including the reference. */
export function equalNodes({ compared, differences }: Comparison): readonly string[] {
  return compared.filter((node) => !differences.some((one) => one.node === node));
}

/** Asks the service `sync` of any node through the daemon of this machine. */
export class SyncClient {
  groups: Groups = [];

  private constructor(
    private readonly machine: Machine,
    private readonly runDirectory: string,
    readonly self: string,
    readonly nodes: readonly string[],
  ) {}

  static async open(machine: Machine, runDirectory: string): Promise<SyncClient> {
    const response = await askReading(machine, runDirectory, { command: "status" }, { timeoutMs: ASK_MS });
    if (!response.ok || response.status === undefined)
      throw fileRefusal(response.reason ?? "the daemon has no status");
    const { node, nodes } = response.status;
    const client = new SyncClient(
      machine,
      runDirectory,
      node,
      nodes.filter(({ kind }) => kind === "normal").map(({ name }) => name),
    );
    client.groups = valueOf(await client.ask(node, { ask: "groups" }, Groups));
    return client;
  }

  /** Throws for a group that is unknown or has no known files. */
  group(name: string): Groups[number] {
    const found = this.groups.find(({ group }) => group === name);
    const names = this.groups.map(({ group }) => group);
    if (found === undefined)
      throw fileRefusal(
        `there is no group "${name}"${didYouMean(name, names) || `; the groups are ${names.join(", ")}`}`,
      );
    if (found.nodes.length === 0)
      throw fileRefusal(
        `${name} has no known files; list them under \`sync\` in systole.yaml (docs/guides/sync-files.md)`,
      );
    return found;
  }

  async ask<Value>(
    node: string,
    question: Question,
    schema: GenericSchema<unknown, Value>,
    timeoutMs = ASK_MS,
  ): Promise<NodeAnswer<Value>> {
    return checked(await askNode(this.machine, this.runDirectory, node, "sync", question, timeoutMs), schema);
  }

  /** Asks one node after the other, because all lists together may be too long for one answer. */
  async compare(
    { group, source, nodes, isSynced }: Omit<Groups[number], "group"> & { readonly group?: string },
    paths: string[] = [],
  ): Promise<Comparison> {
    let reference: Listed | undefined;
    const differences: FileDifference[] = [];
    const unanswered: Comparison["unanswered"][number][] = [];
    const [compared, problems]: [string[], string[]] = [[], []];
    for (const node of new Set(source === undefined ? nodes : [source, ...nodes])) {
      const unless = reference && fingerprintOf(reference.files);
      const answer = await this.ask(node, { ask: "list", group, paths, unless }, Listing);
      if (!answer.ok) {
        unanswered.push({ node, code: answer.code, reason: answer.reason });
        continue;
      }
      const { files, problem } = answer.value;
      compared.push(node);
      if (problem !== undefined) problems.push(problem);
      if (files !== undefined)
        differences.push(...differencesOf((reference ??= { node, files }), { node, files }));
    }
    return {
      group,
      isSynced,
      reference: reference?.node ?? this.self,
      compared,
      entries: reference?.files.length ?? 0,
      differences,
      unanswered,
      problems,
    };
  }
}

interface Listed {
  readonly node: string;
  readonly files: FileList;
}

function differencesOf(reference: Listed, { node, files }: Listed): readonly FileDifference[] {
  const expected = byPath(reference.files);
  const { changed, gone } = changesBetween(reference.files, files);
  const describe = (entry: Entry): Pick<FileDifference, "kind" | "reason"> => {
    const other = expected.get(entry.path);
    if (other === undefined) return { kind: "extra", reason: `on ${node}, but not on ${reference.node}` };
    const both = (text: (one: Entry) => string): string =>
      `${text(other)} on ${reference.node}, ${text(entry)} on ${node}`;
    if (other.kind !== entry.kind) return { kind: "type", reason: both(({ kind }) => `a ${kind}`) };
    if (other.content === entry.content)
      return { kind: "permissions", reason: both(({ owner, mode }) => `${owner} ${mode.toString(8)}`) };
    if (entry.kind === "link")
      return { kind: "link", reason: `points ${both(({ content }) => `to ${content}`)}` };
    return { kind: "content", reason: `differs between ${reference.node} and ${node}` };
  };
  return [
    ...gone.map(({ path }): FileDifference => ({
      node,
      path,
      kind: "missing",
      reason: `on ${reference.node}, but not on ${node}`,
    })),
    ...changed.map((entry) => ({ node, path: entry.path, ...describe(entry) })),
  ].toSorted((one, other) => (one.path < other.path ? -1 : 1));
}
