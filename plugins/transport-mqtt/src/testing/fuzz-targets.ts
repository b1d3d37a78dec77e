/** Fuzz targets: the readers of packets and messages from an MQTT broker. @packageDocumentation */
import assert from "node:assert/strict";
import { classifyMessage, PacketGauge } from "../mqtt-connection.js";
import { MAX_PACKET_BYTES } from "../mqtt-limits.js";
import { topicsOf } from "@systole/sdk/internal/broker-names";

const TOPICS = topicsOf("systole", "linux-ha", "master");

export const doors = [
  {
    name: "mqtt-packets",
    promise:
      "gives the same result for any division into pieces, and refuses a packet that is too large before it arrives",
    words: ["\x30\xff\xff\xff\x7f", "\x30\xff\xff\xff\xff", "\x20\x02\0\0", "\x30\x80\x80\x04"],
    seeds: [
      Buffer.from([0x20, 2, 0, 0, 0x30, 5, 0, 1, 0x61, 1, 2]),
      Buffer.from([0x30, 0xff, 0xff, 0xff, 0x7f]),
    ],
    feed(bytes: Uint8Array): string {
      const result = (size: number): boolean => {
        const gauge = new PacketGauge(MAX_PACKET_BYTES);
        for (let at = 0; at < bytes.length; at += size)
          if (gauge.feed(bytes.subarray(at, at + size)) !== undefined) return true;
        return false;
      };
      const tooLarge = result(bytes.length + 1);
      assert.equal(result(3), tooLarge);
      return tooLarge ? "cut off" : "goes on";
    },
  },
  {
    name: "mqtt-message",
    promise:
      "accepts only messages of this cluster's nodes, and refuses others and stored messages with a reason",
    words: ["systole/linux-ha/", "systole/linux-ha/+", "systole/linux-ha/a/b", "#", "retained\n", "\n"],
    seeds: [
      "systole/linux-ha/cluster1\nframe",
      "retained\nsystole/linux-ha/cluster1\nframe",
      "systole/linux-ha/cluster1\n",
    ],
    feed(bytes: Uint8Array): string {
      const text = Buffer.from(bytes).toString("utf8");
      const retained = text.startsWith("retained\n");
      const [topic = "", ...rest] = (retained ? text.slice(9) : text).split("\n");
      const result = classifyMessage({ topic, payload: Buffer.from(rest.join("\n")), retained }, TOPICS);
      if (result.kind === "refused") return result.reason;
      assert.ok(!retained && /^[^+#/]+$/.test(result.node));
      return result.kind;
    },
  },
];
