// Moved to lab-kit.
export * from "../lab-kit/watchdog-stand-in.js";
