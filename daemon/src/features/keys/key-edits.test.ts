// Tests what `systole keys seal` and `systole keys rotate` write into the files, and how a new key travels.
import * as v from "valibot";
import { describe, expect, it } from "vitest";
import { parse } from "yaml";
import { parseAuthKeys } from "../../node/config/signing-keys.js";
import { Authentication } from "../../node/config/systole-yaml/cluster-schema.js";
import { boxesFor, SecretInbox } from "../../node/peers/secret-box.js";
import { withMode } from "./sealing-service.js";
import { authkeysAfter, filesIn, STEPS, systoleYamlAfter } from "./shared-key-files.js";

describe("the mode", () => {
  it.each([
    ["", "security: { mode: enforce }\n"],
    ["# Only a comment.", "# Only a comment.\nsecurity: { mode: enforce }\n"],
    ["a: [1,2]\nsecurity:\nb: 1\n", "a: [1,2]\nsecurity: { mode: enforce }\nb: 1\n"],
    ["security: { mode: off } # why\na: [1]\n", "security: { mode: enforce } # why\na: [1]\n"],
    [
      "security:\n  readers: staff # who\n\n# Next.\na: [1]\n",
      "security:\n  readers: staff # who\n  mode: enforce\n\n# Next.\na: [1]\n",
    ],
    ["{ a: 1 }", "{ a: 1, security: { mode: enforce } }\n"],
    ["security: {mode:   enforce}", "security: {mode:   enforce}"],
  ])("is set in %j, and other lines stay", (before, after) => {
    expect(withMode(before, "enforce")).toBe(after);
  });
});

describe("a new shared key", () => {
  it("is accepted, then signs, and then is the only one in authkeys", () => {
    let text = "auth 3\n#1 crc\n3 md5 Hello!\n 12 sha1 older";
    const states = STEPS.map((step) => {
      text = authkeysAfter(text, step, 2, "new");
      const { sign, keys } = parseAuthKeys(text, "authkeys").value;
      return `${sign} of ${keys.map(({ index }) => index).join()}`;
    });
    expect(states).toEqual(["3 of 3,12,2", "2 of 3,12,2", "2 of 2"]);
    expect(text).toBe("auth 2\n#1 crc\n2 sha1 new\n");
  });

  const ORIGINAL = "authentication:\n  method: sha1 # fine\n  key: {file: cluster.key}\npreset: vm\n";
  const rotation = (original: string, free: number): string[] => {
    let text = original;
    return [free, 1].flatMap((id) =>
      STEPS.map((step) => (text = systoleYamlAfter(text, step, id, original))),
    );
  };

  it("ends in the file of the old one, with systole.yaml as it was", () => {
    const texts = rotation(ORIGINAL, 2);
    const states = texts.map((text) => {
      const { sign = "first" } = v.parse(Authentication, parse(text).authentication);
      return `${sign} of ${filesIn(text).join().replaceAll("cluster.", "")}`;
    });
    expect(states).toEqual([
      "first of key,key.rotating-2",
      "2 of key,key.rotating-2",
      "first of key.rotating-2",
      "first of key.rotating-2,key",
      "1 of key.rotating-2,key",
      "first of key",
    ]);
    expect(texts.at(-1)).toBe(ORIGINAL);
  });

  it("ends there too after a change that was interrupted at any step", () => {
    for (const interrupted of rotation(ORIGINAL, 2))
      expect(parse(rotation(interrupted, 3).at(-1) ?? "")).toEqual(parse(ORIGINAL));
  });

  it("can be read only by the node that it is sent to", () => {
    const [alpha, bravo] = [new SecretInbox(), new SecretInbox()];
    const boxes = boxesFor(new Map(Object.entries({ alpha, bravo })), "the new key");
    expect([alpha.open(boxes["alpha"]), bravo.open(boxes["bravo"])]).toEqual(["the new key", "the new key"]);
    expect(Buffer.from(boxes["alpha"]?.text ?? "", "base64").toString()).not.toContain("new key");
    expect(() => alpha.open(boxes["bravo"])).toThrow("cannot be decrypted");
    expect(() => alpha.open(undefined)).toThrow("cannot be decrypted");
  });
});
