// Runs the fence device contract with an unmodified `external` script of Debian's package, on simulated machines.
import { chmod, mkdtemp, readdir, readFile, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { NodeProcesses } from "@systole/core/node";
import { contractFor, runContract } from "@systole/sdk/testkit";
import { describe, expect, it } from "vitest";
import { QUIRKS } from "./stonith-quirks.js";
import { deviceOpener, hasPackage, type Hypervisor, openHypervisor } from "./testing/hypervisor.js";

/** For one contract case. Each starts programs, which is slow on a busy machine. */
const CASE_TIMEOUT_MS = 30_000;

const PATH = "/usr/sbin:/usr/bin:/sbin:/bin";
const { openDevice, problemWith } = deviceOpener(new NodeProcesses());
const live = (): AbortSignal => new AbortController().signal;
const parameters = { hostlist: "one,two", hypervisor_uri: "test://rack", reset_method: "reboot" };
const libvirt = { type: "external/libvirt", parameters };

function deviceOf({ directory }: Hypervisor, settings: object = libvirt) {
  return openDevice(settings, { PATH: `${directory}:${PATH}`, secret_token: "hunter2" });
}

async function withHypervisor(test: (hypervisor: Hypervisor) => Promise<void>): Promise<void> {
  const hypervisor = await openHypervisor("one", "two");
  try {
    await test(hypervisor);
  } finally {
    await hypervisor.close();
  }
}

describe.runIf(hasPackage)("external/libvirt", () => {
  it("passes the fence device contract", async () => {
    const opened: Hypervisor[] = [];
    const results = await runContract(contractFor("fence-device"), {
      timeoutMs: CASE_TIMEOUT_MS,
      async open() {
        const hypervisor = await openHypervisor("one", "two");
        opened.push(hypervisor);
        return {
          device: await deviceOf(hypervisor),
          node: "one",
          bystander: "two",
          observe: hypervisor.power,
          boots: hypervisor.boots,
          break: () => hypervisor.simulate("broken"),
          stall: () => hypervisor.simulate("stalled"),
        };
      },
      close: () => opened.at(-1)?.close(),
    });
    expect(results.filter(({ outcome }) => outcome !== "passed")).toEqual([]);
  });

  it("fences the machine that hostlist maps to the node", () =>
    withHypervisor(async (hypervisor) => {
      const device = await deviceOf(hypervisor, {
        ...libvirt,
        parameters: { ...parameters, hostlist: "bravo:two" },
      });
      expect(await device.list(live())).toEqual(["bravo"]);
      expect(await device.execute("off", "bravo", live())).toEqual({ ok: true });
      expect(await hypervisor.power("two")).toBe("off");
      expect(await hypervisor.power("one")).toBe("on");
    }));

  it("gets its parameters in the environment, and reports the output of a failed script", () =>
    withHypervisor(async (hypervisor) => {
      await hypervisor.simulate("broken");
      const device = await deviceOf(hypervisor);
      const result = await device.execute("off", "one", live());
      expect(result).toMatchObject({ ok: false, kind: "error" });
      expect(JSON.stringify(result)).toContain("Failed to stop domain one");
      expect(await hypervisor.calls()).toContain("-c test://rack destroy one");
    }));

  it("resets by a power cycle, because a guest may ignore a request to reboot", () =>
    withHypervisor(async (hypervisor) => {
      const device = await deviceOf(hypervisor);
      expect(await device.execute("reset", "one", live())).toEqual({ ok: true });
      expect(await hypervisor.calls()).toBe("-c test://rack destroy one\n-c test://rack start one\n");
    }));

  it("lists no node on a node that may not use the device", async () => {
    const device = await openDevice({ ...libvirt, from: "elsewhere" });
    expect(await device.list(live())).toEqual([]);
    expect(await device.execute("off", "one", live())).toMatchObject({ ok: false, kind: "unknown-node" });
  });
});

/** Scripts that were read, and need no entry in `QUIRKS`. Read a new one for the faults that `Quirks` lists before you add it here. */
const ORDINARY =
  "drac5 dracmc-telnet hetzner hmchttp ibmrsa ibmrsa-telnet ipmi ippower9258 kdumpcheck rackpdu riloe vcenter xen0-ha";

describe.runIf(hasPackage)("the packaged scripts", () => {
  it("are all classified", async () => {
    const installed = await readdir("/usr/lib/stonith/plugins/external");
    const isKnown = (name: string) => ORDINARY.split(" ").includes(name) || `external/${name}` in QUIRKS;
    expect(installed.filter((name) => !isKnown(name))).toEqual([]);
  });

  it("external/ssh fails every test and fence, unless its risk is accepted", async () => {
    const hostlist = "127.0.0.1";
    const device = await openDevice({ type: "external/ssh", parameters: { hostlist } });
    const reason = expect.stringContaining("answers no ping") as string;
    expect(await device.problem?.(hostlist, live())).toEqual(reason);
    // The script itself refuses `off`, so that it logs in nowhere even if this test fails.
    expect(await device.execute("off", hostlist, live())).toEqual({ ok: false, kind: "error", reason });
    const accepted = { type: "external/ssh", parameters: { hostlist, livedangerously: "yes" } };
    expect(await (await openDevice(accepted)).problem?.(hostlist, live())).toBeUndefined();
  });
});

describe.runIf(hasPackage)("a password", () => {
  /** The script external/ipmi passes the password on the command line of ipmitool, which prints it here. */
  async function openRefusingBmc() {
    const directory = await mkdtemp(join(tmpdir(), "fence-stonith-"));
    const at = (name: string): string => join(directory, name);
    await writeFile(at("ipmitool"), '#!/bin/sh\necho "wrong password: $*"; exit 1\n', { mode: 0o755 });
    await writeFile(at("secret"), "hunter2\n", { mode: 0o600 });
    const device = await openDevice({
      type: "external/ipmi",
      parameters: {
        hostname: "one",
        ipaddr: "192.0.2.7",
        userid: "admin",
        passwd: { file: at("secret") },
        interface: "lan",
        ipmitool: at("ipmitool"),
      },
    });
    return { device, at, close: () => rm(directory, { recursive: true }) };
  }

  it("is passed to the script, and hidden in its reported output", async () => {
    const { device, close } = await openRefusingBmc();
    const result = JSON.stringify(await device.execute("off", "one", live()));
    await close();
    expect(result).toContain("wrong password: -I lan -H 192.0.2.7 -U admin -P *** power off");
  });

  it("in a file that all users can read is refused", async () => {
    const { device, at, close } = await openRefusingBmc();
    await rm(at("secret"));
    await writeFile(at("secret"), "hunter2\n", { mode: 0o644 });
    const result = JSON.stringify(await device.execute("off", "one", live()));
    expect(await readFile(at("secret"), "utf8")).toBe("hunter2\n");
    await close();
    expect(result).toMatch(/parameter passwd: every user of this machine can read .*chmod 0600/);
  });
});

describe.runIf(hasPackage)("the configuration", () => {
  const devices = (device: object) => problemWith({ devices: { rack: device } });

  it.each([
    [
      { type: "external/libvrt", parameters: {} },
      /no program .*external\/libvrt; did you mean "external\/libvirt"\?/,
    ],
    [
      { type: "external/ipmi", parameters: { hostname: "one", paswd: "x" } },
      /ipmi has no parameter paswd; did you mean "passwd"/,
    ],
    [
      { type: "external/libvirt", parameters: { hostlist: "one" } },
      /external\/libvirt needs the parameter hypervisor_uri/,
    ],
    [
      { type: "external/ipmi", parameters: "one 192.0.2.7" },
      /value of userid is missing; in order: hostname ipaddr userid/,
    ],
    [{ type: "external/ipmi" }, /either parameters or configFile/],
    [{ type: "../ipmi", parameters: {} }, /must be a type/],
  ])("refuses %j", async (device, problem) => {
    expect(await devices(device)).toMatch(problem);
  });

  it("refuses a script that other users can change", async () => {
    const externalDirectory = await mkdtemp(join(tmpdir(), "fence-stonith-"));
    await writeFile(join(externalDirectory, "pdu"), "#!/bin/sh\n", { mode: 0o700 });
    await chmod(join(externalDirectory, "pdu"), 0o777);
    const problem = await problemWith({
      externalDirectory,
      devices: { rack: { type: "external/pdu", parameters: {} } },
    });
    await rm(externalDirectory, { recursive: true });
    expect(problem).toMatch(/users other than its owner can change .*chmod go-w/);
  });
});
