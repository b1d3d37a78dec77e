// Media with a sealer: the form of encrypted packets, whose messages are accepted, and the effect of each mode.
import { describe, expect, it } from "vitest";
import {
  SEALED_MAGIC,
  textField,
  textMessage,
  type KeyReport,
  type Message,
  type Opening,
  type Sealer,
  type SealMode,
} from "../ports/index.js";
import { mediaOver, RecordingTransport, UNKEYED } from "./testkit/recorded-media.js";

const MARK = Uint8Array.from(SEALED_MAGIC);

/** A simplified sealer: the frame consists of a mark, the number of the key, and the message. */
class PlainSealer implements Sealer {
  mode: SealMode = "permissive";
  readonly overheadBytes = 100;
  readonly signed: string[] = [];
  outlet: Parameters<Sealer["attach"]>[0] | undefined;
  attach(outlet: Parameters<Sealer["attach"]>[0]): void {
    this.outlet = outlet;
  }
  seal(message: Uint8Array, to: "peers" | "self"): Uint8Array {
    return Uint8Array.of(...MARK, to === "self" ? 0 : 1, ...message);
  }
  open(frame: Uint8Array, link: string): Opening {
    if (frame[MARK.length] === 9) return { ok: false, reason: "replayed" };
    const node = frame[MARK.length] === 0 ? "master" : "cluster1";
    return { ok: true, messages: [{ node, link, bytes: frame.subarray(MARK.length + 1) }] };
  }
  heardSigned(node: string): void {
    this.signed.push(node);
  }
  keys(): KeyReport {
    throw new Error("not part of this test");
  }
  async change(): Promise<{ ok: boolean; reason: string }> {
    return { ok: false, reason: "no" };
  }
}

function room(mode: SealMode = "permissive", signs = true) {
  const sealer = new PlainSealer();
  sealer.mode = mode;
  const ethernet = new RecordingTransport("eth0", { maxFrameBytes: 2000 });
  const serial = new RecordingTransport("/dev/ttyS0", { maxFrameBytes: 2000, form: "string" });
  const ping = new RecordingTransport("gateway", { maxFrameBytes: 2000, probe: "gateway" });
  const received: string[] = [];
  const media = mediaOver([ethernet, serial, ping], {
    authenticator: signs ? UNKEYED : undefined,
    sealer,
    received: (link, message) => received.push(`${link} ${textField(message, "src") ?? ""}`),
  });
  return { media, sealer, ethernet, serial, ping, received };
}

const said = (src: string): Message => textMessage({ t: "status", src });
const bytes = (text: string): Uint8Array => new TextEncoder().encode(text);
const textOf = (frame: Uint8Array | undefined): string => new TextDecoder().decode(frame);
const netstring = (src: string) => `###\n11:(0)t=status,${src.length + 7}:(0)src=${src},%%%\n`;
const sealedBy = (kind: 0 | 1 | 9, text: string): Uint8Array => Uint8Array.of(...MARK, kind, ...bytes(text));

