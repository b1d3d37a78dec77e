// `systole witness add`: makes a witness the tie-breaker of the running cluster.
import { createInterface } from "node:readline";
import { errorText } from "@systole/core/errors";
import type { Clock } from "@systole/core/ports";
import { isClusterName } from "@systole/witness";
import { bucketName, isBucketUrl, parseBucketUrl } from "@systole/witness/bucket";
import * as v from "valibot";
import type { Machine } from "../../kit/machine.js";
import { sanitize, type Terminal } from "../../kit/terminal.js";
import { pause } from "../../kit/time.js";
import type { Answer, ApplyAnswer } from "../../node/control/cluster-handle.js";
import { printResult, type OperateOptions } from "../../node/control/operate.js";
import { untilVoting } from "../../node/control/until-voting.js";
import { askNode, fewAtOnce, unlessDaemonIsDown } from "../../node/peers/ask-nodes.js";
import { askEveryNode, inSteps, StepFailure } from "../../node/peers/every-node.js";
import { boxesFor } from "../../node/peers/secret-box.js";
import { withoutListedTieBreaker, withWitness } from "../../node/reconfigure/quorum-edits.js";
import type { StatusDocument } from "../../node/status/status-schema.js";
import { loadRequestApply } from "../apply/index.js";
import { whyLocked } from "../jobs/index.js";
import { type BucketOptions, completedUrl, prepareBucket } from "./add-bucket.js";
import { editEachNode } from "./edit-each-node.js";
import { readKeyPair } from "./key-pair.js";
import { Begun, type WitnessQuestion } from "./witness-service.js";
import { usageError } from "./witness.js";

export interface AddWitnessOptions extends OperateOptions, BucketOptions {
  readonly cluster?: string;
  readonly keyFile?: string;
  readonly ca?: string;
  readonly force?: boolean;
}

const KEY = /^[!-~]{32,1024}$/;
const VOTING_MS = 15_000;

export async function addWitness(
  machine: Machine,
  written: string,
  options: AddWitnessOptions,
  terminal: Terminal,
): Promise<number> {
  const url = isBucketUrl(written) ? completedUrl(written, options, machine.process.env) : written;
  const problem = problemOf(url, options);
  if (problem !== undefined) return usageError(terminal, problem);
  const show = (progress: string): void =>
    void (options.json === true || terminal.out.write(`${sanitize(progress)}\n`));
  const work = async (): Promise<Answer> => {
    const given = await readGiven(machine, url, options, terminal).catch((error: unknown) => {
      throw new StepFailure(errorText(error));
    });
    return add(machine, { url, ...given }, options, terminal, show);
  };
  return printResult(machine.clock, "witness add", () => inSteps(work), options, terminal);
}

function problemOf(url: string, { ca, endpoint, region }: AddWitnessOptions): string | undefined {
  if (isBucketUrl(url)) {
    const address = parseBucketUrl(url);
    if (typeof address === "string") return address;
    const isPlain = address.endpoint?.protocol === "http:";
    return ca !== undefined && isPlain ? "--ca needs an endpoint that begins with https://" : undefined;
  }
  if ((endpoint ?? region) !== undefined) return "--endpoint and --region are for a bucket: s3://BUCKET/PATH";
  const protocols = ca === undefined ? ["http:", "https:"] : ["https:"];
  const parsed = URL.canParse(url) ? new URL(url) : undefined;
  if (parsed !== undefined && protocols.includes(parsed.protocol) && parsed.username + parsed.password === "")
    return undefined;
  return `write a URL that begins with ${protocols.join("//, ")}// or s3://, without a user`;
}

interface Given {
  readonly url: string;
  readonly key: string;
  /** In PEM. */
  readonly ca: string | undefined;
}

async function readGiven(
  machine: Machine,
  url: string,
  { keyFile, ca }: AddWitnessOptions,
  terminal: Terminal,
): Promise<Omit<Given, "url">> {
  const key = await (isBucketUrl(url)
    ? readKeyPair(machine, keyFile, machine.process.env, terminal)
    : readKey(machine, keyFile, terminal));
  return { key, ca: ca === undefined ? undefined : await (await machine.sockets.http()).readAuthority(ca) };
}

async function readKey(machine: Machine, keyFile: string | undefined, terminal: Terminal): Promise<string> {
  const key = (
    keyFile === undefined ? await readKeyLine(machine, terminal) : await machine.files.text(keyFile)
  ).trim();
  if (!KEY.test(key))
    throw new Error(
      `${keyFile ?? "standard input"} has no key; \`systole witness key CLUSTER\` prints it on the machine of the witness`,
    );
  return key;
}

async function readKeyLine(machine: Machine, terminal: Terminal): Promise<string> {
  if (machine.process.input().isTTY) terminal.err.write("Key of the cluster at the witness: ");
  const lines = createInterface({ input: machine.process.input(), terminal: false });
  const { value = "" } = (await lines[Symbol.asyncIterator]().next()) as { value?: string };
  lines.close();
  return value;
}

