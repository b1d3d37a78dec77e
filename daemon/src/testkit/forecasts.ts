// Forecasts by a real engine, for tests whose status is made by hand.
import { Forecaster } from "@systole/core";
import { NodeClock } from "@systole/core/node";
import type { RecordChange } from "@systole/core/ports";
import { clusterOf, type NodeEngine, type Scene } from "@systole/sim";
import { ForecastWatch } from "../node/status/forecast-watch.js";
import { AUTHENTICATOR } from "./wire-keys.js";

interface Wanted extends Pick<Scene, "nodes" | "groups">, Partial<Pick<Scene, "placement" | "around">> {
  readonly changes?: readonly RecordChange[];
  /** The nodes that cannot serve the last group. */
  readonly obstructed?: readonly string[];
  readonly copies?: ConstructorParameters<typeof Forecaster>[1];
}

/** Those of the first node. Its cluster is simulated at the first question. */
export function forecastsOf({ copies, ...wanted }: Wanted): ForecastWatch {
  let engine: NodeEngine | undefined;
  return new ForecastWatch(
    {
      forecaster: (fenceFailures = new Map(), told = []) => {
        const picture = (engine ??= engineOf(wanted)).picture?.({ fenceFailures });
        return picture && new Forecaster(picture, copies, told);
      },
    },
    new NodeClock(),
  );
}

function engineOf({ changes = [], obstructed = [], ...scene }: Wanted): NodeEngine {
  const times = { keepaliveMs: 200, deadMs: 1000, operationMs: 10 };
  const { cluster } = clusterOf(
    { around: "nothing", failback: "off", media: ["eth0"], ...times, ...scene },
    1,
    AUTHENTICATOR,
  );
  const [self = ""] = scene.nodes;
  for (const name of scene.nodes) cluster.start(name);
  cluster.run(1000);
  for (const change of changes) cluster.ask(self, { kind: "record", change });
  const obstacles = scene.groups.at(-1)?.resources.map(({ name }) => [name, "no link"] as const) ?? [];
  for (const name of obstructed) cluster.offer(cluster.node(name), { kind: "obstacles.changed", obstacles });
  cluster.run(1000);
  return cluster.node(self).engine;
}
