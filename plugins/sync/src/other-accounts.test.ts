// What an account that owns a directory in or above the copied paths can make root read, write or give away.
import { execFileSync } from "node:child_process";
import * as fs from "node:fs";
import { beforeEach, describe, expect, it } from "vitest";
import { machine } from "../../../daemon/src/testkit/real-machine.js";
import { temporaryDirectory } from "../../../daemon/src/testkit/temporary-directory.js";
import { type FileList, piecesOf, type Scope } from "../../../daemon/src/node/service-files/file-list.js";
import { placeFiles } from "./place-files.js";
import { copyable } from "../../../daemon/src/node/service-files/service-needs.js";
import { Scanner } from "../../../daemon/src/node/service-files/scanner.js";

const { signal } = new AbortController();
let root: string;
let scope: Scope;

const shell = (script: string, ...before: readonly string[]): string =>
  execFileSync("env", [...before, "sh", "-ec", script], { cwd: root, encoding: "utf8" }).trim();
const asAccount = (script: string): string => shell(script, "setpriv", "--reuid=nobody", "--clear-groups");
const scan = (): Promise<FileList> => new Scanner(machine).scan(scope, signal);
const place = (before: FileList, after: FileList): Promise<void> =>
  placeFiles(machine, { scope, before, after, contents: root });

describe.runIf(process.getuid?.() === 0)("another account", () => {
  beforeEach(() => {
    root = fs.realpathSync(temporaryDirectory());
    shell(
      "chmod 755 .; install -d -o nobody own; mkdir -m 700 private; mkdir private/main; echo secret >private/main/key",
    );
    asAccount("mkdir -p own/15/main");
    scope = { paths: [`${root}/own/15/main`], exclude: [] };
  });

  it("leads a copy to no directory of root with a link above the paths", async () => {
    const files = await scan();
    asAccount("rm -r own/15; ln -s ../private own/15");
    expect(await scan()).toMatchObject([
      { kind: "skipped", content: expect.stringContaining("is not followed") },
    ]);
    await expect(place([], files)).rejects.toThrow("is not followed");
    scope = { paths: [`${root}/own/15/new/main`], exclude: [] };
    await expect(
      place(
        [],
        files.map((one) => ({ ...one, path: scope.paths.join() })),
      ),
    ).rejects.toThrow("is not followed");
    expect(shell("ls private; stat -c %U private/main")).toBe("main\nroot");
  });

  it("may link to its own directory, and root to any", async () => {
    asAccount("mv own/15 own/release; ln -s release own/15");
    expect(await scan()).toHaveLength(1);
    shell("ln -sfn ../private own/15");
    expect(await scan()).toHaveLength(2);
  });

  it("adds no file of root to the paths, or to a comparison, with a link", async () => {
    asAccount("ln -s ../private/main/key own/key; ln -s ../private own/above");
    const wanted = [`${root}/own/above/main`, `${root}/own/key`];
    expect(await copyable(machine, wanted, signal)).toEqual({ paths: [], left: wanted });
    expect(await new Scanner(machine).follow(wanted, signal)).toEqual([]);
  });

  it("gets no content of a file of root that it has moved into the place of its own", async () => {
    shell("echo secret >own/key; chmod 600 own/key");
    asAccount("touch own/mine");
    const seen = fs.lstatSync(`${root}/own/mine`);
    asAccount("mv -f own/key own/mine");
    await expect(piecesOf(machine.files, `${root}/own/mine`, seen).next()).rejects.toThrow("was replaced");
  });

  it("gets no directory of root that it has moved into the place of a new one", async () => {
    const files = await scan();
    shell("mv private own/15");
    asAccount("cd own/15; rmdir main; mv private main");
    await expect(place([], files)).rejects.toThrow("was replaced");
    expect(shell("stat -c %U own/15/main")).toBe("root");
  });

  it("owns the copy of its link, and not the target", async () => {
    asAccount(`ln -s ${root}/private own/15/main/link`);
    const files = await scan();
    shell("rm -r own/15");
    await place([], files);
    expect(shell("stat -c %U own/15/main/link private")).toBe("nobody\nroot");
  });
});
