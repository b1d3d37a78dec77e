// The installed tree leaves out parts of npm packages. What remains must load outside the checkout.
import { cpSync, existsSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, it, onTestFinished } from "vitest";
import { ROOT, run } from "./linux-package.js";

it("has only one build of the SDK of AWS, and loads that", { timeout: 600_000 }, () => {
  const tree = mkdtempSync(join(tmpdir(), "systole-tree-"));
  onTestFinished(() => rmSync(tree, { recursive: true }));
  cpSync(join(ROOT, "build/systole"), tree, { recursive: true });
  // The SDK loads some of its packages only when it looks for credentials.
  const packages = ["@aws-sdk", "@smithy"].flatMap((scope) =>
    readdirSync(join(tree, "node_modules", scope)).map((name) => `${scope}/${name}`),
  );
  expect(packages.filter((name) => existsSync(join(tree, "node_modules", name, "dist-es")))).toEqual([]);
  // That package has no main entry point.
  const entries = packages.map((name) => (name === "@aws-sdk/nested-clients" ? `${name}/sts` : name));
  const imports = ["@systole/cloud-aws", ...entries].map((name) => `import "${name}";\n`);
  writeFileSync(join(tree, "load.js"), `${imports.join("")}console.log("loaded");`);
  expect(run(process.execPath, join(tree, "load.js"))).toContain("loaded");
});
