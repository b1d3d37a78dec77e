import { spawn } from "node:child_process";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir, userInfo } from "node:os";
import { NodeProcesses } from "@systole/core/node";
import { expect, it, onTestFinished } from "vitest";
import { keepEnvironment, runAsServer } from "./environment.js";
import { type Host, Installation, type Paths } from "./installation.js";

it("keeps the variables that a server's libraries and its archive command read", async () => {
  const data = mkdtempSync(`${tmpdir()}/systole-environment-`);
  const server = spawn("/bin/sleep", ["30"], {
    env: { LD_LIBRARY_PATH: "/it's", STORE: "a b", SSH_TTY: "1" },
  });
  onTestFinished(() => (server.kill(), rmSync(data, { recursive: true })));
  writeFileSync(`${data}/postgres`, "#!/bin/sh\necho 'cp %p $STORE'", { mode: 0o755 });
  const paths = { data, config: data, programs: data, work: data, user: userInfo().username } as Paths;
  const here = new Installation(paths, { processes: new NodeProcesses() } as unknown as Host);
  const { signal } = new AbortController();

  await keepEnvironment(here, server.pid ?? 0, signal);
  const script = 'echo "$LD_LIBRARY_PATH|$STORE|$SSH_TTY|$(cat)"';
  expect(await runAsServer(here, ["sh", "-c", script], signal, { input: "rest" })).toBe("/it's|a b||rest");
});
