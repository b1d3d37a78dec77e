// The limits of this plugin.

/** Greatest size of a frame. It is the same as for UDP, so that a frame fits both media. Cloud brokers accept twice as much. */
export const MAX_FRAME_BYTES = 65_507;

/** Greatest size of a packet: the frame, and room for header, topic, and properties that brokers add. */
export const MAX_PACKET_BYTES = MAX_FRAME_BYTES + 4096;

/** Greatest number of bytes that wait while the broker does not read. More would arrive too late to be useful. */
export const MAX_WAITING_BYTES = 131_072;

/** Greatest number of frames that the broker has not acknowledged. */
export const MAX_UNACKNOWLEDGED = 64;

export const MAX_BROKERS = 16;

/** Time limit for a connection, including encryption and the broker's answer. */
export const CONNECT_TIMEOUT_MS = 10_000;

/** Pauses between attempts to connect. Each is twice as long as the previous one, and shortened by a random part. */
export const RECONNECT_PAUSES = { firstMs: 250, longestMs: 10_000 } as const;

/** After a connection that has lasted this long, the pauses begin with the shortest again. */
export const STEADY_AFTER_MS = 10_000;

/** How long `start` waits for the first connection. After that it succeeds without a connection. */
export const START_WAIT_MS = 500;

/** How long `stop` waits for acknowledgements and for the end of the connection. */
export const STOP_WAIT_MS = 500;

export const DEFAULT_KEEPALIVE_SECONDS = 5;

/** Default of `answerMs`, the same as for the quorum `ping`. */
export const DEFAULT_ANSWER_MS = 300;

export const MAX_CLIENT_ID_CHARACTERS = 128;
