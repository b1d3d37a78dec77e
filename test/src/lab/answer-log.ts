// Moved to lab-kit.
export * from "../lab-kit/answer-log.js";
