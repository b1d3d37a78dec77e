import { expect, it } from "vitest";
import type { RunningPlugin } from "../control/cluster-handle.js";
import { newAlert } from "../problems/problems.js";
import type { SettingChange } from "./change-log.js";
import { pluginChanges } from "./plugin-changes.js";
import { pluginTrial, type PluginTrial } from "./plugin-trial.js";

const [LAMP, CHAT] = [{ use: "systole-lamp", digest: "sha256:1" }, { use: "./chat" }];
const lamp: RunningPlugin = {
  name: "lamp",
  configuredAs: LAMP.use,
  supervisor: { isStarting: true, agents: ["bulb"], whyUnusable: async () => undefined },
};

function trialOf(change: SettingChange): PluginTrial {
  return pluginTrial(
    pluginChanges(change).map(({ use }) => use),
    [lamp, { name: "chat", configuredAs: CHAT.use }],
    [newAlert("plugin-fails", ["lamp"], { plugin: "lamp", reason: "no socket" })],
  );
}

it.each([
  ["a timing", { path: ["timings", "deadtime"], before: "3s", after: "4s" }],
  ["another plugin", { path: ["plugins"], before: [LAMP], after: [CHAT, LAMP] }],
])("does not hold a failing plugin against a change of %s", (_what, change) => {
  expect(trialOf(change)).toEqual({ isPending: false, failing: {}, excused: ["bulb"] });
});

it.each([
  ["adds", undefined],
  ["upgrades", [{ ...LAMP, digest: "sha256:0" }]],
  ["reconfigures", [{ ...LAMP, with: { watts: 40 } }]],
])("holds it against an edit that %s it", (_what, before) => {
  expect(trialOf({ path: ["plugins"], before, after: [LAMP] })).toEqual({
    isPending: true,
    failing: { lamp: "The plugin lamp has failed. Reason: no socket." },
    excused: [],
  });
});
