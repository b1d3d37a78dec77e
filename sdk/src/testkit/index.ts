/** Tests for plugins: the contract of each port as cases for any test runner, and the host's services in memory. @packageDocumentation */
export * from "./authenticator-contract.js";
export * from "./contract.js";
export * from "./contracts.js";
export * from "./expectations.js";
export * from "./fence-device-contract.js";
export * from "./membership-contract.js";
export * from "../memory-attributes.js";
export * from "../memory-cluster-values.js";
export * from "./memory-services.js";
export * from "./memory-network.js";
export * from "./memory-providers.js";
export * from "./check-contract.js";
export type { ClusterValuesSubject } from "./cluster-values-contract.js";
export * from "./notifier-contract.js";
export * from "./quorum-contract.js";
export * from "../real-clock.js";
export * from "./resource-agent-contract.js";
export * from "./resource-policy-contract.js";
export * from "./sealer-contract.js";
export * from "./store-contract.js";
export * from "./test-contract.js";
export * from "./test-host.js";
export { service, type Service as TestService } from "../functions/host-services.js";
export * from "./transport-contract.js";
export * from "@systole/core/virtual-clock";

export type {
  CommandSubject,
  ConverterSubject,
  PeerServiceSubject,
  ReceiversSubject,
  SettingsSubject,
  TaskSubject,
} from "./daemon-contracts.js";
