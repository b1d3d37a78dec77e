// Creates, tests and packs plugins, and adds them to a cluster.
import type { Feature } from "../../node/feature.js";
import { commands } from "./commands.js";

export const plugin: Feature = { name: "plugin", commands };
