/** Provides the quorum `witness`: the side that has the lease of a majority of witnesses may serve. @packageDocumentation */
import { Clock, definePlugin, Logger, Quorum } from "@systole/sdk";
import { LOCAL_KEYS } from "@systole/sdk/node";
import { WitnessConfig } from "./witness-config.js";
import { WitnessQuorum } from "./witness-quorum.js";

export default definePlugin({
  name: "quorum-witness",
  version: "1.0.0",
  runtimes: ["node"],
  config: WitnessConfig,
  register(host, config) {
    host.provide(Quorum, "witness", {
      inject: [Clock, Logger],
      create: (clock, log) => new WitnessQuorum({ config, places: LOCAL_KEYS, clock, log }),
    });
  },
});
