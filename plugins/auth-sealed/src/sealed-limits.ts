// The limits of encrypted packets.

/** How many later frames of the same sender may arrive before a frame that is still accepted. A multiple of 32. */
export const REPLAY_WINDOW = 4096;
/** The most messages of one sender that are held until its run is proven to be alive. */
export const MAX_HELD = 64;
/** The most unproven runs of one sender that are tracked at a time. */
export const MAX_CANDIDATES = 2;
/** A node sends at most this many greetings at once, and then one every `GREETING_PAUSE_MS`. */
export const GREETING_BURST = 8;
export const GREETING_PAUSE_MS = 50;
/** How long a received frame counts as evidence of how its sender sends, signed or sealed. */
export const HEARD_MS = 10_000;
/** Frames of a peer that change between two runs so often within `HEARD_MS` come from two machines. A restart makes one change, or a few. */
export const TWIN_CHANGES = 8;
/** The time between the first use of a new key and the removal of the old one. Frames sealed with the old key must have arrived by then. */
export const RETIRE_AFTER_MS = 10_000;
/** How long a change of mode waits for answers of the peers. */
export const ANSWER_MS = 2000;
/** The least time between two answers to frames with the same revoked key. */
export const REVOKED_PAUSE_MS = 500;
