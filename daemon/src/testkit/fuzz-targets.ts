/** Fuzz targets of the daemon: configuration files, saved state, and the control socket. @packageDocumentation */
import assert from "node:assert/strict";
import { existsSync } from "node:fs";
import { connect } from "node:net";
import * as v from "valibot";
import { textMessage } from "@systole/core/ports";
import { HA_CF_DIRECTIVES, parseHaCf } from "../node/config/heartbeat-files/parse-ha-cf.js";
import { parseHaResources } from "../node/config/heartbeat-files/parse-haresources.js";
import { Problems, type Parsed } from "../node/config/problem.js";
import { resolveResource } from "../node/config/resolve-resource.js";
import { parseAuthKeys } from "../node/config/signing-keys.js";
import { failbackOf, groupsOf } from "../node/config/systole-yaml/groups-from-yaml.js";
import { parseSystoleYaml } from "../node/config/systole-yaml/parse-systole-yaml.js";
import { checkContradictions, checkPolicy } from "../node/config/systole-yaml/placement.js";
import { settingsOf } from "../node/config/systole-yaml/settings-from-yaml.js";
import { ControlResponse } from "../node/control/answer-schema.js";
import { LineReader } from "../node/control/line-reader.js";
import { MAX_REQUEST_BYTES, onlyReads, parseRequest } from "../node/control/protocol.js";
import { formatHostCache, parseHostCache } from "../node/heartbeat/saved-state.js";
import { formatLogRecord } from "../linux/log-line.js";
import { isRequest, readCallMessage, writeCallMessage, type CallReply } from "../node/peers/call-messages.js";
import { IncomingCalls } from "../node/peers/incoming-calls.js";
import { conversionTargets } from "./foreign-files.js";
import { machine } from "./real-machine.js";
import { sampleFencing, sampleStatus } from "./sample-status.js";
import { TemporarySocket } from "./temporary-socket.js";

const SECRET = "Xq9Zv7Kp";
const LOOKUP = {
  resourceDirectory: "/r",
  initDirectory: "/i",
  ocfDirectory: "/o",
  unitDirectories: ["/u"],
  isExecutableFile: () => false,
  isAsPackaged: () => false,
  interfaceCalled: (name: string) => name,
  namesIn: () => ["IPaddr", "nginx"],
};
/** Largest number of problems per line of a file, so that a file of 64 KiB cannot exhaust the memory. */
const MAX_PROBLEMS_PER_LINE = 300;

function textOf(bytes: Uint8Array): string {
  return Buffer.from(bytes).toString("utf8");
}

/** Checks that each problem has a message and a position inside the text. Returns up to three problem codes. */
function checkedCodes(text: string, { problems }: Parsed<unknown>): string {
  const lines = text.replace(/^\uFEFF/, "").split(/\r\n|\n|\r/);
  assert.ok(problems.length <= MAX_PROBLEMS_PER_LINE * lines.length, `${problems.length} problems`);
  for (const { line, column, message } of problems) {
    assert.notEqual(message, "");
    assert.ok(line === 0 ? column === 0 : (lines[line - 1]?.length ?? -1) >= column - 1, `${line}:${column}`);
  }
  return [...new Set(problems.map(({ code }) => code))].toSorted().slice(0, 3).join();
}

