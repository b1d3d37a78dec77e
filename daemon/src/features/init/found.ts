// `systole init` on the first machine: makes a running cluster of one node, on which every feature works, and invites the next machine.
import { join } from "node:path";
import { SecretKey } from "@systole/sdk/internal/node-keys";
import type { ClusterModel } from "@systole/core";
import { errorText } from "@systole/core/ports";
import type { Machine } from "../../kit/machine.js";
import { confirmation } from "../../kit/questions.js";
import { type Terminal, wrappedText, sanitize } from "../../kit/terminal.js";
import { timeLimit } from "../../kit/time.js";
import { STOP_OR_HANGUP, untilInterrupted } from "../../kit/until-interrupted.js";
import { factsOf } from "../../node/config/machine-facts.js";
import { isGood, readConfig } from "../../node/config/read-config.js";
import { writtenGroup, groupOfMember } from "../../node/config/written-groups.js";
import { NewcomerFile } from "../../node/reconfigure/newcomer-file.js";
import type { NodeDirectories } from "../../node/peers/node-subprocess.js";
import { quorumProblem } from "../../node/plugins/standalone-providers.js";
import { agentAndInstance, managedIn, type ManagedResource } from "../../node/plugins/standalone-setup.js";
import type { StatusDocument } from "../../node/status/status-schema.js";
import { loadCopies, loadFounding, type NewNode, type Outcome } from "../nodes/index.js";
import type { Answers } from "./answers.js";
import { newSecret, secretFilesOf } from "./proposed-lines.js";
import { canStayWarm } from "./warm.js";
import { agentsFor, firstNodeFile } from "./written-files.js";
import { bindAdvice, firstStartProblem } from "./first-start.js";
import {
  needsOnMachine,
  needsSentences,
  outermost,
  ownFilesIn,
} from "../../node/service-files/service-needs.js";
import { expectNoDataLeft } from "../../node/service-files/left-data.js";
import { hasSync } from "../../node/service-files/sync.js";

export interface FoundOptions extends NodeDirectories {
  readonly ping?: string;
  readonly tokenFile?: string;
  /** False: only the files are written. */
  readonly start?: boolean;
  readonly leaveData?: boolean;
  readonly yes?: boolean;
  readonly json?: boolean;
}

/** How long `init` waits for the groups to be served. The wait is repeated while a start is under way, because a start has its own time limit. */
const SERVE_MS = 60_000;
const ASK_MS = 10_000;
/** The packages create this group for systole-web.service. */
const READERS = "systole-readers";

export function found(
  machine: Machine,
  answers: Answers,
  options: FoundOptions,
  terminal: Terminal,
): Promise<Outcome> {
  const work = async (signal: AbortSignal): Promise<Outcome> => {
    const founding = await loadFounding();
    const { givenTokens, invitation, quorumSentence, failoverSentence } = founding;
    const node = new founding.NewNode(machine, options, terminal, signal);
    const tokens = await givenTokens(machine, options, terminal);
    // A file that is only written, into a new directory, does not concern the node that this machine may be.
    const replaces =
      options.start !== false || machine.files.blocking.exists(join(options.haDir, "systole.yaml"));
    if (replaces && (await node.hasDaemon()))
      throw new Error("a daemon runs on this machine; stop it with `systole stop` first");
    const [{ name } = { name: "" }] = answers.nodes;
    await announce(machine, answers, options, terminal);
    try {
      for (const file of answers.proposals.flatMap((one) => Object.values(secretFilesOf(one))))
        await node.write(file, newSecret(), 0o600);
      for (const [file, secret] of Object.entries(answers.cloud?.secrets ?? {}))
        await node.write(file, secret, 0o600);
      const text = await suitedFile(machine, answers, name, options, terminal);
      const model = await node.check(text, name);
      if (options.leaveData !== true) await expectNoDataLeft(machine, model);
      if (options.start !== false) await node.takeUnits(model, confirmation(machine, options), false);
      if (replaces) await node.setAsideFormerCluster();
      const [directory, key] = [await node.keyDirectory(model), SecretKey.generate()];
      await directory.writeSecret(name, [key]);
      await directory.writePublic(name, [key.public]);
      await node.write("systole.yaml", text, 0o644);
      terminal.out.write(`wrote ${join(options.haDir, "systole.yaml")} and the key of ${name}\n`);
      if (options.start === false)
        return {
          changed: true,
          sentences: [
            ...(await filesSentences(machine, model)),
            "When the daemon runs, `systole invite` lets the next machine join.",
          ],
        };
      const managed = answers.proposals.length > 0 ? await managedIn(machine, model) : [];
      await serve(machine, node, managed, model, options, signal);
      await expectLasting(machine, { model, group: answers.cluster, runDir: options.runDir }, terminal);
      await expectDelivered(node, answers, signal);
      const serves = `${name} serves ${[...answers.addresses, ...answers.standbyAddresses, ...answers.services].join(", ")}.`;
      const isReplicated = answers.proposals.some((one) => one.isReplicated);
      const promise = isReplicated ? failoverSentence(model, false) : quorumSentence(model);
      return {
        changed: true,
        sentences: [serves, ...(await filesSentences(machine, model)), promise],
        invitation: await invitation(machine, options, tokens),
      };
    } catch (error) {
      await node.undo();
      throw error;
    }
  };
  return untilInterrupted(machine, work, STOP_OR_HANGUP);
}

