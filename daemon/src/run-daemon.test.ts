// Tests which plugins a program of one's own uses, and what it says of a missing one.
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import sealed from "@systole/auth-sealed";
import linux from "@systole/net-linux";
import { Authenticator, definePlugin, type Plugin, ResourceAgent } from "@systole/sdk";
import udp from "@systole/transport-udp";
import { expect, it } from "vitest";
import { linuxMachine } from "./linux/machine.js";
import { loadPlugin } from "./node/plugins/load-plugins.js";
import { ownProgram } from "./run-daemon.js";
import { offered, register } from "./kit/plugins.js";
import { runCommandLine } from "./testkit/command-line.js";
import { recordingTerminal } from "./testkit/recording-terminal.js";
import { temporaryDirectory } from "./testkit/temporary-directory.js";

const stopped = async () => ({ ok: true, state: "stopped" }) as const;
const mine = definePlugin({
  name: "mine",
  runtimes: ["node"],
  register(host) {
    host.provide(ResourceAgent, "lamp", {
      inject: [],
      create: () => ({ start: stopped, stop: stopped, status: stopped }) as never,
    });
    host.provide(Authenticator, "blake", {
      useValue: {
        supports: { keyed: true },
        sign: () => JSON.parse("") as string,
        verify: () => ({ ok: true, key: 1 }),
      },
    });
  },
});

async function check(...plugins: readonly Plugin[]) {
  const [directory, terminal] = [temporaryDirectory(), recordingTerminal()];
  writeFileSync(
    join(directory, "systole.yaml"),
    `cluster: web
nodes: { alpha: { address: 127.0.0.1 }, bravo: { address: 127.0.0.2 } }
media: [{ unicast: { interface: lo } }]
authenticator: blake
groups: { web: { resources: [lamp] } }
`,
  );
  const machine = linuxMachine(await ownProgram(plugins, "/opt/mine.js"));
  const exitCode = await runCommandLine(
    machine,
    ["check", "--ha-dir", directory, "--node", "alpha"],
    terminal,
  );
  return { exitCode, said: terminal.written.out + terminal.written.err };
}

it("uses its own plugin without an entry, and its authenticator without a second key", async () => {
  expect(await check(linux(), udp(), sealed(), mine())).toEqual({
    exitCode: 0,
    said: expect.stringMatching(/lamp +plugin:lamp/),
  });
});

it("names a port that no plugin of the program provides", async () => {
  expect(await check(linux(), udp(), mine())).toEqual({
    exitCode: 6,
    said: expect.stringMatching(/port sealer.*@systole\/auth-sealed/),
  });
});

it("names the plugin and the method of a throw", async () => {
  const loaded = await loadPlugin(linuxMachine(await ownProgram([mine()], "/opt/mine.js")), { use: "mine" });
  const plugins = [register((loaded as { plugin: Plugin }).plugin)];
  expect(() => offered({ plugins }, Authenticator).get("blake")?.sign(new Uint8Array())).toThrow(
    "(in sign of the plugin mine",
  );
});
