// Tests what an operator's file keeps when it gets the text of another node.
import { join } from "node:path";
import { linkSync, readdirSync, readFileSync, statSync, symlinkSync, writeFileSync } from "node:fs";
import { expect, it } from "vitest";
import { machine } from "../../testkit/real-machine.js";
import { temporaryDirectory } from "../../testkit/temporary-directory.js";
import { replaceConfiguration } from "./replace-configuration.js";

it.each([
  ["a byte order mark", "\uFEFF", symlinkSync],
  ["the lack of one", "", linkSync],
] as const)("keeps %s, line ends and the link, and hides a new secret", async (_, mark, link) => {
  const directory = temporaryDirectory();
  const [target, path] = [`${directory}/checkout`, `${directory}/systole.yaml`];
  writeFileSync(target, `${mark}a: ä\r\n`, { mode: 0o644 });
  link(target, path);
  await replaceConfiguration(machine.files, path, "password: ö\n", "");
  expect(readFileSync(target, "utf8")).toBe(`${mark}password: ö\r\n`);
  expect(statSync(target).mode & 0o7).toBe(0);
});

it("leaves a file that is not UTF-8 as it is", async () => {
  const path = `${temporaryDirectory()}/systole.yaml`;
  writeFileSync(path, "a: ä\n", "latin1");
  await expect(replaceConfiguration(machine.files, path, "a: b\n", "")).rejects.toThrow(/yaml .* not UTF-8/);
  expect(readFileSync(path, "latin1")).toBe("a: ä\n");
});

it("replaces a file atomically, and keeps the former text; if the file is new already, the text that the daemon used", async () => {
  const directory = temporaryDirectory();
  const path = join(directory, "systole.yaml");
  const former = (): string => readFileSync(`${path}.former`, "utf8");
  writeFileSync(path, "one\n", { mode: 0o600 });
  expect(await replaceConfiguration(machine.files, path, "two\n", "one\n")).toBe(`${path}.former`);
  expect([readFileSync(path, "utf8"), former(), statSync(path).mode & 0o777]).toEqual([
    "two\n",
    "one\n",
    0o600,
  ]);
  writeFileSync(path, "three\n");
  await replaceConfiguration(machine.files, path, "three\n", "two\n");
  expect([readFileSync(path, "utf8"), former()]).toEqual(["three\n", "two\n"]);
  expect(await replaceConfiguration(machine.files, path, "three\n", "three\n")).toBeUndefined();
  expect(readdirSync(directory)).toHaveLength(2);
});
