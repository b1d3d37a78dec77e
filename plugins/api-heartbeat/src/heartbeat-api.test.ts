// Tests the API over a real socket: answers to client programs, access rules, messages to and from the cluster, and faulty clients.
import { textField, textMessage } from "@systole/sdk";
import { afterEach, expect, it } from "vitest";
import {
  type ApiFixture,
  fieldsOf,
  nodeView,
  openApi,
  RawClient,
  SITUATION,
} from "./testing/quiet-cluster.js";

let opened: ApiFixture | undefined;
const HACLUSTER = { pid: 4711, uid: 103, gid: 106 };
const NOBODY = { pid: 4711, uid: 65_534, gid: 65_534 };

afterEach(async () => {
  await opened?.close();
  opened = undefined;
});

async function open(...args: Parameters<typeof openApi>): Promise<ApiFixture> {
  opened = await openApi(...args);
  return opened;
}

async function signOnIpfail(fixture: ApiFixture): Promise<RawClient> {
  fixture.setCredentials(HACLUSTER);
  const client = RawClient.open(fixture.path);
  expect(textField(await client.signOn("ipfail"), "result")).toBe("OK");
  return client;
}

it("answers a casual client, with nodes in the order of the configuration", async () => {
  const { signOnCasual } = await open();
  const client = await signOnCasual();
  const nodes = (await client?.ask("nodelist"))?.map((answer) => textField(answer, "node"));
  expect(nodes).toEqual(["10.0.0.1", "alpha", "bravo"]);
  const [weight] = (await client?.ask("nodeweight", { node: "BRAVO" })) ?? [];
  expect(fieldsOf(weight ?? { fields: [] })).toMatchObject({ weight: "50", result: "OK" });
  const [unknown] = (await client?.ask("nodestatus", { node: "nobody" })) ?? [];
  expect(fieldsOf(unknown ?? { fields: [] })).toMatchObject({ result: "badreq", info: "EINVAL" });
  const [unset] = (await client?.ask("getparm", { pname: "constructor" })) ?? [];
  expect(fieldsOf(unset ?? { fields: [] })).toEqual({ t: "hbapi-resp", reqtype: "getparm", result: "OK" });
  client?.close();
});

it("reports its own links as dead if it does not reach itself over them, as heartbeat does", async () => {
  for (const [heardOver, state] of [
    [[], "dead"],
    [["eth0"], "up"],
  ] as const) {
    const fixture = await openApi({ heardOver: [...heardOver] });
    const client = await fixture.signOnCasual();
    const [link] = (await client?.ask("ifstatus", { node: "alpha", ifname: "eth0" })) ?? [];
    expect(textField(link ?? { fields: [] }, "st")).toBe(state);
    const [other] = (await client?.ask("ifstatus", { node: "bravo", ifname: "eth0" })) ?? [];
    expect(textField(other ?? { fields: [] }, "st")).toBe("up");
    client?.close();
    await fixture.close();
  }
});

it("tells a client the node's settings when it signs on", async () => {
  const { path } = await open();
  const client = RawClient.open(path);
  const answer = fieldsOf(await client.signOn("4711"));
  expect(answer).toMatchObject({ node: "alpha", deadtime: "1770", keepalive: "3e8", logfacility: "128" });
  client.socket.destroy();
});

it("admits clients by the credentials that the kernel reports, whatever they claim", async () => {
  const fixture = await open();
  fixture.setCredentials(NOBODY);
  expect(await fixture.signOnCasual()).toBeUndefined();
  const client = RawClient.open(fixture.path);
  expect(fieldsOf(await client.signOn("ipfail"))).toMatchObject({
    result: "badreq",
    info: "client failed authorization",
  });
  await client.waitForEnd();
  const unknown = RawClient.open(fixture.path);
  expect(fieldsOf(await unknown.signOn("frobnicate"))).toMatchObject({ info: "no default client auth" });
  await unknown.waitForEnd();
});

