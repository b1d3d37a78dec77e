// Moved to lab-kit.
export * from "../lab-kit/wait.js";