/** Says what will happen to the services and in the cloud, and throws unless the operator agrees. */
async function announce(
  machine: Machine,
  { proposals, cloud }: Answers,
  options: FoundOptions,
  { out }: Terminal,
): Promise<void> {
  const notes = [...(cloud?.notes ?? []), ...proposals.flatMap((one) => one.notes)];
  for (const note of notes) out.write(wrappedText(note, ""));
  if (notes.length > 0 && (await confirmation(machine, options)("Continue?")) !== true)
    throw new Error("cancelled; nothing was written");
}

/** Starts the daemon, and throws unless it comes to serve. An undo then gives the resources back as they are now. */
async function serve(
  machine: Machine,
  node: NewNode,
  resources: readonly ManagedResource[],
  model: ClusterModel,
  { runDir }: FoundOptions,
  signal: AbortSignal,
): Promise<void> {
  for (const one of resources.filter(({ agent }) => agent.release !== undefined)) {
    const before = await one.agent.status(one.spec, timeLimit(machine.clock, ASK_MS, signal));
    const starts = before.ok && before.state === "running";
    node.atUndo(() => node.release([one], { hasLatestData: true, starts }));
  }
  await node.start();
  for (const { spec } of resources.filter(({ agent }) => agent.supports.replication === true)) {
    await node.statusWhen(() => true, SERVE_MS);
    const why = await (
      await loadCopies()
    ).awaitPrimary(machine, { runDir, resource: spec.name, node: model.self }, signal);
    if (why !== undefined) throw new Error(`${spec.name} does not start: ${why}`);
  }
  let status: StatusDocument;
  do status = await node.statusWhen((now) => isServing(now) || hasFailed(now), SERVE_MS);
  while (!hasFailed(status) && status.operations?.some(({ action }) => action === "start") === true);
  expectServing(status, model);
}

async function expectLasting(...given: Parameters<typeof firstStartProblem>): Promise<void> {
  const problem = await firstStartProblem(...given);
  if (problem !== undefined) throw new Error(`${problem}; this machine is unchanged`);
}

/** An address in a cloud counts as started while its node still asks for it. */
async function expectDelivered(
  node: NewNode,
  { cloud, addresses }: Answers,
  signal: AbortSignal,
): Promise<void> {
  const address = await cloud?.undelivered(addresses, signal);
  if (address === undefined) return;
  const { groups } = await node.statusWhen(() => true, SERVE_MS);
  const doubted = groups.flatMap(({ resources }) => resources).find(({ inDoubt }) => inDoubt === true);
  throw new Error(doubted?.reason ?? `the cloud does not deliver ${address} to this machine`);
}

interface Wanted {
  readonly everywhere?: boolean;
  readonly cluster?: string;
  readonly address?: readonly string[];
  readonly standbyAddress?: readonly string[];
  readonly service?: readonly string[];
}

