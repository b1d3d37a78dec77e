// Tests `systole wire sniff` on a real interface, which needs root and tcpdump. Without root most tests are skipped, except with CI=true.
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, it, test } from "vitest";
import { machine } from "../../../daemon/src/testkit/real-machine.js";
import { recordingTerminal } from "../../../daemon/src/testkit/recording-terminal.js";
import {
  goldenScenario,
  isRoot,
  makeGoldenDirectory,
  WireNamespace,
  type GoldenDirectory,
} from "./testing/fixtures.js";
import { sniff, type SniffOptions, type SniffParts } from "./sniff.js";

const options: SniffOptions = { port: 694 };

/** Replaces tcpdump by a shell script. */
function replacedBy(script: string): SniffParts {
  return { prefix: ["sh", "-c", script], onStop: () => () => undefined };
}

describe("systole wire sniff", () => {
  it("refuses an invalid name of an interface before it starts tcpdump", async () => {
    for (const name of ["-w", "", "a b", "x".repeat(16)]) {
      await expect(sniff(machine, name, options, recordingTerminal())).rejects.toMatchObject({
        code: "INTERFACE_NOT_FOUND",
      });
    }
  });

  it("reports missing permissions, a missing interface, and missing tcpdump", async () => {
    const terminal = recordingTerminal();
    const forbidden = 'echo "tcpdump: lo: You don\'t have permission to capture on that device" >&2; exit 1';
    expect(await sniff(machine, "lo", options, terminal, replacedBy(forbidden))).toBe(4);
    expect(terminal.written.err).toContain("needs root");
    const missing = replacedBy('echo "tcpdump: eth9: No such device exists" >&2; exit 1');
    await expect(sniff(machine, "eth9", options, terminal, missing)).rejects.toMatchObject({
      code: "INTERFACE_NOT_FOUND",
    });
    const absent = { ...replacedBy(""), prefix: ["/no/such/program"] };
    expect(await sniff(machine, "lo", options, terminal, absent)).toBe(1);
    expect(terminal.written.err).toContain("install the package tcpdump");
  });

  it("fails if the output of tcpdump is not a capture", async () => {
    const noise = replacedBy("echo 'hello, I am not a capture at all'; exec sleep 60");
    await expect(sniff(machine, "lo", options, recordingTerminal(), noise)).rejects.toThrow(
      "is not a capture",
    );
  });
});

test("runs as root with CI=true", () => {
  expect(isRoot || process.env["CI"] !== "true").toBe(true);
});

describe.runIf(isRoot)("systole wire sniff in a namespace", () => {
  let namespace: WireNamespace;
  let golden: GoldenDirectory;
  let keys: string;

  beforeAll(() => {
    namespace = new WireNamespace();
    golden = makeGoldenDirectory(goldenScenario("md5-bcast"));
    keys = join(golden.path, "authkeys");
  });

  afterAll(() => {
    namespace.remove();
    golden.remove();
  });

  it("prints each message in one line, and marks wrong signatures", async () => {
    const forged = join(golden.path, "forged.bin");
    const [first = ""] = golden.payloads;
    const bytes = Buffer.from(goldenScenario("md5-bcast").packets[0]?.payload ?? []);
    bytes.write("dead", bytes.indexOf("st=init") + 3);
    writeFileSync(forged, bytes);
    const { exitCode, terminal } = await namespace.sniff({ ...options, authkeys: keys, count: 2 }, () => {
      namespace.send(first);
      namespace.send(first, 695);
      namespace.send(forged);
    });
    const [genuine = "", wrong = ""] = terminal.written.out.split("\n");
    expect(genuine).toMatch(
      /^\d\d:\d\d:\d\d\.\d{3} 127\.0\.0\.1:\d+ > 127\.0\.0\.1:694 ok status seq=1 src=alpha st=init/,
    );
    expect(wrong).toMatch(/ BAD\(mismatch\) status seq=1 src=alpha st=dead/);
    expect(exitCode).toBe(0);
  });

  it("joins the fragments of a message of 60 kB, and prints JSON", async () => {
    const large = goldenScenario("misc-late-alone-md5-ucast").packets.find(
      ({ payload }) => payload.length > 59_000,
    );
    const file = join(golden.path, "large.bin");
    const text = `(0)a=${"x".repeat(60_000)}`;
    writeFileSync(file, large?.payload ?? `###\n${text.length}:${text},%%%\n3:1 0,`);
    const { terminal } = await namespace.sniff({ ...options, json: true, count: 1 }, () =>
      namespace.send(file),
    );
    const seen = JSON.parse(terminal.written.out) as { bytes: number; form: string; verified: unknown };
    expect(seen).toMatchObject({ form: "netstring", verified: null });
    expect(seen.bytes).toBeGreaterThan(59_000);
  });

  it("ends when it is interrupted", async () => {
    const { exitCode, terminal } = await namespace.sniff(options, (stop) => stop());
    expect([exitCode, terminal.written.out]).toEqual([0, ""]);
    expect(terminal.written.err).toBe("Listening on lo, UDP port 694. Ctrl-C ends.\n");
  });
});
