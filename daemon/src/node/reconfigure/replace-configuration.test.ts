// Tests what an operator's file keeps when it gets the text of another node.
import { linkSync, readFileSync, statSync, symlinkSync, writeFileSync } from "node:fs";
import { expect, it } from "vitest";
import { machine } from "../../testkit/real-machine.js";
import { temporaryDirectory } from "../../testkit/temporary-directory.js";
import { replaceConfiguration } from "./replace-configuration.js";

it.each([
  ["utf16le", "\uFEFF", symlinkSync],
  ["latin1", "", linkSync],
] as const)("keeps %s, line ends and the link, and hides a new secret", async (encoding, mark, link) => {
  const directory = temporaryDirectory();
  const [target, path] = [`${directory}/checkout`, `${directory}/systole.yaml`];
  writeFileSync(target, `${mark}a: ä\r\n`, { encoding, mode: 0o644 });
  link(target, path);
  await replaceConfiguration(machine.files, path, "password: ö\n", "", { addsSecret: true });
  expect(readFileSync(target, encoding)).toBe(`${mark}password: ö\r\n`);
  expect(statSync(target).mode & 0o7).toBe(0);
});
