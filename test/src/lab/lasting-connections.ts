// Moved to lab-kit.
export * from "../lab-kit/lasting-connections.js";
