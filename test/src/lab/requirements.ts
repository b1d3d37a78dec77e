// Moved to lab-kit.
export * from "../lab-kit/requirements.js";
