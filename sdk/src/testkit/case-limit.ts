// The default time limit of a case.

/** As long as the daemon waits for a start, a stop or a fence. */
export const CASE_TIMEOUT_MS = 60_000;
