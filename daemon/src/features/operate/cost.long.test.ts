import type { Loss } from "@systole/core";
import { expect, it, onTestFinished, vi } from "vitest";
import { runCommandLine } from "../../testkit/command-line.js";
import type { Answer, PeerAccess } from "../../node/control/cluster-handle.js";
import { forecastService } from "../../node/peers/forecast-service.js";
import type { ClusterStatus } from "../../node/status/status-document.js";
import { machine, contextWith } from "../../testkit/real-machine.js";
import { recordingTerminal } from "../../testkit/recording-terminal.js";
import { replicatedStatus, type Scene } from "../../testkit/replicated-status.js";
import { sampleStatus } from "../../testkit/sample-status.js";
import { TemporarySocket } from "../../testkit/temporary-socket.js";

/** The warnings of a command that reaches the daemon. Without `forecasts` in the status the daemon has no services. */
async function warningsOf(line: string, status: ClusterStatus, isRefused = false): Promise<string> {
  const [daemon, terminal] = [new TemporarySocket(), recordingTerminal()];
  onTestFinished(() => daemon.close());
  const request = vi.fn<() => Promise<Answer>>(async () => ({ ok: true, reason: "done" }));
  const handle = { status: () => status, request };
  const context = contextWith({ handle, call: async () => ({ ok: false }) });
  const services: PeerAccess | undefined = status.forecasts && {
    request: async ({ service, input }) => [
      {
        node: status.self,
        ok: true,
        value: service === "forecast" && (await forecastService.answer(input as Loss[], context)),
      },
    ],
    withPeers: async () => undefined,
    route: () => Promise.reject(new Error("nothing is routed")),
  };
  await daemon.open(handle, { services, requests: { editNodes: request } });
  const ended = runCommandLine(machine, [...line.split(" "), "--run-dir", daemon.runDirectory], terminal);
  if (isRefused) await ended;
  await expect.poll(() => request.mock.calls.length, { interval: 5 }).toBe(isRefused ? 0 : 1);
  if (line === "stop") await daemon.close();
  await ended;
  return terminal.written.err.replace(/^systole stop:.*\n/m, "");
}

it("goes on with a daemon that makes no forecast", async () => {
  expect(await warningsOf("node standby", sampleStatus())).toBe("");
});

const COPYING = { state: "copying" } as const;
const ONE: Scene = { copies: { charlie: COPYING } };
const FORKED: Scene = {
  hasPrimary: false,
  copies: { alpha: { state: "waiting" }, bravo: { state: "blocked" } },
};
const NONE: Scene = { copies: { bravo: COPYING, charlie: COPYING } };

it.each<[string, Scene, RegExp]>([
  ["stop", {}, /^$/],
  ["stop", ONE, /afterwards a failure of bravo stops db and web/],
  ["stop", NONE, /without alpha no other node can serve db and web/],
  [
    "stop",
    { obstructed: ["bravo"] },
    /^warning: afterwards a failure of charlie stops web, because bravo cannot serve it/,
  ],
  [
    "stop",
    { obstructed: ["bravo", "charlie"] },
    /no other node can serve web: bravo cannot serve it \(no link\)/,
  ],
  ["node standby BRAVO", ONE, /afterwards a failure of alpha stops db and web/],
  ["node standby charlie", ONE, /^$/],
  ["ban db bravo", ONE, /afterwards a failure of alpha stops db and web/],
  ["maintenance off db", FORKED, /does not serve until `systole promote db bravo`/],
  ["maintenance off", { copies: { bravo: { state: "blocked" } } }, /^$/],
  ["node delete alpha --accept-loss", NONE, /the other replicas of db may lack the last writes of alpha/],
])("says what %s costs a database with %j", async (line, scene, warning) => {
  expect(await warningsOf(line, replicatedStatus(scene))).toMatch(warning);
});

it.each(["", " --yes", " --yes --force"])(
  "refuses `node delete%s` of the only current copy",
  async (flags) => {
    expect(await warningsOf(`node delete alpha${flags}`, replicatedStatus(NONE), true)).toMatch(
      /may lack the last writes of alpha.*--accept-loss/s,
    );
  },
);