/** The outcome on a machine whose configuration has all that is wanted. Undefined: it has not. */
export async function foundAlready(
  machine: Machine,
  options: FoundOptions & Wanted,
  terminal: Terminal,
): Promise<Outcome | undefined> {
  const { haDir, cluster, address = [], standbyAddress = [], service = [] } = options;
  const loaded = await readConfig(machine, { haDirectory: haDir });
  if (!isGood(loaded) || address.length === 0) return undefined;
  const { model, effective = [] } = loaded;
  const written = model.resources.flatMap(({ name, args }) => [name, (args[0] ?? "").split("/")[0]]);
  const isNamed =
    cluster === undefined || effective.some(({ key, value }) => key === "cluster" && value === cluster);
  const agents = model.groups.flatMap(({ resources }) => resources.map(({ agent }) => agent));
  const wanted = [
    ...[...address, ...standbyAddress].map((one) => one.split("/")[0]),
    ...service.filter((text) => !agents.includes(agentAndInstance(text)[0] ?? "")),
  ];
  const isShaped =
    options.everywhere !== true || model.groups.some(({ key }) => writtenGroup(model, key) !== key);
  if (!isNamed || !isShaped || !wanted.every((one) => written.includes(one))) return undefined;
  if (new NewcomerFile(machine.files, options.stateDir).exists())
    throw new Error(
      `${model.self} was deleted from this cluster, or has not finished joining it; run \`systole join\`, or make a new cluster with --force`,
    );
  const founding = await loadFounding();
  const changed =
    options.start !== false &&
    (await new founding.NewNode(machine, options, terminal, timeLimit(machine.clock, SERVE_MS)).start());
  return {
    changed,
    sentences: [
      `${model.self} is a node of this cluster already; \`systole invite\` lets another machine join.`,
    ],
  };
}

/** Asks the gateway and the agents of a first draft. */
async function suitedFile(
  machine: Machine,
  answers: Answers,
  node: string,
  options: FoundOptions,
  { out }: Terminal,
): Promise<string> {
  const agents = agentsFor(machine, answers.services, options.haDir);
  const systoleYaml = {
    path: join(options.haDir, "systole.yaml"),
    text: firstNodeFile(answers, { paths: {}, agents }),
  };
  const { model } = await readConfig(machine, {
    haDirectory: options.haDir,
    node,
    systoleYaml,
    isElsewhere: true,
  });
  if (model === undefined) return systoleYaml.text;
  const silent = await quorumProblem(machine, model, "ping", timeLimit(machine.clock, ASK_MS));
  if (silent !== undefined && options.ping !== undefined)
    throw new Error(
      `${options.ping} does not answer a ping (${silent}); name another host after --ping, or none`,
    );
  if (silent !== undefined)
    out.write(`the gateway ${answers.ping} does not answer a ping, so it is not used\n`);
  // The check of the configuration says why an agent cannot be loaded.
  const needs = await needsOnMachine(machine, model).catch(() => []);
  const [paths, perNode]: [Record<string, readonly string[]>, Record<string, readonly string[]>] = [{}, {}];
  for (const { key } of model.groups) {
    paths[key] = outermost(
      needs.flatMap((one) =>
        groupOfMember(model, one.resource) === key && !one.isIndividual && hasSync(machine) ? one.paths : [],
      ),
    );
    const own = await ownFilesIn(machine, model, key, paths[key]);
    perNode[key] = own.perNode;
    for (const sentence of [...own.sentences, ...own.doubts]) out.write(`${sanitize(sentence)}\n`);
  }
  return firstNodeFile(
    { ...answers, ...(silent !== undefined && { ping: undefined }) },
    {
      paths,
      perNode,
      agents,
      isWarm: await canStayWarm(machine, model, answers.cluster),
      readers: factsOf(machine).groupId(READERS) === undefined ? undefined : READERS,
    },
  );
}

/** Asks the agents again, because a service that runs shows more of its data. */
async function filesSentences(machine: Machine, model: ClusterModel): Promise<readonly string[]> {
  const copied = model.sync?.flatMap(({ paths }) => paths) ?? [];
  return needsOnMachine(machine, model).then(
    (needs) => needsSentences(needs, copied),
    (error: unknown) => [
      `The files of the service were not found (${errorText(error)}); list them under \`sync\` (docs/guides/sync-files.md).`,
    ],
  );
}

function isServing({ groups }: StatusDocument): boolean {
  return groups.every(({ state }) => state === "started");
}

function hasFailed({ groups }: StatusDocument): boolean {
  return groups.some(({ resources }) =>
    resources.some(({ state, failures = 0 }) => state === "failed" || failures > 0),
  );
}

function expectServing(status: StatusDocument, model: ClusterModel): void {
  if (isServing(status)) return;
  const group = status.groups.find(({ state }) => state !== "started");
  const failed = status.groups
    .flatMap(({ resources }) => resources)
    .find(({ reason }) => reason !== undefined);
  throw new Error(
    `${failed === undefined ? group?.why : `${failed.name} does not start: ${failed.reason}`}${bindAdvice(model, writtenGroup(model, group?.key ?? ""))}; this machine is unchanged`,
  );
}
