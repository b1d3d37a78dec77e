// The Debian package against the rules of Debian.
// @module-tag soak
import { spawnSync } from "node:child_process";
import { expect, it } from "vitest";
import { builtPackage } from "./linux-package.js";
import { hasProgram } from "../lab-kit/requirements.js";

it.runIf(hasProgram("lintian") || process.env.CI === "true")(
  "lintian finds no errors in the Debian package",
  () => {
    const file = builtPackage("deb");
    const { stdout, error } = spawnSync("lintian", ["--allow-root", file], { encoding: "utf8" });
    expect(error).toBeUndefined();
    expect(stdout.split("\n").filter((line) => line.startsWith("E:"))).toEqual([]);
  },
  300_000,
);
