// Runs the contract tests of the plugin's port, as `systole plugin test` does. `test` of vitest works too.
import { test } from "node:test";
import { testContract } from "@systole/sdk/testkit";
import subjects from "./contract.js";
import plugin from "./index.js";

await testContract(test, plugin, subjects);