it("admits only one client under each name, and none under a name that the daemon uses itself", async () => {
  const fixture = await open({ builtIn: ["ccm"] });
  const first = await signOnIpfail(fixture);
  const second = RawClient.open(fixture.path);
  expect(textField(await second.signOn("ipfail"), "result")).toBe("badreq");
  const third = RawClient.open(fixture.path);
  expect(textField(await third.signOn("ccm"), "result")).toBe("badreq");
  fixture.setCredentials({ pid: 2, uid: 0, gid: 0 });
  const asking = await fixture.signOnCasual();
  const status = async (cn: string) =>
    textField((await asking?.ask("clientstatus", { node: "alpha", cn }))?.[0] ?? { fields: [] }, "cs");
  expect([await status("ipfail"), await status("ccm"), await status("nonesuch")]).toEqual([
    "online",
    "online",
    "offline",
  ]);
  first.socket.destroy();
  asking?.close();
});

it("tells the cluster when a named client signs on and leaves", async () => {
  const fixture = await open();
  const client = await signOnIpfail(fixture);
  client.send({ t: "hbapi-req", reqtype: "signoff" });
  await client.waitForEnd();
  expect(fixture.cluster.sent.map(({ message }) => fieldsOf(message))).toEqual([
    expect.objectContaining({ t: "hbapi-clstat", st: "join", from_id: "ipfail", info: "signon" }),
    expect.objectContaining({ t: "hbapi-clstat", st: "leave", from_id: "ipfail", info: "signoff" }),
  ]);
});

it("sends a named client's message to the cluster with the client's name", async () => {
  const fixture = await open();
  const client = await signOnIpfail(fixture);
  client.send({ t: "num_ping_nodes", num_ping: "1", dest: "bravo", from_id: "root", hg: "1" });
  client.send({ t: "hbapi-req", reqtype: "setfilter", fmask: "1" });
  await client.waitFor((message) => textField(message, "reqtype") === "setfilter");
  const { message, to } = fixture.cluster.sent.at(-1) ?? { message: textMessage({}), to: undefined };
  expect(to).toBe("bravo");
  expect(fieldsOf(message)).toEqual({
    t: "num_ping_nodes",
    num_ping: "1",
    from_id: "ipfail",
    to_id: "ipfail",
    client_gen: "0",
  });
  client.socket.destroy();
});

it("turns a message for a standby into a request, and refuses messages that only the daemon may send", async () => {
  const fixture = await open();
  const client = await signOnIpfail(fixture);
  const before = fixture.cluster.sent.length;
  client.send({ t: "ask_resources", rsc_hold: "foreign", info: "me" });
  client.send({ t: "shutdone", st: "dead" });
  client.send({ t: "NS_rexmit", firstseq: "1" });
  client.send({ t: "hbapi-req", reqtype: "numnodes" });
  await client.waitFor((message) => textField(message, "reqtype") === "numnodes");
  expect(fixture.cluster.requested).toEqual([{ kind: "standby", set: "foreign" }]);
  expect(fixture.cluster.sent).toHaveLength(before);
  expect(fixture.logged.filter((name) => name === "api.message-refused")).toHaveLength(2);
  client.socket.destroy();
});

it("refuses a message that is too large for a datagram, and keeps the client connected", async () => {
  const fixture = await open();
  const client = await signOnIpfail(fixture);
  const before = fixture.cluster.sent.length;
  for (const bytes of [64 * 1024, 250_000]) client.send({ t: "talk", payload: "x".repeat(bytes) });
  client.send({ t: "hbapi-req", reqtype: "numnodes" });
  await client.waitFor((message) => textField(message, "reqtype") === "numnodes");
  expect(fixture.cluster.sent).toHaveLength(before);
  expect(fixture.logged.filter((name) => name === "api.message-refused")).toHaveLength(2);
  client.socket.destroy();
});

