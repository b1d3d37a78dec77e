// Frames that are too large for one packet of their medium.
import { createHmac, randomBytes } from "node:crypto";
import { expect, it } from "vitest";
import { type Authenticator, type Message, textMessage } from "../ports/index.js";
import { type Carrier, Framing } from "./framing.js";

const sign = (bytes: Uint8Array) => `1 ${createHmac("sha1", "key").update(bytes).digest("hex")}`;
const authenticator: Authenticator = {
  supports: { keyed: true },
  sign,
  verify: (bytes, signature) =>
    signature === sign(bytes) ? { ok: true, key: 1 } : { ok: false, reason: "mismatch" },
};
const framing = () =>
  new Framing({ self: "alpha", authenticator, innerSignature: false, compression: undefined });
const udp = (medium = "eth0"): Carrier => ({
  medium,
  supports: { maxFrameBytes: 65_507, packetBytes: 1200 },
});
const messageOf = (bytes: number): Message => ({
  fields: [
    ...textMessage({ t: "x" }).fields,
    { name: "body", type: "binary", value: new Uint8Array(randomBytes(bytes)) },
  ],
});
const packets = (message: Message, carrier = udp(), whole = false) =>
  framing()
    .frames(message, [carrier], whole)
    .frames.map(({ bytes }) => bytes);

it.each([
  [udp(), 1200],
  [{ medium: "radio", supports: { maxFrameBytes: 1024 } }, 1024],
])("sends no packet that is larger than %j allows, and joins them in any order", (carrier, most) => {
  for (const bytes of [900, 1100, 1150, 2400, 60_000]) {
    const [message, receiver] = [messageOf(bytes), framing()];
    const sent = packets(message, carrier);
    expect(Math.max(...sent.map(({ length }) => length))).toBeLessThanOrEqual(most);
    const arrivals = sent.toReversed();
    expect(arrivals.flatMap((packet) => receiver.open(packet, carrier))).toEqual([
      { ok: true, link: carrier.medium, message },
    ]);
  }
});

it("sends one frame to older nodes, and to media without packets", () => {
  expect(packets(messageOf(5000), udp(), true)).toHaveLength(1);
  expect(packets(messageOf(20_000), { medium: "http", supports: { maxFrameBytes: 32_768 } })).toHaveLength(1);
});

it("refuses a message that is too large for fragments", () => {
  expect(framing().fits(messageOf(60_000), [udp()])).toBe(true);
  expect(framing().fits(messageOf(70_000), [udp()])).toBe(false);
});

it("does not join the fragments of two media", () => {
  const receiver = framing();
  const sent = packets(messageOf(2000));
  expect(sent.flatMap((packet, index) => receiver.open(packet, udp(`eth${index}`)))).toEqual([]);
});

it("refuses a packet with a changed fragment, and a fragment without content", () => {
  const receiver = framing();
  const sent = packets(messageOf(2000));
  sent[0]?.fill(0, 500, 510);
  expect(sent.flatMap((packet) => receiver.open(packet, udp()))).toEqual([{ ok: false, reason: "mismatch" }]);
  expect(receiver.open(Buffer.from("FRG1"), udp())).toEqual([{ ok: false, reason: "malformed-fragment" }]);
});

it("gives up the oldest incomplete frames in a flood, and still joins new ones", () => {
  const receiver = framing();
  const [first = new Uint8Array(), second = new Uint8Array()] = packets(messageOf(2000));
  receiver.open(first, udp());
  for (let count = 0; count < 3000; count += 1)
    receiver.open(Buffer.concat([Buffer.from("FRG1"), randomBytes(4), Buffer.of(0, 2, 1)]), udp());
  expect(receiver.open(second, udp())).toEqual([]);
  expect(receiver.open(first, udp())).toMatchObject([{ ok: true }]);
});
