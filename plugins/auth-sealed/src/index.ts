/** Encrypts and authenticates frames with a key pair for each node. @packageDocumentation */
import { Clock, definePlugin, Logger, Sealer } from "@systole/sdk";
import { SealedConfig, SealedFrames } from "./sealed-frames.js";

export { SealedConfig } from "./sealed-frames.js";
export { SealedFrames } from "./sealed-frames.js";

/** Provides the sealer `sealed`: AES-256-GCM with a key pair for each node, and protection against replayed frames. */
export default definePlugin({
  name: "auth-sealed",
  version: "1.0.0",
  runtimes: ["node"],
  config: SealedConfig,
  register(host, config) {
    host.provide(Sealer, "sealed", {
      inject: [Clock, Logger],
      create: (clock, log) => new SealedFrames(config, clock, log),
    });
  },
});
