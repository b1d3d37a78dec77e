// The error class of the project: a stable code for programs and a sentence for people. This file imports nothing, because small programs load it
// alone.

/** All error codes. docs/reference/errors.md is made from their comments. */
export const ERROR_CODES = [
  // The kernel refused to add, remove or announce an address; `details.reason` has its reason. Check that the daemon has the capability CAP_NET_ADMIN,
  // that the label has at most 15 bytes, and that no other interface has the address.
  "ADDRESS_FAILED",
  // The keys in `authkeys` cannot be used: the `auth` line is missing, an index has no key, or the method is unknown or not available on this machine. Run
  // `systole check`, which prints the line, and correct the file.
  "AUTHKEYS_INVALID",
  // Other users can read `authkeys`. Run `chmod 600` on the file, and change the key if the file was readable for long.
  "AUTHKEYS_PERMISSIONS",
  // The configuration has errors. `systole check` lists all of them with file, line and column; `details.problems` has the same list for programs.
  "CONFIG_INVALID",
  // The daemon refused the request, its answer was not understood, another daemon already runs, or the run directory is not safe: it must belong to the
  // daemon's user and not be writable by others. The message says which, and what to do. `details.exitCode`, if present, is the exit code of the command.
  "CONTROL_REFUSED",
  // No daemon answers on the control socket. Start the daemon, or name its directory with `--run-dir`. The error is not retryable if the socket exists and
  // access is denied.
  "CONTROL_UNREACHABLE",
  // The engine found a contradiction in its own state. The node stops its groups and exits, so that its peers can take over. This is a defect of Systole:
  // report it with the log and `details`.
  "ENGINE_INVARIANT",
  // A message was not sent because it is larger than a packet, or than the link can carry. `details` has both sizes if they are known. Send less at once,
  // or use a link with larger packets.
  "FRAME_TOO_LARGE",
  // The configuration names a network interface or a serial port that this machine does not have. Compare the name with `ip link` and `ls /dev/tty*`.
  "INTERFACE_NOT_FOUND",
  // A key for encrypted packets is missing, damaged, or cannot be written. The message names the file. Run `systole keys new`, or copy the `NODE.pub` of that
  // node again ([Key files](../guides/keys.md#key-files)).
  "KEYS_INVALID",
  // A key file or its directory can be read or replaced by others, is a link, or belongs to another user. Run the command in the message. If others could
  // read the secret key, [replace it](../guides/keys.md#revoke-a-stolen-key).
  "KEYS_PERMISSIONS",
  // A message of this node cannot be encoded: a field has an unknown type, a name has a forbidden character, or the nesting is too deep. Correct the
  // program that sends it. Malformed messages of other nodes are counted and dropped instead.
  "MESSAGE_INVALID",
  // The daemon may not open ICMP or packet sockets, or the native library koffi does not load. The message says what is
  // missing: grant the permission, or install Systole again.
  "NETWORK_UNSUPPORTED",
  // The configuration of a plugin does not fit its schema, or the plugin takes none. Correct the value that the message names; the [README of the
  // plugin](../../plugins) lists its options.
  "PLUGIN_CONFIG_INVALID",
  // The plugin was built for another version of the SDK. Install a version that fits this daemon; the message has both versions. No code of the plugin has
  // run.
  "PLUGIN_CONTRACT_MISMATCH",
  // Providers of plugins need each other in a circle, which the message shows as `a → b → a`. Choose another provider for one of them.
  "PLUGIN_CYCLE",
  // Two plugins have the same name, or two providers offer the same port under the same name. Remove one of them from the configuration.
  "PLUGIN_DUPLICATE",
  // The configuration names a plugin that is not installed, or a package that is not a plugin because its default export was not made by `definePlugin`.
  // Install the package, or correct the name.
  "PLUGIN_MISSING",
  // The plugin's `register` threw an exception, returned a promise, declared a provider wrongly, or declared one after it had returned. Report this to the
  // plugin's author: `register` may only declare, and `start` opens connections and files.
  "PLUGIN_REGISTER_FAILED",
  // The plugin does not run on this kind of host, for example in a worker. Use another plugin there. If it is your own and needs nothing that the host
  // lacks, add the host to its `runtimes`.
  "PLUGIN_RUNTIME_UNSUPPORTED",
  // A part of a plugin did not start: it failed, took too long, or was aborted. `details` has `plugin`, `port`, `name` and `reason`. Correct the reason
  // and start again. Parts that had started are stopped; `details.stopFailures` lists those that could not be. The error is retryable if its cause is.
  "PLUGIN_START_FAILED",
  // Parts of plugins failed to stop or did not answer; `details.failures` lists them. All other parts are stopped. End the process, because files or
  // connections may still be open.
  "PLUGIN_STOP_FAILED",
  // No plugin provides a service that another plugin needs, or a name that the configuration uses; or several provide it and none is chosen. Choose one of
  // those that the message lists, or add the missing plugin.
  "PLUGIN_UNRESOLVED",
  // A program could not be started. Check that it exists and is executable. The error is retryable if the system had no room for another process.
  "PROCESS_SPAWN_FAILED",
  // A password, key or certificate that the configuration names (`{ file: … }`, `{ env: … }`, `ca`) could not be read. Check that the variable is set in
  // the daemon's environment, or that the file exists, is in PEM if it is a certificate, and that other users cannot read a secret (`chmod 0600`). In the
  // log of a function (`function.failed`), `SYSTOLE_KEY` or `SYSTOLE_KEYS` is missing, malformed or too short.
  "SECRET_UNREADABLE",
  // The daemon could not read or write its saved state. Check free space and permissions, and see [damaged state](../guides/troubleshooting.md#damaged-state).
  "STORE_FAILED",
  // The files of a group were not compared or copied. The message names the cause, such as an unknown group, a failed test or packets that are not encrypted.
  // [The guide](../guides/sync-files.md) has the rules.
  "SYNC_REFUSED",
  // A link could not send a packet. You need not react to a single one, because the protocol repeats what matters. If a link keeps failing, `systole
  // status` shows its link as dead: check the interface and the cable.
  "TRANSPORT_SEND_FAILED",
  // A link could not be opened. Check that the port is free (heartbeat may still run), that the address belongs to this machine, and that the daemon has
  // the permission. The error is retryable if waiting can help.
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
  if (thrown instanceof TypeError && thrown.message === "fetch failed" && thrown.cause !== undefined)
    return errorText(thrown.cause);
  return thrown instanceof Error ? thrown.message : String(thrown);
}

/** The code of an error of the system, such as `ENOENT`. */
export function errnoOf(thrown: unknown): string | undefined {
  return thrown instanceof Error && "code" in thrown && typeof thrown.code === "string"
    ? thrown.code
    : undefined;
}

const SHORTAGES: ReadonlySet<string | undefined> = new Set(["EAGAIN", "ENOMEM", "EMFILE", "ENFILE"]);

/** Whether the error, or its cause, only says that this machine lacks process ids, descriptors or memory. */
export function isShortage(error: unknown): boolean {
  if (error instanceof AggregateError) return error.errors.some(isShortage);
  return error instanceof Error && (SHORTAGES.has(errnoOf(error)) || isShortage(error.cause));
}
