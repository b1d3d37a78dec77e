// Tokens, their port, and the channel, over real connections on loopback.
import { once } from "node:events";
import { type AddressInfo, connect, createServer, type Socket } from "node:net";
import * as v from "valibot";
import { afterEach, beforeEach, expect, it } from "vitest";
import { machine } from "../../testkit/real-machine.js";
import { recordingLogger } from "../../testkit/recording-logger.js";
import { Invitations, JOIN_LIMITS, newToken } from "./invitations.js";
import { openChannel } from "./join-channel.js";
import { FromNode } from "./join-messages.js";

const [TOKEN, OTHER] = [newToken(), newToken()];
let invitations: Invitations;
let log: ReturnType<typeof recordingLogger>;
let port = 0;
let served: string[];
const sockets: Socket[] = [];

/** Answers each text with itself, and takes the machine that has said "join". */
beforeEach(async () => {
  const free = createServer().listen(0, "127.0.0.1");
  await once(free, "listening");
  ({ port } = free.address() as AddressInfo);
  await once(free.close(), "close");
  log = recordingLogger();
  served = [];
  invitations = new Invitations(machine, {
    log,
    served: () => served,
    admit: async ({ channel }) => {
      const reason = await channel.receive(v.string()).catch(String);
      channel.send({ say: "failed", reason });
      return reason === "join";
    },
  });
});
afterEach(() => {
  invitations.close();
  for (const socket of sockets.splice(0)) socket.destroy();
});

async function say(token: string, text: string, to = port) {
  const socket = connect(to, "127.0.0.1");
  sockets.push(socket);
  const channel = await openChannel<string>(socket, token);
  channel?.send(text);
  return channel && ((await channel.receive(FromNode)) as { reason: string }).reason;
}

/** Passes a connection on, after `change` has seen each chunk of the machine. */
async function relay(change: (chunk: Buffer) => void) {
  const server = createServer((near) => {
    const far = connect(port, "127.0.0.1");
    sockets.push(near, far);
    near.on("data", (chunk: Buffer) => {
      change(chunk);
      far.write(chunk);
    });
    far.pipe(near);
    server.close();
  }).listen(0, "127.0.0.1");
  await once(server, "listening");
  return (server.address() as AddressInfo).port;
}

it("keeps a token through a failed join, spends it on one that succeeds, and closes the port with the last", async () => {
  await invitations.open([TOKEN, OTHER], 60_000, port);
  expect(await say(TOKEN, "not yet")).toBe("not yet");
  const both = await Promise.all([say(TOKEN, "join"), say(TOKEN, "join").catch(() => undefined)]);
  expect(both.filter((reason) => reason === "join")).toHaveLength(1);
  expect(await say(OTHER, "join")).toBe("join");
  await expect(say(OTHER, "join")).rejects.toThrow("ECONNREFUSED");
  expect(JSON.stringify(log.events)).not.toContain(TOKEN);
});

it("ends a token when its time is over", async () => {
  await invitations.open([TOKEN], 20, port);
  await expect.poll(() => say(TOKEN, "again").catch(String)).toContain("ECONNREFUSED");
});

it("ends a join that has begun when its token is revoked", async () => {
  await invitations.open([TOKEN], 60_000, port);
  const socket = connect(port, "127.0.0.1");
  sockets.push(socket);
  const channel = await openChannel<string>(socket, TOKEN);
  await expect.poll(() => invitations["current"]).toBeDefined();
  invitations.revoke();
  expect(await channel?.receive(FromNode)).toMatchObject({ reason: expect.stringContaining("revoked") });
  await invitations.inTurn(async () => undefined);
});

it("does not open the port at an address of a group", async () => {
  served = ["127.0.0.1"];
  await invitations.open([TOKEN], 60_000, port);
  await expect(say(TOKEN, "join")).rejects.toThrow("ECONNREFUSED");
});

it("judges few wrong tokens of one address at a time, and logs them once", async () => {
  await invitations.open([TOKEN], 60_000, port);
  const guesses = await Promise.allSettled(Array.from({ length: 20 }, () => say(newToken(), "join")));
  expect(guesses.filter(({ status }) => status === "fulfilled")).toEqual(
    Array.from({ length: JOIN_LIMITS.strangersOfOneAddress }, () => ({
      status: "fulfilled",
      value: undefined,
    })),
  );
  expect(log.events.filter(({ event }) => event === "join.token-refused")).toHaveLength(1);
  expect(await say(TOKEN, "join")).toBe("join");
});

it("shows the network neither the token nor a message, and notices a changed one", async () => {
  await invitations.open([TOKEN], 60_000, port);
  const seen: Buffer[] = [];
  expect(await say(TOKEN, "a secret", await relay((chunk) => seen.push(chunk)))).toBe("a secret");
  for (const text of [TOKEN, "a secret"]) expect(Buffer.concat(seen).includes(text)).toBe(false);
  let chunks = 0;
  const flip = (chunk: Buffer) => void (++chunks === 2 && chunk.writeUInt8(chunk.readUInt8(5) ^ 1, 5));
  expect(await say(TOKEN, "join", await relay(flip))).toContain("changed in transit");
});
