// The notifier with a served function, over HTTP on the loopback interface: events arrive in order and at least once, and the queue is limited.
import { Clock, definePlugin, Notifier, type ClusterEvent } from "@systole/sdk";
import { serve } from "@systole/sdk/functions";
import { listen, type ListeningFunction } from "@systole/sdk/functions/node";
import { contractFor, RealClock, runContract, service, TestHost } from "@systole/sdk/testkit";
import { afterEach, beforeEach, describe, expect, it } from "vitest";
import plugin from "./index.js";

const KEY = "a-key-that-is-long-enough-to-be-one";
const live = (): AbortSignal => new AbortController().signal;
const event = (name: string): ClusterEvent => ({
  name,
  severity: "info",
  atWallMs: 1_700_000_000_000,
  node: "alpha",
  fields: {},
});

/** Has the real time, but waits only a thousandth of each pause. */
class FastClock extends RealClock {
  override wakeAt(atMs: number, wake: () => void): () => void {
    return super.wakeAt(this.nowMs() + (atMs - this.nowMs()) / 1000, wake);
  }
}

let received: ClusterEvent[];
let condition: "working" | "refusing" | "stalled" | "gone";
/** Number of the next answers that are lost. */
let lostAnswers: number;
let listening: ListeningFunction;
let host: TestHost | undefined;

beforeEach(async () => {
  process.env["NOTIFIER_FUNCTION_TEST"] = KEY;
  await startFunction();
});
afterEach(async () => {
  await host?.close();
  host = undefined;
  await listening.close();
  delete process.env["NOTIFIER_FUNCTION_TEST"];
});

async function startFunction(): Promise<void> {
  // A call of the previous test may still arrive. It must not change `received` and `lostAnswers` of this test.
  const own: ClusterEvent[] = [];
  received = own;
  condition = "working";
  lostAnswers = 0;
  const pager = definePlugin({
    name: "pager",
    runtimes: ["node"],
    register: (given) =>
      given.provide(Notifier, "pager", { inject: [], create: () => ({ notify: (one) => notify(one, own) }) }),
  });
  const served = serve(pager, { keyOf: () => KEY });
  const fetch = async (request: Request): Promise<Response> => {
    if (condition === "gone") return new Response("", { status: 502 });
    const response = await served.fetch(request);
    if (received !== own) return response;
    lostAnswers -= 1;
    return lostAnswers >= 0 ? new Response("", { status: 504 }) : response;
  };
  listening = await listen({ fetch }, { port: 0 });
}

async function notify(one: ClusterEvent, to: ClusterEvent[]): Promise<void> {
  if (condition === "stalled") await new Promise(() => undefined);
  if (condition === "refusing" || one.name === "odd") throw new Error("the pager is off");
  to.push(one);
}

async function open(settings: object = {}): Promise<Notifier> {
  const config = {
    functions: {
      pager: { url: listening.url, key: { env: "NOTIFIER_FUNCTION_TEST" }, cluster: "web", ...settings },
    },
  };
  host = await TestHost.boot(plugin, { config, services: [service(Clock, new FastClock())] });
  return host.get(Notifier, "pager");
}

const names = (): string[] => received.map(({ name }) => name);

it("passes the notifier contract", async () => {
  const results = await runContract(contractFor("notifier"), {
    open: async () => {
      await host?.stop();
      await listening.close();
      await startFunction();
      return {
        notifier: await open(),
        told: async () => received,
        break: async () => void (condition = "refusing"),
        mend: async () => void (condition = "working"),
        stall: async () => void (condition = "stalled"),
      };
    },
  });
  expect(results.filter(({ outcome }) => outcome !== "passed")).toEqual([]);
});

describe("events", () => {
  it("are delivered once if the answer is lost", async () => {
    const notifier = await open();
    lostAnswers = 2;
    await notifier.notify(event("one"), live());
    expect(names()).toEqual(["one"]);
    expect(host?.log.of("function.call-repeated")).toHaveLength(2);
  });

  it("that were not accepted are rejected with the reason, so that the node repeats them", async () => {
    const notifier = await open();
    await expect(notifier.notify(event("odd"), live())).rejects.toThrow(
      "the function answered: the pager is off",
    );
    condition = "gone";
    await expect(notifier.notify(event("one"), live())).rejects.toThrow(/502/);
    expect(names()).toEqual([]);
  });
});

it("calls the configured notifier of the function", async () => {
  await (await open({ notifier: "pager" })).notify(event("one"), live());
  const other = await open({ notifier: "mail" });
  await expect(other.notify(event("two"), live())).rejects.toThrow(
    'this function has no notifier "mail": it has pager',
  );
  expect(names()).toEqual(["one"]);
});

it.each([
  [{ url: "ftp://x" }, /url: must begin with https/],
  [{ key: KEY }, /must say where the key is/],
])("refuses the configuration %j", async (settings, problem) => {
  await expect(open(settings)).rejects.toThrow(problem);
});