/** heartbeat's three files, systole.yaml, the host cache of heartbeat, and log lines. */
const fileTargets = [
  {
    name: "ha-cf",
    promise: "settings and problems; each problem has a message and a position inside the text",
    words: [...HA_CF_DIRECTIVES, "eth0 10.0.0.2", "225.0.0.1 694 1 0", "/dev/ttyS0", "on", "off", "auto", "200ms", "\n", "\\\n", "#"], // prettier-ignore
    seeds: [
      "keepalive 1\ndeadtime 10\nwarntime 5\ninitdead 60\nudpport 694\nbcast eth0\nmcast eth1 225.0.0.1 694 1 0\nucast eth0 10.0.0.2\nnode master cluster1\nauto_failback on\nping 10.0.0.254\nrespawn hacluster /usr/lib/heartbeat/ipfail\napiauth ipfail gid=haclient uid=hacluster\n",
      "serial /dev/ttyS0\nbaud 19200\nuse_logd yes\nlogfacility local0\ncompression bz2\nhopfudge 1\nstonith_host * meatware master cluster1\nwatchdog /dev/watchdog\ndeadping 10\nautojoin any\nnode a b\n",
    ],
    feed(bytes: Uint8Array): string {
      const text = textOf(bytes);
      return checkedCodes(text, parseHaCf(text, "ha.cf"));
    },
  },
  {
    name: "authkeys",
    promise: "keys and problems with a position; no problem contains a key",
    words: ["auth ", "1 ", "crc", "md5 ", "sha1 ", SECRET, "\n"],
    seeds: [`auth 1\n1 sha1 ${SECRET}\n`, `auth 2\n1 md5 ${SECRET}\n2 crc\n`],
    feed(bytes: Uint8Array): string {
      const text = textOf(bytes);
      const parsed = parseAuthKeys(text, "authkeys");
      assert.ok(!JSON.stringify(parsed.problems).includes(SECRET), "a problem contains a key");
      return checkedCodes(text, parsed);
    },
  },
  {
    name: "haresources",
    promise: "groups and problems with a position; each resource is found, or refused with a message",
    words: ["master ", "IPaddr::", "10.0.0.1/24/eth0/10.0.0.255", "nginx", "ocf::heartbeat:IPaddr2::", "systemd:", "lsb:", "::", "\\\n", "\n"], // prettier-ignore
    seeds: [
      "master IPaddr::10.0.0.1/24/eth0 nginx\ncluster1 10.0.0.2 ocf:heartbeat:nginx systemd:postfix.service\n",
    ],
    feed(bytes: Uint8Array): string {
      const text = textOf(bytes);
      const parsed = parseHaResources(text, "haresources");
      const resources = parsed.value.flatMap((group) => group.resources);
      for (const resource of resources) {
        const resolution = resolveResource(resource.text, LOOKUP);
        if (!resolution.ok) assert.notEqual(resolution.message, "");
      }
      return `${checkedCodes(text, parsed)} ${resources.length > 0}`;
    },
  },
  {
    name: "systole-yaml",
    promise: "settings and problems with a position, also for nested aliases and endless nesting",
    words: ["nodes: ", "groups: ", "media: ", "constraints: ", "prefer: ", "resources: ", "fencing:", "security:", "resources:", "transports:", "quorum:", "&a ", "*a", "<<: ", "- ", "  ", "\n", "{", "[", "!!binary ", "__proto__: ", "\t", "? ", "|\n"], // prettier-ignore
    seeds: [
      "security: { mode: enforce, readers: staff }\nfencing:\n  retry: { attempts: 3 }\n  levels:\n    cluster1: [[ipmi]]\nresources:\n  nginx: { parameters: { port: 0755 } }\n",
      "a: &a [x, x]\nb: &b [*a, *a]\nc: &c [*b, *b]\nd: [*c, *c]\n",
      "nodes: { a: { address: 10.0.0.1, weight: 2 }, b: { addresses: [10.0.0.2] } }\nmedia:\n  - unicast: { interface: eth0 }\n  - ping: 10.0.0.9\ngroups:\n  web: { resources: [10.0.0.3/24/eth0, nginx], prefer: [a, b], failback: after 5m }\nconstraints:\n  - together: [web, x]\n  - apart: [x, web]\n",
      "isolation: hold\nplugins:\n  - use: fence-agents\n    with: { x: 1 }\n",
    ],
    feed(bytes: Uint8Array): string {
      // The YAML library needs quadratic time for invalid files. Only the operator writes this file, so a smaller limit is enough.
      const text = textOf(bytes.subarray(0, 16_384));
      const { value, problems } = parseSystoleYaml(machine.installation, text, "systole.yaml");
      const policyProblems = new Problems("systole.yaml");
      if (value.settings.nodes !== undefined) {
        settingsOf(value, "master", failbackOf(value.settings), policyProblems);
        checkPolicy(value, policyProblems);
        checkContradictions(value, groupsOf(value, policyProblems), policyProblems);
      }
      return checkedCodes(text, { value, problems: [...problems, ...policyProblems.found] });
    },
  },
  {
    name: "hostcache",
    promise: "at most 200 nodes with valid names; writing and reading them again changes nothing",
    words: ["\t", "\n", "00000000-0000-0000-0000-000000000000", "1000000"],
    seeds: ["master\t01234567-89ab-cdef-0123-456789abcdef\t100\tnorth\ncluster1\t00000000-0000-0000-0000-000000000000\t5\t\n"], // prettier-ignore
    feed(bytes: Uint8Array): string {
      const nodes = parseHostCache(textOf(bytes));
      assert.ok(nodes.length <= 200);
      const written = formatHostCache(nodes);
      assert.equal(formatHostCache(parseHostCache(written)), written);
      return `${nodes.length > 0} ${nodes.some(({ uuid }) => uuid !== undefined)}`;
    },
  },
  {
    name: "log-line",
    promise: "one line without control characters, whatever name a peer sends",
    words: ["\u001b[2J", "\r", "\u2028", "\u202e", "\n", "\u0007", '"'],
    seeds: ["node a is offline", '{"peer":"x","reason":"y z"}'],
    feed(bytes: Uint8Array): string {
      const text = textOf(bytes);
      const record = { level: 40, time: "", msg: "frame.refused", fields: { from: text, many: [text] } };
      const line = formatLogRecord(record);
      // oxlint-disable-next-line no-control-regex -- the line must not contain control characters
      assert.doesNotMatch(line, /[\u0000-\u001f\u007f-\u009f\u2028\u2029\u202a-\u202e\u2066-\u2069]/);
      assert.ok(line.length < 40_000);
      return line.includes("\\u") ? "escaped" : "plain";
    },
  },
];

