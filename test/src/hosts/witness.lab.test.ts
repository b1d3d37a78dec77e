// The witness on every host and with every store: all give the same transcript, and each prints a line of figures.
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type Fetch, httpFetch } from "@systole/sdk/http";
import { RealClock } from "@systole/sdk/testkit";
import { clusterKey, keysFrom, LeasesInMemory, witness, type LeaseStore } from "@systole/witness";
import { WitnessClient, type Asked } from "@systole/witness/client";
import { EtcdLeases } from "@systole/witness/etcd";
import { LeaseFiles } from "@systole/witness/node";
import { HAS_ETCD, startDynamo, startEtcd, TABLE } from "@systole/witness/testing";
import { afterAll, describe, expect, it } from "vitest";
import { bundle } from "./bundle.js";
import { startNodeHost, type FunctionHost } from "./function-host.js";
import { startLambda } from "./lambda-host.js";
import { startWorkerd, workerdMissing } from "./workerd.js";

const SECRET = "one secret for all clusters of this witness";
/** The longest lease of these witnesses: short, because tests wait for its end. */
const LONGEST_MS = 1500;
const RACES = 25;
const HOUR_MS = 3_600_000;

interface Asks {
  /** Like `fetch`. */
  (url: string, init: RequestInit): Promise<Response>;
}

interface WitnessRun {
  readonly transcript: readonly string[];
  readonly races: number;
  readonly tookMs: number;
}

/** The last request to each address, and the status of its answer. Several witnesses are tested at the same time. */
const lastSent = new Map<string, { readonly init: RequestInit; readonly status: number }>();
const noting: Fetch = async (to, init) => {
  const response = await httpFetch(to, init);
  lastSent.set(to, { init, status: response.status });
  return response;
};

const live = (): AbortSignal => AbortSignal.timeout(10_000);
const pause = (ms: number): Promise<void> => new Promise((resolve) => setTimeout(resolve, ms));

class OffClock extends RealClock {
  constructor(private readonly offMs: number) {
    super();
  }
  override wallMs(): number {
    return super.wallMs() + this.offMs;
  }
}

/** `url`: the witness's address for nodes. `ask`: sends requests that no node would send. */
async function runWitness(url: string, ask: Asks): Promise<WitnessRun> {
  const beganMs = performance.now();
  const transcript: string[] = [];
  const say = (line: string): number => transcript.push(line);
  const node = async (cluster = "web", offMs = 0, keyOf = cluster): Promise<WitnessClient> =>
    new WitnessClient({
      url,
      cluster,
      key: await clusterKey(SECRET, keyOf),
      clock: new OffClock(offMs),
      fetch: noting,
    });
  const [alpha, bravo] = [await node("web", HOUR_MS), await node("web", -HOUR_MS)];
  const acquire = async (client: WitnessClient, holder: string): Promise<string> =>
    told(await client.acquire(holder, LONGEST_MS, live()));

  say(`a new cluster: ${await acquire(alpha, "alpha")}`);
  await (await node("mail")).hello("alpha", live());
  await ready(alpha);
  await ready(await node("mail"));
  say(`alpha, an hour ahead: ${await acquire(alpha, "alpha")}`);
  const prolongedMs = performance.now();
  say(`alpha again: ${await acquire(alpha, "alpha")}`);
  say(`bravo, an hour behind: ${await acquire(bravo, "bravo")}`);
  say(`bravo of another cluster: ${await acquire(await node("mail"), "bravo")}`);
  say(`with another cluster's key: ${await acquire(await node("web", 0, "mail"), "bravo")}`);
  const grantedMs = await untilGranted(bravo, "bravo");
  // Some witnesses use a clock that counts whole milliseconds.
  const isOver = grantedMs - prolongedMs > LONGEST_MS - 5;
  say(`bravo, when the lease is over: granted 2, not before: ${isOver}`);
  await bravo.release("bravo", 2, live());
  say(`alpha, when it is given back: ${await acquire(alpha, "alpha")}`);
  await alpha.release("alpha", alpha.epoch, live());
  for (const line of await badQuestions(url, ask)) say(line);
  say(`two at once, ${RACES} times: ${await race(alpha, bravo)}`);
  for (const line of await useRegister(alpha, bravo, await node("mail"))) say(line);
  return { transcript, races: RACES, tookMs: performance.now() - beganMs };
}

