// `systole arbiter init` writes the function into a folder, and `systole arbiter add` puts it into the configuration of all nodes.
import { randomBytes } from "node:crypto";
import { join } from "node:path";
import { advised, commandLine } from "@systole/core/command-lines";
import { SecretKey } from "@systole/sdk/internal/node-keys";
import type { ClusterModel } from "@systole/core";
import { attemptCall, FRAMES_PURPOSE, framesCall } from "@systole/sdk/http";
import { writeFunctionFolder } from "../../kit/function-folder.js";
import type { Machine } from "../../kit/machine.js";
import { randomUuid } from "../../kit/random.js";
import { sanitize, type Terminal } from "../../kit/terminal.js";
import { timeLimit } from "../../kit/time.js";
import { ARBITER_CALLS } from "../../node/config/arbiter.js";
import { errorsAmong } from "../../node/config/problem.js";
import { readConfig } from "../../node/config/read-config.js";
import { ARBITER_NAME, type ArbiterYaml } from "../../node/config/systole-yaml/arbiter-schema.js";
import type { Answer } from "../../node/control/cluster-handle.js";
import { untilVoting } from "../../node/control/until-voting.js";
import { withSettings } from "../../node/reconfigure/edit-settings.js";
import { keyDirectoryOf, keyText } from "../../node/reconfigure/member-keys.js";
import { type ChangeOptions, type FileChange, loadFileChange } from "../resources/index.js";
import { type ArbiterSecret, SECRET_NAME, secretIn, secretText } from "./deployed.js";
import { type Identity, keyFileOf } from "./key-file.js";

export interface InitOptions extends Omit<ChangeOptions, "timeout"> {
  readonly on: "workers" | "lambda";
  readonly name: string;
}

export type AddOptions = ChangeOptions;

const SECRET_FILE = "secret";
/** The keys of so many nodes fit into a variable of Lambda. The arbiter learns the others from the cluster. */
const MAX_FIRST_NODES = 16;
const CALL_MS = 15_000;

const DEPLOY: Readonly<Record<InitOptions["on"], (title: string) => readonly string[]>> = {
  workers: (title) => [
    `npx wrangler deploy --name ${title}`,
    `npx wrangler secret put ${SECRET_NAME} --name ${title} < ${SECRET_FILE}`,
  ],
  lambda: (title) => [
    `sam deploy --stack-name ${title} --resolve-s3 --capabilities CAPABILITY_IAM --parameter-overrides "Secret=$(cat ${SECRET_FILE})"`,
  ],
};

export async function initArbiter(
  machine: Machine,
  folder: string,
  options: InitOptions,
  terminal: Terminal,
): Promise<number> {
  const { changeFile } = await loadFileChange();
  return changeFile(machine, "arbiter init", { ...options, timeout: 0 }, terminal, async (change) => {
    const { name, on } = options;
    if (!ARBITER_NAME.test(name)) throw new Error("write a name of small letters, digits, dots and dashes");
    const own = SecretKey.generate();
    const publicKey = keyText(own.public);
    const model = await modelWith(
      machine,
      change,
      withArbiter(change.text, { name, publicKey }, "https://example.org/"),
    );
    const { nodes } = await keyDirectoryOf(machine.files, { model: () => model }).load();
    const first = [...new Set([model.self, ...model.nodes])].slice(0, MAX_FIRST_NODES);
    const secret: ArbiterSecret = {
      name,
      calls: ARBITER_CALLS,
      callKey: randomBytes(32).toString("hex"),
      secretKey: Buffer.from(own.expose()).toString("base64"),
      publicKey,
      keys: Object.fromEntries(first.map((node) => [node, nodes.get(node)?.map(keyText) ?? []])),
      deadMs: model.timings.deadMs,
    };
    await writeFunctionFolder(machine, `arbiter-${on}`, folder, {
      secrets: { [SECRET_FILE]: secretText(secret) },
    });
    const title = `systole-${model.cluster ?? "cluster"}-${name}`
      .toLowerCase()
      .replaceAll(/[^a-z0-9]+/g, "-");
    const lines = [
      "Deploy it from that folder:",
      ...DEPLOY[on](title).map((line) => `  ${line}`),
      "Then, on this machine:",
      `  ${commandLine`systole arbiter add ${folder} URL`}`,
    ];
    change.terminal.out.write(lines.map((line) => `${sanitize(line)}\n`).join(""));
    return { ok: true, changed: true, reason: `${folder} has the function and its secret. ${costOf(model)}` };
  });
}

