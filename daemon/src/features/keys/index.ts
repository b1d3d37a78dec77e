// Manages the keys that sign and seal frames.
import type { Feature } from "../../node/feature.js";
import { commands } from "./commands.js";

export const keys: Feature = {
  name: "keys",
  commands,
  examples: { "keys status": "show the keys that seal messages between nodes" },
  calls: {
    "trusted-keys": async () => (await loadTrustedKeys()).trustedKeysService,
    sealing: async () => (await import("./sealing-service.js")).sealingService,
    "shared-key": async () => (await import("./shared-key.js")).sharedKeyService,
  },
  procedures: {
    "change to sealed frames": async () => (await import("./seal.js")).sealAll,
    "rotation of all keys": async () => (await import("./rotate.js")).rotateAll,
    "rotation of the shared key": async () => (await import("./shared-key.js")).rotateSharedKey,
  },
};

export type { TrustedKeys, TrustQuestion } from "./trusted-keys.js";
export const loadTrustedKeys = () => import("./trusted-keys.js");