it("notifies clients of nodes, links and messages, and forwards a message for one client only to it", async () => {
  const fixture = await open();
  const client = await signOnIpfail(fixture);
  fixture.setCredentials({ pid: 1, uid: 0, gid: 0 });
  const casual = RawClient.open(fixture.path);
  await casual.signOn("4711");
  fixture.cluster.emit({
    kind: "node.changed",
    node: "10.0.0.1",
    from: "ping",
    to: "dead",
    reason: "silent",
  });
  fixture.cluster.emit({ kind: "link.changed", node: "bravo", link: "eth0", to: "dead" });
  fixture.cluster.emit({
    kind: "message.heard",
    from: "bravo",
    message: textMessage({ t: "you_are_dead", to_id: "ipfail" }),
  });
  fixture.cluster.emit({ kind: "message.heard", from: "bravo", message: textMessage({ t: "starting" }) });
  await client.waitFor((message) => textField(message, "t") === "you_are_dead");
  await casual.waitFor((message) => textField(message, "t") === "starting");
  expect(casual.received.map((message) => textField(message, "t"))).toEqual(["status", "ifstat"]);
  expect(fieldsOf(casual.received[0] ?? { fields: [] })).toMatchObject({
    src: "10.0.0.1",
    st: "dead",
    info: "ping",
  });
  client.socket.destroy();
  casual.socket.destroy();
});

it("asks another node whether a client is signed on there, and answers the same question", async () => {
  const fixture = await open({ builtIn: ["ipfail"] });
  const client = await fixture.signOnCasual();
  const answers = client?.ask("clientstatus", { node: "bravo", cn: "ccm" });
  await expect.poll(() => fixture.cluster.sent.at(-1)?.to).toBe("bravo");
  const question = fixture.cluster.sent.at(-1)?.message ?? { fields: [] };
  expect(fieldsOf(question)).toEqual({ t: "query-cstatus", cn: "ccm", from_id: String(process.pid) });
  const answer = { t: "respond-cstatus", result: "OK", cn: "ccm", to_id: String(process.pid), cs: "online" };
  fixture.cluster.emit({ kind: "message.heard", from: "bravo", message: textMessage(answer) });
  expect(textField((await answers)?.[0] ?? { fields: [] }, "cs")).toBe("online");
  const peerQuestion = textMessage({ t: "query-cstatus", cn: "ipfail", from_id: "77" });
  fixture.cluster.emit({ kind: "message.heard", from: "bravo", message: peerQuestion });
  expect(fieldsOf(fixture.cluster.sent.at(-1)?.message ?? { fields: [] })).toMatchObject({
    t: "respond-cstatus",
    to_id: "77",
    cs: "online",
  });
  client?.close();
});

it("disconnects a client that uses another protocol, and one that does not sign on first", async () => {
  const { path } = await open();
  const noise = RawClient.open(path);
  noise.socket.write("GET / HTTP/1.1\r\n\r\n");
  const unsigned = RawClient.open(path);
  unsigned.send({ t: "hbapi-req", reqtype: "nodelist" });
  await Promise.all([noise.waitForEnd(), unsigned.waitForEnd()]);
  expect(unsigned.received).toEqual([]);
});

it("disconnects a client that does not read", async () => {
  const fixture = await open();
  const client = await signOnIpfail(fixture);
  client.socket.pause();
  const message = textMessage({ t: "starting", text: "x".repeat(30_000) });
  for (let count = 0; count < 200; count += 1)
    fixture.cluster.emit({ kind: "message.heard", from: "bravo", message });
  expect(fixture.logged).toContain("api.client-left");
  client.socket.destroy();
});

it("does not listen while the node is not active", async () => {
  const fixture = await open();
  await fixture.api.stop();
  fixture.cluster.situation = { ...SITUATION, nodes: [nodeView("alpha", { state: "up" })] };
  expect(await fixture.signOnCasual()).toBeUndefined();
});
