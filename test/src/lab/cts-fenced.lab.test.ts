// Runs the test classes of heartbeat and Pacemaker in which machines are reset, on a cluster of three nodes with a power switch.
import { FENCED_CLASSES } from "./cts/catalogue.js";
import { declareClasses } from "./cts/run-classes.js";

declareClasses("three nodes and a power switch", { fenced: true, sealed: false }, FENCED_CLASSES);
