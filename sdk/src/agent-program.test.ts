// A machine that lacks process ids, descriptors or memory has not found a resource failed.
import { type Processes, SystoleError } from "@systole/core/ports";
import { expect, it } from "vitest";
import { programNotStarted, runAgentProgram } from "./agent-program.js";

it.each([
  ["EAGAIN", "unknown"],
  ["EMFILE", "unknown"],
  ["ENOMEM", "unknown"],
  ["ENOENT", "not-here"],
])("a program that cannot start with %s is %s", (code, kind) => {
  const cause = Object.assign(new Error(code), { code });
  expect(programNotStarted(new SystoleError("PROCESS_SPAWN_FAILED", "no start", { cause })).kind).toBe(kind);
});

it.each([
  ["/etc/init.d/x: 3: Cannot fork", false],
  ["x: fork: retry: Resource temporarily unavailable", false],
  [
    "grep: error while loading shared libraries: libc.so.6: cannot open shared object file: Too many open files",
    false,
  ],
  ["the server says: Cannot allocate memory", true],
])("a script that fails with %j has run: %s", async (stderr, ran) => {
  const processes = { run: async () => ({ exitCode: 2, stdout: "", stderr }) } as unknown as Processes;
  const run = await runAgentProgram(processes, { command: "x", args: [] }, new AbortController().signal);
  expect(run).toMatchObject(ran ? { ran } : { answer: { kind: "unknown", isShortage: true } });
});