const TRANSCRIPT: readonly string[] = [
  "a new cluster: not-yet",
  "alpha, an hour ahead: granted 1",
  "alpha again: granted 1",
  "bravo, an hour behind: held by alpha",
  "bravo of another cluster: granted 1",
  "with another cluster's key: unreachable",
  "bravo, when the lease is over: granted 2, not before: true",
  "alpha, when it is given back: granted 3",
  "fetched: 405",
  "without a signature: 401",
  "too long: 413",
  "taken: 200",
  "replayed: 409",
  "re-dated: 401",
  "truncated: 401",
  `two at once, ${RACES} times: one each time`,
  "a new register: undefined",
  "two writes at once: false true",
  "the longest text is read back: true",
  "the register of another cluster: undefined",
];

async function useRegister(
  alpha: WitnessClient,
  bravo: WitnessClient,
  other: WitnessClient,
): Promise<readonly string[]> {
  const read = async (client: WitnessClient) => {
    const content = await client.readRegister(live());
    if (content === "unsupported") throw new Error("the witness keeps only leases");
    return content;
  };
  const [first, second] = await Promise.all([read(alpha), read(bravo)]);
  const [a, b] = ["a".repeat(300_000), "b".repeat(300_000)];
  const written = await Promise.all([
    alpha.writeRegister(a, first.version, live()),
    bravo.writeRegister(b, second.version, live()),
  ]);
  return [
    `a new register: ${first.text}`,
    `two writes at once: ${written.map(String).toSorted().join(" ")}`,
    `the longest text is read back: ${(await read(bravo)).text === (written[0] ? a : b)}`,
    `the register of another cluster: ${(await read(other)).text}`,
  ];
}

function told(asked: Asked): string {
  if (asked.kind === "unreachable") return asked.kind;
  const { answer } = asked;
  if (answer.result === "granted") return `granted ${answer.epoch}`;
  return answer.result === "held" ? `held by ${answer.holder}` : answer.result;
}

async function ready(client: WitnessClient): Promise<void> {
  for (;;) {
    const asked = await client.hello("greeter", live());
    const readyInMs =
      asked.kind === "answered" && asked.answer.result === "known" ? asked.answer.readyInMs : 100;
    if (readyInMs === 0) return;
    await pause(readyInMs + 1);
  }
}

async function untilGranted(client: WitnessClient, holder: string): Promise<number> {
  for (const untilMs = performance.now() + 20_000; performance.now() < untilMs; await pause(20)) {
    const asked = await client.acquire(holder, LONGEST_MS, live());
    if (asked.kind === "answered" && asked.answer.result === "granted") return performance.now();
  }
  return Number.NaN;
}

/** Repeats a recorded question, unchanged and with changes. */
async function badQuestions(url: string, ask: Asks): Promise<readonly string[]> {
  const key = await clusterKey(SECRET, "web");
  const spy = new WitnessClient({ url, cluster: "web", key, clock: new RealClock(), fetch: noting });
  await spy.hello("spy", live());
  const { init, status } = lastSent.get(url) ?? { init: {}, status: 0 };
  const headers = init.headers as Record<string, string>;
  const body = String(init.body);
  const send = async (change: RequestInit): Promise<number> =>
    (await ask(url, { method: "POST", headers, body, ...change })).status;
  const later = new Date(Date.now() + 1000).toISOString();
  return [
    `fetched: ${(await ask(url, {})).status}`,
    `without a signature: ${await send({ headers: {} })}`,
    `too long: ${await send({ body: "x".repeat(310_000) })}`,
    `taken: ${status}`,
    `replayed: ${await send({})}`,
    `re-dated: ${await send({ headers: { ...headers, "systole-date": later } })}`,
    `truncated: ${await send({ body: body.slice(0, -1) })}`,
  ];
}

async function race(alpha: WitnessClient, bravo: WitnessClient): Promise<string> {
  for (let count = 0; count < RACES; count += 1) {
    const ask = (client: WitnessClient, holder: string) => client.acquire(holder, LONGEST_MS, live());
    const beganMs = performance.now();
    const said = (await Promise.all([ask(alpha, "alpha"), ask(bravo, "bravo")])).map(told);
    const tookMs = Math.round(performance.now() - beganMs);
    const epochs = said.map((line) => (line.startsWith("granted") ? Number(line.split(" ")[1]) : 0));
    const grants = epochs.filter((epoch) => epoch > 0).length;
    // With a slow disk, the first lease can be over before the second question is answered.
    if (grants !== 1 && (grants === 0 || tookMs < LONGEST_MS))
      return `${count}: ${said.join(", ")} in ${tookMs} ms`;
    const epoch = Math.max(...epochs);
    if (epochs[0] === epoch) await alpha.release("alpha", epoch, live());
    else await bravo.release("bravo", epoch, live());
  }
  return "one each time";
}

