/** The parts that plugins for clouds share. Uses nothing of Node.js, so they also run in functions. @packageDocumentation */
export { AssignmentAgent, type AssignmentAgentInit } from "./assignment-agent.js";
export { type Assignment, cloudOf, isInNetwork } from "./assignment.js";
export { ClusterMachines, listedMachines, type Machines, metadataAt } from "./machines.js";
export { type Power, PowerDevice, type PowerSwitch } from "./power-device.js";
export { Rest, RestError, type RestInit } from "./rest.js";
