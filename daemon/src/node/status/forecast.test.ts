import type { Forecaster } from "@systole/core";
import { expect, it } from "vitest";
import { forecastsOf } from "../../testkit/forecasts.js";
import { EMPTY_RECORD } from "@systole/core/ports";
import { sampleStatus } from "../../testkit/sample-status.js";
import { statusDocument } from "./status-document.js";

const groupsOf = (...keys: string[]) =>
  keys.map((key) => ({ key, home: "alpha", resources: [{ name: key, agent: "dummy" }] }));
const PAIR = { nodes: ["alpha", "bravo"], groups: groupsOf("web", "batch") };

it("names the groups that no node would take over, as a problem only while there is a ban", () => {
  const wish = { kind: "ban", group: "batch", node: "bravo" } as const;
  const status = {
    ...sampleStatus(),
    forecasts: forecastsOf({ ...PAIR, changes: [{ kind: "wish", wish }] }),
  };
  expect(statusDocument(status)).toMatchObject({
    alerts: [],
    forecast: [
      { group: "web", isSafe: true },
      { group: "batch", isSafe: false, risks: [{ without: "alpha", cause: "placement" }] },
    ],
  });
  const policy = { ...status.policy, coordinator: "master", record: { ...EMPTY_RECORD, wishes: [wish] } };
  expect(statusDocument({ ...status, policy }).alerts).toMatchObject([
    { name: "no-spare", text: expect.stringContaining("no node would serve batch without alpha") },
  ]);
});

it("keeps a forecast until a fact changes, such as the test of a fence device", () => {
  const forecasts = forecastsOf({ ...PAIR, around: "fencing" });
  expect(forecasts.latest()).toBe(forecasts.latest());
  forecasts.fenceFailures.set("alpha", "bravo cannot fence alpha");
  expect(forecasts.latest()?.[0]?.risks).toMatchObject([{ without: "alpha", cause: "fencing" }]);
});

it("knows of a fence for which only a peer waits", async () => {
  const forecasts = forecastsOf({ ...PAIR, nodes: ["alpha", "bravo", "charlie"], around: "fencing" });
  const ofBravo = {
    ...(forecasts.forecaster() as Forecaster).localView,
    node: "bravo",
    unfenced: ["charlie"],
  };
  expect(forecasts.latest()?.[0]?.risks).toEqual([]);
  const joint = await forecasts.current(forecasts.forecaster([ofBravo]) as Forecaster);
  expect(joint?.[0]?.risks).toMatchObject([
    { without: "alpha", why: expect.stringContaining("charlie must be fenced first") },
  ]);
});
