// The fence device with a served fence device, over HTTP on the loopback interface. Some tests lose or forge requests and answers on the way.
import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { NodeClock } from "@systole/core/node";
import { Clock, FenceDevice } from "@systole/sdk";
import type { ServeOptions } from "@systole/sdk/functions";
import { contractFor, runContract, service, TestHost } from "@systole/sdk/testkit";
import { afterEach, beforeEach, describe, expect, it } from "vitest";
import plugin from "./index.js";
import { KEY, openCloud, type Cloud } from "./testing/cloud.js";

const live = (): AbortSignal => new AbortController().signal;
const HOUR_MS = 3_600_000;

/** Has the real time, but ends each wait at once. */
class ImmediateClock extends NodeClock {
  override wakeAt(_atMs: number, wake: () => void): () => void {
    return super.wakeAt(this.nowMs(), wake);
  }
}

let cloud: Cloud;
beforeEach(async () => {
  process.env["FENCE_FUNCTION_TEST"] = KEY;
  cloud = await openCloud();
});
afterEach(async () => {
  delete process.env["FENCE_FUNCTION_TEST"];
  await cloud.close();
});

async function reopenCloud(init: ServeOptions): Promise<void> {
  await cloud.close();
  cloud = await openCloud(init);
}

async function boot(settings: object = {}): Promise<TestHost> {
  const device = {
    url: cloud.url,
    key: { env: "FENCE_FUNCTION_TEST" },
    cluster: "web",
    hosts: ["one", "two"],
    ...settings,
  };
  return TestHost.boot(plugin, {
    config: { devices: { cloud: device } },
    services: [service(Clock, new ImmediateClock())],
  });
}

const open = async (settings: object = {}) => (await boot(settings)).get(FenceDevice, "cloud");

it("passes the fence device contract", async () => {
  const results = await runContract(contractFor("fence-device"), {
    open: async () => {
      await reopenCloud({});
      const { machines } = cloud;
      return {
        device: await open(),
        node: "one",
        bystander: "two",
        observe: async (node: string) => machines.machines.get(node)?.power ?? "off",
        boots: async (node: string) => machines.machines.get(node)?.boots ?? 0,
        break: async () => void (machines.condition = "broken"),
        stall: async () => void (machines.condition = "stalled"),
      };
    },
  });
  expect(results.filter(({ outcome }) => outcome !== "passed")).toEqual([]);
});

describe("a call", () => {
  it("whose answer is lost is repeated with the same id and carried out once", async () => {
    let answers = 0;
    cloud.after = (response) => {
      answers += 1;
      return answers === 1 ? new Response("try again", { status: 503 }) : response;
    };
    const host = await boot();
    expect(await host.get(FenceDevice, "cloud").execute("reset", "one", live())).toEqual({ ok: true });
    expect(answers).toBe(2);
    expect(cloud.machines.done).toEqual(["reset one"]);
    expect(host.log.of("function.call-repeated")).toMatchObject([
      { fields: { attempts: 1, reason: "it answers with HTTP 503" } },
    ]);
  });

  it("with the same action as an earlier call is carried out again", async () => {
    const device = await open();
    await device.execute("off", "one", live());
    await device.execute("on", "one", live());
    await device.execute("off", "one", live());
    expect(cloud.machines.done).toEqual(["off one", "on one", "off one"]);
  });

  it.each([HOUR_MS, -HOUR_MS])("succeeds if the function's clock differs by %i ms", async (offMs) => {
    await reopenCloud({ nowMs: () => Date.now() + offMs });
    expect(await (await open()).execute("off", "one", live())).toEqual({ ok: true });
    expect(cloud.machines.done).toEqual(["off one"]);
  });

  it("without an answer fails after timeoutMs", async () => {
    const device = await open({ timeoutMs: 50 });
    cloud.before = () => new Promise(() => undefined);
    expect(await device.execute("off", "one", live())).toMatchObject({
      ok: false,
      kind: "timeout",
      reason: expect.stringMatching(/^no answer: /) as string,
    });
    expect(await device.status("one", live())).toBe("unknown");
  });

  it("fails when its signal aborts", async () => {
    cloud.machines.condition = "stalled";
    const device = await open();
    expect(await device.execute("off", "one", AbortSignal.timeout(100))).toMatchObject({ kind: "timeout" });
  });
});

