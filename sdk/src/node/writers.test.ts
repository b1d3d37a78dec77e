import { execFileSync } from "node:child_process";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { expect, it, onTestFinished } from "vitest";
import { type Writer, writersOf } from "./writers.js";

it.runIf(process.getuid?.() === 0).each<[string, readonly Writer[]]>([
  ["true", []],
  ["chown 7 a/file", [{ uid: 7 }]],
  ["chown 7 a", [{ uid: 7 }]],
  ["chgrp 8 a; chmod g+w a", [{ gid: 8 }]],
  ["chmod o+w a/file", [{}]],
  ["chmod 1777 a", []],
  ["chmod 1777 a; rm a/file", [{}]],
  ["mkdir b; chown 7 b; ln -s ../b/next b/link; ln -sf $PWD/b/link a/file", [{ uid: 7 }]],
  ["rm a/file; ln -s file a/file", []],
])("after `%s`, a/file has the writers %j", async (script, writers) => {
  const cwd = mkdtempSync(`${tmpdir()}/systole-writers-`);
  onTestFinished(() => rmSync(cwd, { recursive: true }));
  execFileSync("sh", ["-ec", `umask 022; mkdir a; touch a/file; ${script}`], { cwd });
  expect(await writersOf(`${cwd}/a/file`)).toEqual(writers);
});
