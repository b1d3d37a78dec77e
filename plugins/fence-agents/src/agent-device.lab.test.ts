// Calls of fence agents, and the results for their exit codes. The agents are scripts that record their input.
import { readFile, rm, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { NodeProcesses } from "@systole/core/node";
import type { FenceDevice } from "@systole/sdk";
import { afterEach, describe, expect, it } from "vitest";
import { deviceOpener, writeAgent } from "./testing/management-controllers.js";

const { openDevice, problemWith } = deviceOpener(new NodeProcesses());
const live = (): AbortSignal => new AbortController().signal;
const ALL = ["on", "off", "reboot", "status", "list"];
const RECORD = `
{ echo "$input"; echo "arguments: $*"; } >> "$here/calls"; env > "$here/environment"; cat /proc/$$/cmdline >> "$here/cmdline"
`;

let closing: (() => Promise<void>) | undefined;
afterEach(async () => {
  await closing?.();
  closing = undefined;
});

async function open(
  agent: Parameters<typeof writeAgent>[0],
  settings: object,
): Promise<{ readonly device: FenceDevice; readonly directory: string }> {
  const { directory, close } = await writeAgent(agent);
  closing = close;
  return { directory, device: await openDevice({ agent: "fence_own", ...settings }, directory) };
}

describe("a fence agent", () => {
  it("gets its parameters on standard input only, not as arguments or variables", async () => {
    const { device, directory } = await open(
      { parameters: ["ip", "password", "plug"], actions: ALL, body: `${RECORD} exit 0` },
      { parameters: { ip: "192.0.2.7", password: { env: "FENCE_AGENTS_TEST" } }, hosts: { one: "7" } },
    );
    process.env["FENCE_AGENTS_TEST"] = "hunter2";
    expect(await device.execute("reset", "one", live())).toEqual({ ok: true });
    delete process.env["FENCE_AGENTS_TEST"];
    const seen = (name: string) => readFile(join(directory, name), "utf8");
    expect(await seen("calls")).toBe("ip=192.0.2.7\npassword=hunter2\nplug=7\naction=reboot\narguments: \n");
    expect(await seen("environment")).not.toContain("hunter2");
    expect(await seen("cmdline")).not.toContain("hunter2");
  });

  it("has its password replaced in the reported output", async () => {
    const { device, directory } = await open(
      { parameters: ["password", "plug"], actions: ALL, body: 'echo "$input" >&2; exit 3' },
      { parameters: { password: { file: "/to/be/replaced" } }, hosts: { one: "7" } },
    );
    expect(await device.execute("off", "one", live())).toMatchObject({
      ok: false,
      reason: expect.stringMatching(/^parameter password: \/to\/be\/replaced cannot be read/) as string,
    });
    await writeFile(join(directory, "secret"), "hunter2\n", { mode: 0o600 });
    const settings = { parameters: { password: { file: join(directory, "secret") } }, hosts: { one: "7" } };
    const next = await openDevice({ agent: "fence_own", ...settings }, directory);
    const result = await next.execute("off", "one", live());
    expect(result).toMatchObject({ ok: false, kind: "error" });
    expect(JSON.stringify(result)).toContain("off exited with 3 (login refused): password=*** | plug=7");
  });

  it("is not run if a parameter has more than one line", async () => {
    const { device, directory } = await open(
      { parameters: ["password", "plug"], actions: ALL, body: `${RECORD} exit 0` },
      { parameters: { password: { env: "FENCE_AGENTS_TEST" } }, hosts: { one: "7" } },
    );
    process.env["FENCE_AGENTS_TEST"] = "x\naction=on";
    const result = await device.execute("off", "one", live());
    delete process.env["FENCE_AGENTS_TEST"];
    expect(result).toEqual({
      ok: false,
      kind: "error",
      reason: "the value of password has more than one line",
    });
    await expect(readFile(join(directory, "calls"))).rejects.toThrow(/ENOENT/);
  });

  it("without `hosts` finds a node by its plug or by an alias that only one plug has", async () => {
    const { device, directory } = await open(
      {
        parameters: ["plug"],
        actions: ALL,
        body: `[ "$action" = list ] && { printf '1,alpha\\n2,bravo\\n3,twin\\n4,twin\\n5\\n'; exit 0; }\n${RECORD}`,
      },
      {},
    );
    expect(await device.list(live())).toEqual(["1", "alpha", "2", "bravo", "3", "4", "5"]);
    expect(await device.execute("off", "bravo", live())).toEqual({ ok: true });
    expect(await readFile(join(directory, "calls"), "utf8")).toContain("plug=2\naction=off\n");
    expect(await device.execute("off", "5", live())).toEqual({ ok: true });
    expect(await device.execute("off", "twin", live())).toMatchObject({ ok: false, kind: "unknown-node" });
  });

  it.each([
    [ALL, "exit 2", undefined],
    [ALL, "echo Unable to login; exit 1", expect.stringMatching(/status exited with 1.*Unable to login/)],
    [["off", "monitor"], "exit 2", expect.stringContaining("monitor exited with 2")],
  ])(
    "with the actions %j and the script `%s` tells whether it could fence",
    async (actions, body, problem) => {
      const { device } = await open({ parameters: ["plug"], actions, body }, { hosts: { one: "7" } });
      expect(await device.problem?.("one", live())).toEqual(problem);
    },
  );

  it("whose list fails reports an error, not an unknown node", async () => {
    const { device } = await open({ parameters: ["plug"], actions: ALL, body: "exit 4" }, {});
    expect(await device.execute("off", "one", live())).toMatchObject({ ok: false, kind: "error" });
    await expect(device.list(live())).rejects.toThrow(/fence_own list exited with 4 \(connection lost\)/);
  });

  it("without a reboot resets by off and on; the reset succeeds even if on fails", async () => {
    const body = `${RECORD}[ "$action" = off ]`;
    const { device, directory } = await open(
      { parameters: ["plug"], actions: ["on", "off"], body },
      { hosts: { one: "1" } },
    );
    expect(await device.execute("reset", "one", live())).toEqual({ ok: true });
    const calls = await readFile(join(directory, "calls"), "utf8");
    expect([...calls.matchAll(/action=(\w+)/g)].map(([, action]) => action)).toEqual(["off", "on"]);
    expect(await device.execute("on", "one", live())).toMatchObject({ ok: false, kind: "error" });
  });

  it("that separates a node from its disks does not reconnect it in a reset", async () => {
    const { device, directory } = await open(
      { parameters: ["plug"], actions: ["on", "off"], leavesRunning: true, body: `${RECORD} exit 0` },
      { hosts: { one: "1" } },
    );
    expect(device.leavesRunning).toBe(true);
    expect(await device.execute("reset", "one", live())).toEqual({ ok: true });
    const calls = await readFile(join(directory, "calls"), "utf8");
    expect([...calls.matchAll(/action=(\w+)/g)].map(([, action]) => action)).toEqual(["off"]);
  });

  it("that has only the action off, like fence_kdump, uses it for a reset", async () => {
    const { device } = await open(
      { parameters: ["nodename"], actions: ["off"], body: '[ "$action" = off ]' },
      { hosts: { one: {} } },
    );
    expect(await device.execute("reset", "one", live())).toEqual({ ok: true });
  });

  it("without the action off reports an error and is not run", async () => {
    const { device, directory } = await open(
      { parameters: ["plug"], actions: ["reboot"], body: `${RECORD} exit 0` },
      { hosts: { one: "1" } },
    );
    expect(await device.execute("off", "one", live())).toMatchObject({ ok: false, kind: "error" });
    await expect(readFile(join(directory, "calls"))).rejects.toThrow(/ENOENT/);
  });

  it.each([
    [0, "on"],
    [2, "off"],
    [1, "unknown"],
    [5, "unknown"],
  ])("whose status exits with %i reports the power state %s", async (code, power) => {
    const { device } = await open(
      { parameters: ["plug"], actions: ALL, body: `exit ${code}` },
      { hosts: { one: "1" } },
    );
    expect(await device.status("one", live())).toBe(power);
  });

  it.each([
    [2, "error"],
    [5, "timeout"],
    [7, "timeout"],
    [8, "error"],
  ])("whose off exits with %i reports a failure of kind %s", async (code, kind) => {
    const { device } = await open(
      { parameters: ["plug"], actions: ALL, body: `exit ${code}` },
      { hosts: { one: "1" } },
    );
    expect(await device.execute("off", "one", live())).toMatchObject({ ok: false, kind });
  });

  it("that was removed reports a failure", async () => {
    const { device, directory } = await open(
      { parameters: ["plug"], actions: ALL, body: "exit 0" },
      { hosts: { one: "1" } },
    );
    await rm(join(directory, "fence_own"));
    expect(await device.execute("off", "one", live())).toMatchObject({ ok: false, kind: "error" });
    expect(await device.status("one", live())).toBe("unknown");
  });
});

it("refuses a program that prints no metadata", async () => {
  const { directory, close } = await writeAgent({ parameters: [], actions: [], body: "" });
  await writeFile(join(directory, "fence_own"), "#!/bin/sh\necho hello\n", { mode: 0o755 });
  const hosts = { one: {} };
  expect(await problemWith({ agent: "fence_own", hosts }, directory)).toMatch(/it printed no XML/);
  await writeFile(join(directory, "fence_own"), "#!/bin/sh\nexit 9\n", { mode: 0o755 });
  expect(await problemWith({ agent: "fence_own", hosts }, directory)).toMatch(
    /the metadata of .*fence_own cannot be read/,
  );
  await close();
});
