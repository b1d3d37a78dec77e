import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { expect, it, onTestFinished } from "vitest";
import { isPackageManagerAtWork } from "./package-locks.js";

it("is at work only while a process holds one of its locks", async () => {
  const directory = mkdtempSync(`${tmpdir()}/systole-locks-`);
  onTestFinished(() => rmSync(directory, { recursive: true }));
  const files = [`${directory}/missing`, `${directory}/lock`];
  const holder = spawn("flock", [`${directory}/lock`, "-c", "echo locked; read -r _"]);
  await once(holder.stdout, "data");
  expect(await isPackageManagerAtWork(files)).toBe(true);
  holder.stdin.end();
  await once(holder, "close");
  expect(await isPackageManagerAtWork(files)).toBe(false);
});
