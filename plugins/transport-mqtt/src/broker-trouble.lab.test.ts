// The medium with a broker that is missing, suspended, silent or hostile: a real mosquitto, and servers that violate the protocol.
import { once } from "node:events";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { createServer, type Server, type Socket } from "node:net";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { describe, expect, it, onTestFinished } from "vitest";
import { BrokerQuorum } from "./mqtt-transport.js";
import { MAX_PACKET_BYTES, MAX_UNACKNOWLEDGED } from "./mqtt-limits.js";
import { broker, started } from "./testing/for-one-test.js";
import { freePort, never, nodeAt, type NodeAtBroker, until, WITHOUT_MOSQUITTO } from "./testing/mosquitto.js";

const bytes = (text: string): Uint8Array => Buffer.from(text);

async function pair(port: number, settings: { keepaliveSeconds?: number; version?: 5 | "3.1.1" } = {}) {
  const at = { url: `mqtt://127.0.0.1:${port}`, ...settings };
  return { alpha: await started(nodeAt(at, "alpha")), beta: await started(nodeAt(at, "beta")) };
}

/** Sends a frame repeatedly until the other node receives it. */
async function delivered({ transport }: NodeAtBroker, to: NodeAtBroker, text: string): Promise<void> {
  const heard = (): boolean => to.receiver.frames.some((frame) => frame.endsWith(`: ${text}`));
  for (let attempt = 0; attempt < 800 && !heard(); attempt += 1) {
    await transport.send(bytes(text)).catch(() => undefined);
    await new Promise((resolve) => setTimeout(resolve, 10));
  }
  expect(to.receiver.frames).toContain(`alpha: ${text}`);
}

const reasonsIn = ({ log }: NodeAtBroker): readonly unknown[] =>
  log.of("medium.waiting").map(({ fields }) => fields["reason"]);

/** Starts a server that takes the place of the broker. Returns its port. */
async function fakeBroker(onConnection: (socket: Socket) => void): Promise<number> {
  const server: Server = createServer();
  const sockets = new Set<Socket>();
  server.on("connection", (socket) => {
    sockets.add(socket);
    socket.on("error", () => undefined);
    onConnection(socket);
  });
  server.listen(0, "127.0.0.1");
  await once(server, "listening");
  onTestFinished(async () => {
    server.close();
    for (const socket of sockets) socket.destroy();
  });
  const address = server.address();
  return typeof address === "object" && address !== null ? address.port : 0;
}

