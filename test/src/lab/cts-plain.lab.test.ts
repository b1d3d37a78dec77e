// Runs the test classes of heartbeat and Pacemaker that need no power switch, on a cluster of three nodes.
import { PLAIN_CLASSES } from "./cts/catalogue.js";
import { declareClasses } from "./cts/run-classes.js";

declareClasses("three nodes", { fenced: false, sealed: true }, PLAIN_CLASSES);
