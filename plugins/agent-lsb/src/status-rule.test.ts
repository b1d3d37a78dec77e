// Tests which state is read from the output and exit code of `status`. In doubt it must not be running, which would hide an outage.
import { describe, expect, it, test } from "vitest";
import { heartbeatConvention, lsbConvention } from "./status-rule.js";
import { STATUS_SAMPLES } from "./testing/status-answers.js";

const samplesOf = (service: string) =>
  STATUS_SAMPLES.filter((sample) => sample.service === service).map(
    ({ stdout, stderr = "", exitCode }) => [stdout, exitCode, stderr] as const,
  );

describe("the rule of class lsb", () => {
  test.each(samplesOf("up"))("%j with exit code %i is running", (stdout, exitCode, stderr) => {
    expect(lsbConvention({ stdout, stderr, exitCode }).state).toBe("running");
  });

  test.each(samplesOf("down"))("%j with exit code %i is stopped or failed", (stdout, exitCode, stderr) => {
    expect(lsbConvention({ stdout, stderr, exitCode }).state).toMatch(/stopped|failed/);
  });

  test.each(samplesOf("unknown"))(
    "%j with exit code %i is unclear, and taken for stopped",
    (stdout, exitCode, stderr) => {
      expect(lsbConvention({ stdout, stderr, exitCode })).toEqual({ state: "stopped", sure: false });
    },
  );

  it.each([
    ["active (running)", 0, "note: not running as a member", "running"],
    ["inactive (dead)", 3, "worker is running", "stopped"],
    ["failed (Result: exit-code)", 3, "OK", "stopped"],
  ])("reads `systemctl status` by its line Active: %s, not by the log", (active, exitCode, line, state) => {
    const stdout = `* app.service\n     Loaded: loaded (/etc/init.d/app)\n     Active: ${active}\n\napp[7]: ${line}\n`;
    expect(lsbConvention({ stdout, stderr: "", exitCode })).toEqual({ state, sure: true });
  });

  it("is unsure when text and exit code contradict each other, and without text unless the exit code is 3", () => {
    const sure = (stdout: string, exitCode: number) => lsbConvention({ stdout, stderr: "", exitCode }).sure;
    expect([sure("kv is running", 0), sure("kv is running", 1), sure("kv is running", 3)]).toEqual([
      true,
      false,
      false,
    ]);
    expect([sure("", 0), sure("", 1), sure("", 3)]).toEqual([false, false, true]);
  });
});

describe("the rule of class heartbeat", () => {
  test.each(samplesOf("down"))("%j with exit code %i is stopped", (stdout, exitCode, stderr) => {
    expect(heartbeatConvention({ stdout, stderr, exitCode }).state).toBe("stopped");
  });

  test.each(samplesOf("up"))(
    "%j with exit code %i is running if heartbeat's pattern matches",
    (stdout, exitCode, stderr) => {
      const matches = /[Rr]unning|OK/.test(stdout);
      expect(heartbeatConvention({ stdout, stderr, exitCode }).state).toBe(matches ? "running" : "stopped");
    },
  );
});
