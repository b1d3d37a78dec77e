// The folders of `systole witness function`, written by the installed program, as the witness of two nodes that `init` and `join` have made.
import { once } from "node:events";
import { cpSync, mkdtempSync, readdirSync, readFileSync, rmSync, statSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { afterAll, beforeAll, expect, it, onTestFinished } from "vitest";
import { resultOf, WITNESS_URL } from "../lab-kit/cluster-commands.js";
import { GATEWAY } from "../lab-kit/cluster-files.js";
import { describeInLab } from "../lab-kit/in-lab.js";
import { Lab } from "../lab-kit/lab.js";
import { TWO, WEB } from "../lab-kit/machine-files.js";
import { PATIENTLY, untilConsensus, writeFact } from "../lab-kit/record-commands.js";
import { labParent } from "../lab-kit/requirements.js";
import { workerdMissing } from "./workerd.js";
import { soakUnless } from "../soak.js";

const ROOT = fileURLToPath(new URL("../../../", import.meta.url));
const HOST = join(ROOT, "examples/serverless-witness/dist/witness-host.js");
const HAS_WORKERD = workerdMissing() === undefined || process.env["CI"] === "true";

describeInLab("systole witness function", () => {
  let installed: string;

  beforeAll(() => {
    installed = mkdtempSync(join(labParent(), "systole-site-"));
    cpSync(join(ROOT, "build/systole"), installed, { recursive: true });
  }, 600_000);
  afterAll(() => rmSync(installed, { recursive: true }));

  for (const host of HAS_WORKERD ? ["workers", "lambda"] : ["lambda"])
    it(`${host}`, { timeout: 400_000, ...soakUnless(host === "lambda") }, async () => {
      const lab = await Lab.open({ nodes: TWO });
      onTestFinished(() => lab.close());
      const systole = (...args: readonly string[]) =>
        lab.gateway.must([process.execPath, join(installed, "bin/systole"), "witness", ...args], "", 60_000);
      const folder = join(lab.directory, "function");
      const secretFile = join(folder, "witness.secret");
      const printed = await systole("function", host, folder);
      const secret = readFileSync(secretFile, "utf8");
      expect(printed).not.toContain(secret);
      expect(statSync(secretFile).mode & 0o777).toBe(0o600);
      expect(readdirSync(join(folder, "code"))).toEqual(["function.mjs"]);
      await expect(systole("function", host, folder)).rejects.toThrow("is not empty");
      expect(readFileSync(secretFile, "utf8")).toBe(secret);

      const cloud = lab.gateway.spawn(
        [process.execPath, HOST, folder, GATEWAY, "8470"],
        ["pipe", "pipe", "inherit"],
      );
      lab.onClose(() => Promise.all([once(cloud, "exit"), cloud.stdin?.end()]));
      if (cloud.stdout !== null) await once(cloud.stdout, "data");
      const key = await systole("key", "web", "--secret-file", secretFile);
      const added = await resultOf(
        lab.node("alpha"),
        ["witness", "add", WITNESS_URL, "--cluster", "web"],
        key,
      );
      expect(added).toMatchObject({ code: 0 });
      await untilConsensus(lab, "bravo", [...TWO, `witness ${GATEWAY}:8470`]);
      await lab.inject({ kind: "power-off", node: "alpha" });
      await expect.poll(() => lab.holdersOf(WEB), PATIENTLY).toEqual(["bravo"]);
      await writeFact(lab, "bravo", "alone");
    });
});
