// `systole web` over real HTTP, in front of a real control socket.
import { execFileSync } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";
import { request } from "node:http";
import { request as secureRequest } from "node:https";
import { join } from "node:path";
import { EMPTY_RECORD } from "@systole/core/ports";
import { hashSync } from "bcryptjs";
import { afterEach, beforeEach, describe, expect, it, vi } from "vitest";
import type { ClusterHandle } from "../../../daemon/src/node/control/cluster-handle.js";
import { RecentEntries } from "../../../daemon/src/node/journal/journal.js";
import { machine } from "../../../daemon/src/testkit/real-machine.js";
import { recordingTerminal } from "../../../daemon/src/testkit/recording-terminal.js";
import { placedStatus, sampleStatus } from "../../../daemon/src/testkit/sample-status.js";
import { TemporarySocket } from "../../../daemon/src/testkit/temporary-socket.js";
import { web } from "./web.js";
import { WebConfigFile } from "./web-config.js";

const GROUP = encodeURIComponent("10.10.180.220/24/eth0:0");

let daemon: TemporarySocket;
let current = sampleStatus();
const operate = vi.fn<ClusterHandle["request"]>(async () => ({ ok: true, reason: "done" }));
const handle = { status: () => current, request: operate };
let terminal: ReturnType<typeof recordingTerminal>;
let ending: AbortController;
let ended: Promise<number> | undefined;

beforeEach(() => {
  daemon = new TemporarySocket();
  current = sampleStatus();
  operate.mockClear();
  terminal = recordingTerminal();
  ending = new AbortController();
});
afterEach(async () => {
  ending.abort();
  await ended;
  ended = undefined;
  await daemon.close();
});

/** Starts the server on a free port, and returns its address. */
async function serve(options: object = {}): Promise<string> {
  ended = web(
    machine,
    { runDir: daemon.runDirectory, listen: "127.0.0.1:0", ...options },
    terminal,
    ending.signal,
  );
  await expect.poll(() => terminal.written.out).toContain("listens on");
  return /http\S+/.exec(terminal.written.out)?.[0] ?? "";
}

interface Got {
  readonly status: number;
  readonly body: string;
  readonly headers: Readonly<Record<string, unknown>>;
}

/** Unlike `fetch`, it can send any `Host`. */
function get(url: string, headers: Record<string, string> = {}, method = "GET", sent?: string): Promise<Got> {
  return new Promise((resolve, reject) => {
    request(url, { headers, method, agent: false }, (response) => {
      let body = "";
      response.setEncoding("utf8").on("data", (part: string) => (body += part));
      response.on("end", () =>
        resolve({ status: response.statusCode ?? 0, body, headers: response.headers }),
      );
    })
      .on("error", reject)
      .end(sent);
  });
}