describe.skipIf(WITHOUT_MOSQUITTO !== undefined)("a broker that", () => {
  it("is missing does not prevent the start of a node, and is used as soon as it runs", async () => {
    const mosquitto = await broker();
    await mosquitto.kill();
    const at = { url: `mqtt://127.0.0.1:${mosquitto.port}` };
    const alpha = nodeAt(at, "alpha", {}, 50);
    await started(alpha);
    await expect(alpha.transport.send(bytes("early"))).rejects.toMatchObject({
      code: "TRANSPORT_SEND_FAILED",
      retryable: true,
    });
    await until("the reason", () => reasonsIn(alpha).length > 0);
    expect(String(reasonsIn(alpha)[0])).toContain("ECONNREFUSED");
    await mosquitto.start();
    const beta = await started(nodeAt(at, "beta"));
    await delivered(alpha, beta, "late");
    expect(beta.receiver.frames).not.toContain("alpha: early");
  });

  it("is restarted is used again, and frames from meanwhile are not delivered later", async () => {
    const mosquitto = await broker();
    const { alpha, beta } = await pair(mosquitto.port);
    await delivered(alpha, beta, "before");
    await mosquitto.kill();
    await until("alpha to notice", () => alpha.receiver.failures.length > 0);
    for (let round = 0; round < 20; round += 1) {
      const kind = round % 2 === 0 ? "pulse" : "word";
      await expect(alpha.transport.send(bytes("meanwhile"), kind)).rejects.toMatchObject({ retryable: true });
    }
    await mosquitto.start();
    await delivered(alpha, beta, "after");
    await delivered(alpha, beta, "and then");
    expect(beta.receiver.frames.join()).not.toContain("meanwhile");
    // The reason is logged once, not for each attempt.
    expect(reasonsIn(alpha).length).toBeLessThanOrEqual(2);
    expect(alpha.log.of("medium.ready")).toHaveLength(2);
  });

  it("is suspended gets a limited number of frames, is disconnected, and is used again when it continues", async () => {
    const mosquitto = await broker();
    const { alpha, beta } = await pair(mosquitto.port, { keepaliveSeconds: 1 });
    await delivered(alpha, beta, "before");
    mosquitto.freeze();
    const outcomes = await Promise.all(
      Array.from({ length: MAX_UNACKNOWLEDGED + 40 }, () =>
        alpha.transport.send(bytes("stalled")).then(
          () => "sent",
          (error: unknown) => String(error),
        ),
      ),
    );
    expect(outcomes.filter((outcome) => outcome.includes("has not acknowledged"))).toHaveLength(40);
    expect(outcomes.filter((outcome) => outcome === "sent")).toHaveLength(0);
    await until("the reason", () => reasonsIn(alpha).length > 0);
    expect(reasonsIn(alpha)[0]).toBe("the broker stopped answering");
    mosquitto.thaw();
    await delivered(alpha, beta, "after");
  });

  it("does not read gets a limited number of pulses", async () => {
    const mosquitto = await broker();
    const { alpha } = await pair(mosquitto.port);
    mosquitto.freeze();
    const frame = new Uint8Array(60_000);
    const refused: unknown[] = [];
    for (let count = 0; count < 400; count += 1) {
      void alpha.transport.send(frame, "pulse").catch((error: unknown) => refused.push(String(error)));
      if (count % 50 === 0) await new Promise((resolve) => setTimeout(resolve, 5));
    }
    await until("some to be refused", () => refused.length > 0);
    expect(String(refused[0])).toContain("does not read");
    mosquitto.thaw();
  });

  it("accepts few frames at once gets all frames one after the other", async () => {
    const mosquitto = await broker({
      lines: ["allow_anonymous true", "max_inflight_messages 3", "max_queued_messages 100"],
    });
    const { alpha, beta } = await pair(mosquitto.port);
    const words = Array.from({ length: 40 }, (_, index) => `word ${index}`);
    await Promise.all(words.map((word) => alpha.transport.send(bytes(word))));
    await until("the last word", () => beta.receiver.frames.length >= 40);
    expect(beta.receiver.frames).toEqual(words.map((word) => `alpha: ${word}`));
    expect(reasonsIn(alpha)).toEqual([]);
  });

  it("accepts only small packets gets no larger one, so that the connection stays open", async () => {
    const mosquitto = await broker({ lines: ["allow_anonymous true", "max_packet_size 500"] });
    const { alpha, beta } = await pair(mosquitto.port);
    await expect(alpha.transport.send(new Uint8Array(600))).rejects.toThrow(
      /packets of up to 500 bytes, and this one has 6\d\d/,
    );
    await delivered(alpha, beta, "small");
    expect(reasonsIn(alpha)).toEqual([]);
  });

  it("drops a node's frames but answers its pings does not grant as a quorum", async () => {
    const rights = join(mkdtempSync(join(tmpdir(), "systole-acl-")), "acl");
    onTestFinished(async () => rmSync(dirname(rights), { recursive: true }));
    writeFileSync(rights, "topic read #\ntopic write systole/linux-ha/beta\n");
    for (const version of [5, "3.1.1"] as const) {
      // Each version has its own broker, because clients with the same name would disconnect each other.
      const mosquitto = await broker({ lines: ["allow_anonymous true", `acl_file ${rights}`] });
      const nodes = ["alpha", "beta"].map((name) =>
        nodeAt({ url: `mqtt://127.0.0.1:${mosquitto.port}`, version }, name),
      );
      const quorums = nodes.map(({ transport }) => new BrokerQuorum(transport, 1000));
      for (const node of nodes) await (await started(node)).transport.send(bytes("a sign of life"), "pulse");
      const question = { self: "alpha", nodes: ["alpha", "beta"], alive: ["alpha"] };
      const answers = quorums.map((quorum) => quorum.ask(question, never));
      expect(await Promise.all(answers)).toMatchObject([{ kind: "unreachable" }, { kind: "granted" }]);
      expect(await quorums[1]?.check(never)).toBeUndefined();
    }
  });

  it("allows only QoS 0 carries frames", async () => {
    const mosquitto = await broker({ lines: ["allow_anonymous true", "max_qos 0"] });
    const { alpha, beta } = await pair(mosquitto.port);
    await delivered(alpha, beta, "word");
    expect(reasonsIn(alpha)).toEqual([]);
  });

  it("asks for a longer keepalive, and falls silent, is given up as early as any other", async () => {
    // CONNACK with Server Keep Alive 600, and then SUBACK for the id of the request.
    const port = await fakeBroker((socket) =>
      socket.on("data", ([kind, , high = 0, low = 0]: Buffer) => {
        if (kind === 0x10) socket.write(Uint8Array.of(0x20, 6, 0, 0, 3, 0x13, 0x02, 0x58));
        if (kind === 0x82) socket.write(Uint8Array.of(0x90, 4, high, low, 0, 1));
      }),
    );
    const alpha = await started(nodeAt({ url: `mqtt://127.0.0.1:${port}`, keepaliveSeconds: 1 }, "alpha"));
    await expect.poll(() => JSON.stringify(alpha.log.entries)).toContain("stopped answering");
  });

  it("accepts the connection and never answers is reported", async () => {
    const port = await fakeBroker(() => undefined);
    const alpha = await started(nodeAt({ url: `mqtt://127.0.0.1:${port}` }, "alpha", {}, 50, 200));
    await until("the reason", () => reasonsIn(alpha).length > 0);
    expect(reasonsIn(alpha)[0]).toMatch(/did not answer within 0\.2 s/);
  });

  it("announces a packet of 256 MB is disconnected before it has sent it", async () => {
    const cut: number[] = [];
    const port = await fakeBroker((socket) => {
      const chunk = Buffer.alloc(65_536);
      // A CONNACK of MQTT 3.1.1, and the header of a PUBLISH with 268 435 455 bytes.
      socket.write(Buffer.from([0x20, 2, 0, 0, 0x30, 0xff, 0xff, 0xff, 0x7f]));
      let written = 0;
      const flood = (): void => {
        while (!socket.destroyed && written < MAX_PACKET_BYTES * 200 && socket.write(chunk))
          written += chunk.length;
      };
      socket.on("drain", flood);
      socket.on("close", () => cut.push(written));
      flood();
    });
    const alpha = await started(
      nodeAt({ url: `mqtt://127.0.0.1:${port}`, version: "3.1.1" }, "alpha", {}, 50),
    );
    await until("the reason", () => reasonsIn(alpha).length > 0);
    expect(reasonsIn(alpha)[0]).toMatch(/announced a packet of \d+ bytes/);
    await until("the end of the connection", () => cut.length > 0);
    expect(cut[0]).toBeLessThan(MAX_PACKET_BYTES * 200);
  });

  it("sends invalid packets is disconnected", async () => {
    const port = await fakeBroker((socket) => socket.write(Buffer.alloc(4096, 0x03)));
    const alpha = await started(nodeAt({ url: `mqtt://127.0.0.1:${port}` }, "alpha", {}, 50));
    await until("the reason", () => reasonsIn(alpha).length > 0);
    await expect(alpha.transport.send(bytes("x"))).rejects.toMatchObject({ code: "TRANSPORT_SEND_FAILED" });
  });
});

it("a closed port is logged once, and tried again with growing pauses", async () => {
  const alpha = await started(nodeAt({ url: `mqtt://127.0.0.1:${await freePort()}` }, "alpha", {}, 300));
  await until("the reason", () => reasonsIn(alpha).length > 0);
  expect(reasonsIn(alpha)).toHaveLength(1);
  expect(alpha.receiver.failures).toHaveLength(1);
});
