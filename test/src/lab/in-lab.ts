// Moved to lab-kit.
export * from "../lab-kit/in-lab.js";
