// Runs the test classes of heartbeat and Pacemaker in which machines are reset, on a cluster of three nodes with a power switch.
import { beforeEach } from "vitest";
import { pause } from "../lab-kit/wait.js";
import { FENCED_CLASSES } from "./cts/catalogue.js";
import { declareClasses } from "./cts/run-classes.js";

// Bandwidth is that of a cluster at rest. It follows a reset, and for about two seconds after a node's return all send twice as much.
beforeEach(async ({ task }) => {
  if (task.name === "Bandwidth") await pause(5000);
});

declareClasses("three nodes and a power switch", { fenced: true, sealed: false }, FENCED_CLASSES);
