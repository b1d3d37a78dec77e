/** For agents of services on a Linux node: processes, listening sockets, and requests that check a service. @packageDocumentation */
export * from "./open-sockets.js";
export * from "./process-table.js";
export * from "./service-request.js";
