import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { expect, it, onTestFinished } from "vitest";
import { readSecret } from "../secrets.js";
import { LOCAL_KEYS, LOCAL_SECRETS } from "./local-secrets.js";

async function fileWith(bytes: Buffer) {
  const directory = await mkdtemp(`${tmpdir()}/systole-secret-`);
  onTestFinished(() => rm(directory, { recursive: true }));
  await writeFile(`${directory}/secret`, bytes, { mode: 0o600 });
  return { file: `${directory}/secret` };
}

it.each([
  ["no line end", Buffer.from("pä ss ")],
  ["a byte order mark", Buffer.from("\uFEFFpä ss \r\n")],
  ["empty lines", Buffer.from("pä ss \n\r\n\n")],
])("reads the same password from a file with %s", async (_, bytes) => {
  expect(await readSecret(await fileWith(bytes), LOCAL_SECRETS)).toBe("pä ss ");
});

it.each([
  ["UTF-16", Buffer.from("\uFEFFpä ss \r\n", "utf16le")],
  ["big-endian UTF-16", Buffer.from("\uFEFFpä ss \n", "utf16le").swap16()],
  ["Latin-1", Buffer.from("pä ss \n", "latin1")],
])("refuses a password in %s, and says how to convert it", async (_, bytes) => {
  const read = readSecret(await fileWith(bytes), LOCAL_SECRETS);
  await expect(read).rejects.toThrow(/secret cannot be read: it is not UTF-8; .*iconv/);
});

it("reads a key as it is written", async () => {
  const file = await fileWith(Buffer.from("k\xe4y\n\n", "latin1"));
  expect(await readSecret(file, LOCAL_KEYS)).toBe("k\uFFFDy\n");
});