describe("health checks", () => {
  it("send requests to the node that serves the group", async () => {
    await daemon.open(handle);
    const url = await serve();
    expect(await get(`${url}/group/${GROUP}`)).toMatchObject({ status: 200 });
    current = sampleStatus({ owner: "cluster1" });
    await expect.poll(async () => (await get(`${url}/group/${GROUP}`)).status).toBe(503);
    expect(await get(`${url}/group/${GROUP}`, {}, "HEAD")).toMatchObject({ status: 503, body: "" });
    const unknown = await get(`${url}/group/mail`);
    expect(unknown.status).toBe(404);
    expect(JSON.parse(unknown.body)).toMatchObject({ ok: false, groups: ["10.10.180.220/24/eth0:0"] });
  });

  it("know copies by the name of their group, and ask a promotable group for its promoted copy", async () => {
    await daemon.open(handle);
    current = placedStatus();
    const url = await serve();
    expect(await get(`${url}/group/db`)).toMatchObject({ status: 200 });
    expect(await get(`${url}/group/web`)).toMatchObject({ status: 503 });
  });

  it("say whether the node is alive, can run groups, and whether every group is served", async () => {
    await daemon.open(handle);
    const url = await serve();
    for (const path of ["/live", "/ready", "/health"])
      expect(await get(url + path)).toMatchObject({
        status: 200,
        body: expect.stringContaining('"ok":true') as string,
      });
    const status = sampleStatus({ owner: undefined });
    const [group] = status.policy.groups;
    if (group === undefined) throw new Error("no group");
    current = {
      ...status,
      policy: { ...status.policy, groups: [{ ...group, state: "stopped" }] },
      unserved: new Map([[group.key, 60_000]]),
    };
    await expect.poll(async () => (await get(`${url}/health`)).status).toBe(503);
    expect(await get(`${url}/ready`)).toMatchObject({ status: 200 });
    const record = { ...EMPTY_RECORD, maintenance: [group.key] };
    current = { ...current, policy: { ...current.policy, record } };
    await expect
      .poll(() => get(`${url}/health`))
      .toMatchObject({ status: 503, body: expect.stringContaining("in maintenance") as string });
  });

  it("give `/health` the state and the sentence of the status", async () => {
    await daemon.open(handle);
    const url = await serve();
    const served = current;
    const stopped = sampleStatus({ owner: undefined });
    const groups = stopped.policy.groups.map((one) => ({ ...one, state: "stopped" as const }));
    const down = (forMs: number): typeof current => ({
      ...stopped,
      policy: { ...stopped.policy, groups, stable: false },
      unserved: new Map(groups.map(({ key }) => [key, forMs])),
    });
    const record = { ...EMPTY_RECORD, maintenance: "cluster" as const };
    for (const [status, code, state] of [
      [served, 200, "served"],
      [down(2000), 200, "outage"],
      [{ ...served, policy: { ...served.policy, record } }, 200, "not-monitored"],
      [down(60_000), 503, "outage"],
    ] as const) {
      current = status;
      const summary = async () => JSON.parse((await get(`${url}/api/status`)).body).summary;
      await expect.poll(summary).toMatchObject({ state });
      const health = await get(`${url}/health`);
      expect([health.status, JSON.parse(health.body)]).toMatchObject([
        code,
        { ok: code === 200, state, reason: (await summary()).text, alerts: expect.any(Array) },
      ]);
    }
  });

  it("answer 503 with the reason while no daemon runs", async () => {
    const url = await serve();
    const answer = await get(`${url}/live`);
    expect(answer.status).toBe(503);
    expect(answer.body).toContain("no daemon answers");
    expect((await get(`${url}/metrics`)).body).toContain("systole_up 0\n");
  });
});

it("gives the status as the command line does", async () => {
  await daemon.open(handle);
  const url = await serve();
  expect(JSON.parse((await get(`${url}/api/status`)).body)).toMatchObject({
    schemaVersion: 1,
    node: "master",
  });
});