const REQUEST_WORDS = ['"command":', '"status"', '"stop"', '"standby"', '"set":"all"', '"timeoutMs":1', '"fence"', '"node"', '"edit":', '"kind":"add"', '"__proto__":{}', "null", "\n", "{", "[["]; // prettier-ignore
const REQUESTS = [
  '{"command":"status"}',
  '{"command":"standby","set":"all","timeoutMs":1000}',
  '{"command":"node","edit":{"kind":"add","nodes":["a","b"]}}',
  '{"command":"node","edit":{"kind":"weight","node":"a","weight":7}}',
  '{"command":"fence","node":"cluster1"}',
  '{"command":"cleanup","name":"nginx"}',
];

let daemon: TemporarySocket | undefined;

/** The first input opens the socket, and it ends with the process. The fuzzer removes its directory after each run, so the next run needs another. */
async function openDaemon(): Promise<TemporarySocket> {
  if (daemon !== undefined && existsSync(daemon.path)) return daemon;
  daemon = new TemporarySocket();
  const done = async () => ({ ok: true, reason: "done" });
  await daemon.open(
    { status: sampleStatus, fencing: sampleFencing(), request: done, changeKeys: done },
    { requests: { apply: done, editNodes: done, reload: done, reloadKeys: done, restart: done } },
  );
  return daemon;
}

/** Sends bytes in two parts, and returns the answers when the daemon closes the connection. */
function exchange(path: string, bytes: Uint8Array): Promise<string> {
  return new Promise((resolve) => {
    const socket = connect(path);
    let text = "";
    const end = (): void => resolve(text);
    socket.on("data", (chunk) => (text += chunk.toString()));
    socket.on("error", end);
    socket.on("close", end);
    const half = bytes.subarray(0, bytes.length >> 1);
    socket.write(half, () => socket.end(bytes.subarray(half.length)));
  });
}

