// The schema of the plugin's configuration, and the limits of a serial line.
import * as v from "valibot";

/** The speeds of heartbeat, in bits per second. Both ends of a line must have the same. */
export const BAUD_RATES = [9600, 19_200, 38_400, 57_600, 115_200, 230_400, 460_800] as const;

const Port = v.strictObject({
  /** Name of the medium. */
  name: v.pipe(v.string(), v.minLength(1, "must not be empty")),
  device: v.pipe(
    v.string(),
    v.regex(/^\/[^\s]{1,255}$/, "must be the full path of a device, such as /dev/ttyS0"),
  ),
  baud: v.picklist(BAUD_RATES, `must be one of ${BAUD_RATES.join(", ")}`),
});
export type SerialPortConfig = v.InferOutput<typeof Port>;

export const SerialConfig = v.strictObject({
  ports: v.pipe(
    v.array(Port),
    v.check(
      (ports) => new Set(ports.map(({ device }) => device)).size === ports.length,
      "must not have two links with the same device",
    ),
  ),
});
export type SerialConfig = v.InferOutput<typeof SerialConfig>;

/** Greatest size of a frame, which takes half a minute at 19200 baud. Usual frames are far smaller. */
export const MAX_FRAME_BYTES = 64 * 1024;

/** Number of bytes that are written at once, as in heartbeat. */
export const CHUNK_BYTES = 512;

/** Eight data bits, a start bit and a stop bit. */
export const BITS_PER_BYTE = 10;

/** Number of frames that wait for the line, and the time that the line needs for them. At either limit the oldest frame is dropped. */
export const MAX_QUEUED_FRAMES = 64;
export const MAX_QUEUED_LINE_MS = 3000;

/** How long `stop` waits for the last frames. */
export const STOP_DRAIN_MS = 1000;
