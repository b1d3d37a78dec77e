// Creates, tests and lists plugins.
import type { Feature } from "../../node/feature.js";
import { commands } from "./commands.js";

export const plugin: Feature = { name: "plugin", commands };
