// Options of a connection to a host whose name may have several addresses.

/** Node.js gives up each address but the last after 250 ms. This is enough for a distant host, and for two lost SYNs. */
export const PATIENT = { autoSelectFamilyAttemptTimeout: 3500 } as const;
