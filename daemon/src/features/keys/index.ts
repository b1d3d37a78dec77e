// Manages the keys that sign and seal frames.
import { definePlugin, type Plugin } from "@systole/sdk";
import { PeerService } from "@systole/sdk/daemon";
import { commands } from "./commands.js";
import { CommandLine, Procedures } from "../../node/ports.js";
import { lazyService } from "../../node/peers/lazy-providers.js";

export const keys: Plugin = definePlugin({
  name: "keys",
  runtimes: ["node"],
  register(host) {
    host.provide(CommandLine, "keys", {
      useValue: {
        commands,
        examples: { "keys status": "show the keys that encrypt the traffic between nodes" },
      },
    });
    host.provide(
      PeerService,
      "trusted-keys",
      lazyService(async () => (await loadTrustedKeys()).trustedKeysService),
    );
    host.provide(
      PeerService,
      "sealing",
      lazyService(async () => (await import("./sealing-service.js")).sealingService),
    );
    host.provide(
      PeerService,
      "shared-key",
      lazyService(async () => (await import("./shared-key.js")).sharedKeyService),
    );
    host.provide(Procedures, "change to sealed frames", {
      useValue: { load: async () => (await import("./seal.js")).sealAll },
    });
    host.provide(Procedures, "rotation of all keys", {
      useValue: { load: async () => (await import("./rotate.js")).rotateAll },
    });
    host.provide(Procedures, "rotation of the shared key", {
      useValue: { load: async () => (await import("./shared-key.js")).rotateSharedKey },
    });
  },
});

export type { TrustedKeys, TrustQuestion } from "./trusted-keys.js";
export const loadTrustedKeys = () => import("./trusted-keys.js");