describe("media with a sealer", () => {
  it("cut a long greeting into fragments, unless it answers a frame that an older node has sent whole", () => {
    const { sealer, ethernet } = room();
    const greet = () => {
      sealer.outlet?.send(sealedBy(1, "x".repeat(3000)));
      return ethernet.frames.splice(0).length;
    };
    expect(greet()).toBe(2);
    ethernet.receiver?.frame(sealedBy(9, "x".repeat(3000)), "cluster1");
    expect([greet(), greet()]).toEqual([1, 2]);
  });

  it("send encrypted packets unchanged, as lines on a serial line, and sealed for this node itself on a ping medium", () => {
    const { media, ethernet, serial, ping } = room();
    media.send(said("master"), undefined);
    media.send(said("gateway"), ["gateway"]);
    expect(textOf(ethernet.frames[0])).toBe(`SEA1\u0001${netstring("master")}`);
    expect(textOf(serial.frames[0])).toMatch(/^>>>\nsealed=[A-Za-z0-9+/]+=*\n<<<\n$/);
    expect(textOf(ping.frames[0])).toBe(`SEA1\0${netstring("gateway")}`);
  });

  it("seal separately for each medium", () => {
    const { media, sealer, ethernet, serial } = room();
    let count = 0;
    sealer.seal = (message) => Uint8Array.of(...MARK, 1, (count += 1), ...message);
    media.send(said("master"), undefined);
    expect(count).toBe(2);
    expect(ethernet.frames).toHaveLength(1);
    expect(serial.frames).toHaveLength(1);
  });

  it("accept their own frames on every kind of medium", () => {
    const { media, ethernet, serial, ping, received } = room();
    media.send(said("cluster1"), undefined);
    media.send(said("gateway"), ["gateway"]);
    for (const medium of [ethernet, serial, ping])
      medium.receiver?.frame(medium.frames[0] ?? new Uint8Array(), "there");
    expect(received).toEqual(["eth0 cluster1", "/dev/ttyS0 cluster1", "gateway gateway"]);
  });

  it.each([
    ["with the name of another node", "eth0", 1, "third"],
    ["with the name of this node", "eth0", 1, "master"],
    ["with the name of this node, sealed by this node, on a medium for peers", "eth0", 0, "master"],
    ["from a peer, on a ping medium", "gateway", 1, "cluster1"],
    ["from this node instead of the ping node, on a ping medium", "gateway", 0, "master"],
  ] as const)("do not believe %s", (_, medium, kind, src) => {
    const { media, ethernet, ping, received } = room();
    (medium === "eth0" ? ethernet : ping).receiver?.frame(sealedBy(kind, netstring(src)), "there");
    expect(received).toEqual([]);
    expect(media.counters().framesRefused).toEqual({ "wrong-node": 1 });
  });

  it("count refused and invalid encrypted packets by reason", () => {
    const { media, ethernet, received } = room();
    ethernet.receiver?.frame(sealedBy(9, netstring("cluster1")), "there");
    ethernet.receiver?.frame(sealedBy(1, "no message"), "there");
    expect(received).toEqual([]);
    expect(media.counters().framesRefused).toEqual({ replayed: 1, "not-a-frame": 1 });
  });

  it.each([
    ["off", "signed", ["eth0 cluster1"], { "not-a-frame": 1 }],
    ["receive-only", "signed", ["eth0 cluster1", "eth0 cluster1"], {}],
    ["permissive", "sealed", ["eth0 cluster1", "eth0 cluster1"], {}],
    ["enforce", "sealed", ["eth0 cluster1"], { "not-sealed": 1 }],
  ] as const)(
    "in mode %s send %s frames, and accept the frames of that mode",
    (mode, sends, taken, refused) => {
      const { media, ethernet, received } = room(mode);
      media.send(said("master"), undefined);
      expect(textOf(ethernet.frames[0]).startsWith(sends === "sealed" ? "SEA1" : "###")).toBe(true);
      ethernet.receiver?.frame(bytes(`${netstring("cluster1")}5:1 abc,`), "there");
      ethernet.receiver?.frame(sealedBy(1, netstring("cluster1")), "there");
      expect(received).toEqual(taken);
      expect(media.counters().framesRefused).toEqual(refused);
    },
  );

  it("tell the sealer which peers still sign, but not what a ping node echoes", () => {
    const { sealer, ethernet, ping } = room();
    ethernet.receiver?.frame(bytes(`${netstring("cluster1")}5:1 abc,`), "there");
    ping.receiver?.frame(bytes(`${netstring("gateway")}5:1 abc,`), "there");
    expect(sealer.signed).toEqual(["cluster1"]);
  });

  it("work without an authenticator when only encrypted packets count", () => {
    const { media, ethernet, received } = room("enforce", false);
    media.send(said("master"), undefined);
    expect(ethernet.frames).toHaveLength(1);
    ethernet.receiver?.frame(bytes(`${netstring("cluster1")}5:1 abc,`), "there");
    expect(received).toEqual([]);
    expect(media.counters().framesRefused).toEqual({ "not-sealed": 1 });
  });

  it("send the sealer's own messages on every medium that reaches peers", () => {
    const { sealer, ethernet, serial, ping } = room("receive-only");
    sealer.outlet?.send(sealedBy(1, ""));
    expect(ethernet.frames).toEqual([sealedBy(1, "")]);
    expect(textOf(serial.frames[0])).toMatch(/^>>>\nsealed=/);
    expect(ping.frames).toEqual([]);
  });

  it("take the overhead of sealing into account when they check the size of a message", () => {
    const { media } = room();
    const noise = Array.from({ length: 1750 }, (_, index) =>
      String.fromCharCode(33 + ((index * 7919) % 89)),
    ).join("");
    const long = (length: number) => textMessage({ t: "x", src: "master", noise: noise.slice(0, length) });
    expect(media.fits(long(1100))).toBe(true);
    expect(media.fits(textMessage({ t: "x", random: randomText(1700) }))).toBe(false);
  });
});

/** Text that does not compress, and is the same in every run. */
function randomText(length: number): string {
  let state = 1;
  return Array.from({ length }, () => {
    state = (Math.imul(state, 1664525) + 1013904223) >>> 0;
    return String.fromCharCode(33 + ((state >>> 24) % 90));
  }).join("");
}
