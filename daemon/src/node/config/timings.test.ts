// Tests the times of the cluster: defaults, contradictions, and how ha.cf writes them.
import { describe, expect, it } from "vitest";
import { parseHaCf } from "./heartbeat-files/parse-ha-cf.js";
import { Problems } from "./problem.js";
import { checkFastTimes, formatMs, membershipTimings, parseTime } from "./timings.js";

function timingsOf(text: string) {
  const problems = new Problems("ha.cf");
  const timings = membershipTimings(parseHaCf(text, "ha.cf").value, problems);
  return { timings, codes: problems.found.map(({ line, severity, code }) => `${line} ${severity} ${code}`) };
}

describe("membershipTimings", () => {
  it("uses heartbeat's defaults for times that are not set", () => {
    expect(timingsOf("").timings).toEqual({
      keepaliveMs: 1000,
      warnMs: 15_000,
      deadMs: 30_000,
      initialDeadMs: 30_000,
      pingDeadMs: 30_000,
      maxRetransmitDelayMs: 250,
    });
  });

  it.each([
    ["20", 20_000],
    ["10", 20_000],
    ["6", 12_000],
    ["5", 12_000],
    ["5.999", 12_000],
    ["8", 16_000],
  ])("derives initdead from deadtime %s", (deadtime, initialDeadMs) => {
    expect(timingsOf(`deadtime ${deadtime}`).timings.initialDeadMs).toBe(initialDeadMs);
  });

  it("derives warntime and deadping from deadtime", () => {
    expect(timingsOf("deadtime 7").timings).toMatchObject({ warnMs: 3500, pingDeadMs: 7000 });
  });

  it.each([
    ["keepalive 20ms\ndeadtime 100ms", 500],
    ["keepalive 1\ndeadtime 2500ms", 4000],
    ["keepalive 20ms\ndeadtime 100ms\ndeadping 60ms", 60],
  ])("lets a ping node miss several answers, unless deadping is set: %s", (text, pingDeadMs) => {
    expect(timingsOf(text).timings.pingDeadMs).toBe(pingDeadMs);
  });

  it.each([
    ["keepalive 2\ndeadtime 4", "2 error deadtime.too-short"],
    ["keepalive 15", "1 error deadtime.too-short"],
    ["deadping 2", "1 error deadping.too-short"],
    ["deadtime 20\ninitdead 19", "2 error initdead.too-short"],
    ["deadtime 5\ninitdead 9", "2 warning initdead.short"],
    ["deadtime 5\nwarntime 5", "2 warning warntime.too-long"],
  ])("reports %s", (text, problem) => {
    expect(timingsOf(text).codes).toEqual([problem]);
  });

  it.each(["keepalive 1\ndeadtime 2001ms", "deadtime 20\ninitdead 20", "deadtime 5\nwarntime 4999ms"])(
    "accepts %s",
    (text) => {
      expect(timingsOf(text).codes).toEqual([]);
    },
  );
});

describe("a deadtime below 500 ms", () => {
  const warned = (
    text: string,
    facts: { isVirtual(): boolean; processors(): number },
    { resources = 100, plugins = ["quorum-majority"] } = {},
  ): string => {
    const problems = new Problems("ha.cf");
    const cluster = parseHaCf(text, "ha.cf").value;
    checkFastTimes(cluster, membershipTimings(cluster, problems), facts, { resources, plugins }, problems);
    return problems.found.map(({ code, message }) => `${code}: ${message}`).join("\n");
  };
  const physical = { isVirtual: () => false, processors: () => 4 };
  const FAST = "keepalive 20ms\ndeadtime 100ms\ninitdead 10";

  it("is accepted on a physical machine with several processors", () => {
    expect(warned(FAST, physical)).toBe("");
  });

  it.each([
    [FAST, { ...physical, isVirtual: () => true }, "this is a virtual machine"],
    [FAST, { ...physical, processors: () => 1 }, "one processor"],
    [`serial /dev/ttyS0\n${FAST}`, physical, "serial line"],
  ])("is reported where delays are normal", (text, facts, reason) => {
    expect(warned(text, facts)).toContain("deadtime.unsuitable: deadtime 100 ms is too short here");
    expect(warned(text, facts)).toContain(reason);
  });

  it("is reported with more resources than milliseconds", () => {
    expect(warned(FAST, physical, { resources: 101 })).toContain("a step for 101 resources can take longer");
  });

  it.each(["quorum-witness", "@systole/quorum-etcd"])("is reported with %s", (plugin) => {
    expect(warned(FAST, physical, { plugins: [plugin] })).toContain("unless the witness or etcd answers");
  });

  it("is the limit", () => {
    const virtual = { ...physical, isVirtual: () => true };
    expect(warned("keepalive 100ms\ndeadtime 500ms\ninitdead 10", virtual)).toBe("");
  });
});

describe("parseTime", () => {
  it.each([
    ["2", 2000],
    ["0.5", 500],
    [".25", 250],
    ["2.", 2000],
    ["250ms", 250],
    ["250msec", 250],
    ["1500us", 2],
    ["1400usec", 1],
    ["10us", 0],
    ["604800", 604_800_000],
  ])("reads %s", (text, ms) => {
    expect(parseTime(text)).toEqual({ ok: true, ms });
  });

  it.each([
    ["1s", "write `1` or `1000ms`"],
    ["1.5sec", "write `1.5` or `1500ms`"],
    ["2min", "unit `min` is unknown"],
    ["1constructor", "unit `constructor` is unknown"],
    ["", "write seconds"],
    ["-1", "write seconds"],
    ["1e3x", "write seconds"],
    ["2 ms", "write seconds"],
    ["604801", "longer than a week"],
    ["9".repeat(400), "write seconds"],
  ])("refuses %s", (text, hint) => {
    const parsed = parseTime(text);
    expect(parsed.ok ? "" : parsed.hint).toContain(hint);
  });

  it("formats times for messages", () => {
    expect([250, 2000, 1500, 1234].map(formatMs)).toEqual(["250 ms", "2 s", "1.5 s", "1234 ms"]);
  });
});
