// A serial line between two nodes, beside a network and alone, with either program on each node.
import { NullModem } from "@systole/transport-serial/null-modem";
import { afterAll, beforeAll, expect, it } from "vitest";
import type { NodeName } from "../lab-kit/cluster-files.js";
import { settledOn } from "../lab-kit/in-lab.js";
import type { Lab } from "../lab-kit/lab.js";
import { type Pair, bothSee, describePair, haCfWithMedia } from "../lab-kit/mixed-pair.js";
import type { PairOptions } from "../lab-kit/pair.js";
import { pullCable, start, stop } from "./acts.js";
import { goThrough, openAtRest } from "./chain-run.js";

const BOTH_SYSTOLE: Pair = { master: "systole", cluster1: "systole" };
const NOISE = ["\0\xff\x7f noise", "\n>>>\nt=status\nsrc=", "<<<\n<<<\n", `${"x".repeat(70_000)}\n`];

function end(node: NodeName): "left" | "right" {
  return node === "master" ? "left" : "right";
}

/** A lab whose nodes are connected by a null-modem cable, with the network beside it or not. */
function options(pair: Pair, modem: NullModem, alone: boolean): PairOptions {
  const files = (node: NodeName) => {
    // Ten messages a second are too many for 19200 baud.
    const serial = `baud 115200\nserial ${modem.path(end(node))}\n`;
    const text = haCfWithMedia(pair, node, (ucast) => (alone ? serial : `${ucast}${serial}`));
    return [{ path: "/etc/ha.d/ha.cf", text }];
  };
  return {
    implementation: pair.master,
    implementations: pair,
    files: { master: files("master"), cluster1: files("cluster1") },
  };
}

const MIXED: Pair = { master: "systole", cluster1: "heartbeat" };

describePair(MIXED, "on a serial line alone", () => {
  let modem: NullModem;
  let lab: Lab;
  const device = (node: NodeName): string => modem.path(end(node));

  beforeAll(async () => {
    modem = new NullModem();
    lab = await openAtRest(options(MIXED, modem, true));
  });

  it("hear each other over it", async () => {
    expect(await bothSee(lab, "active up", device)).toBe("active up");
    expect(Math.min(modem.sentBy("left"), modem.sentBy("right"))).toBeGreaterThan(1000);
  });

  it("move the group when the active node is stopped, and back when it returns", async () => {
    await goThrough(lab, [stop("master", "cluster1"), start("master", "master")]);
    expect(await bothSee(lab, "active up", device)).toBe("active up");
  });

  it("keep working with noise on the line", async () => {
    for (const text of NOISE) {
      for (const towards of ["left", "right"] as const) modem.inject(towards, Buffer.from(text, "latin1"));
    }
    expect(await settledOn(lab, "master")).toBe("master");
    expect(await bothSee(lab, "active up", device)).toBe("active up");
  });

  afterAll(async () => {
    await lab.close();
    await modem.close();
  });
});

describePair(BOTH_SYSTOLE, "on a serial line beside ucast", () => {
  let modem: NullModem;
  let lab: Lab;
  const device = (node: NodeName): string => modem.path(end(node));

  beforeAll(async () => {
    modem = new NullModem();
    lab = await openAtRest(options(BOTH_SYSTOLE, modem, false));
  });

  it("hear each other over both media", async () => {
    expect(await bothSee(lab, "active up", device)).toBe("active up");
    expect(await bothSee(lab, "active up", () => "eth0")).toBe("active up");
  });

  it("notice when the line is cut and mended, and move nothing", async () => {
    modem.cut();
    expect(await bothSee(lab, "active dead", device)).toBe("active dead");
    expect(await settledOn(lab, "master")).toBe("master");
    modem.mend();
    expect(await bothSee(lab, "active up", device)).toBe("active up");
  });

  it("agree over the line which node serves when one loses its network", async () => {
    await goThrough(lab, [pullCable("master")]);
    expect(await bothSee(lab, "active dead", () => "eth0")).toBe("active dead");
    expect(await bothSee(lab, "active up", device)).toBe("active up");
    // The isolated node has stopped its groups: without the line both would have the address now.
    expect(lab.holders.now()).toEqual(["cluster1"]);
  });

  it("hear each other over both media again when the network is back", async () => {
    await lab.inject({ kind: "mend" });
    expect(await bothSee(lab, "active up", () => "eth0")).toBe("active up");
  });

  afterAll(async () => {
    await lab.close();
    await modem.close();
  });
});
