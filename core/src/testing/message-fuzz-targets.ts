// Fuzz targets for messages: frames, unsigned messages, compressed content, frames on serial lines, and reports of Systole nodes.
import assert from "node:assert/strict";
import { deflateSync } from "node:zlib";
import { decodeReport, encodeReport } from "../engine/ownership/claim-report.js";
import { difference, patched } from "../engine/transfer/difference.js";
import {
  armour,
  armouredBytes,
  decodeFrame,
  decodeMessage,
  encodeNetstring,
  encodeString,
  expandFields,
  FragmentJoiner,
  fragmentsOf,
  hasStringForm,
  MAX_UNCOMPRESSED_BYTES,
  openFrame,
  sealFrame,
  sealStringFrame,
  unwrapPayload,
  withoutArmour,
} from "../message/index.js";
import { SystoleError, textMessage, type Authenticator, type Field, type Message } from "../ports/index.js";

const refusing: Authenticator = {
  supports: { keyed: true },
  sign: () => "1 0",
  verify: () => ({ ok: false, reason: "mismatch" }),
};
const believing: Authenticator = { ...refusing, verify: () => ({ ok: true, key: 1 }) };

const STATUS = textMessage({ t: "status", st: "active", src: "master", seq: "1f", hg: "5f00", ts: "5f00" });
const ALL_TYPES: Message = {
  fields: [
    { name: "t", type: "string", value: "x" },
    { name: "b", type: "binary", value: Uint8Array.of(0, 1, 255) },
    { name: "l", type: "list", value: ["one", "", "three"] },
    { name: "s", type: "struct", value: STATUS },
    { name: "u", type: "uncompressed", value: STATUS },
  ],
};
const COMPRESSED: Message = {
  fields: [
    { name: "_compressed_payload", type: "binary", value: deflateSync(encodeString(STATUS)) },
    { name: "_compression_algorithm", type: "string", value: "zlib" },
  ],
};
const COMPRESSED_FIELD: Message = {
  fields: [
    { name: "c", type: "compressed", value: deflateSync(encodeNetstring(STATUS)) },
    { name: "_compression_algorithm", type: "string", value: "zlib" },
  ],
};

const FRAGMENT_BYTES = 40;
const BASE = '["web",3,"alpha","started"],["mail",3,"alpha","started"]';

const WORDS = ["###\n", "%%%\n", ">>>\n", "<<<\n", "auth=", "(0)", "(1)", "(2)", "(3)", "(4)", "(5)", "\x14", "\x15", "AA==", "1 0", "3:1 0,", "5:(0)a=,", "bz2", "zlib", "BZh9"]; // prettier-ignore

/** Reasons must be fixed words, so that they can be counted. */
function reasonOf(result: { readonly reason: string }): string {
  assert.match(result.reason, /^[a-z0-9-]{3,40}$/);
  return result.reason;
}

function bytesIn(fields: readonly Field[]): number {
  let bytes = 0;
  for (const field of fields) {
    if (field.type === "struct" || field.type === "uncompressed") bytes += bytesIn(field.value.fields);
    else if (field.type === "list") for (const item of field.value) bytes += item.length;
    else bytes += field.value.length;
  }
  return bytes;
}

/** A decoded message can be encoded and decoded again, or is refused with an error code. */
function comesBack(message: Message): string {
  try {
    const again = decodeMessage(encodeNetstring(message));
    assert.ok(again.ok);
    assert.deepEqual(again.message, message);
    return "same";
  } catch (error) {
    if (error instanceof SystoleError) return error.code;
    throw error;
  }
}

/** Decompresses messages and fields, which must respect the limits. */
function expanded(message: Message): string {
  const unwrapped = unwrapPayload(message);
  const opened = unwrapped.ok ? expandFields(unwrapped.message) : unwrapped;
  if (!opened.ok) return reasonOf(opened);
  assert.ok(bytesIn(opened.message.fields) <= MAX_UNCOMPRESSED_BYTES + bytesIn(message.fields));
  return opened.message === message ? "plain" : "expanded";
}

