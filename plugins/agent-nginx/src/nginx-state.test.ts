import { expect, it } from "vitest";
import { outputOf } from "./nginx-state.js";

it.each(["nginx: [emerg]", "2027/01/05 14:36:34 [emerg] 194#194:"])(
  "quotes an error after %s in the same words",
  (start) => {
    const stderr = `${start} unknown directive "oops"\nnginx: test failed\n`;
    const result = { stdout: "", stderr, exitCode: 1 } as Parameters<typeof outputOf>[0];
    expect(outputOf(result)).toBe('[emerg] unknown directive "oops" | test failed');
  },
);