describe("an answer", () => {
  const withBody = (response: Response, body: string) =>
    new Response(body, { status: response.status, headers: response.headers });
  it.each([
    ["without a signature", () => new Response('{"ok":true}'), /not signed with our key for this call/],
    ["from a web page", () => new Response("<html>OK</html>"), /not signed/],
    [
      "with another body than the signed one",
      (response: Response) => withBody(response, '{"ok":true}'),
      /not signed/,
    ],
    ["with HTTP status 403", () => new Response("no", { status: 403 }), /HTTP 403/],
  ])("%s is a failure", async (_what, forge, reason) => {
    cloud.machines.condition = "broken";
    cloud.after = forge;
    const result = await (await open()).execute("off", "one", live());
    expect(result).toMatchObject({ ok: false, reason: expect.stringMatching(reason) as string });
    expect(await (await open()).status("one", live())).toBe("unknown");
  });

  it.each([[{ ok: "yes" }], [{ ok: false, kind: "odd", reason: "" }], [[]], [undefined]])(
    "with a valid signature and an invalid result is a failure: %j",
    async (invalid) => {
      cloud.machines.execute = () => Promise.resolve(invalid as never);
      const result = await (await open()).execute("off", "one", live());
      expect(result).toMatchObject({ ok: false, kind: "error" });
    },
  );

  it("that reports a failure of the device is not requested again, and its reason is passed on", async () => {
    cloud.machines.condition = "broken";
    const answers: number[] = [];
    cloud.after = (response) => {
      answers.push(response.status);
      return response;
    };
    expect(await (await open()).execute("off", "one", live())).toEqual({
      ok: false,
      kind: "error",
      reason: "the function answered: the cloud's interface refuses",
    });
    expect(answers).toEqual([200]);
  });
});

describe("a function", () => {
  it("with several devices gets the configured device name", async () => {
    const device = await open({ device: "machines" });
    expect(await device.execute("off", "one", live())).toEqual({ ok: true });
    const other = await open({ device: "other" });
    expect(await other.execute("off", "one", live())).toMatchObject({
      ok: false,
      kind: "error",
      reason: 'the function refuses the call: this function has no fence-device "other": it has machines',
    });
  });
});

describe("the key", () => {
  it("that differs from the function's key is reported as such", async () => {
    await reopenCloud({ keyOf: () => "another key, which is as long as the first" });
    const result = await (await open()).execute("off", "one", live());
    expect(result).toMatchObject({
      ok: false,
      kind: "error",
      reason: "it answers with HTTP 401: has it the same key as this node?",
    });
    expect(cloud.machines.done).toEqual([]);
  });

  it("is read from a protected file for each call, and does not appear in errors", async () => {
    const directory = await mkdtemp(join(tmpdir(), "fence-function-"));
    const file = join(directory, "key");
    await writeFile(file, `${KEY}\n`, { mode: 0o600 });
    const device = await open({ key: { file } });
    expect(await device.execute("off", "one", live())).toEqual({ ok: true });
    await rm(directory, { recursive: true });
    const result = await device.execute("off", "one", live());
    expect(result).toMatchObject({ ok: false, kind: "error" });
    expect(JSON.stringify(result)).not.toContain(KEY);
  });

  it("is refused if it is too short or written into the configuration", async () => {
    process.env["FENCE_FUNCTION_TEST"] = "short";
    expect(await (await open()).execute("off", "one", live())).toMatchObject({
      ok: false,
      kind: "error",
      reason: "the key has fewer than 32 characters",
    });
    await expect(open({ key: KEY })).rejects.toThrow(/must say where the key is/);
  });
});

it.each([
  [{ url: "ftp://x" }, /url: must begin with https/],
  [{ hosts: [] }, /hosts: must name a node/],
  [{ timeoutMs: 0 }, /timeoutMs/],
])("refuses the configuration %j", async (settings, problem) => {
  await expect(open(settings)).rejects.toThrow(problem);
});
