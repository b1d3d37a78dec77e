// Converts errors of the kernel into errors with a code and a remedy.
import { SystoleError, type ErrorCode } from "@systole/sdk/errors";

/** The errno values that the plugin handles specially. */
export const Errno = {
  EPERM: 1,
  EINTR: 4,
  EAGAIN: 11,
  EACCES: 13,
  EEXIST: 17,
  ENODEV: 19,
  EINVAL: 22,
  ENOPROTOOPT: 92,
  EOPNOTSUPP: 95,
  EADDRNOTAVAIL: 99,
  ENETUNREACH: 101,
  ENOBUFS: 105,
  ETIMEDOUT: 110,
  EHOSTUNREACH: 113,
} as const;

/** The text of an errno, such as `EPERM: operation not permitted`, with a remedy if there is one. */
export function errnoText(errno: number): string {
  const [name, message] = process.getBuiltinModule("node:util").getSystemErrorMap().get(-errno) ?? [
    `errno ${errno}`,
    "unknown error",
  ];
  return errno === Errno.EPERM || errno === Errno.EACCES
    ? `${name}: ${message}; run as root, or with the capabilities NET_ADMIN and NET_RAW`
    : `${name}: ${message}`;
}

export function interfaceNotFound(name: string): SystoleError {
  return new SystoleError(
    "INTERFACE_NOT_FOUND",
    `this host has no interface ${JSON.stringify(name)}; \`ip link\` lists its interfaces`,
    { details: { interface: name } },
  );
}

/** `doing` is a phrase such as `add 10.0.0.1/24 to eth0`. */
export function addressFailed(doing: string, reason: string, cause?: unknown): SystoleError {
  return new SystoleError("ADDRESS_FAILED", `cannot ${doing}: ${reason}`, { details: { reason }, cause });
}

/** The error for a failed system call. */
export function callFailed(code: ErrorCode, doing: string, errno: number): SystoleError {
  return new SystoleError(code, `cannot ${doing}: ${errnoText(errno)}`, {
    retryable: errno === Errno.EAGAIN || errno === Errno.ENOBUFS,
    details: { errno },
  });
}
