// Tests that a converted keepalived.conf with a tracked script fails over and back in the simulator as VRRP does.
import { join } from "node:path";
import { expect, it } from "vitest";
import { KEEPALIVED } from "../../testkit/foreign-files.js";
import { machine } from "../../testkit/real-machine.js";
import { recordingTerminal } from "../../testkit/recording-terminal.js";
import { makeHaDirectory, seedMachine } from "../../testkit/seed-files.js";
import { parseStep } from "../../../../plugins/simulate/src/commands.js";
import { simulate } from "../../../../plugins/simulate/src/simulate.js";
import type { WhatIf } from "../../../../plugins/simulate/src/what-if.js";
import { convertFiles } from "./convert.js";

it.each([
  ["preempt", "alpha"],
  ["preempt_delay 2", "alpha"],
  ["preempt_delay 900", "bravo"],
  ["nopreempt", "bravo"],
])("with %s, %s serves after the return of alpha", async (word, last) => {
  const directory = makeHaDirectory({
    main: "include /etc/keepalived/*.part\r\n",
    "web.part": KEEPALIVED.replace("interface", `${word}\ninterface`),
  });
  const { path } = directory;
  const out = join(path, "new");
  await convertFiles(machine, [join(path, "main")], { haDir: out, out }, recordingTerminal(), seedMachine());
  const terminal = recordingTerminal();
  const options = {
    haDir: out,
    node: "alpha",
    steps: [parseStep("power-off", "alpha")],
    agentsTake: 0.1,
    json: true,
  };
  await simulate(machine, options, terminal, new AbortController().signal, seedMachine());
  const { acts } = JSON.parse(terminal.written.out) as WhatIf;
  const servers = acts.map(({ groups }) => groups.find(({ group }) => group === "web")?.servedBy);
  expect(servers).toEqual([["bravo"], [last]]);
});