export const messageTargets = [
  {
    name: "frame",
    promise:
      "a typed answer; a frame that the authenticator refuses is not interpreted, and an accepted message can be sent again",
    words: WORDS,
    seeds: [
      sealFrame(STATUS, believing, { innerSignature: true }),
      sealStringFrame(STATUS, believing),
      sealFrame(ALL_TYPES, believing, { innerSignature: false }),
      sealFrame(COMPRESSED, believing, { innerSignature: false }),
      sealFrame(COMPRESSED_FIELD, believing, { innerSignature: false }),
    ],
    feed(bytes: Uint8Array): string {
      const refused = openFrame(bytes, refusing);
      assert.equal(refused.ok, false);
      const opened = openFrame(bytes, believing);
      const looked = decodeFrame(bytes);
      assert.equal(opened.ok, looked.ok);
      if (!opened.ok) return reasonOf(opened);
      return `${opened.form} ${comesBack(opened.message)} ${expanded(opened.message)}`;
    },
  },
  {
    name: "message",
    promise: "a typed answer; a message that was read can be written again in the same form",
    words: WORDS,
    seeds: [
      encodeNetstring(STATUS),
      encodeString(STATUS),
      encodeNetstring(ALL_TYPES),
      encodeNetstring(COMPRESSED),
    ],
    feed(bytes: Uint8Array): string {
      const decoded = decodeMessage(bytes);
      if (!decoded.ok) return reasonOf(decoded);
      const { form, message } = decoded;
      const string = hasStringForm(message) ? "string" : "no-string";
      return `${form} ${string} ${comesBack(message)} ${expanded(message)}`;
    },
  },
  {
    name: "compressed-payload",
    promise: "at most 2 MiB and never an exception, whatever size a stream of zlib or bz2 declares",
    words: ["BZh9", "1AY&SY", "x\x9c", "\x17rE8P\x90"],
    seeds: [
      Buffer.concat([Buffer.from("zlib\n"), deflateSync(encodeString(STATUS))]),
      Buffer.concat([Buffer.from("zlib\n"), deflateSync(Buffer.alloc(100_000, 0x3e))]),
      // A message with one field, compressed with bzip2.
      Buffer.from("627a320a425a68393141592653591c261ead000004c88000100007044020002128c9ea0c019da56907c5dc914e1424070987ab40", "hex"), // prettier-ignore
    ],
    feed(bytes: Uint8Array): string {
      const split = bytes.indexOf(0x0a);
      const algorithm = Buffer.from(bytes.subarray(0, Math.max(0, split))).toString("latin1");
      const value = bytes.slice(split + 1);
      return expanded({
        fields: [
          { name: "_compressed_payload", type: "binary", value },
          { name: "_compression_algorithm", type: "string", value: algorithm },
        ],
      });
    },
  },
  {
    name: "line-armour",
    promise: "the bytes of a frame in the only valid encoding, or nothing",
    words: [">>>\nsealed=", "\n<<<\n", "="],
    seeds: [armour(Uint8Array.of(0x97, 0x53, 1, 2, 3)), armour(new Uint8Array(0))],
    feed(bytes: Uint8Array): string {
      const sealed = withoutArmour(bytes);
      if (sealed === undefined) return "no armour";
      assert.equal(armouredBytes(sealed.length), bytes.length);
      assert.deepEqual(Buffer.from(armour(sealed)), Buffer.from(bytes));
      return "armour";
    },
  },
  {
    name: "fragments",
    promise: "frames that are no longer than their fragments, or nothing",
    words: ["FRG1", "\0\x01", "\x01\x02", "\xff\xff"],
    seeds: [Buffer.concat(fragmentsOf(encodeNetstring(STATUS), FRAGMENT_BYTES))],
    feed(bytes: Uint8Array): string {
      const joiner = new FragmentJoiner();
      let outcome = "incomplete";
      for (let at = 0; at < bytes.length; at += FRAGMENT_BYTES) {
        const frame = joiner.add(bytes.subarray(at, at + FRAGMENT_BYTES), "eth0");
        if (frame instanceof Uint8Array) assert.ok(frame.length < bytes.length);
        if (frame !== undefined) outcome = typeof frame === "string" ? frame : "joined";
      }
      return outcome;
    },
  },
  {
    name: "difference",
    promise: "a text of bounded length, or nothing; its own difference gives it back",
    words: ["=", "*", ",", "0+1", "3+z", "+"],
    seeds: [difference(BASE, BASE.replace("alpha", "bravo")), difference("", `${BASE},${BASE}`)],
    feed(bytes: Uint8Array): string {
      const text = patched(BASE, Buffer.from(bytes).toString("latin1"));
      if (text === undefined) return "none";
      assert.equal(patched(BASE, difference(BASE, text)), text);
      return "text";
    },
  },
  {
    name: "node-report",
    promise: "a report, or nothing; writing and reading it again changes nothing",
    words: ['"v":1', '"groups":[', '["g",1,"n","started",0,"why","",[]]', "null", "1e400", '"__proto__"'],
    seeds: [
      '{"v":1,"ready":true,"pings":1,"groups":[["g1",3,"master","started",0,"its home","",[]]]}',
      '{"v":1,"ready":false,"pings":0,"alone":true,"unheard":["cluster1"],"groups":[["g",7,"","failed",15,"","no disk",[1,2]]]}',
    ],
    feed(bytes: Uint8Array): string {
      const text = Buffer.from(bytes).toString("latin1");
      const report = decodeReport(textMessage({ systole: text }));
      if (report === undefined) return "none";
      const written = encodeReport(report);
      const again = decodeReport(textMessage({ systole: written }));
      assert.ok(again !== undefined && again.groups.size === report.groups.size);
      assert.equal(encodeReport(again), written);
      return `${report.groups.size > 0 ? "groups" : "empty"} ${report.alone === true ? "alone" : ""}`;
    },
  },
];
