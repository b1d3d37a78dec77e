// Tests the witness on AWS Lambda with questions by HTTP and MQTT, and with other events.
import { HttpClient } from "@systole/sdk/functions/node";
import { afterEach, beforeEach, expect, it, vi } from "vitest";
import { answerTopic, lambdaWitness, type WitnessMessage } from "./lambda.js";
import { live, WitnessNetwork } from "./testing/witness-and-nodes.js";

let network: WitnessNetwork;
let published: { readonly topic: string; readonly payload: string }[];

beforeEach(async () => {
  published = [];
  network = new WitnessNetwork();
  vi.spyOn(HttpClient.prototype, "fetch").mockImplementation(network.fetch);
  await network.registerCluster();
});
afterEach(() => void vi.restoreAllMocks());

/** The MQTT message that a node would publish instead of this request. */
async function messageOf(request: Request): Promise<WitnessMessage> {
  const { pathname, search } = new URL(request.url);
  return {
    path: pathname + search,
    headers: Object.fromEntries(request.headers),
    body: await request.text(),
  };
}

const publish = async (topic: string, payload: string): Promise<void> =>
  void published.push({ topic, payload });

it("answers an MQTT message on the topic of its id, and in the result of the function", async () => {
  const answer = lambdaWitness({ handler: network.handler, publish });
  network.intercept = async (request) => {
    const { statusCode, headers, body } = await answer(await messageOf(request));
    return new Response(body, { status: statusCode, headers });
  };
  const node = await network.node();
  expect(await node.acquire("alpha", 1000, live())).toMatchObject({
    answer: { result: "granted", epoch: 1 },
  });
  const id = network.requests.at(-1)?.headers.get("systole-id") ?? "";
  expect(published.map(({ topic }) => topic)).toEqual([`systole/witness/answer/web/${id}`]);
  expect(JSON.parse(published[0]?.payload ?? "")).toMatchObject({ statusCode: 200 });
});

it("publishes no answer to an unsigned message", async () => {
  const answer = lambdaWitness({ handler: network.handler, publish });
  const headers = { "systole-key": "web", "systole-id": crypto.randomUUID() };
  expect(await answer({ path: "/", headers, body: "{}" })).toMatchObject({ statusCode: 401 });
  expect(published).toEqual([]);
});

it("answers an MQTT message only in the result of the function if there is no publish", async () => {
  const answer = lambdaWitness({ handler: network.handler });
  expect(await answer({ path: "/a?b?c", headers: {}, body: "" })).toMatchObject({ statusCode: 401 });
});

it.each([
  [{}],
  [{ path: "/", headers: {} }],
  [{ path: "no slash", headers: {}, body: "" }],
  [{ path: "/", headers: { a: 1 }, body: "" }],
  [{ path: "/", headers: null, body: "" }],
  [{ Records: [] }],
])("throws an error for the event %j", async (event) => {
  const answer = lambdaWitness({ handler: network.handler });
  await expect(answer(event as unknown as WitnessMessage)).rejects.toThrow(
    "neither an HTTP request nor a question",
  );
});

it.each([
  ["a/b", "0".repeat(36)],
  ["web", "#"],
  ["", "0".repeat(36)],
])("makes no topic from the invalid cluster and id %j and %j", (cluster, id) => {
  expect(answerTopic(cluster, id)).toBeUndefined();
});
