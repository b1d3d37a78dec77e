// The error class of the project: a stable code for programs and a sentence for people. This file imports nothing, because small programs load it
// alone.

/** All error codes. `docs/errors.md` has a paragraph for each, which a test verifies. */
export const ERROR_CODES = [
  "ADDRESS_FAILED",
  "AUTHKEYS_INVALID",
  "AUTHKEYS_PERMISSIONS",
  "CONFIG_INVALID",
  "CONTROL_REFUSED",
  "CONTROL_UNREACHABLE",
  "ENGINE_INVARIANT",
  "FRAME_TOO_LARGE",
  "INTERFACE_NOT_FOUND",
  "KEYS_INVALID",
  "KEYS_PERMISSIONS",
  "MESSAGE_INVALID",
  "NETWORK_UNSUPPORTED",
  "PLUGIN_CONFIG_INVALID",
  "PLUGIN_CONTRACT_MISMATCH",
  "PLUGIN_CYCLE",
  "PLUGIN_DUPLICATE",
  "PLUGIN_MISSING",
  "PLUGIN_REGISTER_FAILED",
  "PLUGIN_RUNTIME_UNSUPPORTED",
  "PLUGIN_START_FAILED",
  "PLUGIN_STOP_FAILED",
  "PLUGIN_UNRESOLVED",
  "PROCESS_SPAWN_FAILED",
  "SECRET_UNREADABLE",
  "STORE_FAILED",
  "SYNC_REFUSED",
  "TRANSPORT_SEND_FAILED",
  "TRANSPORT_START_FAILED",
] as const;

export type ErrorCode = (typeof ERROR_CODES)[number];

export interface SystoleErrorOptions {
  /** Whether the same call may succeed later without any change. Default false. */
  readonly retryable?: boolean;
  /** Facts for logs and programs: JSON values, no secrets. */
  readonly details?: Readonly<Record<string, unknown>>;
  readonly cause?: unknown;
}

/** A failure to which the caller can react. The message says what happened and what to do. */
export class SystoleError extends Error {
  override readonly name = "SystoleError";
  readonly code: ErrorCode;
  readonly retryable: boolean;
  readonly details: Readonly<Record<string, unknown>>;

  constructor(code: ErrorCode, message: string, options: SystoleErrorOptions = {}) {
    super(message, options.cause === undefined ? undefined : { cause: options.cause });
    this.code = code;
    this.retryable = options.retryable ?? false;
    this.details = options.details ?? {};
  }

  /** Also true for errors of another copy of the SDK, which an external plugin may bring along. */
  static override [Symbol.hasInstance](value: unknown): value is SystoleError {
    return value instanceof Error && value.name === "SystoleError";
  }
}

/** The message of whatever was thrown. */
export function errorText(thrown: unknown): string {
  // As of a host none of whose addresses could be reached.
  if (thrown instanceof AggregateError && thrown.message === "")
    return thrown.errors.map(errorText).join("; ");
  return thrown instanceof Error ? thrown.message : String(thrown);
}

/** The code of an error of the system, such as `ENOENT`. */
export function errnoOf(thrown: unknown): string | undefined {
  return thrown instanceof Error && "code" in thrown && typeof thrown.code === "string"
    ? thrown.code
    : undefined;
}
