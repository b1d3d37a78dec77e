// A terminal for tests that records the output.
import type { Terminal } from "../kit/terminal.js";

export interface RecordingTerminal extends Terminal {
  readonly written: { out: string; err: string };
}

/** `columns`: the width of the screen; absent: the output goes to a file or a program. */
export function recordingTerminal(hasColours = false, columns?: number): RecordingTerminal {
  const written = { out: "", err: "" };
  return {
    written,
    out: { hasColours, columns: () => columns, write: (text) => void (written.out += text) },
    err: { hasColours, write: (text) => void (written.err += text) },
  };
}
