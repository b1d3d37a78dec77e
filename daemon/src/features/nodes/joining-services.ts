// The part of `systole join` for services that keep data: their agents judge the machine first, and a replicated one copies its data afterwards.
import { advised } from "@systole/core/command-lines";
import * as v from "valibot";
import { type ClusterModel, mayRun, permitCopy } from "@systole/core";
import { errorText } from "@systole/core/ports";
import { unknownOutcome } from "../../kit/exit-codes.js";
import type { Machine } from "../../kit/machine.js";
import { confirmation, hasTerminal } from "../../kit/questions.js";
import { storeIn } from "../../kit/stored.js";
import { sanitize } from "../../kit/terminal.js";
import { timeLimit } from "../../kit/time.js";
import type { NodeDirectories } from "../../node/peers/node-subprocess.js";
import { HOOK_MS, managedIn, type ManagedResource } from "../../node/plugins/standalone-setup.js";
import {
  type Consent,
  dataOfRunning,
  expectConsent,
  FileList,
  filesLost,
  formerContents,
  type Losses,
  serviceLost,
} from "../../node/service-files/losses.js";
import { awaitCopy } from "./copies.js";
import { statusOf } from "./edit-members.js";
import type { NewNode } from "./new-node.js";
import { loadSync } from "../../node/service-files/sync.js";

export interface DataOptions extends NodeDirectories, Consent {
  readonly replaceData?: boolean;
  readonly keepFiles?: boolean;
}

const PATIENCE_MS = { failed: 20_000, idle: 60_000 } as const;
const everywhere = (name: string): string =>
  `run ${advised`systole add --everywhere --service ${name}`} on a node`;
const KEPT = "It is kept beside the new data if there is room, and its directory is no mount point";

/** Asks the inviting node for the files of a group. */
type ComingFiles = (group: string) => Promise<unknown>;

export class JoiningServices {
  replicated: readonly ManagedResource[] = [];
  /** The resources whose data on this machine the operator has given up. */
  private readonly replaced: string[] = [];

  constructor(
    private readonly machine: Machine,
    private readonly node: NewNode,
    private readonly options: DataOptions,
    private readonly signal: AbortSignal,
  ) {}

  /** Throws if an agent refuses this machine, or the operator wants to keep what it has. */
  async admit(
    model: ClusterModel,
    briefings: Readonly<Record<string, string>>,
    comingFiles: ComingFiles,
  ): Promise<void> {
    const { self, nodes, nodeAddresses = {} } = model;
    const others = nodes.flatMap((name) => (name === self ? [] : (nodeAddresses[name] ?? name)));
    const own = (await managedIn(this.machine, model)).filter(({ group }) => mayRun(model, group, self));
    this.replicated = own.filter(({ agent }) => agent.supports.replication === true);
    for (const { group, agent, spec } of own) {
      const admission = await agent.admit?.(
        spec,
        others,
        timeLimit(this.machine.clock, HOOK_MS, this.signal),
        briefings[spec.name],
      );
      for (const warning of admission?.warnings ?? []) this.node.warn(`${spec.name}: ${warning}`);
      const keepsFiles = this.options.keepFiles === true || !model.sync?.some((rule) => rule.group === group);
      if (keepsFiles && admission?.unsafeFiles !== undefined) throw new Error(admission.unsafeFiles);
      if (admission?.usedData === undefined) continue;
      await this.expectConsent(admission.usedData);
      this.replaced.push(spec.name);
    }
    await this.expectLossesAgreed(model, own, comingFiles);
  }

  private async expectLossesAgreed(
    model: ClusterModel,
    own: readonly ManagedResource[],
    comingFiles: ComingFiles,
  ): Promise<void> {
    const { machine, node, options } = this;
    const kept = await formerContents(machine.files, options.stateDir);
    const losses: Losses = { files: [], services: [] };
    for (const rule of options.keepFiles === true ? [] : (model.sync ?? [])) {
      const coming = mayRun(model, rule.group, model.self) ? await comingFiles(rule.group) : undefined;
      // The settings of a database go with its data, about which its agent has judged.
      if (coming !== undefined && !this.replicated.some(({ group }) => group === rule.group))
        losses.files.push(...(await filesLost(machine, model, rule, v.parse(FileList, coming), kept)));
    }
    let withData = "";
    for (const one of own) {
      const data = await dataOfRunning(machine, one);
      if (data?.length === 0)
        node.say(
          `${one.spec.name} runs here now; to run it on every node and move only the virtual IP, ${everywhere(one.spec.name)}`,
        );
      if (data?.length) withData = one.spec.name;
      losses.services.push(...serviceLost(one.spec.name, model.self, data));
    }
    await expectConsent(
      machine,
      losses,
      options,
      (line) => node.say(line),
      `${everywhere(withData)}, and join again`,
    );
  }

  /** Called before the daemon starts. No copy begins until the inviting node has accepted that daemon, but the configuration files arrive earlier. */
  async prepare(): Promise<void> {
    const { node, options, replicated } = this;

    node.atUndo(async () => {
      await (await loadSync(this.machine))?.restoreFoundFiles(this.machine, options.stateDir);
      await node.release(replicated, { hasLatestData: false, starts: false });
    });
    for (const resource of this.replaced)
      await permitCopy(storeIn(this.machine.files, options.stateDir), resource);
  }

  /** Shows the progress until each copy follows, and returns a sentence for each. Neither a failure nor an interruption undoes the join. */
  async follow(self: string): Promise<readonly string[]> {
    const { node, signal } = this;
    const { runDir } = this.options;
    // A machine that replaces another has its mode.
    if ((await statusOf(this.machine, runDir)).record?.modes[self] !== undefined) return [];
    const sentences: string[] = [];
    for (const { name: resource } of this.replicated.map(({ spec }) => spec)) {
      const why = await awaitCopy(this.machine, {
        runDir,
        resource,
        node: self,
        isReached: (copies) => ["following", "primary"].includes(copies.get(self)?.state ?? ""),
        patienceMs: PATIENCE_MS,
        show: (line) => node.say(sanitize(line)),
        signal,
      }).catch(errorText);
      if (why !== undefined)
        throw unknownOutcome(
          `${self} has joined, but has no replica of ${resource} yet (${why}). The daemon keeps trying; see \`systole status\``,
        );
      sentences.push(
        signal.aborted
          ? `The daemon continues to copy ${resource}; \`systole status\` shows the progress.`
          : `${self} has a replica of ${resource}, and follows the primary.`,
      );
    }
    return sentences;
  }

  private async expectConsent(data: string): Promise<void> {
    const { replaceData, yes, json } = this.options;
    if (replaceData === true) return this.node.say(`${data} will be replaced. ${KEPT}.`);
    if (yes === true || json === true || !hasTerminal(this.machine))
      throw new Error(
        `${data} has been used, and the cluster's would replace it; if you want that, add --replace-data. ${KEPT}`,
      );
    const question = `Replace ${data}, which has been used, with the cluster's? ${KEPT}.`;
    if ((await confirmation(this.machine, {}, false)(question)) !== true) throw new Error("cancelled");
  }
}