type Closing = { close(): Promise<unknown> };
const opened: Closing[] = [];
const keep = <One extends Closing>(one: One): One => {
  opened.unshift(one);
  return one;
};
afterAll(async () => {
  for (const one of opened) await one.close();
});

const onNode = (store: LeaseStore): Promise<FunctionHost> =>
  startNodeHost(witness({ store, keyOf: keysFrom(SECRET), longestTtlMs: LONGEST_MS }));

const ON_LAMBDA = `
  import { DynamoDBClient } from "@aws-sdk/client-dynamodb";
  import { keysFrom, witness } from "@systole/witness";
  import { DynamoLeases } from "@systole/witness/dynamodb";
  import { lambdaWitness } from "@systole/witness/lambda";
  const store = new DynamoLeases({
    client: new DynamoDBClient({ endpoint: process.env.DYNAMO, region: "eu-central-1",
      credentials: { accessKeyId: "test", secretAccessKey: "test" } }),
    table: "${TABLE}",
  });
  const published = [];
  export const handler = lambdaWitness({
    handler: witness({ store, keyOf: keysFrom(process.env.SECRET), longestTtlMs: ${LONGEST_MS} }),
    publish: async (topic, payload) => void published.push({ topic, payload }),
  });
`;

async function onLambda() {
  const dynamo = keep(await startDynamo());
  return startLambda({
    script: await bundle({ entry: ON_LAMBDA, for: "node" }),
    environment: { DYNAMO: dynamo.url, SECRET },
    atOnce: 2,
  });
}

async function onWorkers(): Promise<FunctionHost> {
  const entry = `export { default, LeaseObject } from "@systole/witness/workers";`;
  return startWorkerd({
    script: await bundle({ entry, for: "workers" }),
    durableObjects: { SYSTOLE_WITNESS_LEASES: "LeaseObject" },
    bindings: { SYSTOLE_WITNESS_SECRET: SECRET, SYSTOLE_WITNESS_LONGEST_TTL_MS: LONGEST_MS },
  });
}

async function onFiles(): Promise<FunctionHost> {
  const directory = await mkdtemp(join(tmpdir(), "witness-"));
  keep({ close: () => rm(directory, { recursive: true }) });
  return onNode(keep(await LeaseFiles.open(directory)));
}

async function onEtcd(): Promise<FunctionHost> {
  return onNode(new EtcdLeases({ endpoints: [keep(await startEtcd()).url] }));
}

const missing = workerdMissing();
const hasWorkerd = missing === undefined || process.env["CI"] === "true";

const KINDS: readonly (readonly [string, boolean, () => Promise<FunctionHost>])[] = [
  ["Node, memory", true, () => onNode(new LeasesInMemory())],
  ["Node, files", true, onFiles],
  ["Node, etcd", HAS_ETCD, onEtcd],
  ["Lambda loop, DynamoDB (dynalite)", true, onLambda],
  ["workerd, Durable Object", hasWorkerd, onWorkers],
];

// Concurrent, because most of the time is spent waiting for leases to end.
describe.concurrent("a witness", () => {
  for (const [name, isHere, start] of KINDS)
    it.runIf(isHere)(`on ${name} gives the same answers as every other`, async () => {
      const host = keep(await start());
      const { transcript, races, tookMs } = await runWitness(`${host.url}/witness?v=1`, (url, init) =>
        fetch(url, init),
      );
      expect(transcript).toEqual(TRANSCRIPT);
      process.stdout.write(
        `witness on ${name}: ${transcript.length} lines, ${races} races, ${Math.round(tookMs)} ms\n`,
      );
    });
});

describe("a witness behind an AWS IoT rule", () => {
  it("answers a message as it answers a request", async () => {
    const host = keep(await onLambda());
    const key = await clusterKey(SECRET, "web");
    const node = new WitnessClient({
      url: "https://iot.invalid/",
      cluster: "web",
      key,
      clock: new RealClock(),
      async fetch(to, { headers, body }) {
        const message = { path: new URL(to).pathname, headers, body };
        const answer = (await host.invoke(message)) as {
          statusCode: number;
          headers: Record<string, string>;
          body: string;
        };
        return new Response(answer.body, { status: answer.statusCode, headers: answer.headers });
      },
    });
    expect(await node.hello("alpha", AbortSignal.timeout(10_000))).toMatchObject({
      kind: "answered",
      answer: { result: "known", longestTtlMs: LONGEST_MS },
    });
    await expect(host.invoke({ Records: [] })).rejects.toThrow("neither an HTTP request nor a question");
  });
});