it("streams events, and goes on after the last one that a browser has", async () => {
  const events = new RecentEntries();
  const follows = vi.spyOn(events, "listen");
  await daemon.open(handle, { events });
  const url = await serve();
  let isStreaming = false;
  const received = (lastId?: string): Promise<string> =>
    new Promise((resolve, reject) => {
      const headers = lastId === undefined ? {} : { "last-event-id": lastId };
      const stream = request(`${url}/api/events`, { headers, agent: false }, (response) => {
        isStreaming = true;
        let text = "";
        response.setEncoding("utf8").on("data", (part: string) => {
          text += part;
          if (!text.includes("group.claimed")) return;
          stream.destroy();
          resolve(text);
        });
      });
      stream.on("error", reject).end();
    });
  const first = received();
  await expect.poll(() => isStreaming && follows.mock.calls.length > 0).toBe(true);
  const time = new Date().toISOString();
  const fields = { group: "web", owner: "master" };
  events.add({ seq: 1, time, node: "master", level: "info", name: "group.claimed", fields });
  expect(await first).toMatch(/id: 1\ndata: \{"seq":1/);
  expect(await received("0")).toMatch(/id: 1\ndata: /);
});

describe("actions", () => {
  const MOVE = JSON.stringify({ command: "move", group: "web", to: "cluster1" });
  const as = (user: string) => ({
    authorization: `Basic ${btoa(`${user}:secret`)}`,
    "content-type": "application/json",
  });

  async function serveWithUsers(operator: readonly string[]): Promise<string> {
    await daemon.open(handle);
    const webConfig = join(daemon.directory, "web.yml");
    const hash = hashSync("secret", 4);
    writeFileSync(webConfig, `basic_auth_users:\n  alice: ${hash}\n  prometheus: ${hash}\n`);
    return `${await serve({ webConfig, operator })}/api/actions`;
  }

  it("are refused unless operators are named", async () => {
    expect(await get(await serveWithUsers([]), as("alice"), "POST", MOVE)).toMatchObject({ status: 403 });
  });

  it("reach the daemon only as routine requests that an operator sends from the web UI itself", async () => {
    const url = await serveWithUsers(["alice"]);
    const statusOf = async (headers: object, body = MOVE) =>
      (await get(url, { ...as("alice"), ...headers }, "POST", body)).status;
    expect(await statusOf({ authorization: "" })).toBe(401);
    expect(await statusOf(as("prometheus"))).toBe(403);
    expect(await statusOf({ "sec-fetch-site": "same-site" })).toBe(403);
    for (const origin of ["http://other.example", "http://127.0.0.1:1", "null"])
      expect(await statusOf({ origin })).toBe(403);
    expect(await statusOf({ "content-type": "text/plain" })).toBe(415);
    expect(await statusOf({}, MOVE.padEnd(20_000))).toBe(413);
    for (const body of ["{", "null", '{"command":"stop"}', '{"command":"apply"}', '{"command":"move"}'])
      expect(await statusOf({}, body)).toBe(400);
    expect(await get(`${url}?command=cleanup`, as("alice"))).toMatchObject({ status: 405 });
    expect(operate.mock.calls.map(([one]) => one)).toEqual([]);
    expect(await statusOf({ origin: new URL(url).origin })).toBe(200);
    expect(operate.mock.calls.map(([one]) => one)).toEqual([{ kind: "move", group: "web", to: "cluster1" }]);
  });

  it("need a password on localhost too", async () => {
    const options = { runDir: daemon.runDirectory, listen: "127.0.0.1:0", operator: ["alice"] };
    expect(await web(machine, options, recordingTerminal(), ending.signal)).toBe(64);
  });
});

describe("who may ask", () => {
  it("only reads", async () => {
    const url = await serve();
    expect(await get(`${url}/health`, {}, "POST")).toMatchObject({
      status: 405,
      headers: { allow: "GET, HEAD, OPTIONS" },
    });
  });

  it("answers for addresses, this machine's names and allowed names, and for no other", async () => {
    const url = await serve({ allowHost: ["ha.example.com"] });
    for (const host of ["127.0.0.1:9664", "[::1]:9664", "localhost", "HA.example.com:80"])
      expect(await get(url, { host })).toMatchObject({ status: 200 });
    expect(await get(url, { host: "attacker.example" })).toMatchObject({ status: 421 });
  });

  it("wants a password if the web configuration file has users", async () => {
    await daemon.open(handle);
    const file = join(daemon.directory, "web.yml");
    writeFileSync(file, `basic_auth_users:\n  alice: ${hashSync("secret", 4)}\n`);
    const url = await serve({ webConfig: file });
    const as = (credentials: string) => ({
      authorization: `Basic ${Buffer.from(credentials).toString("base64")}`,
    });
    expect(await get(`${url}/live`)).toMatchObject({
      status: 401,
      headers: { "www-authenticate": 'Basic realm="Systole"' },
    });
    for (const wrong of ["alice:guess", "bob:secret", "alice"])
      expect(await get(`${url}/live`, as(wrong))).toMatchObject({ status: 401 });
    for (let again = 0; again < 2; again += 1)
      expect(await get(`${url}/live`, as("alice:secret"))).toMatchObject({ status: 200 });
  });

  it.each([
    ["has no user left", "basic_auth_users:\n"],
    [
      "wants certificates instead",
      "tls_server_config: { cert: x, key: x, client_ca: x, client_auth_type: RequireAndVerifyClientCert }\n",
    ],
  ])("admits nobody if the file %s while the server runs", async (_, text) => {
    const file = join(daemon.directory, "web.yml");
    writeFileSync(file, `basic_auth_users:\n  alice: ${hashSync("secret", 4)}\n`);
    const url = await serve({ webConfig: file });
    const alice = { authorization: `Basic ${btoa("alice:secret")}` };
    const events = await fetch(`${url}/api/events`, { headers: alice });
    expect(events.status).toBe(200);
    writeFileSync(file, text);
    await expect(events.text()).rejects.toThrow("terminated");
    for (const headers of [alice, {}]) expect(await get(url, headers)).toMatchObject({ status: 401 });
  });

  it("takes hashes that begin with $2x$, and headers that replace its own", async () => {
    const file = join(daemon.directory, "web.yml");
    const users = `basic_auth_users: { alice: $2x${hashSync("secret", 4).slice(3)} }`;
    writeFileSync(file, `${users}\nhttp_server_config: { headers: { X-Frame-Options: sameorigin } }\n`);
    const url = await serve({ webConfig: file });
    expect(await get(url, { authorization: `Basic ${btoa("alice:secret")}` })).toMatchObject({
      status: 200,
      headers: { "x-frame-options": "sameorigin" },
    });
    writeFileSync(file, "http_server_config: { headers: { Two words: x } }\n");
    expect(() => new WebConfigFile(machine, file)).toThrow("Two words");
  });

  it("wants a certificate of the clients' authority, and takes its whole common name for the user", async () => {
    await daemon.open(handle);
    const cwd = daemon.directory;
    const certificate = (name: string, subject: string, options = "") => {
      const line = `req -x509 -newkey ed25519 -nodes -subj ${subject} -keyout ${name}.key -out ${name}.crt ${options}`;
      execFileSync("openssl", line.trim().split(" "), { cwd, stdio: "pipe" });
      return { cert: readFileSync(`${cwd}/${name}.crt`), key: readFileSync(`${cwd}/${name}.key`) };
    };
    const { cert: ca } = certificate("web", "/CN=web", "-addext subjectAltName=IP:127.0.0.1");
    const signed = (subject: string) => certificate("client", subject, "-CA web.crt -CAkey web.key");
    const webConfig = join(cwd, "web.yml");
    writeFileSync(
      webConfig,
      "tls_server_config: { cert_file: web.crt, key_file: web.key, client_ca_file: web.crt, client_auth_type: RequireAndVerifyClientCert }\n",
    );
    const url = await serve({ webConfig, operator: ["alice"] });
    const move = (client: object) =>
      new Promise((resolve) => {
        const options = {
          ...client,
          ca,
          agent: false,
          method: "POST",
          headers: { "content-type": "application/json" },
        };
        secureRequest(`${url}/api/actions`, options, (response) => resolve(response.resume().statusCode))
          .on("error", () => resolve("no answer"))
          .end(JSON.stringify({ command: "move", group: "web", to: "cluster1" }));
      });
    for (const client of [{}, certificate("stranger", "/CN=alice")])
      expect(await move(client)).toBe("no answer");
    for (const subject of ["/CN=bob", "/CN=alice/CN=bob", "/CN=bob/CN=alice", "/O=alice"])
      expect(await move(signed(subject))).toBe(403);
    expect(operate).not.toHaveBeenCalled();
    expect(await move(signed("/CN=alice"))).toBe(200);
  });

  it("refuses an authority of clients whose certificates it would not ask for", () => {
    const file = join(daemon.directory, "web.yml");
    writeFileSync(file, "tls_server_config: { cert: x, key: x, client_ca: x }\n");
    expect(() => new WebConfigFile(machine, file)).toThrow("add client_auth_type");
  });

  it("listens for other hosts only with a password or certificates", async () => {
    expect(await web(machine, { runDir: daemon.runDirectory, listen: ":0" }, terminal, ending.signal)).toBe(
      64,
    );
    expect(terminal.written.err).toContain("--web-config FILE");
  });
});

describe("probes", () => {
  it("get yes or no under any name, and nothing else", async () => {
    await daemon.open(handle);
    await serve({ probe: ["http://127.0.0.1:0"] });
    const [, url = ""] = /probes on (\S+)/.exec(terminal.written.out) ?? [];
    const answer = async (path: string, method = "GET"): Promise<string> => {
      const { status, body } = await get(
        url + path,
        { host: "balancer.example", accept: "text/html" },
        method,
      );
      return `${status}${body}`;
    };
    expect(await answer(`/group/${GROUP}`)).toBe("200");
    for (const path of ["/group/mail", "/group/%"]) expect(await answer(path)).toBe("503");
    for (const path of ["/", "/live", "/health", "/metrics", "/api/status", "/api/events"])
      expect(await answer(path)).toBe("404");
    expect(await answer("/api/actions", "POST")).toBe("404");
    current = sampleStatus({ owner: "cluster1" });
    await expect.poll(() => answer(`/group/${GROUP}`)).toBe("503");
  });

  it("over TCP log a group that does not exist", async () => {
    await daemon.open(handle);
    await serve({ probe: ["tcp://127.0.0.1:0/mail"] });
    await expect.poll(() => terminal.written.err).toContain("there is no group mail");
  });

  it("are refused at the start if they cannot work", async () => {
    const { host } = new URL(await serve());
    const exitCodeWith = (url: string): Promise<number> =>
      web(
        machine,
        { runDir: daemon.runDirectory, listen: "127.0.0.1:0", probe: [url] },
        terminal,
        ending.signal,
      );
    for (const url of [":0", "tcp://:0", "http://:0/web", "http://:70000", "https://:0"])
      expect(await exitCodeWith(url)).toBe(64);
    expect(await exitCodeWith(`tcp://${host}/web`)).toBe(1);
    expect(terminal.written.err).toContain(`another program listens on ${host}`);
  });
});
