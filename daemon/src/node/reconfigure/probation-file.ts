// What a node remembers of a candidate from one daemon to the next. A daemon that starts with a candidate marks the file, and takes the mark back when
// it has proven itself. If it crashes instead, the next one finds the mark and starts with the current revision.
import { join } from "node:path";
import type { Files } from "@systole/core/files";
import { parsedJson } from "@systole/core/ports";
import * as v from "valibot";
import { Replication } from "../status/replication-schema.js";

const Names = v.array(v.string());

/** What a daemon could do just before it was replaced. */
export const Fitness = v.object({
  groups: Names,
  peers: Names,
  /** The links that are up and stay in the candidate, each as `PEER LINK`. */
  links: Names,
  /** The groups that it could not serve, and the plugins and quorums that had failed. */
  hindered: Names,
  failing: Names,
  replication: v.optional(v.array(Replication)),
  /** The start settings, and the entries of `plugins`, that the candidate changes. */
  changedKeys: Names,
  changedPlugins: Names,
});
export type Fitness = v.InferOutput<typeof Fitness>;

const Probation = v.object({
  revision: v.string(),
  before: v.optional(Fitness),
  isStarted: v.optional(v.boolean()),
  /** Why this node has given the candidate up. */
  failure: v.optional(v.string()),
});
export type Probation = v.InferOutput<typeof Probation>;

export class ProbationFile {
  private readonly path: string;

  constructor(
    private readonly files: Files,
    stateDirectory: string,
  ) {
    this.path = join(stateDirectory, "probation");
  }

  /** For a daemon that is about to start with that candidate. */
  async begin(revision: string): Promise<Probation> {
    const saved = v.safeParse(Probation, parsedJson(await this.files.text(this.path).catch(() => "")));
    const probation: Probation =
      saved.success && saved.output.revision === revision ? saved.output : { revision };
    if (probation.isStarted === true)
      return {
        ...probation,
        failure: probation.failure ?? "its daemon has ended with it; its log has the reason",
      };
    // A node with a full disk must start too.
    await this.write({ ...probation, isStarted: true }).catch(() => undefined);
    return { ...probation, isStarted: true };
  }

  write(probation: Probation): Promise<void> {
    return this.files.replace(this.path, JSON.stringify(probation), { mode: 0o600 });
  }
}
