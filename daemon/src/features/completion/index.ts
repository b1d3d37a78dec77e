// Completes commands in a shell.
import type { Feature } from "../../node/feature.js";
import { commands } from "./commands.js";

export const completion: Feature = { name: "completion", commands };
