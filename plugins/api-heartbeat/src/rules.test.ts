// Tests parts of the API that need no running API: frames, access rules, held resources, rate limit, and credentials of a socket.
import { createServer, connect } from "node:net";
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { describe, expect, it } from "vitest";
import { idTable, loadCredentials, refusal } from "./sign-on.js";
import { Allowance } from "./client-socket.js";
import { frame, FrameReader } from "./socket-frames.js";
import { facilityNumber } from "@systole/sdk/internal/syslog-facility";
import { holdingOf } from "./answers.js";
import { LIMITS } from "./api-config.js";
import { nodeView, SITUATION } from "./testing/quiet-cluster.js";

describe("frames", () => {
  it("have the format of heartbeat's library, with a NUL after the string form", () => {
    expect(frame(Buffer.from(">>>\n<<<\n")).toString("latin1")).toBe("\x09\0\0\0\xcd\xab\0\0>>>\n<<<\n\0");
  });

  it("are read byte by byte in a time that is proportional to their length", () => {
    const reader = new FrameReader(256 * 1024);
    const large = frame(Buffer.alloc(200_000, 0x23));
    for (const byte of large) reader.push(Buffer.from([byte]));
    expect((reader.next() as Uint8Array).length).toBe(200_000);
    expect(reader.next()).toBeUndefined();
  });

  it("are read from any division of the stream, and refused if they are too long", () => {
    const bytes = Buffer.concat([frame(Buffer.from("###")), frame(Buffer.from(">>>"))]);
    const reader = new FrameReader(100);
    const bodies: string[] = [];
    for (const byte of bytes) {
      reader.push(Buffer.from([byte]));
      for (let body = reader.next(); body instanceof Uint8Array; body = reader.next())
        bodies.push(Buffer.from(body).toString());
    }
    expect(bodies).toEqual(["###", ">>>\0"]);
    const small = new FrameReader(2);
    small.push(bytes);
    expect(small.next()).toBe("bad");
  });
});

describe("access", () => {
  const users = idTable("root:x:0:0::/root:/bin/sh\nhacluster:x:103:106::/:/bin/false\nbroken\n");
  const groups = idTable("root:x:0:\nhaclient:x:106:\n");
  const tables = { rules: [], users, groups };

  it("follows heartbeat's rules by default", () => {
    expect(refusal("ipfail", { pid: 1, uid: 103, gid: 1 }, tables)).toBeUndefined();
    expect(refusal("ipfail", { pid: 1, uid: 0, gid: 0 }, tables)).toBe("client failed authorization");
    expect(refusal(undefined, { pid: 1, uid: 1000, gid: 106 }, tables)).toBeUndefined();
    expect(refusal(undefined, { pid: 1, uid: 1000, gid: 1000 }, tables)).toBe("client failed authorization");
    expect(refusal("other", { pid: 1, uid: 0, gid: 0 }, tables)).toBe("no default client auth");
  });

  it("follows the rules of the configuration instead", () => {
    const rules = [
      { name: "ipfail", users: ["0"], groups: [] },
      { name: "default", users: [], groups: ["haclient"] },
    ];
    expect(refusal("ipfail", { pid: 1, uid: 103, gid: 1 }, { ...tables, rules })).toBeDefined();
    expect(refusal("ipfail", { pid: 1, uid: 0, gid: 1 }, { ...tables, rules })).toBeUndefined();
    expect(refusal("other", { pid: 1, uid: 5, gid: 106 }, { ...tables, rules })).toBeUndefined();
  });
});

describe("holdingOf", () => {
  const group = (home: string, owner: string | undefined) =>
    ({ key: home, home, owner, state: "started", epoch: 0, why: "", resources: [] }) as const;
  const held = (groups: readonly ReturnType<typeof group>[], more: Partial<typeof SITUATION> = {}) =>
    holdingOf({ ...SITUATION, groups, ...more });

  it("returns heartbeat's words for the held resources", () => {
    expect(held([group("alpha", "alpha"), group("bravo", "bravo")])).toBe("local");
    expect(held([group("alpha", "alpha"), group("bravo", "alpha")])).toBe("all");
    expect(held([group("alpha", "bravo"), group("bravo", "alpha")])).toBe("foreign");
    expect(held([group("alpha", "bravo")])).toBe("none");
    expect(held([], { stable: false })).toBe("transition");
  });

  it("counts a set without groups as heartbeat does", () => {
    expect(held([group("bravo", "bravo")])).toBe("local");
    expect(held([group("alpha", "alpha")])).toBe("local");
    expect(held([group("alpha", "alpha")], { nodes: [nodeView("alpha")] })).toBe("all");
  });
});

it("delays a client that has used up its allowance", () => {
  const allowance = new Allowance();
  expect(allowance.take(LIMITS.burst, 0)).toBe(0);
  expect(allowance.take(1, 0)).toBe(4);
  expect(allowance.take(1, 1000)).toBe(0);
});

it("returns the C library's numbers of syslog facilities", () => {
  expect(["local0", "daemon", "nonesuch", undefined].map(facilityNumber)).toEqual([128, 24, -1, -1]);
});

it.runIf(process.platform === "linux")("reads a client's credentials from the kernel", async () => {
  const ask = loadCredentials();
  const directory = mkdtempSync(join(tmpdir(), "systole-cred-"));
  const server = createServer();
  server.listen(join(directory, "socket"));
  await once(server, "listening");
  const client = connect(join(directory, "socket"));
  const [accepted] = (await once(server, "connection")) as [Parameters<typeof ask>[0]];
  expect(ask(accepted)).toEqual({
    pid: process.pid,
    uid: process.getuid?.(),
    gid: process.getgid?.(),
  });
  accepted.destroy();
  expect(ask(accepted)).toBeUndefined();
  client.destroy();
  server.close();
  rmSync(directory, { recursive: true });
});
