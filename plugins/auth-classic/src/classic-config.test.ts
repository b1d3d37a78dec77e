// A wrong configuration is refused with the path of the wrong field, and its content is never quoted.
import { Authenticator, type Registry } from "@systole/sdk";
import { describe, expect, it } from "vitest";
import plugin, { ClassicAuthenticator, ClassicConfig } from "./index.js";

const SECRET = "correct-horse-battery";
const md5 = { index: 1, method: "md5", key: SECRET };

async function issuesOf(
  value: unknown,
): Promise<readonly { readonly message: string; readonly at: string }[]> {
  const result = await ClassicConfig["~standard"].validate(value);
  return (result.issues ?? []).map(({ message, path }) => ({ message, at: (path ?? []).join(".") }));
}

describe("the configuration of auth-classic", () => {
  it.each([
    { sign: 1, keys: [{ index: 1, method: "crc" }] },
    { sign: 0, keys: [{ index: 0, method: "sha1", key: "k" }] },
    { sign: 15, keys: [{ index: 15, method: "sha1", key: "k" }, md5, { index: 2, method: "crc" }] },
  ])("is accepted unchanged: %j", async (value) => {
    expect(await ClassicConfig["~standard"].validate(value)).toEqual({ value });
  });

  const wrong: readonly (readonly [string, unknown, string, RegExp])[] = [
    ["crc with a key", { sign: 1, keys: [{ ...md5, method: "crc" }] }, "keys.0.key", /removed/],
    ["md5 without a key", { sign: 1, keys: [{ index: 1, method: "md5" }] }, "keys.0.key", /need a key/],
    [
      "sha1 with an empty key",
      { sign: 1, keys: [{ index: 1, method: "sha1", key: "" }] },
      "keys.0.key",
      /need a key/,
    ],
    ["a key that is a number", { sign: 1, keys: [{ ...md5, key: 42 }] }, "keys.0.key", /text/],
    ["a key of damaged text", { sign: 1, keys: [{ ...md5, key: "a\uFFFD" }] }, "keys.0.key", /UTF-8/],
    [
      "a key that is too long",
      { sign: 1, keys: [{ ...md5, key: SECRET.repeat(1000) }] },
      "keys.0.key",
      /4096/,
    ],
    [
      "an unknown method",
      { sign: 1, keys: [{ ...md5, method: SECRET }] },
      "keys.0.method",
      /"crc", "md5" or "sha1"/,
    ],
    ["an index of 16", { sign: 1, keys: [md5, { ...md5, index: 16 }] }, "keys.1.index", /0 to 15/],
    ["a fractional index", { sign: 1, keys: [md5, { ...md5, index: 1.5 }] }, "keys.1.index", /whole/],
    ["an index twice", { sign: 1, keys: [md5, md5] }, "keys.1.index", /repeats/],
    ["a signing index that is not listed", { sign: 2, keys: [md5] }, "sign", /no entry/],
    ["a negative signing index", { sign: -1, keys: [md5] }, "sign", /0 to 15/],
    ["no signing index", { keys: [md5] }, "sign", /missing/],
    ["no entries", { sign: 1, keys: [] }, "keys", /an entry/],
    ["entries that are not a list", { sign: 1, keys: SECRET }, "keys", /list/],
    ["an entry that is text", { sign: 1, keys: [SECRET] }, "keys.0", /entry/],
    ["an unknown field", { sign: 1, keys: [{ ...md5, colour: SECRET }] }, "keys.0.colour", /not a field/],
    ["a text", `1 md5 ${SECRET}`, "", /object/],
    ["nothing", undefined, "", /object/],
  ];

  it.each(wrong)(
    "with %s is refused with the field's path, without quoting a key",
    async (_, value, at, message) => {
      const issues = await issuesOf(value);
      expect(issues).toContainEqual({ at, message: expect.stringMatching(message) });
      const raw = await ClassicConfig["~standard"].validate(value);
      expect(JSON.stringify(raw)).not.toContain(SECRET);
    },
  );

  it("reports all its errors at once", async () => {
    const issues = await issuesOf({ sign: 99, keys: [{ index: -1, method: "md5" }] });
    expect(issues.map(({ at }) => at).toSorted()).toEqual(["keys.0.index", "keys.0.key", "sign"]);
  });
});

describe("the plugin auth-classic", () => {
  it("provides the authenticator `classic`, created from its configuration", () => {
    const offers: { readonly port: string; readonly name: string; readonly made: unknown }[] = [];
    const host: Registry = {
      provide(port, name, provider) {
        const create = provider.create as () => unknown;
        offers.push({ port: port.port, name, made: create() });
      },
    };
    (plugin.register as (host: Registry, config: ClassicConfig) => void)(host, {
      sign: 1,
      keys: [{ index: 1, method: "crc" }],
    });
    expect(plugin()).toMatchObject({ kind: "systole.plugin", name: "auth-classic", runtimes: ["node"] });
    expect(offers).toEqual([
      { port: Authenticator.port, name: "classic", made: expect.any(ClassicAuthenticator) },
    ]);
  });
});
