// The entry of `systole`. bin/systole imports it, or its bundle.
import { runProgram } from "@systole/daemon/program";

void runProgram(
  async () => (await import("./plugins.js")).STANDARD_PLUGINS,
  async (...given) => (await import("./daemon.js")).run(...given),
);
