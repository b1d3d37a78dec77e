// Tests what programs, mails and webhooks get, and that their answers are judged rightly and contain no secret.
import { lexer } from "marked";
import { chmodSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { listen } from "@systole/sdk/functions/node";
import { MemoryProcesses, VirtualClock } from "@systole/sdk/testkit";
import { beforeEach, describe, expect, it } from "vitest";
import type { JournalEntry } from "../../../../daemon/src/node/journal/journal-entry.js";
import { machine } from "../../../../daemon/src/testkit/real-machine.js";
import { temporaryDirectory } from "../../../../daemon/src/testkit/temporary-directory.js";
import { receiverName } from "../../../../plugins/alerts/src/receivers.js";
import { sendAlert } from "../../../../plugins/alerts/src/send-alert.js";
import { type AlertReceiver, SENDMAIL, type Webhook } from "../../../../plugins/alerts/src/settings.js";

const PROGRAM = "/usr/local/lib/alert.sh";
const SURROUNDINGS = {
  name: "alpha+bravo",
  nodes: ["alpha", "bravo"],
  groups: [
    {
      key: "web",
      home: "alpha",
      resources: [{ name: "nginx", agent: "nginx", rules: { monitorEveryMs: 5000 } }],
    },
  ],
};
const never = new AbortController().signal;
const event = (name: string, fields: JournalEntry["fields"]): JournalEntry => {
  return { seq: 7, time: "2026-03-02T14:03:21.125Z", node: "alpha", level: "warn", name, fields };
};
const LOST = event("node.changed", { node: "bravo", from: "active", to: "dead", reason: "silent" });

const INCIDENT = event("incident.updated", {
  incident: "20260302T140315Z-alpha",
  cluster: "shop",
  number: 2,
  severity: "warning",
  severities: ["critical", "warning"],
  began: "2026-03-02T14:03:15.000Z",
  title: "bravo is unreachable",
  text: `Every group is served.\n\n- <!channel> ${"ü".repeat(3000)}`,
  merged: [],
});

let directory: string;
let processes: MemoryProcesses;

beforeEach(() => {
  directory = temporaryDirectory();
  processes = new MemoryProcesses(new VirtualClock());
});

function send(to: AlertReceiver["to"], entry = LOST) {
  return sendAlert(machine, { to, on: [], timeoutMs: 5000 }, entry, { processes, ...SURROUNDINGS }, never);
}

function secretFile(text: string): { readonly file: string } {
  const file = join(directory, "secret");
  writeFileSync(file, `${text}\n`);
  chmodSync(file, 0o600);
  return { file };
}

describe("a program", () => {
  /** The variables of Pacemaker, without those that all alerts have. */
  async function variables(entry: JournalEntry): Promise<Readonly<Record<string, string>>> {
    processes.install(PROGRAM, () => ({}));
    await send({ kind: "program", program: PROGRAM, variables: {} }, entry);
    const common = /^CRM_alert_(node_sequence|recipient|timestamp.*|version)$/;
    const found = Object.entries(processes.requests.at(-1)?.env ?? {});
    return Object.fromEntries(
      found.flatMap(([name, value]) =>
        name.startsWith("CRM_alert_") && !common.test(name) ? [[name.slice("CRM_alert_".length), value]] : [],
      ),
    );
  }

  it("gets what every agent of Pacemaker gets", async () => {
    processes.install(PROGRAM, () => ({ stdout: "written\n" }));
    const to = {
      kind: "program",
      program: PROGRAM,
      recipient: "/var/log/x",
      variables: { debug: "true" },
    } as const;
    expect(await send(to)).toEqual({ ok: true, answer: "written" });
    const { env = {}, args, timeoutMs } = processes.requests[0] ?? {};
    expect({ args, timeoutMs }).toEqual({ args: [], timeoutMs: 5000 });
    expect(env).toMatchObject({
      CRM_alert_node_sequence: "7",
      CRM_alert_recipient: "/var/log/x",
      CRM_alert_timestamp_epoch: "1772460201",
      CRM_alert_timestamp_usec: "125000",
      CRM_alert_version: "3.0.0",
      debug: "true",
    });
    expect(env["CRM_alert_timestamp"]).toMatch(/^\d\d:\d\d:21\.125000$/);
    expect(JSON.parse(env["SYSTOLE_EVENT"] ?? "")).toEqual(LOST);
  });

  it.each([
    [LOST, { kind: "node", node: "bravo", nodeid: "2", desc: "lost" }],
    [
      event("fence.done", { node: "bravo", by: "alpha", how: "rack: done" }),
      {
        kind: "fencing",
        node: "bravo",
        rc: "0",
        task: "st_notify_fence",
        desc: "alpha counts bravo as fenced: rack: done",
      },
    ],
    [
      event("resource.started", { resource: "nginx", tookMs: 31 }),
      {
        kind: "resource",
        node: "alpha",
        rsc: "nginx",
        task: "start",
        interval: "0",
        target_rc: "0",
        rc: "0",
        status: "0",
        desc: "ok",
        exec_time: "31",
      },
    ],
    [
      event("resource.failed", { resource: "nginx", reason: "it does not answer" }),
      {
        kind: "resource",
        task: "monitor",
        interval: "5000",
        rc: "1",
        status: "4",
        desc: "it does not answer",
      },
    ],
    [
      event("resource.start-failed", { resource: "nginx", kind: "timeout", reason: "late" }),
      { kind: "resource", task: "start", rc: "1", status: "2", desc: "Timed Out" },
    ],
    [
      event("group.claimed", { group: "web", owner: "alpha" }),
      { kind: "attribute", node: "alpha", attribute_name: "group.claimed" },
    ],
  ])("gets the variables of $name", async (entry, expected) => {
    expect(await variables(entry)).toMatchObject(expected);
  });

  it("that fails, hangs or is missing has not accepted the alert", async () => {
    const to = { kind: "program", program: PROGRAM, variables: {} } as const;
    expect(await send(to)).toEqual({ ok: false, answer: `cannot start ${PROGRAM}: no such program` });
    processes.install(PROGRAM, () => ({ exitCode: 3, stderr: "no route\nto host\n" }));
    expect(await send(to)).toEqual({ ok: false, answer: "exited with 3: no route to host" });
  });

  it("gets secrets from files, and its answer does not show them", async () => {
    processes.install(PROGRAM, ({ env }) => ({ exitCode: 1, stderr: `refused ${env?.["TOKEN"]}` }));
    const to = { kind: "program", program: PROGRAM, variables: { TOKEN: secretFile("hush-hush") } } as const;
    expect(await send(to)).toEqual({ ok: false, answer: "exited with 1: refused ***" });
    chmodSync(join(directory, "secret"), 0o644);
    expect((await send(to)).answer).toContain("every user of this machine can read");
  });
});

it("a mail is given to sendmail, with the event as a sentence", async () => {
  processes.install(SENDMAIL, () => ({}));
  const entry = event("resource.failed", {
    group: "web",
    resource: "nginx",
    reason: "it is\nköthe",
    failures: 1,
  });
  expect(await send({ kind: "mail", address: "ops@example.com" }, entry)).toEqual({
    ok: true,
    answer: "exited with 0",
  });
  const [{ args, input = "" } = {}] = processes.requests;
  expect(args).toEqual(["-i", "ops@example.com"]);
  const [head = "", body = ""] = input.split("\n\n");
  expect(head.split("\n").slice(0, 2)).toEqual([
    "To: ops@example.com",
    "Subject: =?utf-8?B?YWxwaGEgZmluZHMgdGhhdCBuZ2lueCBoYXMgZmFpbGVkOiBpdCBp?=",
  ]);
  expect(body).toMatch(/^alpha finds that nginx has failed/);
});

it("a mail has no line of more than 998 bytes, and an unknown user refuses it for good", async () => {
  processes.install(SENDMAIL, () => ({ exitCode: 67 }));
  expect(await send({ kind: "mail", address: "ops" }, INCIDENT)).toMatchObject({ isPermanent: true });
  const lines = processes.requests[0]?.input?.split("\n") ?? [];
  expect(Math.max(...lines.map((line) => Buffer.byteLength(line)))).toBeLessThanOrEqual(998);
  expect(lines.join("")).toContain("ü".repeat(3000));
});

describe("a webhook", () => {
  /** Sends an incident to a server that gives this answer. */
  async function post(to: Partial<Webhook>, response = new Response("ok"), entry = INCIDENT) {
    let [body, headers] = ["", new Headers()];
    const fetch = async (request: Request): Promise<Response> => {
      [body, headers] = [await request.text(), request.headers];
      return response;
    };
    const server = await listen({ fetch }, { port: 0 });
    const delivered = await send({ kind: "webhook", url: server.url, ...to }, entry);
    await server.close();
    return { body, headers, delivered };
  }

  it.each([
    [
      "slack",
      {
        text: expect.stringMatching(/^\[shop\] bravo is unreachable\n[^]*&lt;!channel&gt;/),
        mrkdwn: false,
        parse: "none",
      },
    ],
    ["mattermost", { text: expect.stringMatching(/^```\n\[shop\] bravo is unreachable\nEvery[^]*\n```$/) }],
    [
      "teams",
      {
        type: "message",
        attachments: [
          {
            contentType: "application/vnd.microsoft.card.adaptive",
            content: {
              type: "AdaptiveCard",
              body: ["[shop] bravo is unreachable", "Every group is served.", expect.any(String)].map(
                (text) => ({ type: "RichTextBlock", inlines: [{ type: "TextRun", text }] }),
              ),
            },
          },
        ],
      },
    ],
    [
      "alertmanager",
      [
        { labels: { cluster: "shop", severity: "critical" }, endsAt: INCIDENT.time },
        { labels: { severity: "warning" }, endsAt: expect.stringMatching(/^(?!2026-03-02)/) },
      ],
    ],
  ] as const)("of %s gets its form", async (format, expected) => {
    expect(JSON.parse((await post({ format })).body)).toMatchObject(expected);
  });

  const printed = "@channel [a](http://192.0.2.1/) **b**\n```\n@all ````\r\nClick: http://192.0.2.1/";
  const MARKUP = { ...INCIDENT, fields: { ...INCIDENT.fields, title: printed, text: printed } };

  it("of Mattermost gets a code block that an agent's output cannot end", async () => {
    const { text } = JSON.parse((await post({ format: "mattermost" }, undefined, MARKUP)).body);
    expect([...lexer(text)]).toMatchObject([{ type: "code", text: expect.stringContaining("@all") }]);
  });

  it("of ntfy gets no header from an agent's output", async () => {
    const { headers } = await post({ format: "ntfy" }, undefined, MARKUP);
    expect([headers.get("click"), headers.get("markdown")]).toEqual([null, null]);
  });

  it("of ntfy gets a text that it does not turn into an attachment", async () => {
    const { body, headers } = await post({ format: "ntfy" });
    expect([headers.get("title"), headers.get("priority")]).toEqual(["[shop] bravo is unreachable", "high"]);
    expect(body).toMatch(/^Every group[^]*ü$/);
    expect(Buffer.byteLength(body)).toBeLessThan(4096);
  });

  it("gets headers, which no answer shows", async () => {
    const refusal = new Response("hush-hush is unknown", { status: 401 });
    const { headers, delivered } = await post(
      { headers: { Authorization: secretFile("Bearer hush-hush") } },
      refusal,
    );
    expect(headers.get("authorization")).toBe("Bearer hush-hush");
    expect(delivered.answer).toBe("answered 401: *** is unknown");
    const broken = await post({ headers: { Authorization: secretFile("hush\nhush") } });
    expect(broken.delivered).toEqual({ ok: false, answer: expect.not.stringContaining("hush") });
  });

  it.each([
    [404, {}, { isPermanent: true }],
    [408, {}, {}],
    [429, { "retry-after": "7" }, { retryAfterMs: 7000 }],
    [503, { "retry-after": "Fri, 01 Jan 2100 00:00:00 GMT" }, { retryAfterMs: expect.any(Number) }],
  ])("that answers %i is tried again if that can help", async (status, headers, expected) => {
    const { delivered } = await post({}, new Response(null, { status, headers }));
    expect(delivered).toEqual({ ok: false, answer: `answered ${status}`, ...expected });
  });

  it("gets the event as JSON, and may answer with no text", async () => {
    const received: unknown[] = [];
    const server = await listen(
      {
        fetch: async (request) => {
          received.push(request.headers.get("content-type"), await request.json());
          return new Response(null, { status: 204 });
        },
      },
      { port: 0 },
    );
    const answer = await send({ kind: "webhook", url: secretFile(`${server.url}/hook/hush`) });
    await server.close();
    expect(answer).toEqual({ ok: true, answer: "answered 204" });
    expect(received).toEqual([
      "application/json",
      { ...LOST, text: "alpha declares bravo offline: it sent no heartbeat for deadtime" },
    ]);
  });

  it("has not accepted the alert with any status but 2xx, or without an answer", async () => {
    const redirect = { status: 302, headers: { location: "/elsewhere" } };
    const server = await listen({ fetch: async () => new Response("no /hush here", redirect) }, { port: 0 });
    const to = { kind: "webhook", url: `${server.url}/hush` } as const;
    expect(await send(to)).toEqual({ ok: false, answer: "answered 302: no *** here" });
    await server.close();
    const { ok, answer } = await send(to);
    expect(ok).toBe(false);
    expect(answer).toContain("ECONNREFUSED");
  });
});

it("names of receivers have no path of a URL, which may be a secret", () => {
  const url = "https://chat.example/hook/hush";
  expect(receiverName({ to: { kind: "webhook", url } })).toBe("webhook https://chat.example");
  expect(receiverName({ to: { kind: "program", program: PROGRAM, recipient: url, variables: {} } })).toBe(
    `${PROGRAM} for https://chat.example`,
  );
});
