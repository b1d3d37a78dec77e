// Tests that the life of a seed can be written as a transcript, and that playing the transcript gives the same life again.
import { faultLine, type Fault } from "@systole/sim";
import { play, transcriptOf } from "../sim/lives/transcript.js";
import { parseScene, sceneLines } from "../sim/lives/scene-lines.js";
import { parseFault } from "../sim/lives/parse-fault.js";
import { lifeOfSeed } from "../sim/lives/life-of-seed.js";
import { describe, expect, it } from "vitest";
import { AUTHENTICATOR } from "../sim/simulated-cluster.js";

const SEEDS = Array.from({ length: 100 }, (_, index) => index + 1);
const lives = SEEDS.map((seed) => lifeOfSeed(seed, AUTHENTICATOR));

describe("a transcript of a life", () => {
  it("can contain every cluster and every fault of a seed", () => {
    const faults = lives.flatMap(({ schedule }) => schedule.map(({ fault }) => fault));
    expect(new Set(faults.map(({ kind }) => kind)).size).toBeGreaterThan(25);
    for (const { scene, seed } of lives)
      expect(parseScene(sceneLines({ scene, seed }))).toEqual({ scene, seed });
    for (const fault of faults) expect(faultLine(parseFault(faultLine(fault)))).toBe(faultLine(fault));
    // A transcript leaves out `lateMs` if no frame is late.
    const others = faults.filter(({ kind }) => kind !== "impairment");
    expect(others.map((fault) => parseFault(faultLine(fault)))).toEqual(others);
  });

  it("does not change when it is played again", () => {
    for (const { scene, schedule, seed } of lives.slice(0, 2)) {
      const text = transcriptOf(scene, schedule, seed, AUTHENTICATOR);
      expect(text.length).toBeGreaterThan(1000);
      expect(play(text, AUTHENTICATOR)).toBe(text);
    }
  });

  it("says when a fault is impossible, and continues", () => {
    const fault: Fault = { kind: "thaw", node: "alpha" };
    const [text] = lives
      .slice(0, 1)
      .map(({ scene, seed }) => transcriptOf(scene, [{ afterMs: 10, fault }], seed, AUTHENTICATOR));
    expect(text).toContain("thaw alpha\n----\ndoes not apply: thaw alpha");
  });
});

describe("a script with a mistake is refused with the line and the correct form", () => {
  const CLUSTER =
    "Why?\n\ncluster alpha bravo, around nothing, deadtime 1s, keepalive 100ms, auto_failback on\n\n";

  it.each([
    ["kil alpha", "line 5: there is no command kil; the commands are cut, "],
    ["kill", "line 5: write: kill NODE"],
    ["cut alpha", "line 5: write: cut NODE NODE [MEDIUM]"],
    ["kill delta", "line 5: there is no node delta; the nodes are alpha, bravo"],
    ["crash alpha apache", "line 5: there is no resource apache; the resources are web, nginx"],
    ["run", 'line 5: "" is not a duration; write for example 100ms, 1.5s, 2min or 1h'],
    ["run 5", 'line 5: "5" is not a duration'],
    ["agent alpha nginx start explodes", "line 5: write: agent NODE RESOURCE"],
    ["switch alpha perhaps", "line 5: write: switch NODE works|fails"],
    ["impairment rain 30%", "line 5: write: impairment none"],
  ])("%s", (line, message) => {
    expect(() => play(`${CLUSTER}${line}\n`, AUTHENTICATOR)).toThrow(message);
  });

  it("which lacks a setting of the cluster", () => {
    expect(() => play("Why?\n\ncluster alpha bravo, deadtime 1s\n\nboot\n", AUTHENTICATOR)).toThrow(
      "lacks the setting around",
    );
  });
});
