// Moved to lab-kit.
export * from "../lab-kit/host.js";
