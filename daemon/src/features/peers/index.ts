// Answers the questions that every node asks its peers.
import { definePlugin, type Plugin } from "@systole/sdk";
import { PeerService } from "@systole/sdk/daemon";
import { lazyService } from "../../node/peers/lazy-providers.js";
import type { Service } from "../../node/peers/service.js";

const SERVICES: Readonly<Record<string, () => Promise<Service>>> = {
  status: async () => (await import("../../node/peers/cluster-status.js")).statusService,
  standpoint: async () => (await import("../../node/peers/local-views.js")).localViewService,
  forecast: async () => (await import("../../node/peers/forecast-service.js")).forecastService,
  journal: async () => (await import("../../node/peers/journal-service.js")).journalService,
  operate: async () => (await import("../../node/peers/routed-operations.js")).operateService,
};

export const peers: Plugin = definePlugin({
  name: "peers",
  runtimes: ["node"],
  register(host) {
    for (const [name, load] of Object.entries(SERVICES)) host.provide(PeerService, name, lazyService(load));
  },
});
