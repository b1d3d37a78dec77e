// Adds a member in a cloud function, which only votes.
import type { Feature } from "../../node/feature.js";
import { commands } from "./commands.js";

export const arbiter: Feature = { name: "arbiter", commands };
