// `systole apply` on three real daemons with nginx: it adds a group and a constraint while every request is answered, a file that one node
// cannot use changes nothing on any node, and a node that was off gets the new file when it starts.
import { readFileSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { afterAll, beforeAll, expect, it } from "vitest";
import type { Attempt } from "../lab-kit/answer-log.js";
import { resultOf } from "../lab-kit/cluster-commands.js";
import { describeInLab } from "../lab-kit/in-lab.js";
import { editConfiguration } from "../lab-kit/init-and-join.js";
import { Lab } from "../lab-kit/lab.js";
import { THREE, WEB, resourceScript, YAML_FILE } from "../lab-kit/machine-files.js";
import { codeOf } from "../lab-kit/page-steps.js";

const PATIENCE_MS = 60_000;

const PAGE = codeOf("docs/operating.md");
const SERVICE = fileURLToPath(new URL("../../../examples/five-node/service", import.meta.url));

/** The block of docs/operating.md below the comment `mark`, which was made with this very cluster. */
function documented(mark: string): string {
  return (
    new RegExp(`<!-- ${mark} -->\n\`\`\`\\w+\n([^]*?)\`\`\``).exec(PAGE)?.[1] ?? `nothing marked ${mark}`
  );
}

describeInLab("systole apply", () => {
  let lab: Lab;
  let [before, after] = ["", ""];
  let attempts: readonly Attempt[];

  beforeAll(async () => {
    lab = await Lab.open({ init: ["--address", WEB, "--service", "nginx"] });
    before = lab.node("bravo").read(YAML_FILE);
    after = before.replace(/^(?=sync:)/m, documented("added"));
    const exporter = resourceScript("exporter", readFileSync(SERVICE, "utf8"));
    for (const name of ["alpha", "bravo"] as const) lab.node(name).write([exporter]);
    await lab.settled("web alpha", THREE);
    attempts = lab.askAlways(WEB);
  }, 240_000);
  afterAll(() => lab.close());

  it("refuses a file that one node cannot use, and changes nothing on any node", async () => {
    lab.node("bravo").write([{ path: "/etc/ha.d/new.yaml", text: after }]);
    const plan = await lab.run("bravo", "plan", "/etc/ha.d/new.yaml");
    expect([plan.code, plan.stdout]).toEqual([2, documented("plan")]);
    const applied = await lab.run("bravo", "apply", "/etc/ha.d/new.yaml");
    expect([applied.code, applied.stderr]).toEqual([1, documented("refused")]);
    for (const name of THREE) expect(lab.node(name).read(YAML_FILE)).toBe(before);
    await lab.settled("web alpha", THREE);
  });

  it("configures every running node, and no request is lost", async () => {
    await lab.node("charlie").stop();
    const from = attempts.length;
    const applied = await lab.run("bravo", "apply", "/etc/ha.d/new.yaml");
    expect([applied.code, applied.stderr]).toEqual([0, ""]);
    expect(applied.stdout).toContain(documented("applied"));
    await lab.settled("web alpha, metrics bravo", ["alpha", "bravo"]);
    for (const name of ["alpha", "bravo"] as const) {
      expect(lab.node(name).read(YAML_FILE)).toBe(after);
      expect(lab.node(name).read(`${YAML_FILE}.former`)).toBe(before);
    }
    expect((await lab.run("alpha", "plan")).code).toBe(0);
    const during = attempts.slice(from);
    expect(during.length).toBeGreaterThan(10);
    expect(during.filter(({ answeredBy }) => answeredBy !== "alpha")).toEqual([]);
  });

  it("a node that was off gets the new configuration when it starts", async () => {
    lab.node("charlie").write([resourceScript("exporter", readFileSync(SERVICE, "utf8"))]);
    await lab.node("charlie").start();
    await lab.settled("web alpha, metrics bravo", THREE);
    await expect.poll(() => lab.node("charlie").read(YAML_FILE), { timeout: PATIENCE_MS }).toBe(after);
    expect(lab.node("charlie").read("/var/log/daemon.log")).not.toContain("resource.started");
  });

  it("undoes a new resource that neither starts nor stops, and no request is lost", async () => {
    const script = '#!/bin/sh\n[ "$1" = status ] || exit 1\necho stopped; exit 3\n';
    for (const node of lab.nodes) node.write([resourceScript("mistaken", script)]);
    const mistaken = after.replace(/(?<=resources: \[.*nginx)/, ", mistaken");
    const from = attempts.length;
    lab.node("bravo").write([{ path: YAML_FILE, text: mistaken }]);
    expect(await resultOf(lab.node("bravo"), ["apply"])).toMatchObject({ code: 1, ok: false });
    await lab.settled("web alpha, metrics bravo", THREE);
    for (const node of lab.nodes) await expect.poll(() => node.read(YAML_FILE)).toBe(after);
    expect(lab.node("bravo").read(`${YAML_FILE}.former`)).toBe(mistaken);
    expect(attempts.slice(from).filter(({ answeredBy }) => answeredBy !== "alpha")).toEqual([]);
  });

  it("keeps that resource with --no-undo, says so at once, and takes the correction", async () => {
    const apply = (...args: readonly string[]) => resultOf(lab.node("bravo"), ["apply", ...args]);
    const [from, mistaken] = [attempts.length, after.replace(/(?<=resources: \[.*)nginx/, "mistaken, nginx")];
    lab.node("bravo").write([{ path: YAML_FILE, text: mistaken }]);
    expect(await apply("--no-undo")).toMatchObject({ code: 124, reason: expect.stringContaining("stays") });
    lab.node("bravo").write([{ path: YAML_FILE, text: after }]);
    expect(await apply()).toMatchObject({ code: 0 });
    await lab.settled("web alpha, metrics bravo", THREE);
    expect(attempts.slice(from).filter(({ answeredBy }) => answeredBy !== "alpha")).toEqual([]);
  });

  it("changes what nginx does with changed files without a restart", async () => {
    const pid = lab.node("alpha").read("/run/nginx.pid");
    editConfiguration(lab.node("alpha"), "resources: { nginx: { parameters: { reload: on-change } } }");
    await lab.systole("alpha", "apply");
    lab.node("alpha").write([{ path: YAML_FILE, text: after }]);
    await lab.systole("alpha", "apply");
    expect(lab.node("alpha").read("/run/nginx.pid")).toBe(pid);
  });

  it("undoes rules that leave a group no node, unless it is told not to", async () => {
    const nowhere = after.replace("[exporter] }", "[exporter], never: [bravo, charlie] }");
    lab.node("alpha").write([{ path: "/etc/ha.d/new.yaml", text: nowhere }]);
    const apply = (...args: readonly string[]) => resultOf(lab.node("alpha"), ["apply", ...args]);
    expect(await apply("/etc/ha.d/new.yaml")).toMatchObject({ code: 1, ok: false });
    await lab.settled("web alpha, metrics bravo", THREE);
    lab.node("alpha").write([{ path: "/etc/ha.d/new.yaml", text: nowhere }]);
    await apply("--no-undo", "/etc/ha.d/new.yaml");
    expect(lab.node("alpha").read(YAML_FILE)).toBe(nowhere);
    expect(await apply(`${YAML_FILE}.former`)).toMatchObject({ code: 0 });
    await lab.settled("web alpha, metrics bravo", THREE);
  });

  it("a reload refuses a file that was changed on one node only", async () => {
    lab.node("alpha").write([{ path: YAML_FILE, text: before }]);
    const reload = await lab.run("alpha", "reload");
    expect([reload.code, reload.stderr]).toEqual([
      1,
      expect.stringContaining("`systole apply` applies them on every node"),
    ]);
    await lab.settled("web alpha, metrics bravo", THREE);
  });
});