function costOf({ nodes, timings }: ClusterModel): string {
  const millions = (nodes.length * 30 * 86_400_000) / timings.keepaliveMs / 1e6;
  return `Each node calls it once in a keepalive: about ${millions.toFixed(1)} million calls in a month`;
}

export async function addArbiter(
  machine: Machine,
  folder: string,
  url: string,
  options: AddOptions,
  terminal: Terminal,
): Promise<number> {
  const { changeFile } = await loadFileChange();
  return changeFile(machine, "arbiter add", options, terminal, async (change) => {
    const secret = secretIn(await machine.files.text(join(folder, SECRET_FILE)).catch(() => undefined));
    const before = (await change.modelOf(change.text))?.arbiter;
    if (before !== undefined && before.publicKey !== secret.publicKey)
      throw new Error(
        `the cluster has another arbiter; ${advised`systole node delete ${before.name}`} removes it`,
      );
    const text = withArbiter(change.text, secret, url);
    if (text === change.text) return { ...(await outcomeOf(machine, secret.name, options)), changed: false };
    await modelWith(machine, change, text);
    const absent = change.status.nodes.find(({ kind, state }) => kind === "normal" && state !== "active");
    if (absent !== undefined)
      throw new Error(`${absent.name} is not active; start it, or restore the connection`);
    await expectAnswer(machine, url, secret, change.status.node);
    await machine.files.replace(join(change.haDirectory, keyFileOf(secret)), `${secret.callKey}\n`, {
      mode: 0o600,
    });
    const applied = await change.apply(text, [], true);
    return applied.ok ? { ...(await outcomeOf(machine, secret.name, options)), changed: true } : applied;
  });
}

function withArbiter(text: string, identity: Identity, url: string): string {
  const { name, publicKey } = identity;
  const arbiter: ArbiterYaml = { name, url, key: { file: keyFileOf(identity) }, identity: publicKey };
  return withSettings(text, (document) => {
    const ca: unknown = document.getIn(["arbiter", "ca"]);
    document.setIn(["arbiter"], { ...arbiter, ca });
  });
}

/** Throws if the cluster cannot have this arbiter. */
async function modelWith(
  machine: Machine,
  { haDirectory, status }: FileChange,
  text: string,
): Promise<ClusterModel> {
  const systoleYaml = { path: join(haDirectory, "systole.yaml"), text };
  const { model, problems } = await readConfig(machine, {
    haDirectory,
    node: status.node,
    systoleYaml,
    isElsewhere: true,
  });
  if (model === undefined)
    throw new Error(
      errorsAmong(problems)
        .map(({ message }) => message)
        .join("; "),
    );
  if (model.nodes.length < 2)
    throw new Error("an arbiter decides between nodes; let a second machine join first");
  return model;
}

/** A call without frames shows that the function has the secret, and can save its state. */
async function expectAnswer(
  machine: Machine,
  url: string,
  { calls, callKey }: ArbiterSecret,
  from: string,
): Promise<void> {
  const body = framesCall({ from, had: 0, frames: [] });
  const call = {
    url,
    key: callKey,
    keyName: calls,
    purpose: FRAMES_PURPOSE,
    id: randomUuid(machine.system),
    body,
  };
  const ask = (dateMs: number): ReturnType<typeof attemptCall> =>
    attemptCall({ ...call, dateMs }, timeLimit(machine.clock, CALL_MS));
  const first = await ask(machine.clock.wallMs());
  const attempt = first.kind === "stale" ? await ask(first.atMs) : first;
  if (attempt.kind === "answered") return;
  const why =
    attempt.kind === "failed" ? attempt.reason : attempt.kind === "refused" ? attempt.body : attempt.kind;
  throw new Error(
    `nothing was changed: ${url} does not answer as the arbiter of this folder (${why}); check the URL, the secret and the log of the function`,
  );
}

async function outcomeOf(machine: Machine, name: string, { runDir, timeout }: AddOptions): Promise<Answer> {
  const why = await untilVoting(machine, runDir, timeout * 1000, ({ agreement, nodes, stable }) => {
    if (!nodes.some((node) => node.name === name && node.state === "active")) return "it is unreachable";
    if (stable && agreement?.voters.includes(name) === true) return undefined;
    return agreement?.why ?? "the cluster is not at rest";
  });
  if (why === undefined)
    return { ok: true, reason: `${name} votes now; keep its folder secret, or delete it` };
  const reason = `${name} is in the configuration, but does not vote yet (${why}); see \`systole status\`, or run ${advised`systole node delete ${name}`}`;
  return { ok: false, reason, mayStillHappen: true };
}
