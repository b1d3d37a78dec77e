/** Fuzz target: the output of `systemctl show`. @packageDocumentation */
import assert from "node:assert/strict";
import { Systemctl } from "@systole/sdk/node";

export const doors = [
  {
    name: "systemctl-show",
    promise: "one line of text for each property that the agent reads, empty if it is missing",
    words: ["LoadState=", "ActiveState=active\n", "=", "\n"],
    seeds: ["LoadState=loaded\nActiveState=active\nSubState=running\nResult=success\nDescription=a=b\n"],
    async feed(bytes: Uint8Array): Promise<string> {
      const stdout = Buffer.from(bytes).toString("utf8");
      const run = async () => ({
        exitCode: 0,
        signal: null,
        stdout,
        stderr: "",
        timedOut: false,
        elapsedMs: 0,
      });
      const shown = await new Systemctl({ run }).show(
        ["a"],
        ["LoadState", "ActiveState"],
        new AbortController().signal,
      );
      const [state] = shown.ok ? shown.value : [];
      assert.ok(state !== undefined);
      assert.ok(Object.values(state).every((value) => typeof value === "string" && !value.includes("\n")));
      return `${state.LoadState !== ""} ${state.ActiveState !== ""}`;
    },
  },
];
