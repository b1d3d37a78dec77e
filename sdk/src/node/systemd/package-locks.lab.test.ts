import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { expect, it, onTestFinished } from "vitest";
import { lockHolder } from "./package-locks.js";

it("names the process that holds a lock, and only while it does", async () => {
  const directory = mkdtempSync(`${tmpdir()}/systole-locks-`);
  onTestFinished(() => rmSync(directory, { recursive: true }));
  const files = [`${directory}/missing`, `${directory}/lock`];
  const holder = spawn("flock", [`${directory}/lock`, "-c", "echo locked; read -r _"]);
  await once(holder.stdout, "data");
  expect(await lockHolder(files)).toBe(holder.pid);
  holder.stdin.end();
  await once(holder, "close");
  expect(await lockHolder(files)).toBeUndefined();
});
