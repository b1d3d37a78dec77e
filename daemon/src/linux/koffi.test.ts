// Runs the built program on a machine where koffi does not load.
import { spawnSync } from "node:child_process";
import { readdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { expect, it } from "vitest";
import { temporaryDirectory } from "../testkit/temporary-directory.js";

const PROGRAM = fileURLToPath(new URL("../../../bin/systole", import.meta.url));
const HIDE_KOFFI = `require("node:module").registerHooks({
  resolve: (name, context, next) => next(name === "koffi" ? "missing-koffi" : name, context),
});`;

it.each([
  ["run", 1],
  ["check", 6],
  ["doctor", 1],
  ["init", 1],
  ["join 127.0.0.1 token", 1],
])("`systole %s` says why it refuses, and writes nothing", (command, exitCode) => {
  const directory = temporaryDirectory();
  const hook = join(directory, "hide-koffi.cjs");
  writeFileSync(hook, HIDE_KOFFI);
  const places = command === "check" ? ["ha"] : ["ha", "state", "run"];
  const options = places.flatMap((place) => [`--${place}-dir`, join(directory, place)]);
  const words = ["--require", hook, PROGRAM, ...command.split(" "), ...options];
  const { status, stdout, stderr } = spawnSync(process.execPath, words, { encoding: "utf8" });
  expect(stdout + stderr).toMatch(/koffi, which does not load .*missing-koffi.*; install Systole again/);
  expect(status).toBe(exitCode);
  expect(readdirSync(directory)).toEqual(["hide-koffi.cjs"]);
});
