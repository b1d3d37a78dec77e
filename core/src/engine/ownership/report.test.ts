import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import { because } from "../reason.js";
import { textMessage } from "../../ports/index.js";
import { LIMITS } from "../limits.js";
import { decodeReport, encodeReport, REPORT_FIELD, type NodeReport } from "./claim-report.js";

const WELL = { failed: false, exhausted: false, down: false, fence: false, failures: [] } as const;
const FAILED = { failed: true, exhausted: true, down: true, fence: true, failures: [0, 3] } as const;

describe("a node's report", () => {
  const report: NodeReport = {
    ready: true,
    pings: 2,
    unheard: ["cluster1"],
    relayed: ["third 10.0.0.1"],
    groups: new Map([
      ["10.0.0.1", { claim: { epoch: 3, owner: "master" }, state: "started", ...WELL, why: undefined }],
      [
        "10.0.0.2",
        {
          claim: { epoch: 0, owner: undefined },
          state: "stopped",
          ...FAILED,
          why: undefined,
          reason: "broken",
        },
      ],
    ]),
  };

  it("is decoded as it was encoded", () => {
    expect(decodeReport(textMessage({ [REPORT_FIELD]: encodeReport(report) }))).toEqual(report);
  });

  it("keeps names and reasons in any script, with one byte for each character", () => {
    const claim = { epoch: 1, owner: "a" };
    const why = because("together", ["größe", "支付"], "with 支付");
    const group = { claim, state: "stopped", ...FAILED, why, reason: "brak pliku żółw 🐢" } as const;
    const wide = { ready: true, pings: 0, groups: new Map([["płatności", group]]) };
    const text = encodeReport(wide);
    expect(Buffer.from(text, "latin1").toString("latin1")).toBe(text);
    expect(decodeReport(textMessage({ [REPORT_FIELD]: text }))).toEqual(wide);
  });

  it("has reasons without control characters, cut to a maximum length", () => {
    const reason = `line\n\u0000${"x".repeat(5000)}`;
    const groups = new Map([
      [
        "k",
        { claim: { epoch: 1, owner: "a" }, state: "stopped" as const, ...FAILED, why: undefined, reason },
      ],
    ]);
    const text = encodeReport({ ready: true, pings: 0, groups });
    expect(text).toMatch(/^[\x20-\x7e]*$/);
    expect(text.length).toBeLessThan(500);
  });

  it.each([
    "",
    "{",
    "[]",
    "null",
    '{"v":2,"groups":[]}',
    '{"v":1}',
    '{"v":1,"groups":[["k",-1,"a","started",0]]}',
  ])("%j is not understood", (text) => {
    expect(decodeReport(textMessage({ [REPORT_FIELD]: text }))).toBeUndefined();
  });

  it.each([
    [256, "10.10.110.220/24/eth0:", 6],
    // Instances of cloned groups on many nodes with long names.
    [1000, "exporter@worker-0123.site.example.net.", 30],
  ])("of %i groups that all failed is short enough, and understood", (count, key, owner) => {
    const failed = {
      claim: { epoch: 99_999, owner: "x".repeat(owner) },
      state: "stopped",
      ...FAILED,
      why: because("node-lost", ["worker-1"], "x".repeat(200)),
      reason: "x".repeat(200),
    } as const;
    const groups = new Map(Array.from({ length: count }, (_, index) => [`${key}${index}`, failed]));
    const text = encodeReport({ ready: true, pings: 0, groups });
    expect(text.length).toBeLessThan(LIMITS.longestReportBytes);
    expect(decodeReport(textMessage({ [REPORT_FIELD]: text }))?.groups.size).toBe(count);
  });

  it("never throws when the text is not a report", async () => {
    await fc.assert(
      fc.property(fc.oneof(fc.string(), fc.json()), (text) => {
        expect(() => decodeReport(textMessage({ [REPORT_FIELD]: text }))).not.toThrow();
      }),
    );
  });
});
