// The service `standpoint`. After a loss each survivor acts on what it sees itself, so a forecast needs that of every node.
import type { Forecaster, LocalView } from "@systole/core";
import * as v from "valibot";
import { waitFor } from "../../kit/time.js";
import { checked } from "../control/call-answers.js";
import type { DaemonContext, Service } from "./service.js";

/** The time of a call, apart from the checks for which it waits. */
export const PEER_MS = 150;

const Names = v.array(v.string());

export const PeerLocalView: v.GenericSchema<LocalView> = v.object({
  node: v.string(),
  present: Names,
  relayed: v.optional(Names),
  gaveWay: Names,
  promises: v.optional(v.array(v.tuple([v.string(), Names]))),
  roll: v.object({
    voters: v.record(v.string(), v.number()),
    troubles: v.record(v.string(), v.optional(v.string())),
    silent: Names,
  }),
  silence: v.optional(v.string()),
  leaseHolder: v.optional(v.string()),
  pinged: v.optional(v.boolean()),
  unfenced: Names,
  fenceFailures: v.array(v.tuple([v.string(), v.string()])),
});

/** The input is the time after which the previous results of the checks of disks and quorums count. */
export const localViewService: Service<number> = {
  input: v.pipe(v.number(), v.minValue(0), v.maxValue(10_000)),
  forReaders: () => true,
  async answer(limitMs, { machine, handle }): Promise<LocalView | null> {
    await waitFor(machine.clock, handle.look(), { limitMs });
    return handle.status().forecasts?.forecaster()?.localView ?? null;
  },
};

/** Undefined: the policy cannot tell. */
export async function jointForecaster(
  { handle, call }: Pick<DaemonContext, "handle" | "call">,
  lookMs: number,
): Promise<Forecaster | undefined> {
  const { self, forecasts } = handle.status();
  const { present = [] } = forecasts?.forecaster()?.localView ?? {};
  const answers = await Promise.all(
    present.map(async (node) =>
      checked(await call(node, "standpoint", lookMs, { timeoutMs: lookMs + PEER_MS }), PeerLocalView),
    ),
  );
  return forecasts?.forecaster(answers.flatMap((one) => (one.ok && one.node !== self ? one.value : [])));
}
