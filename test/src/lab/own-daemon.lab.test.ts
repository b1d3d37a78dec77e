// Runs examples/own-daemon as its README says.
import { randomBytes, randomInt } from "node:crypto";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, it, onTestFinished } from "vitest";
import { NodeProgram } from "./node-program.js";

it("examples/own-daemon runs its resource on alpha, and on bravo when alpha has left", async () => {
  const directory = mkdtempSync(join(tmpdir(), "own-daemon-"));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  writeFileSync(join(directory, "key"), randomBytes(32).toString("hex"), { mode: 0o600 });
  const port = String(randomInt(20_000, 30_000));
  const start = (node: string): NodeProgram =>
    new NodeProgram(["examples/own-daemon/dist/main.js", node, directory, port]);
  const [alpha, bravo] = [start("alpha"), start("bravo")];
  await expect.poll(() => alpha.output).toMatch(/^tick$/m);
  expect(bravo.output).not.toMatch(/^tick$/m);
  expect(await alpha.end("SIGTERM")).toBe(0);
  await expect.poll(() => bravo.output).toMatch(/^tick$/m);
  expect(await bravo.end("SIGTERM")).toBe(0);
});
