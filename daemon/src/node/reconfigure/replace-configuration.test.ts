// Tests what an operator's file keeps when it gets the text of another node.
import { linkSync, readFileSync, statSync, symlinkSync, writeFileSync } from "node:fs";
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
  await replaceConfiguration(machine.files, path, "password: ö\n", "", { addsSecret: true });
  expect(readFileSync(target, "utf8")).toBe(`${mark}password: ö\r\n`);
  expect(statSync(target).mode & 0o7).toBe(0);
});

it("leaves a file that is not UTF-8 as it is", async () => {
  const path = `${temporaryDirectory()}/systole.yaml`;
  writeFileSync(path, "a: ä\n", "latin1");
  await expect(replaceConfiguration(machine.files, path, "a: b\n", "")).rejects.toThrow(/yaml .* not UTF-8/);
  expect(readFileSync(path, "latin1")).toBe("a: ä\n");
});
