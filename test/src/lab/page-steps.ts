// Moved to lab-kit.
export * from "../lab-kit/page-steps.js";
