import { mkdtempSync, rmSync, symlinkSync } from "node:fs";
import { tmpdir } from "node:os";
import { NodeClock } from "@systole/core/node";
import type { Processes, ProcessRequest } from "@systole/sdk";
import type { SystemdUnits } from "@systole/sdk/node";
import { expect, it, onTestFinished } from "vitest";
import { Control } from "./control.js";
import { ownPath, proxyOf } from "./proxy.js";
import type { Running } from "./survey.js";

const unit = {
  command: "/opt/haproxy -Ws -f /srv/main.cfg -f /srv/conf.d -p /run/h.pid -S /run/m.sock -L here".split(" "),
  environment: { PORT: "80" },
};
const OF_UNIT = {
  options: "-f /srv/main.cfg -f /srv/conf.d -L here".split(" "),
  environment: unit.environment,
  pidFile: "/run/h.pid",
};

it.each([
  [{}, OF_UNIT],
  [{ extraopts: "-f /srv/conf.d" }, OF_UNIT],
  [{ extraopts: "-f /srv/more" }, { options: "-f /srv/main.cfg -f /srv/more".split(" ") }],
  [{ configfile: "/srv/mail.cfg" }, { options: ["-f", "/srv/mail.cfg"] }],
  [{ binpath: "/srv/haproxy" }, { options: ["-f", "/etc/haproxy/haproxy.cfg"] }],
])("takes from the unit what %j leaves open", async (given, expected) => {
  const resource = { name: "haproxy", args: [], parameters: { binpath: "/opt/haproxy", ...given } };
  expect(await proxyOf(resource, unit, "/dev/null")).toMatchObject(expected);
});

it("keeps its addition to the configuration out of a directory that others can write to", async () => {
  const additionBeside = async (pidfile: string): Promise<string> =>
    ownPath(await proxyOf({ name: "haproxy", args: [], parameters: { pidfile } }, unit, "/dev/null"), "cfg");
  expect(await additionBeside("/run/h.pid")).toBe("/run/h.pid.systole.cfg");
  expect(await additionBeside("/tmp/h.pid")).toMatch(/^\/run\/haproxy-\w+\.systole\.cfg$/);
});

it("tests the configuration as the user of the unit, and with a master", async () => {
  const resource = { name: "haproxy", args: [], parameters: { binpath: "/opt/haproxy" } };
  const proxy = await proxyOf(resource, { ...unit, asUser: ["as", "shop"] }, "/dev/null");
  let words: readonly string[] = [];
  const run = async ({ command, args }: ProcessRequest): Promise<unknown> => {
    words = [command, ...args];
    return { exitCode: 0 };
  };
  const control = new Control({ run } as Processes, new NodeClock(), {} as SystemdUnits);
  await control.test({ ...proxy, problems: [] }, new AbortController().signal);
  expect(words.slice(0, 5)).toEqual(["as", "shop", "/opt/haproxy", "-W", "-c"]);
});

it("follows no link in the place of a command socket", async () => {
  const directory = mkdtempSync(`${tmpdir()}/systole-haproxy-`);
  onTestFinished(() => rmSync(directory, { recursive: true }));
  symlinkSync("other.sock", `${directory}/admin.sock`);
  const lines = [["stats", "socket", `${directory}/admin.sock`, "level", "admin"]];
  const proxy = {
    ...(await proxyOf({ name: "haproxy", args: [], parameters: {} }, unit, "/dev/null")),
    lines,
  };
  const control = new Control({} as Processes, new NodeClock(), {} as SystemdUnits);
  const running = { worker: { args: [] } } as unknown as Running;
  await expect(control.renew(proxy, running, true, new AbortController().signal)).rejects.toThrow(
    "not a socket",
  );
});
