// `systole wire decode`: decodes captured frames, verifies them with the keys of an authkeys file, and prints them as lines of JSON.
import {
  decodeFrame,
  expandFields,
  isFragment,
  MAX_FRAME_BYTES,
  sealFrame,
  sealStringFrame,
  unwrapPayload,
  withoutArmour,
  type FrameForm,
} from "@systole/core/message";
import {
  Authenticator,
  claimsSealed,
  errorText,
  type Field,
  type Message,
  type Plugin,
  type Verdict,
} from "@systole/core/ports";
import { asciiJson } from "@systole/core";
import {
  EXIT_CODES,
  type Machine,
  piecesIn,
  readAuthKeys,
  sanitize,
  type Terminal,
  type UsableKeys,
} from "@systole/daemon/internal/host";
import { offered, register } from "@systole/daemon/internal";

export interface DecodeOptions {
  readonly authkeys?: string;
  readonly reencode?: boolean;
}

/** `-` for the payload on stdin. */
const STDIN = "-";

/**
 * Prints one line for each payload, in order. Returns 0 if every payload is a frame, verifies (if there are keys), and is encoded to the same bytes
 * again (if that was asked); otherwise 1. Throws a `SystoleError` when the keys cannot be used.
 */
export async function decode(
  machine: Machine,
  payloads: readonly string[],
  options: DecodeOptions,
  terminal: Terminal,
): Promise<number> {
  const keys =
    options.authkeys === undefined
      ? undefined
      : await WireKeys.of(machine, readAuthKeys(machine.files, options.authkeys, "tool"));
  if (options.reencode === true && keys === undefined) {
    terminal.err.write("systole wire decode: --reencode signs again, so it needs --authkeys.\n");
    return EXIT_CODES.usage;
  }
  let good = true;
  for (const file of payloads) {
    const bytes = await readPayload(machine, file);
    if (typeof bytes === "string") {
      terminal.err.write(`systole wire decode: ${sanitize(file)} cannot be read: ${bytes}\n`);
      good = false;
      continue;
    }
    const reading = readFrame(bytes, { keys, reencode: options.reencode });
    terminal.out.write(jsonLine({ file, ...reading }));
    good &&= reading.form !== null && reading.verified !== false && reading.same !== false;
  }
  return good ? EXIT_CODES.ok : EXIT_CODES.error;
}

/** Reads at most one byte more than a frame can have, which is enough to detect one that is too large. A string is the reason for a failure. */
async function readPayload(machine: Machine, file: string): Promise<Uint8Array | string> {
  try {
    let bytes = Buffer.alloc(0);
    for await (const piece of file === STDIN
      ? machine.process.input()
      : piecesIn(await machine.files.open(file, "read"))) {
      bytes = Buffer.concat([bytes, piece as Buffer]);
      if (bytes.length > MAX_FRAME_BYTES) break;
    }
    return new Uint8Array(bytes.subarray(0, MAX_FRAME_BYTES + 1));
  } catch (error) {
    return errorText(error);
  }
}

interface FrameReading {
  /** Null when the bytes are no frame. Encrypted packets can be read only by their nodes, so they are neither verified nor shown. */
  readonly form: FrameForm | "sealed" | null;
  /** Null without keys. */
  readonly verified: boolean | null;
  /** Why it is not verified, or cannot be read; a word of the codec or of the authenticator. */
  readonly reason?: string;
  /** Index of the key in the signature. */
  readonly key?: number;
  /** Decoded, encoded and signed again, it has the same bytes. */
  readonly same?: boolean;
  readonly fields: readonly FieldJson[];
  /** The same fields, decompressed. Absent if nothing is compressed. */
  readonly expanded?: readonly FieldJson[];
  /** Why decompression failed. */
  readonly expandedReason?: string;
}

interface ReadOptions {
  readonly keys?: WireKeys | undefined;
  readonly reencode?: boolean | undefined;
}

/** Never throws, whatever the bytes are. */
export function readFrame(bytes: Uint8Array, { keys, reencode = false }: ReadOptions): FrameReading {
  const decoded = decodeFrame(bytes);
  if (isSealed(bytes)) {
    const verified = keys === undefined ? null : false;
    return { form: "sealed", verified, reason: "sealed", ...(reencode && { same: false }), fields: [] };
  }
  if (!decoded.ok) {
    return {
      form: null,
      verified: keys === undefined ? null : false,
      reason: isFragment(bytes) ? "fragment" : decoded.reason,
      ...(reencode && { same: false }),
      fields: [],
    };
  }
  const { form, message, signed, signature } = decoded;
  const verdict = keys?.verify(signed, signature);
  const key = Number.parseInt(signature, 10);
  return {
    form,
    verified: verdict === undefined ? null : verdict.ok,
    ...(verdict?.ok === false && { reason: verdict.reason }),
    ...(Number.isSafeInteger(key) && { key }),
    ...(reencode && { same: isSame(bytes, message, form, key, keys) }),
    fields: fieldsJson(message),
    ...expansion(message),
  };
}

