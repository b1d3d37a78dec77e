// What one node checks before a revision is recorded. The check reserves nothing: compare-and-set decides between two operators.
import { join } from "node:path";
import { firstOnes, isSameData } from "@systole/core";
import { errorText } from "@systole/core/errors";
import * as v from "valibot";
import { factsOf } from "../config/machine-facts.js";
import { errorsAmong, sentenceOf } from "../config/problem.js";
import type { NodeAnswer } from "../control/call-answers.js";
import { livingPeers } from "../peers/living-peers.js";
import { checkWritable, ownFile } from "./check-own-files.js";
import type { Change } from "./configuration-change.js";
import { fetchRevision } from "./fetch-revision.js";
import { takenAddresses } from "./new-addresses.js";
import { failingMonitors } from "./new-monitors.js";
import { unreachedNodes } from "./node-addresses.js";
import { type CheckQuestion, type Checked, ask } from "./questions.js";
import type { Revision } from "./revision.js";
import { sharedAmong } from "./secret-files.js";
import type { SharedContext } from "./shared-context.js";
import { fingerprintOf } from "./start-settings.js";

/** Requests for one revision that come within this time get one answer, as when a tool runs `apply` on all nodes at once. */
const PROBED_MS = 10_000;

export class RevisionCheck {
  /** The addresses to which `reachNewAddresses` has sent frames. */
  readonly redirected = new Set<string>();
  private probed:
    | { readonly text: string; readonly untilMs: number; readonly taken: Promise<readonly string[]> }
    | undefined;

  constructor(private readonly context: SharedContext) {}

  async answer(question: CheckQuestion, from: string): Promise<Checked> {
    const { configuration, ownFiles } = this.context;
    const { revision, joining } = question;
    const lacking = await fetchRevision(this.context, revision, from);
    if (lacking !== undefined) return { problems: [lacking], remarks: [] };
    const examined = await configuration.check(revision, joining);
    const { change } = examined;
    const errors = change === undefined ? errorsAmong(examined.problems) : change.blockers;
    if (change === undefined || errors.length > 0) return { problems: errors.map(sentenceOf), remarks: [] };
    const problems = [
      ...(await this.ownSecrets(revision, change)),
      ...(await this.whyNoNewDaemon(change, question)),
    ];
    if (problems.length === 0)
      problems.push(...(await configuration.whileUnchanged(() => this.tryOut(change, question))));
    const isEdited = from !== configuration.model.self && ownFiles.edited.includes("systole.yaml");
    const isSource =
      isEdited && fingerprintOf(ownFile(this.context.machine.files, this.context).text) === revision.source;
    const remarks = [
      ...(isEdited && !isSource
        ? [`${configuration.path} stays as it is, because it has edits that were not applied`]
        : []),
      ...examined.problems.flatMap(({ code, message }) => (code === "yaml.program-missing" ? message : [])),
    ];
    return { problems, remarks };
  }

  /** A file that the cluster has not shared so far may differ on purpose, as a client certificate does. */
  private async ownSecrets({ files, overwrites }: Revision, { next }: Change): Promise<readonly string[]> {
    const { configuration, ownFiles, directories } = this.context;
    const problems: string[] = [];
    for (const [name, digest] of Object.entries(overwrites ? {} : sharedAmong(files, next.ownFiles))) {
      if (configuration.sharedFiles[name] !== undefined || !(await ownFiles.hasOwn(name, digest))) continue;
      const path = join(directories.ha, name);
      problems.push(
        `it has another ${path}; to keep that, write \`overrides: { ${next.model.self}: { files: [${path}] } }\`, and to replace it, add --overwrite`,
      );
    }
    return problems;
  }

  /** New interfaces must exist, and each peer that is heard must be heard on a link that stays. */
  private async whyNoNewDaemon({ mixing }: Change, { force }: CheckQuestion): Promise<readonly string[]> {
    if (mixing === undefined) return [];
    const { machine, handle, directories } = this.context;
    const { refusal, risk, newInterfaces, goneLinks } = mixing;
    const { self, nodes } = handle.status();
    const missing = newInterfaces.find((name) => !factsOf(machine).interfaceExists(name));
    const lost = nodes.filter(
      ({ name, links }) =>
        livingPeers(handle.status()).includes(name) &&
        goneLinks.length > 0 &&
        !links.some((link) => link.state === "up" && !goneLinks.includes(link.name)),
    );
    const why =
      refusal ??
      (force ? undefined : risk) ??
      (missing &&
        `it has no interface ${missing}; write its own name for that as \`overrides: { ${self}: { interfaces: { ${missing}: NAME } } }\``) ??
      (lost[0] &&
        `it reaches ${lost.map(({ name }) => name).join(", ")} only on ${goneLinks.join(", ")}; repair the other link first`) ??
      (await checkWritable(machine.files, directories.ha).then(() => undefined, errorText));
    return why === undefined ? [] : [why];
  }

  /** What only the running daemon can try. */
  private async tryOut(
    change: Change,
    { revision, force, probes }: CheckQuestion,
  ): Promise<readonly string[]> {
    const { machine, handle, configuration } = this.context;
    const [before, after] = [configuration.written, change.next.model];
    const askState = (node: string, timeoutMs: number): Promise<NodeAnswer> =>
      ask(this.context, node, { ask: "own" }, v.unknown(), { timeoutMs });
    const keepsAddresses =
      force || change.mixing !== undefined || isSameData(before.nodeAddresses, after.nodeAddresses);
    if (probes && (this.probed?.text !== revision.text || machine.clock.nowMs() > this.probed.untilMs)) {
      const taken = takenAddresses(machine.clock, before, after, handle);
      this.probed = { text: revision.text, untilMs: machine.clock.nowMs() + PROBED_MS, taken };
    }
    const taken = probes ? ((await this.probed?.taken) ?? []) : [];
    if (taken.length > 0) this.probed = undefined;
    return [
      ...firstOnes(taken),
      ...(await failingMonitors(machine, before, after, handle.status().policy.groups)),
      ...(keepsAddresses
        ? []
        : await unreachedNodes(machine, before, after, handle, askState, this.redirected).catch(
            (error: unknown) => [errorText(error)],
          )),
    ];
  }
}
