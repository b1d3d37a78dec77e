// Asks the kernel about its clock.
import { loadKoffi } from "./koffi.js";

const TIME_ERROR = 5;

/** More than `struct timex` has on any machine. All zero: the call only reads. */
const TIMEX_BYTES = 512;

/** Whether the kernel's clock is synchronised to a time server. Undefined: unknown, because the system call fails. */
export function isClockSynchronised(): boolean | undefined {
  const adjtimex = loadKoffi().load("libc.so.6").func("int adjtimex(uint8_t *timex)");
  const state: number = adjtimex(Buffer.alloc(TIMEX_BYTES));
  return state < 0 ? undefined : state !== TIME_ERROR;
}
