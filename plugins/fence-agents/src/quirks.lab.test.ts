// Unmodified agents that do not behave like a power switch. The programs that they call are simulated, and no disk is opened.
import { existsSync, readdirSync } from "node:fs";
import { mkdtemp, readFile, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { NodeProcesses } from "@systole/core/node";
import { FenceDevice } from "@systole/sdk";
import { afterEach, beforeEach, describe, expect, it } from "vitest";
import { correctedParameters, QUIRKS, quirksOf } from "./agent-quirks.js";
import { deviceOpener, hasPackage } from "./testing/management-controllers.js";

const { bootDevice, openDevice, problemWith } = deviceOpener(new NodeProcesses());
const live = (): AbortSignal => new AbortController().signal;
const containing = (text: string): string => expect.stringContaining(text) as string;

/** The agents insist on the name of a block device, and only pass it on. */
const disk = readdirSync("/dev", { withFileTypes: true })
  .filter((entry) => entry.isBlockDevice())
  .map(({ name }) => `/dev/${name}`)[0];

let directory = "";
const at = (name: string): string => join(directory, name);
beforeEach(async () => void (directory = await mkdtemp(join(tmpdir(), "fence-agents-"))));
afterEach(() => rm(directory, { recursive: true }));

/** Agents that were read, and need nothing beyond their metadata. Read a new one for the faults that `Quirks` lists before you add it here. */
const ORDINARY =
  `aliyun alom amt apc apc_snmp aws bladecenter brocade cdu cisco_mds cisco_ucs cyberpower_ssh drac drac5 dummy eaton_snmp emerson eps
  hds_cb hpblade ibm_powervs ibm_vpc ibmblade ibmz idrac ifmib ilo ilo2 ilo3 ilo4 ilo5 ilo_moonshot ilo_mp imm intelmodular ipdu ipmilan ipmilanplus
  ironic kdump kubevirt ldom lindypdu lpar mpath netio openstack ovh powerman raritan raritan_px3 rcd_serial redfish rhevm rsa rsb sanbox2 scsi skalar
  tripplite_snmp vbox virsh vmware vmware_rest vmware_soap vmware_vcloud wti xenapi zvmip`.split(/\s+/);

describe.runIf(hasPackage)("the packaged agents", () => {
  it("are all classified", () => {
    const known = new Set([...Object.keys(QUIRKS), ...ORDINARY.map((name) => `fence_${name}`)]);
    const installed = readdirSync("/usr/sbin").filter((file) => file.startsWith("fence_"));
    expect(installed.filter((agent) => !known.has(agent))).toEqual([]);
  });

  it.each(["fence_compute", "fence_evacuate", "fence_legacy", "fence_watchdog"])(
    "%s is refused with a remedy",
    async (agent) => {
      expect(await problemWith({ agent, hosts: { one: "1" } })).toMatch(/cannot be used: .*; use /);
    },
  );

  it("fence_crosslink may be configured, and fails every test and fence", async () => {
    const parameters = { crosscableip: "127.0.0.1" };
    const device = await openDevice({ agent: "fence_crosslink", parameters, hosts: { one: "1" } });
    const reason = containing("broken cable");
    expect(await device.status("one", live())).toBe("unknown");
    expect(await device.problem?.("one", live())).toEqual(reason);
    expect(await device.execute("off", "one", live())).toEqual({ ok: false, kind: "error", reason });
  });

  it("fence_azure_arm leaves the node running only with network fencing", async () => {
    const leavesRunning = async (parameters: object) =>
      (await openDevice({ agent: "fence_azure_arm", parameters, hosts: { one: "1" } })).leavesRunning;
    expect(await leavesRunning({})).toBe(false);
    expect(await leavesRunning({ network_fencing: false })).toBe(false);
    expect(await leavesRunning({ "network-fencing": true })).toBe(true);
  });
});

it("leaves out a switch that is false, and replaces a method that cannot be trusted", () => {
  const given = { missing_as_off: "false", graceful: "true", lanplus: "false", method: "cycle" };
  expect(correctedParameters(quirksOf("fence_pve", [given]), given)).toEqual({
    graceful: "true",
    lanplus: "false",
    method: "onoff",
  });
});

const SBD = `#!/bin/sh
# sbd -d DISK VERB [NODE MESSAGE]
here=$(dirname "$0")
case $3 in
  dump) echo "Timeout (msgwait)  : 2" ;;
  list) printf '0\\tone\\t%s\\n' "$(cat "$here/mailbox")" ;;
  message) echo "$5" > "$here/mailbox"; echo "$5" >> "$here/messages"; exec sleep "$(cat "$here/msgwait")" ;;
esac
`;

describe.runIf(hasPackage && disk !== undefined)("fence_sbd", () => {
  async function openSbd({ mailbox = "clear", msgwait = "0", parameters = {} }) {
    await writeFile(at("sbd"), SBD, { mode: 0o755 });
    await writeFile(at("mailbox"), mailbox);
    await writeFile(at("msgwait"), msgwait);
    const host = await bootDevice({
      agent: "fence_sbd",
      parameters: { devices: disk, sbd_path: at("sbd"), ...parameters },
    });
    return { device: host.get(FenceDevice, "rack"), log: host.log };
  }
  const messages = (): Promise<string> => readFile(at("messages"), "utf8");

  it("never reports the mailbox as the state of the node, and recommends fence-sbd", async () => {
    const { device, log } = await openSbd({ mailbox: "off" });
    expect(await device.status("one", live())).toBe("unknown");
    expect(await device.problem?.("one", live())).toBeUndefined();
    expect(log.of("fence.advice")).toMatchObject([{ fields: { advice: containing("plugin fence-sbd") } }]);
  });

  it("resets by one message, whatever method and time limit the agent was given", async () => {
    const { device } = await openSbd({ msgwait: "7", parameters: { method: "onoff", power_timeout: 1 } });
    expect(await device.execute("reset", "one", live())).toEqual({ ok: true });
    expect(await messages()).toBe("reset\n");
  }, 30_000);

  it("does not take an earlier message for a fence", async () => {
    const { device } = await openSbd({ mailbox: "off" });
    expect(await device.execute("off", "one", live())).toEqual({ ok: true });
    expect(await messages()).toBe("reset\n");
  });

  it("names msgwait and fencing.timeout when it is ended while it waits", async () => {
    const { device, log } = await openSbd({ msgwait: "60" });
    const limit = new AbortController();
    const result = device.execute("reset", "one", limit.signal);
    await expect.poll(() => existsSync(at("messages")), { timeout: 20_000 }).toBe(true);
    limit.abort();
    const advice = expect.stringMatching(/msgwait.*fencing\.timeout/) as string;
    expect(await result).toEqual({ ok: false, kind: "timeout", reason: advice });
    expect(log.of("fence.advice").at(-1)).toMatchObject({ fields: { advice } });
  }, 30_000);
});

describe.runIf(hasPackage && disk !== undefined)("fence_mpath", () => {
  /** This node has the key a1, and the node `one` has b2. */
  async function openDisks(...keys: readonly string[]): Promise<FenceDevice> {
    const program = `#!/bin/sh\necho "$*" >> ${at("calls")}\nprintf '${keys.map((key) => `  0x${key}\\n`).join("")}'\n`;
    await writeFile(at("mpathpersist"), program, { mode: 0o755 });
    const host = await bootDevice({
      agent: "fence_mpath",
      parameters: { devices: disk, mpathpersist_path: at("mpathpersist"), store_path: directory },
      hosts: { master: "a1", one: "b2" },
    });
    return host.get(FenceDevice, "rack");
  }

  it("does not count a node as fenced on disks that no node has reserved", async () => {
    const device = await openDisks();
    const reason = containing("run `fence_mpath --action=on` on each");
    expect(await device.status("one", live())).toBe("unknown");
    expect(await device.problem?.("one", live())).toEqual(reason);
    expect(await device.execute("off", "one", live())).toEqual({ ok: false, kind: "error", reason });
  }, 30_000);

  it("counts a node without a key as fenced while this node has one", async () => {
    const device = await openDisks("a1");
    expect(await device.status("one", live())).toBe("off");
    expect(await device.execute("off", "one", live())).toEqual({ ok: true });
  }, 30_000);

  it("does not register this node under the key of the fenced one", async () => {
    const device = await openDisks("a1");
    expect(await device.execute("on", "one", live())).toMatchObject({
      reason: containing("the node itself"),
    });
    expect(existsSync(at("calls"))).toBe(false);
  });
});
