/** Fuzz targets: what clients send to heartbeat's client API, and /etc/passwd. @packageDocumentation */
import assert from "node:assert/strict";
import { existsSync } from "node:fs";
import { connect } from "node:net";
import { textMessage } from "@systole/sdk";
import { idTable } from "../sign-on.js";
import { frame, FrameReader } from "../socket-frames.js";
import { LIMITS } from "../api-config.js";
import { openApi, ROOT, TEXT_CODEC, type ApiFixture } from "./quiet-cluster.js";

const framed = (fields: Readonly<Record<string, string>>): Buffer =>
  frame(TEXT_CODEC.encode(textMessage(fields)));
const SIGN_ON = framed({ t: "hbapi-req", reqtype: "signon", pid: "4711", from_id: "tester" });
const STATUS = framed({ t: "hbapi-req", reqtype: "nodestatus", node: "bravo" });
const WORDS = [">>>\n", "<<<\n", "t=hbapi-req\n", "reqtype=signoff\n", "reqtype=setfilter\n", "fmask=ffffffff\n", "reqtype=getparm\npname=__proto__\n", "t=status\n", "t=ask_resources\ninfo=me\n", "dest=bravo\n", "from_id=\n", "\0", "\xcd\xab\0\0"]; // prettier-ignore

let fixture: ApiFixture | undefined;

/** The fuzzer removes the socket after each run, so the next run needs another. */
async function openFixture(): Promise<ApiFixture> {
  if (fixture === undefined || !existsSync(fixture.path))
    fixture = await openApi({ access: [{ name: "tester", users: ["root"], groups: [] }] });
  return fixture;
}

/** Sends bytes and resolves to everything that the API has sent until the connection ends. */
function exchange(path: string, bytes: Uint8Array): Promise<Buffer> {
  return new Promise((resolve) => {
    const socket = connect(path);
    const received: Buffer[] = [];
    socket.on("data", (chunk: Buffer) => received.push(chunk));
    socket.on("error", () => undefined);
    socket.on("close", () => resolve(Buffer.concat(received)));
    socket.end(bytes);
  });
}

export const doors = [
  {
    name: "api-frames",
    promise: "the same bodies for any division of the bytes; ends at a length below 1 byte or above 256 KiB",
    words: WORDS,
    seeds: [Buffer.concat([SIGN_ON, STATUS])],
    feed(bytes: Uint8Array): string {
      const read = (size: number): readonly string[] => {
        const reader = new FrameReader(LIMITS.frameBytes);
        const bodies: string[] = [];
        for (let at = 0; at < bytes.length; at += size) {
          reader.push(Buffer.from(bytes.subarray(at, at + size)));
          for (let body = reader.next(); body !== undefined; body = reader.next()) {
            if (body === "bad") return [...bodies, "bad"];
            bodies.push(Buffer.from(body).toString("latin1"));
          }
        }
        return bodies;
      };
      const whole = read(bytes.length + 1);
      assert.deepEqual(read(5), whole);
      return `${Math.min(2, whole.length)} ${whole.at(-1) === "bad"}`;
    },
  },
  {
    name: "api-session",
    promise:
      "answers in valid frames; for a client that has not signed on, nothing is sent to the cluster and no request is made",
    words: WORDS,
    slow: true,
    seeds: [
      Buffer.concat([SIGN_ON, STATUS]),
      STATUS,
      Buffer.concat([SIGN_ON, framed({ t: "hello", dest: "bravo", info: "x" })]),
      Buffer.concat([SIGN_ON, framed({ t: "ask_resources", info: "me", rsc_hold: "all" })]),
    ],
    async feed(bytes: Uint8Array): Promise<string> {
      const { path, cluster, setCredentials, logged } = await openFixture();
      setCredentials(ROOT);
      cluster.sent.length = 0;
      cluster.requested.length = 0;
      logged.length = 0;
      const output = await exchange(path, bytes);
      const reader = new FrameReader(LIMITS.queueBytes);
      reader.push(output);
      let answers = 0;
      for (let body = reader.next(); body !== undefined; body = reader.next()) {
        assert.notEqual(body, "bad");
        answers += 1;
      }
      const joined = logged.includes("api.client-joined");
      if (!joined) assert.deepEqual([cluster.sent, cluster.requested], [[], []]);
      for (const { message } of cluster.sent)
        assert.ok(
          message.fields[0]?.name === "t" && TEXT_CODEC.encode(message).length < LIMITS.clusterMessageBytes,
        );
      return `${joined} ${Math.min(3, answers)} ${Math.min(3, cluster.sent.length)} ${cluster.requested.length > 0}`;
    },
  },
  {
    name: "passwd",
    promise: "numbers by name; invalid lines are ignored",
    words: [":", "\n", "0", "root"],
    seeds: ["root:x:0:0:root:/root:/bin/sh\nhacluster:x:103:106::/:/bin/false\n"],
    feed(bytes: Uint8Array): string {
      const table = idTable(Buffer.from(bytes).toString("utf8"));
      for (const id of table.values()) assert.ok(id >= 0);
      return String(Math.min(3, table.size));
    },
  },
];
