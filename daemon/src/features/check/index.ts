// Checks the configuration.
import { definePlugin, type Plugin } from "@systole/sdk";
import { commands } from "./commands.js";
import { CommandLine } from "../../node/ports.js";

export const check: Plugin = definePlugin({
  name: "check",
  runtimes: ["node"],
  register(host) {
    host.provide(CommandLine, "check", {
      useValue: {
        commands,
        examples: { check: "check the configuration, and show what each resource resolves to" },
      },
    });
  },
});

export const loadCheck = () => import("./check.js");
