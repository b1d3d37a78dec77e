/** Fuzz targets: parsers of netlink messages, of ICMP replies, of the guard's messages and of IP addresses. @packageDocumentation */
import assert from "node:assert/strict";
import { decodeEchoReply, withoutIpv4Header } from "../packet-formats.js";
import {
  GuardDuty,
  LineBuffer,
  orderLine,
  parseOrder,
  parseReport,
  reportLine,
} from "../guard/guard-protocol.js";
import { formatIp, parseIp } from "../ip-address.js";
import {
  decodeAcknowledgement,
  decodeAddress,
  decodeLink,
  decodeMessages,
  decodeRoute,
  encodeAttribute,
  encodeMessage,
} from "../netlink-messages.js";

const GUARDED = { address: "10.0.0.1", prefixLength: 24, interface: "eth0" };
const hex = (text: string): Buffer => Buffer.from(text.replaceAll(" ", ""), "hex");
const ADDRESS = hex("02 18 00 00 03000000 08000200 0a0ab4dc 08000100 0a0ab4dc 14000600 3c0000003c0000000000000000000000"); // prettier-ignore
const LINK = hex(
  "00 00 0100 02000000 43100100 00000000 09000300 65746830 00 000000 0a000100 02fc00000001 0000",
);
const ROUTE = hex("02 18 00 00 fe 02 fd 01 00000000 08000400 02000000 08000700 0a000001");
const datagram = (type: number, body: Buffer): Buffer =>
  encodeMessage({ type, flags: 0x200, sequence: 1, body });
const REFUSED = Buffer.concat([hex("efffffff 14000000 1400 0506 07000000 00000000"), encodeAttribute(1, Buffer.from("no\0"))]); // prettier-ignore

export const doors = [
  {
    name: "netlink",
    promise: "the decoded contents or nothing, whatever lengths a message contains",
    words: [],
    seeds: [
      datagram(20, ADDRESS),
      datagram(16, LINK),
      datagram(24, ROUTE),
      datagram(2, REFUSED),
      datagram(3, Buffer.alloc(4)),
    ],
    feed(bytes: Uint8Array): string {
      const messages = decodeMessages(Buffer.from(bytes));
      const said = messages.map((message) => {
        const { errno, text } = decodeAcknowledgement(message);
        assert.ok(errno >= 0 && (text?.length ?? 0) <= bytes.length);
        const held = decodeAddress(message, (index) => `if${index}`);
        if (held !== undefined) assert.ok(parseIp(held.address) !== undefined);
        return [held, decodeLink(message), decodeRoute(message)]
          .map((one) => (one === undefined ? "-" : "+"))
          .join("");
      });
      return [...new Set(said)].toSorted().join();
    },
  },
  {
    name: "icmp",
    promise: "an echo reply whose data is part of the packet, or nothing",
    words: [],
    seeds: [
      hex("45000020 00000000 40010000 0a000001 0a000002 0000 0000 0001 0002 6162"),
      hex("8100 0000 0001 0002 6162"),
    ],
    feed(bytes: Uint8Array): string {
      const packet = Buffer.from(bytes);
      const four = withoutIpv4Header(packet);
      const replies = [four && decodeEchoReply(4, four), decodeEchoReply(6, packet)];
      for (const reply of replies) assert.ok((reply?.data.length ?? 0) <= bytes.length);
      return replies.map((reply) => (reply === undefined ? "-" : "+")).join("");
    },
  },
  {
    name: "guard-lines",
    promise: "an order, a report or nothing; daemon and guard ignore invalid lines",
    words: ['"kind":"hold"', '"kind":"beat"', '"atMs":5', "null", "[]", "1e400", "\n"],
    seeds: [
      orderLine({ kind: "hold", address: GUARDED }) + orderLine({ kind: "beat", atMs: 5 }),
      orderLine({ kind: "let-go", address: GUARDED }),
      reportLine({ kind: "ready", priority: "x" }) + reportLine({ kind: "removed", addresses: ["10.0.0.1"], silentMs: 5, failures: [] }), // prettier-ignore
    ],
    feed(bytes: Uint8Array): string {
      const duty = new GuardDuty(1000);
      const lines = new LineBuffer();
      const kinds = new Set<string>();
      for (let at = 0; at < bytes.length; at += 100) {
        for (const line of lines.take(Buffer.from(bytes.subarray(at, at + 100)).toString("latin1"))) {
          const order = parseOrder(line);
          if (order !== undefined) duty.hear(order, 1);
          const report = parseReport(line);
          if (report?.kind === "removed") assert.equal(typeof report.addresses.join(" "), "string");
          kinds.add(`${order?.kind} ${report?.kind}`);
        }
      }
      const judgement = duty.judge(2000);
      assert.ok(judgement.kind === "rest" || Number.isFinite(judgement.silentMs));
      assert.ok(duty.held.length <= bytes.length);
      return [...kinds].toSorted().join();
    },
  },
  {
    name: "ip-text",
    promise: "the bytes of an address, whose canonical text gives the same bytes, or nothing",
    words: ["::", ":", ".", "%eth0", "/24", "ffff", "::ffff:"],
    seeds: ["10.0.0.1", "2001:db8::1", "::ffff:10.0.0.1", "::"],
    feed(bytes: Uint8Array): string {
      const parsed = parseIp(Buffer.from(bytes).toString("latin1"));
      if (parsed === undefined) return "nothing";
      const text = formatIp(parsed.bytes);
      assert.deepEqual(parseIp(text), parsed);
      return String(parsed.family);
    },
  },
];
