// Tests that secrets are masked wherever a configuration can have them, and the period and the size of a report.
import { randomUUID } from "node:crypto";
import { join } from "node:path";
import * as v from "valibot";
import { beforeEach, expect, it } from "vitest";
import { systole } from "../../../daemon/src/testkit/command-line.js";
import { machine } from "../../../daemon/src/testkit/real-machine.js";
import { makeHaDirectory, type HaDirectory } from "../../../daemon/src/testkit/seed-files.js";
import { Masks } from "./masks.js";
import { logText, PackedReport, packReport } from "./node-report.js";

const SECRET = "Xq9.Zv7+Kp";
let files: HaDirectory;
beforeEach(() => {
  files = makeHaDirectory();
  files.write("hidden", `${SECRET}\r\n`);
});

it.each([
  ["authkeys", `auth 1\r\n1 sha1 ${SECRET}\r\n`],
  ["ha.cf", `stonith_host * external/ipmi master 192.0.2.1 \\\r\n admin ${SECRET}`],
  ["ha.cf", `env DB_PASSWORD=${SECRET}`],
  ["haresources", `master ocf::heartbeat:mysql::test_passwd=${SECRET}::port=3306`],
  ["systole.yaml", "\uFEFFauthentication: { key: { file: hidden } }"],
  ["systole.yaml", `authentication: { key: ${SECRET} }`],
  ["systole.yaml", `plugins:\n  - with:\n      password: |\n        ${SECRET}\n`],
  ["systole.yaml", "plugins: [{ with: { passwordFile: hidden } }]"],
  ["systole.yaml", `first: &a ${SECRET}\ntoken: *a`],
  ["systole.yaml", `alerts: [{ with: { PAGER: ${SECRET} } }, { webhook: "https://example.com/${SECRET}" }]`],
  ["systole.yaml", `alerts: [{ headers: { X-Team: ${SECRET} } }]`],
  ["systole.yaml", `heartbeat: { stonith: [{ parameters: master admin ${SECRET} }] }`],
  ["systole.yaml", `resources: { db: { with: { Licence_No: ${SECRET} } } }`],
  ["systole.yaml", `broken: [\npassword: ${SECRET}`],
  ["systole.yaml", "broken: [\nkey: { file: hidden }"],
])("a secret in %s is masked there and in logs: %j", (name, text) => {
  files.write(name, text);
  const masks = new Masks(machine, files.path, { maskKey: ["licence"] }, ["master"]);
  expect(JSON.stringify(masks.configuration())).not.toContain(SECRET);
  expect(masks.text(`master says <${SECRET}>`)).toBe("master says <***>");
});

it.each([
  ["mqtt://user:p@ss@broker/", "mqtt://***@broker/"],
  ['login password="two words" failed', "login password=*** failed"],
  ['reason="password=\\"two words\\" failed"', 'reason="password=*** failed"'],
  ['{"api_key": "abc"}', '{"api_key": ***}'],
  ["fence --password abc -v", "fence --password *** -v"],
  ["sent Bearer abcdefgh123", "sent Bearer ***"],
  ["customer-42 has passed: yes", "*** has passed: yes"],
])("masks by pattern: %s", (text, masked) => {
  expect(new Masks(machine, files.path, { mask: ["customer-\\d+"] }).text(text)).toBe(masked);
});

it("drops comments, and does not take the log for a file with a secret", () => {
  files.write("ha.cf", "# old-one\nkeepalive 1 # old-one");
  files.write("systole.yaml", "logging: { file: hidden } # old-one");
  const masks = new Masks(machine, files.path, {});
  expect(JSON.stringify(masks.configuration())).not.toContain("old-one");
  expect(masks.text(SECRET)).toBe(SECRET);
});

it("keeps the lines of a log that are in the period", async () => {
  const time = (hour: number): string => `2026-01-05T0${hour}:00:00.000Z`;
  files.write("log", [1, 2, 3].map((hour) => `${time(hour)} error\n  at ${hour}\n`).join(""));
  const period = { from: Date.parse(time(2)), to: Date.parse(time(3)) - 1 };
  expect(await logText(machine.files, join(files.path, "log"), period, [])).toBe(
    `${time(2)} error\n  at 2\n`,
  );
});

it("shortens the longest file until the part of a node fits, and says so", () => {
  const long = Array.from({ length: 1000 }, () => `${randomUUID()}\n`).join("");
  const part = v.parse(PackedReport, packReport({ node: "a", files: { long, short: "x" }, notes: [] }, 8000));
  expect(part.files).toEqual({ long: long.slice(-37 * 249), short: "x" });
  expect(part.notes).toEqual([expect.stringContaining("the beginning of long is left out")]);
});

it("refuses a part with a path outside its directory", () => {
  expect(v.is(PackedReport, packReport({ node: "a", files: { "../x": "" }, notes: [] }))).toBe(false);
});

it.each([
  [[], 1, "exists already"],
  [["--from", "1h", "--to", "2h"], 64, "--from must be earlier"],
  [["--mask", "("], 64, "regular expression"],
])("refuses an existing file, and %j", async (args, exitCode, text) => {
  const result = await systole("report", join(files.path, "hidden"), "--run-dir", files.path, ...args);
  expect(result).toMatchObject({ exitCode, err: expect.stringContaining(text) });
});
