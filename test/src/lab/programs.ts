// Moved to lab-kit.
export * from "../lab-kit/programs.js";