async function add(
  machine: Machine,
  { url, key, ca }: Given,
  options: AddWitnessOptions,
  terminal: Terminal,
  show: (progress: string) => void,
): Promise<Answer> {
  const { runDir } = options;
  const ask = <Value>(question: WitnessQuestion, schema: v.GenericSchema<unknown, Value>) =>
    askEveryNode(machine, runDir, "witness", question, schema);
  const nodes = await ask({ ask: "begin" }, Begun);
  const cluster = options.cluster ?? [...nodes.values()][0]?.cluster ?? "";
  const isBucket = isBucketUrl(url);
  if (!isClusterName(cluster))
    throw new StepFailure(
      `add --cluster NAME, with ${isBucket ? "a name for this cluster in the bucket" : "the name for which the witness has made the key"}`,
    );
  const secrets = { boxes: boxesFor(nodes, key), ca };
  const isNewBucket = isBucket && ![...nodes.values()].some(({ hasWitness }) => hasWitness);
  const freeLease = isNewBucket
    ? await prepareBucket(machine, { url, cluster, key, ca: options.ca })
    : undefined;
  const waits = await ask({ ask: "greet", url, cluster, ...secrets }, v.number());
  const waitMs = (await freeLease?.()) ?? Math.max(...waits.values());
  const readyAtMs = machine.clock.nowMs() + waitMs;
  // A node without the key needs the edit, so the refusal need not wait for the checks.
  if ([...nodes.values()].some(({ missing }) => missing.includes("key")))
    refuseLongWait(machine.clock, readyAtMs, options);
  const beforeChange = async (): Promise<void> => {
    await untilReady(machine.clock, readyAtMs, options, show);
    await freeLease?.();
  };
  const busy = await whyLocked(machine, runDir);
  if (busy !== undefined) throw new StepFailure(busy);
  let answer: ApplyAnswer | undefined;
  try {
    const stored = await ask({ ask: "store", ...secrets }, v.boolean());
    const edit = { url, cluster, hasCa: ca !== undefined };
    const { askInUse, applyEdit } = await loadRequestApply();
    const applyBoth = async (): Promise<ApplyAnswer> => {
      const how = { ...options, beforeChange };
      const first = await applyEdit(machine, (text) => withoutListedTieBreaker(text, edit), how, terminal);
      return first.ok
        ? applyEdit(machine, (text, haDir) => withWitness(text, edit, haDir), how, terminal)
        : first;
    };
    answer = (await askInUse(machine, runDir))?.revision
      ? await applyBoth()
      : await editEachNode(machine, edit, [...nodes.keys()].toReversed(), { ...options, beforeChange, show });
    if (!answer.ok) return answer;
    const changed = answer.changed === true || [...stored.values()].includes(true);
    const names = [...nodes.keys()].toSorted().join(", ");
    const late = changed
      ? await untilVoting(machine, runDir, VOTING_MS, (status) => whatIsMissing(status, nodes.size))
      : undefined;
    return {
      ok: true,
      reason: `${nameOf(url)} breaks ties of ${names} ${changed ? "now" : "already"}${late === undefined ? "" : `; ${late}`}`,
      changed,
    };
  } finally {
    // A change that is not over may need the files: that of another `witness add`, or this one's own.
    const isNeeded = answer?.ok === true || answer?.mayStillHappen === true || answer?.isCollision === true;
    if (!isNeeded)
      await fewAtOnce([...nodes], ([node, { missing: files }]) =>
        unlessDaemonIsDown(askNode(machine, runDir, node, "witness", { ask: "discard", files })),
      );
  }
}

/** The witness must vote on the record, and each replicated service must rely on that. */
function whatIsMissing(
  { agreement, replication = [] }: StatusDocument,
  nodeCount: number,
): string | undefined {
  if (agreement === undefined) return undefined;
  // An odd number of nodes has no tie to break.
  if (agreement.by !== "consensus" || (nodeCount % 2 === 0 && agreement.voters.length <= nodeCount))
    return "it does not vote on the cluster state yet; `systole record` shows why";
  const unsafe = replication.find(({ isFailoverSafe }) => !isFailoverSafe);
  return unsafe && `${unsafe.group} cannot fail over yet: ${unsafe.why}`;
}

function nameOf(url: string): string {
  const address = parseBucketUrl(url);
  return typeof address === "string" ? `the witness at ${url}` : `the bucket ${bucketName(address)}`;
}

/** A node that relied on the witness before it grants would stop its groups when its peer fails. */
async function untilReady(
  clock: Clock,
  readyAtMs: number,
  options: OperateOptions,
  show: (progress: string) => void,
): Promise<void> {
  refuseLongWait(clock, readyAtMs, options);
  const leftMs = readyAtMs - clock.nowMs();
  if (leftMs <= 0) return;
  show(`waiting: ${notReadyText(leftMs)}`);
  // A timer may fire a millisecond early.
  await pause(clock, leftMs + 5);
}

function refuseLongWait(clock: Clock, readyAtMs: number, { timeout }: OperateOptions): void {
  const leftMs = readyAtMs - clock.nowMs();
  if (leftMs > timeout * 1000) throw new StepFailure(`${notReadyText(leftMs)}; run the command again then`);
}

function notReadyText(leftMs: number): string {
  return `the witness grants nothing to a new cluster for another ${Math.ceil(leftMs / 1000)} s`;
}
