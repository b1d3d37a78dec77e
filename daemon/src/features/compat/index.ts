// Offers heartbeat's commands.
import type { Feature } from "../../node/feature.js";
import { commands } from "./commands.js";

export const compat: Feature = { name: "compat", commands };
