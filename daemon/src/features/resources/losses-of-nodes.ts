// The service `losses`, by which `add` learns beforehand what each node would lose.
import * as v from "valibot";
import { mayRun, specOf, type ClusterModel } from "@systole/core";
import type { Machine } from "../../kit/machine.js";
import { sanitize } from "../../kit/terminal.js";
import { writtenMembers } from "../../node/config/written-groups.js";
import { checked } from "../../node/control/call-answers.js";
import { askNode } from "../../node/peers/ask-nodes.js";
import type { Service } from "../../node/peers/service.js";
import { agentCalled } from "../../node/plugins/standalone-setup.js";
import {
  type Consent,
  dataOfRunning,
  expectConsent,
  FileList,
  filesLost,
  filesOfRule,
  Losses,
  serviceLost,
} from "../../node/service-files/losses.js";
import { type ChangeOptions, type FileChange } from "./file-change.js";

const ASK_MS = 60_000;
const Texts = v.array(v.string());
const Question = v.object({
  /** Those that would be stopped on the node. */
  services: v.array(v.object({ agent: v.string(), name: v.string(), args: Texts })),
  /** The node `from` would copy these paths to it. */
  copy: v.optional(
    v.object({ from: v.string(), paths: v.array(v.pipe(v.string(), v.startsWith("/"))), perNode: Texts }),
  ),
  /** The answer is the list of the node's files at those paths. */
  lists: v.optional(v.boolean()),
});
type Question = v.InferOutput<typeof Question>;

export const lossesService: Service<Question> = {
  input: Question,
  forReaders: () => false,
  async answer(question, { machine, model, call }) {
    const { copy, lists } = question;
    if (copy !== undefined && lists === true) return filesOfRule(machine, model(), { ...copy, exclude: [] });
    const losses = await lossesHere(machine, model(), question);
    if (copy === undefined || copy.from === model().self) return losses;
    const coming = checked(
      await call(copy.from, "losses", { ...question, lists: true }, { timeoutMs: ASK_MS }),
      FileList,
    );
    if (!coming.ok) throw new Error(coming.reason);
    return { ...losses, files: await filesLost(machine, model(), { ...copy, exclude: [] }, coming.value) };
  },
};

/** Those of the named resources of a group that run on one node only. */
export function newServices(
  model: ClusterModel,
  group: string,
  names: readonly string[],
): Question["services"] {
  return writtenMembers(model, group).flatMap(({ name, agent }) => {
    const spec = specOf(model, name);
    return spec && names.includes(spec.name) && !spec.clone
      ? { agent, name: spec.name, args: [...spec.args] }
      : [];
  });
}

export async function lossesHere(
  machine: Machine,
  model: ClusterModel,
  { services }: Question,
): Promise<Losses> {
  const lines: string[] = [];
  for (const { agent: provider, name, args } of services) {
    const { agent } = (await agentCalled(machine, provider, model)) ?? {};
    lines.push(
      ...serviceLost(
        name,
        model.self,
        agent && (await dataOfRunning(machine, { agent, spec: { name, args, parameters: {} } })),
      ),
    );
  }
  return { files: [], services: lines };
}

interface Planned extends Pick<Question, "services"> {
  readonly group: string;
  readonly serving: string | undefined;
  readonly copy:
    | { readonly from: string; readonly paths: readonly string[]; readonly perNode: readonly string[] }
    | undefined;
}

/** A node that cannot be asked keeps what a copy replaces, and reports it. */
export async function expectLossesAgreed(
  machine: Machine,
  { terminal }: FileChange,
  model: ClusterModel,
  { group, services, serving, copy }: Planned,
  options: Consent & ChangeOptions,
): Promise<void> {
  if (services.length === 0 && copy === undefined) return;
  const say = (line: string): void => void terminal.out.write(`${sanitize(line)}\n`);
  const all: Losses = { files: [], services: [] };
  for (const node of model.nodes.filter((one) => mayRun(model, group, one))) {
    const question = { services: node === serving ? [] : services, copy };
    const answer = checked(await askNode(machine, options.runDir, node, "losses", question, ASK_MS), Losses);
    if (!answer.ok) say(`warning: could not check what ${node} has of this service (${answer.reason})`);
    else for (const kind of ["files", "services"] as const) all[kind].push(...answer.value[kind]);
  }
  await expectConsent(machine, all, options, say, "add --everywhere");
}
