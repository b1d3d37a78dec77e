/** Encoding, decoding and signing of messages. Pure functions. @packageDocumentation */
export { byteJson, type ByteString, isWide, utf8Of } from "./byte-strings.js";
export {
  decodeFrame,
  decodeMessage,
  openFrame,
  type DecodeResult,
  type FrameForm,
  type MessageResult,
  type OpenResult,
} from "./decode-frame.js";
export { expandFields, unwrapPayload, type ExpandResult } from "./decompress.js";
export {
  packFrame,
  packMessage,
  sealFrame,
  sealStringFrame,
  type PackOptions,
  type SealOptions,
} from "./encode-frame.js";
export { hasStringForm } from "./field-rules.js";
export {
  MAX_DEPTH,
  MAX_FRAME_BYTES,
  MAX_LENGTH_DIGITS,
  MAX_NAME_BYTES,
  MAX_PIECES,
  MAX_SIGNATURE_BYTES,
  MAX_UNCOMPRESSED_BYTES,
  type DecodeReason,
} from "./frame-limits.js";
export { fragmentedBytes, FragmentJoiner, fragmentsOf, isFragment } from "./fragments.js";
export { encodeNetstring } from "./netstring-form.js";
export { armour, armouredBytes, encodeString, withoutArmour } from "./string-form.js";
