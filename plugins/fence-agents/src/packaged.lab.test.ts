// Runs the fence device contract with unmodified agents of Debian's package, on simulated machines.
import { NodeProcesses } from "@systole/core/node";
import { contractFor, runContract, type FenceDeviceSubject } from "@systole/sdk/testkit";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { readFile, writeFile } from "node:fs/promises";
import {
  deviceOpener,
  hasPackage,
  type ManagementControllers,
  openControllers,
} from "./testing/management-controllers.js";

/** For one contract case. Each starts programs, which is slow on a busy machine. */
const CASE_TIMEOUT_MS = 30_000;

const { openDevice, problemWith } = deviceOpener(new NodeProcesses());
const live = (): AbortSignal => new AbortController().signal;
const machines: Readonly<Record<string, string>> = { one: "192.0.2.1", two: "192.0.2.2" };
const addressOf = (node: string): string => machines[node] ?? "";

let controllers: ManagementControllers;
beforeAll(async () => void (controllers = await openControllers(...Object.values(machines))));
afterAll(() => controllers.close());

async function failures(subject: FenceDeviceSubject): Promise<readonly string[]> {
  const results = await runContract(contractFor("fence-device"), {
    timeoutMs: CASE_TIMEOUT_MS,
    open: async () => {
      await controllers.reset();
      return subject;
    },
  });
  return results.flatMap(({ id, outcome, reason }) => (outcome === "failed" ? [`${id}: ${reason}`] : []));
}

describe.runIf(hasPackage)("fence_ipmilan", () => {
  const openIpmi = () =>
    openDevice({
      agent: "fence_ipmilan",
      parameters: {
        ipmitool_path: controllers.ipmitool,
        username: "admin",
        password: "letmein",
        power_wait: 0,
        stonith_status_sleep: 0,
      },
      hosts: { one: { ip: "192.0.2.1" }, two: { ip: "192.0.2.2" } },
    });

  it("passes the fence device contract with a management controller for each node", async () => {
    const subject = {
      device: await openIpmi(),
      node: "one",
      bystander: "two",
      observe: (node: string) => controllers.power(addressOf(node)),
      boots: (node: string) => controllers.boots(addressOf(node)),
      break: () => controllers.simulate("broken"),
      stall: () => controllers.simulate("stalled"),
    };
    expect(await failures(subject)).toEqual([]);
  }, 120_000);
});

describe.runIf(hasPackage)("fence_dummy", () => {
  it("passes the fence device contract with a status file for each node", async () => {
    const file = (node: string): string => controllers.at(`${node}.dummy`);
    const own = (node: string) => ({ status_file: file(node) });
    const device = await openDevice({
      agent: "fence_dummy",
      parameters: { stonith_status_sleep: 0 },
      hosts: { one: own("one"), two: own("two") },
    });
    const results = await runContract(contractFor("fence-device"), {
      timeoutMs: CASE_TIMEOUT_MS,
      open: async () => {
        for (const node of ["one", "two"]) await writeFile(file(node), "on");
        return {
          device,
          node: "one",
          bystander: "two",
          observe: async (node: string) => ((await readFile(file(node), "utf8")) === "on" ? "on" : "off"),
        };
      },
    });
    expect(results.filter(({ outcome }) => outcome === "failed")).toEqual([]);
  }, 120_000);

  it("reports a failure if the plug does not switch off", async () => {
    const device = await openDevice({
      agent: "fence_dummy",
      parameters: { type: "fail", power_timeout: 1, stonith_status_sleep: 0 },
      hosts: { one: {} },
    });
    expect(await device.execute("off", "one", live())).toMatchObject({ ok: false });
  });
});

describe.runIf(hasPackage)("the configuration", () => {
  it.each([
    [
      { agent: "fence_ipmilan", parameters: { usrname: "x" }, hosts: { one: {} } },
      /no parameter usrname; did you mean "username"\?/,
    ],
    [
      { agent: "fence_ipmilam", hosts: { one: {} } },
      /no agent fence_ipmilam in \/usr\/sbin; did you mean "fence_ipmilan"\?/,
    ],
    [
      { agent: "fence_apc", parameters: { username: "x" } },
      /devices\.rack: fence_apc needs the parameter ip$/,
    ],
    [{ agent: "fence_ipmilan" }, /fence_ipmilan cannot list its plugs: add `hosts`/],
    [{ agent: "fence_dummy", hosts: { one: "3" } }, /hosts\.one: fence_dummy has no plugs/],
    [
      { agent: "fence_apc", parameters: { ip: "x", login: "x", plug: "3" } },
      /Systole sets plug; remove it, .*under hosts/,
    ],
    [
      { agent: "fence_apc", parameters: { ip: "x", login: "x" }, hosts: { one: {} } },
      /hosts\.one: fence_apc needs to know the plug/,
    ],
    [
      { agent: "fence_heuristics_ping", hosts: { one: {} } },
      /cannot be used: its success means that a host answers a ping/,
    ],
    [{ agent: "fence_ack_manual", hosts: { one: {} } }, /use the plugin fence-meatware instead/],
    [{ agent: "ipmilan" }, /must be an agent, such as fence_ipmilan/],
    [{ agent: "fence_apc", parameters: { ip: "a\nb" } }, /parameters\.ip: must be one line/],
  ])("refuses %j", async (device, problem) => {
    expect(await problemWith(device)).toMatch(problem);
  });

  it.each([
    { agent: "fence_apc", parameters: { ip: "192.0.2.9", login: "apc", passwd: "apc" } },
    { agent: "fence_apc", parameters: { ipaddr: "192.0.2.9", username: "apc" }, hosts: { one: 3 } },
    { agent: "fence_kdump", hosts: { one: {} } },
  ])("accepts %j: parameters may have their current or their older name", async (device) => {
    expect(await problemWith(device)).toBe("");
  });
});