/** Requests and answers of the control socket. */
const controlTargets = [
  {
    name: "control-request",
    promise: "a valid request, or a refusal with a code and a message; never an exception",
    words: REQUEST_WORDS,
    seeds: REQUESTS,
    feed(bytes: Uint8Array): string {
      const parsed = parseRequest(Buffer.from(bytes).toString("utf8"));
      if (!parsed.ok) {
        assert.notEqual(parsed.reason, "");
        return parsed.code;
      }
      const written = JSON.stringify(parsed.request);
      const again = parseRequest(written);
      assert.ok(again.ok);
      assert.equal(JSON.stringify(again.request), written);
      return `${parsed.request.command} ${onlyReads(parsed.request)}`;
    },
  },
  {
    name: "control-lines",
    promise: "the same lines for every division of the bytes; never more than one line in memory",
    words: ["\n", "{}", "\r\n"],
    seeds: ['{"command":"status"}\n{"command":"ping"}\n', "\n\n"],
    feed(bytes: Uint8Array): string {
      const read = (size: number): readonly string[] => {
        const received: string[] = [];
        const reader = new LineReader(4096, {
          line: (text) => received.push(text),
          tooLong: () => received.push("!"),
        });
        for (let at = 0; at < bytes.length; at += size)
          reader.push(Buffer.from(bytes.subarray(at, at + size)));
        return received;
      };
      const whole = read(bytes.length + 1);
      assert.deepEqual(read(7), whole);
      return `${Math.min(2, whole.length)} ${whole.includes("!")}`;
    },
  },
  {
    name: "control-socket",
    promise: "one valid answer for each line; the daemon continues to work",
    words: REQUEST_WORDS,
    slow: true,
    seeds: [`${REQUESTS[0]}\n`, `${REQUESTS[0]}\n{}\n`, '{"command":"ping"}\n'],
    async feed(bytes: Uint8Array): Promise<string> {
      const { path } = await openDaemon();
      const answers = (await exchange(path, bytes)).split("\n").filter((line) => line !== "");
      const lines = Buffer.from(bytes).toString("utf8").split("\n").length;
      assert.ok(answers.length <= lines + 1);
      const kinds = answers.map((line) => {
        const answer = v.parse(ControlResponse, JSON.parse(line));
        return answer.ok ? "ok" : answer.code;
      });
      assert.ok(!kinds.includes("internal"), "the daemon failed to answer");
      const pong = await exchange(path, Buffer.from('{"command":"ping"}\n'));
      assert.match(pong, /"ok":true/);
      assert.ok(bytes.length <= MAX_REQUEST_BYTES || answers.length > 0);
      return [...new Set(kinds)].toSorted().join();
    },
  },
  {
    name: "control-answer",
    promise: "a valid answer, or a refusal: a command does not trust the process that answers",
    words: ['"ok":true', '"status":', '"pid":1', '"version":"1"', "null", "[]"],
    seeds: [
      '{"ok":true,"pid":1,"version":"0.1.0","reason":"done"}',
      '{"ok":false,"code":"refused","reason":"no"}',
    ],
    feed(bytes: Uint8Array): string {
      let json: unknown;
      try {
        json = JSON.parse(Buffer.from(bytes).toString("utf8"));
      } catch {
        return "no JSON";
      }
      const parsed = v.safeParse(ControlResponse, json);
      return parsed.success ? `answer ${parsed.output.ok}` : "none";
    },
  },
];

/** Messages of calls between daemons, one a line. `TICKET` stands for the ticket that was drawn last. */
const callTarget = {
  name: "peer-call",
  promise: "a valid message or none, and at most one reply to each; never an exception",
  words: ["open", "put", "get", "close", "ready", "taken", "piece", "refused", "TICKET", "4195328", "\n"],
  seeds: [
    '{"kind":"open","call":"a"}\n{"kind":"put","call":"a","ticket":"TICKET","turn":1,"at":0,"total":3,"data":"AAAA"}\n{"kind":"get","call":"a","ticket":"TICKET","turn":2,"at":0}',
    '{"kind":"piece","call":"a","at":0,"total":3,"data":"AAAA"}',
  ],
  feed(bytes: Uint8Array): string {
    const replies: CallReply[] = [];
    const calls = new IncomingCalls(
      machine,
      (reply) => replies.push(reply),
      () => Promise.resolve({ ok: true, value: null }),
    );
    for (const line of textOf(bytes).split("\n", 200)) {
      const ticket = replies.findLast((reply) => reply.kind === "ready")?.ticket ?? "";
      const message = readCallMessage(textMessage({ call: line.replace("TICKET", ticket) }));
      if (message === undefined) continue;
      assert.equal(JSON.stringify(readCallMessage(writeCallMessage(message))), JSON.stringify(message));
      const before = replies.length;
      if (isRequest(message)) calls.heard("bravo", message);
      assert.ok(replies.length <= before + 1);
    }
    calls.close();
    return [...new Set(replies.map(({ kind }) => kind))].join();
  },
};

export const doors = [...fileTargets, ...conversionTargets, ...controlTargets, callTarget];
