// Follows docs/guides/migrate-from-heartbeat.md line by line: a heartbeat cluster becomes a Systole cluster, and goes back.
import { afterAll, beforeAll, expect, it } from "vitest";
import { writeEnterProgram } from "../lab-kit/enter-program.js";
import { describeInLab, PATIENCE_MS, runNamedAct } from "../lab-kit/in-lab.js";
import type { LabNode } from "../lab-kit/lab-node.js";
import type { Lab } from "../lab-kit/lab.js";
import { runPrinted, stepsOf } from "../lab-kit/page-steps.js";
import { openPair } from "../lab-kit/pair.js";
import type { Implementation } from "../lab-kit/programs.js";
import { LabError } from "../lab-kit/wait.js";

/** The lab takes the part of the service manager. Every other command runs as printed, until it prints the text in its comment. */
async function follow(node: LabNode, line: string, path: string): Promise<void> {
  const [, action, service] = /^systemctl (\w+) (heartbeat|systole)$/.exec(line) ?? [];
  if (action === "enable" || action === "disable") return;
  if (action === "stop") {
    if (node.implementation !== service) throw new LabError(`${node.name} does not run ${String(service)}`);
    await node.stop(60_000);
    return;
  }
  if (action === "start") {
    node.become(service as Implementation);
    return node.start();
  }
  await runPrinted(node, line, path);
}

describeInLab("docs/guides/migrate-from-heartbeat.md", () => {
  let lab: Lab;
  let path: string;

  beforeAll(async () => {
    lab = await openPair({ implementations: { master: "heartbeat", cluster1: "heartbeat" } });
    path = writeEnterProgram(lab).replace(/enter$/, "bin");
    const { reason } = await runNamedAct(lab, "cold-start");
    if (reason !== undefined) throw new LabError(reason);
  });

  const steps = stepsOf("guides/migrate-from-heartbeat.md");

  it("has eight steps", () => {
    expect(steps.length).toBe(8);
  });

  for (const { name, nodes, lines } of steps) {
    it(`${name}: ${nodes.join(", ")}`, { timeout: 4 * PATIENCE_MS }, async () => {
      for (const node of nodes) {
        for (const line of lines) await expect(follow(lab.node(node), line, path)).resolves.toBeUndefined();
      }
    });
  }

  it("leaves one node with the address", () => {
    expect(lab.holders.now()).toEqual(["master"]);
  });

  afterAll(() => lab.close());
});
