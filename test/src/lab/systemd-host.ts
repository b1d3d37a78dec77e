// Moved to lab-kit.
export * from "../lab-kit/systemd-host.js";
