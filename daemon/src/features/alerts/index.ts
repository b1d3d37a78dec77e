// Sends events to programs, webhooks and mail addresses.
import type { Feature } from "../../node/feature.js";
import { commands } from "./commands.js";
import { receivers } from "./receivers.js";
import { settings } from "./settings.js";

export const alerts: Feature = { name: "alerts", commands, settings, receivers };
