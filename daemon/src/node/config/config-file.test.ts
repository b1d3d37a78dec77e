// Tests how configuration files are read: permissions, encodings, and files that cannot be read.
import { chmodSync, mkdirSync, readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import { NOT_UTF8 } from "@systole/core/files";
import { describe, expect, it } from "vitest";
import { heartbeatText } from "./config-file.js";
import { machine } from "../../testkit/real-machine.js";
import { loadedFrom, makeHaDirectory, SEED_HA_CF, seedMachine } from "../../testkit/seed-files.js";
import { loadConfig } from "../../testkit/load-config.js";

describe("reading configuration files", () => {
  it("refuses authkeys that other users can read, and warns if they can write it", () => {
    const made = makeHaDirectory();
    const modes = [0o640, 0o604, 0o620, 0o600];
    const found = modes.map((mode) => {
      chmodSync(join(made.path, "authkeys"), mode);
      return loadedFrom(made).problems.map(({ code }) => code);
    });
    expect(found).toEqual([
      ["authkeys.readable-by-others"],
      ["authkeys.readable-by-others"],
      ["authkeys.writable-by-others"],
      [],
    ]);
  });

  it("refuses a directory, a file larger than 10 MiB, and a key that is not UTF-8", () => {
    const made = makeHaDirectory();
    rmSync(join(made.path, "haresources"));
    mkdirSync(join(made.path, "haresources"));
    made.write("ha.cf", "#".repeat(10 * 1024 * 1024 + 1));
    made.write("authkeys", Buffer.from("auth 1\n1 md5 gr\u00fcn\n", "latin1"));
    const { problems } = loadedFrom(made);
    expect(
      problems.map(({ code, message }) => [code, /larger|not a regular|UTF-8/.exec(message)?.[0]]),
    ).toEqual([
      ["file.unreadable", "larger"],
      ["authkeys.encoding", "UTF-8"],
      ["file.unreadable", "not a regular"],
    ]);
  });

  it.each(["UTF-16 little-endian", "UTF-16 big-endian"])(
    "refuses files in %s, with and without a byte order mark",
    (encoding) => {
      for (const mark of ["\uFEFF", ""]) {
        const made = makeHaDirectory();
        for (const name of ["ha.cf", "haresources", "authkeys"]) {
          const bytes = Buffer.from(mark + readFileSync(join(made.path, name), "utf8"), "utf16le");
          made.write(name, encoding.includes("big") ? bytes.swap16() : bytes);
        }
        expect(loadedFrom(made).problems.map(({ message }) => message)).toEqual(
          ["ha.cf", "authkeys", "haresources"].map((name) => `${name} cannot be read: ${NOT_UTF8}`),
        );
      }
    },
  );

  it("reads a file with Latin-1 comments", () => {
    const made = makeHaDirectory();
    made.write("ha.cf", Buffer.from(`# für alle\n${SEED_HA_CF}`, "latin1"));
    expect(loadedFrom(made).problems).toEqual([]);
  });

  it("keeps the letters of Latin-1 comments, also beside UTF-8", () => {
    const bytes = Buffer.concat([Buffer.from("1 sha1 grün#à "), Buffer.from("# für\r\n#ß", "latin1")]);
    expect(heartbeatText(bytes)).toBe("1 sha1 grün#à # für\r\n#ß");
  });

  it.each([
    ["authkeys", "auth 1\n1 sha1 a#ü\n", "authkeys.encoding"],
    ["haresources", "master 10.0.0.1 müll # a comment\n", "file.encoding"],
    ["systole.yaml", "# für alle\n", "file.encoding"],
  ] as const)("refuses other Latin-1 in %s", (name, text, code) => {
    const made = makeHaDirectory();
    made.write(name, Buffer.from(text, "latin1"));
    expect(loadedFrom(made).problems).toMatchObject([{ code, file: join(made.path, name) }]);
  });

  it("takes the name of this node from --node, else from nodeinfo, else from the host", () => {
    const made = makeHaDirectory({ nodeinfo: "Cluster1\n" });
    const facts = seedMachine();
    expect(loadConfig(machine, { haDirectory: made.path, facts }).model?.self).toBe("cluster1");
    expect(loadConfig(machine, { haDirectory: made.path, facts, node: "MASTER" }).model?.self).toBe("master");
  });

  it("does not return the lines of authkeys", () => {
    const made = makeHaDirectory({ authkeys: "auth 9\n1 md5 Hello!\n" });
    const loaded = loadedFrom(made);
    expect(JSON.stringify([...loaded.sources])).not.toContain("Hello!");
  });
});
