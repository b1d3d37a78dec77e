// Key files are refused if other users could read or change them, or if they contain no valid key.
import {
  chmodSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { inspect } from "node:util";
import { afterEach, beforeEach, describe, expect, it } from "vitest";
import { KeyDirectory } from "./key-directory.js";
import { SecretKey } from "./node-keys.js";

let root: string;
let directory: KeyDirectory;
const key = SecretKey.generate();

beforeEach(async () => {
  root = mkdtempSync(join(tmpdir(), "systole-keys-"));
  directory = new KeyDirectory(join(root, "keys"));
  await directory.writeSecret("master", [key]);
  await directory.writePublic("master", [key.public]);
});
afterEach(() => rmSync(root, { recursive: true }));

const file = (name: string) => join(root, "keys", name);
const refusal = () => {
  try {
    directory.read();
    return undefined;
  } catch (error) {
    return error;
  }
};

describe("the key directory", () => {
  it("is created with access for its owner only, and returns the keys that were written", () => {
    expect(statSync(file(".")).mode & 0o777).toBe(0o700);
    expect(statSync(file("node.key")).mode & 0o777).toBe(0o600);
    expect(directory.read().own.map((one) => one.public.id)).toEqual([key.public.id]);
    expect(
      directory
        .read()
        .nodes.get("master")
        ?.map(({ id }) => id),
    ).toEqual([key.public.id]);
  });

  it.each([0o640, 0o604, 0o660, 0o644])(
    "refuses a secret key that other users can read (mode %o)",
    (mode) => {
      chmodSync(file("node.key"), mode);
      expect(refusal()).toMatchObject({
        code: "KEYS_PERMISSIONS",
        message: expect.stringContaining("chmod 600"),
      });
    },
  );

  it.each([0o664, 0o646])("refuses a public key that other users can change (mode %o)", (mode) => {
    chmodSync(file("master.pub"), mode);
    expect(refusal()).toMatchObject({
      code: "KEYS_PERMISSIONS",
      message: expect.stringContaining("chmod go-w"),
    });
  });

  it("refuses a directory in which other users can write", () => {
    chmodSync(file("."), 0o770);
    expect(refusal()).toMatchObject({ code: "KEYS_PERMISSIONS" });
  });

  it("refuses symbolic links and directories in place of files", () => {
    rmSync(file("node.key"));
    writeFileSync(join(root, "elsewhere"), "", { mode: 0o600 });
    symlinkSync(join(root, "elsewhere"), file("node.key"));
    expect(refusal()).toMatchObject({
      code: "KEYS_PERMISSIONS",
      message: expect.stringContaining("symbolic link"),
    });
    rmSync(file("node.key"));
    mkdirSync(file("node.key"), { mode: 0o700 });
    expect(refusal()).toMatchObject({ code: "KEYS_PERMISSIONS" });
  });

  it("tells how to create a missing key", () => {
    rmSync(file("node.key"));
    expect(refusal()).toMatchObject({
      code: "KEYS_INVALID",
      message: expect.stringContaining("systole keys new"),
    });
    rmSync(file("."), { recursive: true });
    expect(refusal()).toMatchObject({
      code: "KEYS_INVALID",
      message: expect.stringContaining("systole keys new"),
    });
  });

  it.each([
    ["no key", ""],
    ["another kind of key", "rsa AAAA\n"],
    ["damaged base64", "x25519 AAAA*\n"],
    ["too few bytes", `x25519 ${Buffer.alloc(16).toString("base64")}\n`],
    ["a weak key", `x25519 ${Buffer.alloc(32).toString("base64")}\n`],
  ])("refuses a file with %s, without quoting it", (_, text) => {
    writeFileSync(file("cluster1.pub"), text);
    expect(refusal()).toMatchObject({
      code: "KEYS_INVALID",
      message: expect.stringContaining("cluster1.pub"),
    });
    writeFileSync(file("cluster1.pub"), "x25519 not-to-be-shown\n");
    expect(String(refusal())).not.toContain("not-to-be-shown");
  });

  it("reads the secret key from a credential, with the same check of its permissions", () => {
    const credential = join(root, "systole.key");
    writeFileSync(credential, readFileSync(file("node.key")), { mode: 0o400 });
    rmSync(file("node.key"));
    directory = new KeyDirectory(join(root, "keys"), credential);
    expect(directory.read().own.map((one) => one.public.id)).toEqual([key.public.id]);
    chmodSync(credential, 0o444);
    expect(refusal()).toMatchObject({ code: "KEYS_PERMISSIONS" });
  });
});

it("printing a secret key does not show the secret", () => {
  const secret = Buffer.from(key.expose()).toString("base64");
  for (const text of [JSON.stringify(key), inspect(key, { depth: 9, showHidden: true }), String(key)])
    expect(text).not.toContain(secret.slice(0, 8));
});
