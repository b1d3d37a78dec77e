// `systole add` and `systole remove` on three real daemons, while a client asks the first group all the time.
import { afterAll, beforeAll, expect, it } from "vitest";
import type { Attempt } from "../lab-kit/answer-log.js";
import { resultOf } from "../lab-kit/cluster-commands.js";
import { describeInLab } from "../lab-kit/in-lab.js";
import { Lab } from "../lab-kit/lab.js";
import { MARK_SCRIPT, resourceScript, THREE, WEB, YAML_FILE } from "../lab-kit/machine-files.js";

const SECOND = "10.10.180.21";
const MARK = ["add", "--address", SECOND, "--service", "mark::shop"];
const BROKEN = resourceScript(
  "broken",
  "#!/bin/sh\ncase $1 in start) exit 1 ;; status) echo stopped; exit 3 ;; esac\n",
);

describeInLab("systole add and remove", () => {
  let lab: Lab;
  let attempts: readonly Attempt[];
  let before = "";

  const run = (name: string, ...words: readonly string[]) => resultOf(lab.node(name), words);
  const files = (): readonly string[] => lab.nodes.map((node) => node.read(YAML_FILE));
  const expectAsBefore = async () => {
    await expect.poll(files).toEqual([before, before, before]);
  };

  beforeAll(async () => {
    lab = await Lab.open({ init: ["--address", WEB, "--service", "nginx"], files: [BROKEN] });
    await lab.settled("web alpha", THREE);
    before = lab.node("alpha").read(YAML_FILE);
    attempts = lab.askAlways(WEB);
  }, 240_000);
  afterAll(() => lab.close());

  it("gives the only group a second address, and takes it away on another node", async () => {
    expect(await run("bravo", "add", "--address", SECOND)).toMatchObject({ code: 0, changed: true });
    expect(lab.holdersOf(SECOND)).toEqual(["alpha"]);
    expect(lab.node("charlie").read(YAML_FILE)).toBe(before.replace(`${WEB}/24`, `${WEB}/24, ${SECOND}/24`));
    expect(await run("charlie", "remove", SECOND)).toMatchObject({ code: 0, changed: true });
    expect(lab.holdersOf(SECOND)).toEqual([]);
    await expectAsBefore();
  });

  it("changes nothing if one node lacks the service", async () => {
    for (const name of ["alpha", "bravo"]) lab.node(name).write([MARK_SCRIPT]);
    const reason = expect.stringContaining("charlie");
    expect(await run("alpha", ...MARK)).toMatchObject({ code: 1, changed: false, reason });
    await expectAsBefore();
    lab.node("charlie").write([MARK_SCRIPT]);
  });

  it("refuses the address of another host, and a file that has lost its groups", async () => {
    expect(await run("alpha", "add", "--address", "10.10.180.1")).toMatchObject({
      code: 1,
      reason: expect.stringContaining("has 10.10.180.1;"),
    });
    lab.node("alpha").write([{ path: "/etc/ha.d/short.yaml", text: before.replace(/^groups:.*/ms, "") }]);
    expect(await run("alpha", "apply", "/etc/ha.d/short.yaml")).toMatchObject({
      code: 1,
      reason: expect.stringContaining("no `groups`"),
    });
    await expectAsBefore();
  });

  it("does not apply another edit of the file", async () => {
    const edited = before.replace("10.10.180.13", "10.10.180.53");
    lab.node("alpha").write([{ path: YAML_FILE, text: edited }]);
    expect(await run("alpha", ...MARK)).toMatchObject({ code: 1, changed: false });
    expect(files()).toEqual([edited, before, before]);
    lab.node("alpha").write([{ path: YAML_FILE, text: before }]);
  });

  it("undoes a new group that does not start", async () => {
    const result = await run("alpha", "add", "--address", SECOND, "--service", "broken");
    expect(result).toMatchObject({ code: 1, changed: false });
    await expectAsBefore();
  });

  it("makes a group, once", async () => {
    expect(await run("alpha", ...MARK)).toMatchObject({ code: 0, changed: true });
    expect(lab.holdersOf(SECOND)).toHaveLength(1);
    expect(await run("bravo", ...MARK)).toMatchObject({ code: 0, changed: false });
  });

  it("removes the group, once, with the constraint that another node has applied last", async () => {
    const text = `${lab.node("bravo").read(YAML_FILE)}constraints:\n  - { start: mark, after: web }\n`;
    lab.node("bravo").write([{ path: "/etc/ha.d/new.yaml", text }]);
    await lab.systole("bravo", "apply", "/etc/ha.d/new.yaml");
    expect(await run("charlie", "remove", "mark")).toMatchObject({ code: 0, changed: true });
    expect(await run("charlie", "remove", "mark")).toMatchObject({ code: 0, changed: false });
    await expectAsBefore();
  });

  it("has lost no request", () => {
    expect(attempts.length).toBeGreaterThan(10);
    expect(attempts.filter(({ answeredBy }) => answeredBy !== "alpha")).toEqual([]);
  });
});
