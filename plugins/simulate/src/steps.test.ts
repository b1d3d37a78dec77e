// Tests how `systole simulate` parses and orders the requested faults, and which combinations it refuses.
import { describe, expect, it } from "vitest";
import { parseStep } from "./commands.js";
import { inOrder, objectionTo, type Step } from "./steps.js";

describe("requested faults", () => {
  it.each<readonly [Parameters<typeof parseStep>, Step]>([
    [["kill", "Master"], { deed: "kill", names: ["master"] }],
    [["kill", "master@1.5"], { deed: "kill", names: ["master"], atSeconds: 1.5 }],
    [["cut", "master, cluster1@30"], { deed: "cut", names: ["master", "cluster1"], atSeconds: 30 }],
  ])("parses %j", (option, step) => {
    expect(parseStep(...option)).toEqual(step);
  });

  it.each<readonly [Parameters<typeof parseStep>, string]>([
    [["kill", ""], "Write one name"],
    [["kill", "master,cluster1"], "Write one name"],
    [["cut", "master"], "two names with a comma"],
    [["cut", "master,"], "two names with a comma"],
    [["kill", "master@soon"], "Write seconds"],
    [["kill", "master@-1"], "Write seconds"],
    [["kill", "master@86401"], "at most 86400"],
    [["kill", "master@1@2"], "Write one name"],
  ])("refuses %j", (option, sentence) => {
    expect(() => parseStep(...option)).toThrow(sentence);
  });

  it("happen in the order of their times; those at the same time in the order of the command line", () => {
    const steps = [parseStep("kill", "c@20"), parseStep("cut", "a,b"), parseStep("freeze", "a@5")];
    expect(inOrder(steps).map(({ deed, atMs }) => [deed, atMs])).toEqual([
      ["freeze", 5000],
      ["kill", 20_000],
      ["cut", 20_000],
    ]);
  });

  const objection = (...steps: Step[]) => objectionTo(inOrder(steps), ["master", "cluster1"], ["gateway"]);

  it.each<readonly [readonly Step[]]>([
    [[parseStep("kill", "master"), parseStep("power-off", "master@9")]],
    [[parseStep("cut", "master,gateway"), parseStep("stop", "master")]],
  ])("accepts the combination %j", (steps) => {
    expect(objection(...steps)).toBeUndefined();
  });

  it.each<readonly [readonly Step[], string]>([
    [[parseStep("kill", "mastre")], "--kill mastre: unknown name; write one of master, cluster1"],
    [[parseStep("kill", "gateway")], "write one of master, cluster1"],
    [[parseStep("cut", "master,gatewy")], "write one of master, cluster1, gateway"],
    [[parseStep("cut", "master,master")], "cannot be cut off from itself"],
    [[parseStep("kill", "master"), parseStep("standby", "master@9")], "after --kill nothing runs on master"],
    [[parseStep("stop", "master"), parseStep("kill", "master@9")], "after --stop nothing runs on master"],
    [[parseStep("freeze", "master"), parseStep("stop", "master")], "after --freeze nothing runs on master"],
  ])("refuses the combination %j", (steps, sentence) => {
    expect(objection(...steps)).toContain(sentence);
  });
});
