import { describe, expect, it } from "vitest";
import { checkAddress } from "./ip-address.js";
import netLinux from "./index.js";

describe("the plugin net-linux", () => {
  it("runs on Node", () => {
    expect(netLinux()).toMatchObject({ kind: "systole.plugin", name: "net-linux", runtimes: ["node"] });
  });
});

describe("checking an address before it is added", () => {
  const spec = { address: "10.0.0.1", prefixLength: 24, interface: "eth0" };

  it("converts it to its canonical text", () => {
    expect(checkAddress({ ...spec, address: "2001:DB8::0:1" }).address).toBe("2001:db8::1");
  });

  it.each([
    [{ address: "10.0.0" }, /not an IPv4 or IPv6 address/u],
    [{ prefixLength: 33 }, /not between 0 and 32/u],
    [{ prefixLength: 1.5 }, /not between 0 and 32/u],
    [{ label: "eth1:0" }, /does not begin with eth0/u],
    [{ label: "eth0:0123456789a" }, /longer than 15 bytes/u],
    [{ broadcast: "fd00::1" }, /cannot be its broadcast address/u],
    [{ address: "fd00::1", label: "eth0:0" }, /cannot have a label/u],
    [{ address: "fd00::1", broadcast: "10.0.0.255" }, /cannot be its broadcast address/u],
  ])("refuses it with %j", (change, message) => {
    expect(() => checkAddress({ ...spec, ...change })).toThrow(
      expect.objectContaining({ code: "ADDRESS_FAILED", message: expect.stringMatching(message) }),
    );
  });

  it.each(["", "a name", "../x", "..", "-n", "averyveryverylongname", "nul\0"])(
    "is refused on interface %j",
    (name) => {
      expect(() => checkAddress({ ...spec, interface: name })).toThrow(
        expect.objectContaining({ code: "INTERFACE_NOT_FOUND" }),
      );
    },
  );
});