function isSealed(bytes: Uint8Array): boolean {
  return claimsSealed(withoutArmour(bytes) ?? bytes);
}

/** The message as a receiver would use it: unwrapped and decompressed. Undefined if that fails. */
export function innermost(bytes: Uint8Array): Message | undefined {
  const decoded = decodeFrame(bytes);
  const unwrapped = decoded.ok ? unwrapPayload(decoded.message) : decoded;
  const expanded = unwrapped.ok ? expandFields(unwrapped.message) : unwrapped;
  if (expanded.ok) return expanded.message;
  return decoded.ok ? decoded.message : undefined;
}

function isSame(
  bytes: Uint8Array,
  message: Message,
  form: FrameForm,
  key: number,
  keys: WireKeys | undefined,
): boolean {
  const signer = keys?.signer(key);
  if (signer === undefined) return false;
  const innerSignature = message.fields.some(({ name }) => name === "auth");
  try {
    const again =
      form === "string" ? sealStringFrame(message, signer) : sealFrame(message, signer, { innerSignature });
    return Buffer.compare(again, bytes) === 0;
  } catch {
    // A frame that can be received but not encoded is not the same.
    return false;
  }
}

function expansion(message: Message): Pick<FrameReading, "expanded" | "expandedReason"> {
  const unwrapped = unwrapPayload(message);
  const expanded = unwrapped.ok ? expandFields(unwrapped.message) : unwrapped;
  if (!expanded.ok) return { expandedReason: expanded.reason };
  const untouched = unwrapped.ok && unwrapped.message === message && !holdsCompressed(message);
  return untouched ? {} : { expanded: fieldsJson(expanded.message) };
}

function holdsCompressed(message: Message): boolean {
  return message.fields.some(
    (field) =>
      field.type === "compressed" ||
      ((field.type === "struct" || field.type === "uncompressed") && holdsCompressed(field.value)),
  );
}

/**
 * A field as JSON in ASCII, so that no packet can move a terminal's cursor: `[type, name, value]`. Types: 0 text, 1 binary, 2 struct, 3 list, 4
 * compressed, 5 uncompressed. Text has one character per byte, binary and compressed values are hex, a nested message is an array of fields.
 */
type FieldJson = readonly [number, string, string | readonly string[] | readonly FieldJson[]];

function fieldsJson(message: Message): readonly FieldJson[] {
  return message.fields.map(fieldJson);
}

function fieldJson(field: Field): FieldJson {
  switch (field.type) {
    case "string":
      return [0, field.name, field.value];
    case "binary":
      return [1, field.name, hex(field.value)];
    case "struct":
      return [2, field.name, fieldsJson(field.value)];
    case "list":
      return [3, field.name, field.value];
    case "compressed":
      return [4, field.name, hex(field.value)];
    case "uncompressed":
      return [5, field.name, fieldsJson(field.value)];
  }
}

function hex(bytes: Uint8Array): string {
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).toString("hex");
}

/** One line of JSON in ASCII, with its newline. */
export function jsonLine(value: unknown): string {
  return `${asciiJson(value)}\n`;
}

/** Verifies and signs frames with the keys of an authkeys file. */
export class WireKeys {
  readonly #signers = new Map<number, Authenticator | undefined>();

  private constructor(
    private readonly classic: Plugin,
    private readonly keys: UsableKeys,
  ) {}

  static async of({ installation }: Machine, keys: UsableKeys): Promise<WireKeys> {
    const load = installation.onDemand["auth-classic"];
    if (load === undefined)
      throw new Error("--authkeys needs the plugin auth-classic, which this program does not have");
    return new WireKeys((await load()).default, keys);
  }

  /** Verifies as a daemon with this file would: by the key in the signature, and crc only when crc signs. Never throws. */
  verify(bytes: Uint8Array, signature: string): Verdict {
    const daemon = this.signer(this.keys.sign);
    return daemon?.verify(bytes, signature) ?? { ok: false, reason: "unknown-key" };
  }

  /** Signs with that entry; undefined when there is none. */
  signer(index: number): Authenticator | undefined {
    if (!this.keys.keys.some((key) => key.index === index)) return undefined;
    return this.#signers.getOrInsertComputed(index, () => {
      const keys = this.keys.keys.map((one) =>
        one.method === "crc" ? { index: one.index, method: one.method } : { ...one, key: one.key ?? "" },
      );
      return offered({ plugins: [register(this.classic, { sign: index, keys })] }, Authenticator).get(
        "classic",
      );
    });
  }
}
