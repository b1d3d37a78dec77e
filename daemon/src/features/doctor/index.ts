// Finds what will go wrong at the next failover.
import { definePlugin, type Plugin } from "@systole/sdk";
import { PeerService } from "@systole/sdk/daemon";
import { commands } from "./commands.js";
import { CommandLine } from "../../node/ports.js";
import { lazyService } from "../../node/peers/lazy-providers.js";

export const doctor: Plugin = definePlugin({
  name: "doctor",
  runtimes: ["node"],
  register(host) {
    host.provide(CommandLine, "doctor", {
      useValue: { commands, examples: { doctor: "show what will go wrong at the next failover" } },
    });
    host.provide(
      PeerService,
      "doctor",
      lazyService(async () => (await import("./doctor-service.js")).doctorService),
    );
  },
});

export type { ClockOffset } from "./compare-nodes.js";
export type { DoctorDocument } from "./doctor.js";
export const loadDoctor = () => import("./doctor.js");
