// Tests the log in the journal of systemd: its fields, its bounds, and where lines go that journald does not take.
import {
  chmodSync,
  existsSync,
  fstatSync,
  mkdirSync,
  openSync,
  readFileSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { join } from "node:path";
import { afterEach, beforeEach, describe, expect, it } from "vitest";
import type { OpenLog } from "../node/host/daemon-host.js";
import { NotifyReceiver } from "../testkit/notify-receiver.js";
import { GroupNames } from "../node/journal/group-names.js";
import { temporaryDirectory } from "../testkit/temporary-directory.js";
import { JOURNALD_LIMITS, type JournaldOptions } from "./journald.js";
import { openLog } from "./log.js";

let directory: string;
let journald: NotifyReceiver;
const opened: OpenLog[] = [];
const at = (name: string) => join(directory, name);

beforeEach(() => {
  directory = temporaryDirectory();
  mkdirSync(at("journal"));
  journald = new NotifyReceiver(at("journal/socket"));
});

afterEach(async () => {
  await Promise.all(opened.splice(0).map((log) => log.close()));
  journald.close();
});

/** A log whose console counts as the stream of systemd's journal. */
function open(options: Partial<JournaldOptions> = {}, logFacility?: string): OpenLog {
  const consoleDescriptor = openSync(at("console"), "a");
  const { dev, ino } = fstatSync(consoleDescriptor, { bigint: true });
  const names = new GroupNames();
  const groups = [{ key: "web", home: "alpha", resources: ["10.0.0.1", "nginx"] }];
  const configured = { name: "daemon.configured", fields: { nodes: ["alpha", "bravo"], groups } };
  names.learn({ seq: 1, time: "", node: "alpha", level: "info", ...configured });
  const log = openLog(
    { logFile: undefined, debugFile: undefined, logFacility, debugLevel: 0 },
    {
      consoleDescriptor,
      syslogCommand: at("logger"),
      journald: {
        node: "alpha",
        stream: `${dev}:${ino}`,
        named: (entry) => names.named(entry, new Set()),
        socket: at("journal/socket"),
        syslogSocket: at("log"),
        ...options,
      },
    },
  );
  opened.push(log);
  return log;
}

/** Reads the fields of an entry as journald does. */
function fieldsOf(datagram: Buffer): Readonly<Record<string, string>> {
  const fields: Record<string, string> = {};
  for (let from = 0; from < datagram.length;) {
    const end = datagram.indexOf("\n", from);
    const length = Number(datagram.readBigUInt64LE(end + 1));
    fields[datagram.toString("utf8", from, end)] = datagram.toString("utf8", end + 9, end + 9 + length);
    from = end + 9 + length + 1;
  }
  return fields;
}

const entries = () => journald.received().map(fieldsOf);
const consoleText = () => readFileSync(at("console"), "utf8");

describe("a line of the log in the journal of systemd", () => {
  it("is a sentence for people, with a field for each value, and is not written to the console too", async () => {
    const { log, close } = open();
    log.info("group.claimed", {
      group: "web",
      owner: "alpha",
      epoch: 3,
      why: "bravo is offline",
      cause: "node-dead",
    });
    log.warn("node.changed", { node: "bravo", to: "dead", reason: "silent", silentMs: 1200, none: null });
    await close();
    expect(entries()).toEqual([
      {
        MESSAGE: "alpha claims web: bravo is offline (group.claimed)",
        PRIORITY: "6",
        SYSLOG_IDENTIFIER: "systole",
        SYSTOLE_EVENT: "group.claimed",
        SYSTOLE_GROUP: "web",
        SYSTOLE_OWNER: "alpha",
        SYSTOLE_EPOCH: "3",
        SYSTOLE_WHY: "bravo is offline",
        SYSTOLE_CAUSE: "node-dead",
      },
      expect.objectContaining({ PRIORITY: "4", SYSTOLE_NODE: "bravo", SYSTOLE_SILENT_MS: "1200" }),
    ]);
    expect(consoleText()).toBe("");
  });

  it("has the group of a resource", () => {
    open().log.info("resource.started", { resource: "nginx", tookMs: 40 });
    expect(entries()).toEqual([
      expect.objectContaining({
        MESSAGE: "alpha has started nginx (0.04s) (resource.started)",
        SYSTOLE_GROUP: "web",
        SYSTOLE_RESOURCE: "nginx",
      }),
    ]);
  });

  it("keeps a value with a line break in its field", () => {
    const reason = "no\nSYSTOLE_GROUP=forged\nPRIORITY=0";
    open().log.error("resource.failed", { resource: "nginx", reason });
    const [entry] = entries();
    expect(entry).toMatchObject({ PRIORITY: "3", SYSTOLE_GROUP: "web", SYSTOLE_REASON: reason });
    expect(entry?.["MESSAGE"]).not.toContain("\n");
  });

  it("is cut if it is too long, and says so", () => {
    const long = "x".repeat(JOURNALD_LIMITS.valueCharacters);
    const many = Object.fromEntries(Array.from({ length: 20 }, (_, number) => [`value${number}`, long]));
    const { log } = open();
    log.info("long", { whole: long, text: `${long}y` });
    log.info("many", many);
    const [first, second] = entries();
    expect(first).toMatchObject({
      SYSTOLE_WHOLE: long,
      SYSTOLE_TEXT: `${long}… (cut, ${long.length + 1} characters)`,
    });
    expect(second?.["SYSTOLE_FIELDS_LEFT_OUT"]).toBe("13");
    expect(journald.received()[1]?.length).toBeLessThan(JOURNALD_LIMITS.entryBytes + 100);
  });
});

describe("a line that journald does not take", () => {
  const LINE = /^\S+Z info group\.added group=web\n$/;

  const reasons: readonly (readonly [string, Partial<JournaldOptions>])[] = [
    ["stderr does not lead to the journal", { stream: "1:2" }],
    ["the daemon is not a service of systemd", { stream: undefined }],
    ["journald is missing", { socket: "/nowhere/socket" }],
  ];

  it.each(reasons)("goes to the console as text if %s", async (_why, options) => {
    const { log, close } = open(options);
    log.info("group.added", { group: "web" });
    await close();
    expect(consoleText()).toMatch(LINE);
    expect(entries()).toEqual([]);
  });

  it("goes to the console if journald is slow, and no line is lost or written twice", async () => {
    const { log, close } = open();
    const numbers = Array.from({ length: 3000 }, (_, number) => number);
    for (const number of numbers) log.info("group.added", { number });
    await close();
    const taken = entries().map((entry) => Number(entry["SYSTOLE_NUMBER"]));
    const written = [...consoleText().matchAll(/number=(\d+)/g)].map(([, number]) => Number(number));
    expect(written.length).toBeGreaterThan(0);
    expect([...taken, ...written].toSorted((a, b) => a - b)).toEqual(numbers);
  });
});

describe("the log in both syslog and the journal of systemd", () => {
  beforeEach(() => {
    writeFileSync(at("logger"), `#!/bin/sh\ncat >> ${at("syslog")}\n`);
    chmodSync(at("logger"), 0o755);
    writeFileSync(at("journal/dev-log"), "");
    writeFileSync(at("other-log"), "");
  });

  it("is sent once, as the line that syslog had before, if journald receives both", async () => {
    symlinkSync(at("journal/dev-log"), at("log"));
    const { log, close } = open({}, "local3");
    log.info("group.added", { group: "web" });
    await close();
    expect(entries()).toEqual([
      expect.objectContaining({
        MESSAGE: "info group.added group=web",
        SYSLOG_FACILITY: "19",
        SYSTOLE_GROUP: "web",
      }),
    ]);
    expect(existsSync(at("syslog"))).toBe(false);
  });

  it("is sent to each if another program receives syslog", async () => {
    symlinkSync(at("other-log"), at("log"));
    const { log, close } = open({}, "local3");
    log.info("group.added", { group: "web" });
    await close();
    expect(entries()).toEqual([expect.not.objectContaining({ SYSLOG_FACILITY: "19" })]);
    expect(readFileSync(at("syslog"), "utf8")).toBe("<6>info group.added group=web\n");
  });
});
