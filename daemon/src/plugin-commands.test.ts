// Tests what an author is told of commands that cannot work.
import { definePlugin, Store } from "@systole/sdk";
import { Command, Peers } from "@systole/sdk/daemon";
import { Command as Program } from "commander";
import { expect, it } from "vitest";
import { processTerminal } from "./kit/terminal.js";
import { injectionProblems } from "./node/plugins/hosting/providers.js";
import { machine } from "./testkit/real-machine.js";
import { declareCommands } from "./plugin-commands.js";
import { registerConfigured } from "./node/plugins/daemon-providers.js";

const lamp = await registerConfigured(
  definePlugin({
    name: "lamp",
    runtimes: ["node"],
    register(host) {
      host.provide(Command, "status lamp", { inject: [Peers], create: () => ({ summary: "" }) });
      host.provide(Command, "switch", { inject: [Store], create: () => ({ summary: "" }) });
    },
  }),
  undefined,
);

it("names a command that is taken, and declares the others", () => {
  const program = new Program().addCommand(new Program("status"));
  expect(() => declareCommands(lamp, program, processTerminal(), machine)).toThrow('"status" is taken');
  expect(program.commands.map((one) => one.name())).toEqual(["status", "switch"]);
});

it("names a service that a command cannot inject", () => {
  expect(injectionProblems(lamp.all)).toEqual([expect.stringContaining('"switch" cannot inject store')]);
});
