// The subjects for the contract tests of transports and quorums: two nodes that are connected to a mosquitto of their own.
import {
  defineSubjects,
  type QuorumSubject,
  type SubjectSource,
  type TransportSubject,
} from "@systole/sdk/testkit";
import { BrokerQuorum } from "./mqtt-transport.js";
import { Mosquitto, never, nodeAt, WITHOUT_MOSQUITTO } from "./testing/mosquitto.js";

/** Returns two nodes at a new broker. `lines` are added to its configuration, and `urlAt` returns its URL for a port. */
export function brokerSubject(
  version: 5 | "3.1.1",
  lines: readonly string[] = ["allow_anonymous true"],
  urlAt: (port: number) => string = (port) => `mqtt://127.0.0.1:${port}`,
): TransportSubject {
  let broker: Mosquitto;
  let isKilled = false;
  return {
    offers: ["two-ends"],
    // After an outage, the transport may pause for 10 s before it connects again.
    arrivesWithinMs: 15_000,
    async open() {
      broker = await Mosquitto.start({ lines });
      const at = { url: urlAt(broker.port), version };
      return {
        sender: nodeAt(at, "alpha").transport,
        receiver: nodeAt(at, "beta").transport,
        close: () => broker.close(),
      };
    },
    async break() {
      isKilled = true;
      await broker.kill();
    },
    stall: async () => broker.freeze(),
    async mend() {
      if (isKilled) await broker.start();
      else broker.thaw();
      isKilled = false;
    },
  };
}

/** Functions that close the node and the broker of a subject. */
const opened = new WeakMap<QuorumSubject, () => Promise<void>>();

/** The broker as a quorum. */
const quorumSubject: SubjectSource<QuorumSubject> = {
  async open() {
    const broker = await Mosquitto.start();
    const { transport } = nodeAt({ url: `mqtt://127.0.0.1:${broker.port}` }, "alpha");
    const quorum = new BrokerQuorum(transport, 200);
    await transport.start(never);
    await transport.send(Buffer.from("a sign of life"));
    const subject: QuorumSubject = {
      quorum,
      question: { self: "alpha", nodes: ["alpha", "beta"], alive: ["alpha"] },
      break: () => broker.kill(),
      stall: async () => broker.freeze(),
    };
    opened.set(subject, async () => {
      await transport.stop();
      await broker.close();
    });
    return subject;
  },
  close: (subject) => opened.get(subject)?.(),
  unavailable: () => WITHOUT_MOSQUITTO,
};

export default defineSubjects({
  config: { brokers: [{ name: "test", url: "mqtt://127.0.0.1" }] },
  subjects: {
    transport: { "mqtt:test": { open: () => brokerSubject(5), unavailable: () => WITHOUT_MOSQUITTO } },
    quorum: { "mqtt:test": quorumSubject },
  },
});
