// The entry of the daemon: a node with all features.
import "./features.js";

export { run } from "./node/run.js";
