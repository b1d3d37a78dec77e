// Any text crosses the network unchanged, and Latin-1 has the bytes that heartbeat sends.
import * as fc from "fast-check";
import { expect, it } from "vitest";
import { type Message, textMessage } from "../ports/index.js";
import { byteJson, type ByteWriter, decodeText, encodeText, isWide } from "./byte-strings.js";
import { decodeMessage, encodeNetstring, encodeString } from "./index.js";

const RUNS = { seed: 1, numRuns: 500 };
const PARTS = [
  "web",
  "größe",
  "płatności",
  "–",
  "支付",
  "🚀",
  "\ud800",
  "\udc00",
  '"',
  "\\",
  "json:",
  "\xc5\x82",
];
const plain = fc.array(fc.constantFrom(...PARTS), { maxLength: 5 }).map((parts) => parts.join(""));
/** Also texts that look like the encoding of another one. */
const anyText = fc.oneof(
  plain,
  plain.map(encodeText),
  plain.map((text) => encodeText(encodeText(text))),
  plain.map((text) => `json:${byteJson(text)}`),
);
const latin1 = (text: string): Buffer => Buffer.from(text, "latin1");

it.each([encodeNetstring, encodeString])("keeps any text in each kind of field: %o", async (encode) => {
  const property = fc.property(anyText, (text) => {
    const inner = textMessage({ lines: `${text}\n${text}` });
    const message: Message = {
      fields: [
        ...textMessage({ text }).fields,
        { name: "list", type: "list", value: [text, text] },
        { name: "struct", type: "struct", value: inner },
      ],
    };
    expect(decodeMessage(encode(message))).toMatchObject({ message });
  });
  await fc.assert(property, RUNS);
});

it("writes received bytes as they were, so that their signature holds", async () => {
  const property = fc.property(
    anyText.filter((text) => !isWide(text)),
    (bytes) => void expect(encodeText(decodeText(latin1(bytes), 0, bytes.length))).toBe(bytes),
  );
  await fc.assert(property, RUNS);
});

it("writes Latin-1, and UTF-8 that a plugin has encoded itself, as one byte for each character", () => {
  const written = encodeString(textMessage({ a: "größe", b: "\xc5\x82", c: 'json:"a"' }));
  expect(Buffer.from(written)).toEqual(latin1('>>>\na=größe\nb=\xc5\x82\nc=json:"a"\n<<<\n'));
  expect(byteJson(["größe", "ł"])).toBe('["größe","\\u0142"]');
});

it("does not compile a write of text that was not encoded", () => {
  const takesText: string extends Parameters<ByteWriter["write"]>[0] ? true : false = false;
  expect(takesText).toBe(false);
});
