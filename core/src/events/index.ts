// What the daemon and the simulator need to report and to read events.
export * from "./catalogue.js";
export { FAULTS } from "./groups.js";
