// Tests which agent runs a resource, by its name in haresources.
import { describe, expect, it } from "vitest";
import { haResourcesWord, resolveResource, type ResourceLookup } from "./resolve-resource.js";

function lookup(...files: string[]): ResourceLookup {
  return {
    resourceDirectory: "/ha/resource.d",
    initDirectory: "/init.d",
    ocfDirectory: "/ocf",
    unitDirectories: ["/etc/units", "/lib/units"],
    isExecutableFile: (path) => files.includes(path),
    isAsPackaged: () => false,
    interfaceCalled: (name) => (name === "enp0s8" ? "eth0" : name),
    namesIn: (directory) => [
      ...new Set(
        files
          .filter((file) => file.startsWith(`${directory}/`))
          .map((file) => file.slice(directory.length + 1).split("/")[0] ?? ""),
      ),
    ],
  };
}

describe("resolveResource", () => {
  it.each([
    ["10.0.0.1/24/eth0:0", "ipaddr", ["10.0.0.1/24/eth0:0"], "native:ipaddr"],
    ["IPaddr::10.0.0.1/24/eth0", "ipaddr", ["10.0.0.1/24/eth0"], "native:ipaddr"],
    ["10.0.0.1/24/enp0s8:0", "ipaddr", ["10.0.0.1/24/eth0:0"], "native:ipaddr"],
    ["IPaddr2::10.0.0.1/24", "ipaddr", ["10.0.0.1/24"], "native:ipaddr"],
    ["IPv6addr::2001:db8::5/64/eth0", "ipaddr", ["2001:db8::5/64/eth0"], "native:ipaddr"],
    ["2001:db8::5/64", "ipaddr", ["2001:db8::5/64"], "native:ipaddr"],
    ["native:10.0.0.1", "ipaddr", ["10.0.0.1"], "native:ipaddr"],
    ["nginx", "nginx", [], "native:nginx"],
    ["native:nginx::/etc/n.conf", "nginx", ["/etc/n.conf"], "native:nginx"],
    ["lsb:nginx", "lsb", ["nginx"], "lsb:/init.d/nginx"],
    ["heartbeat:IPaddr::10.0.0.1", "heartbeat", ["IPaddr", "10.0.0.1"], "heartbeat:/ha/resource.d/IPaddr"],
    [
      "Filesystem::/dev/sda1::/data",
      "heartbeat",
      ["Filesystem", "/dev/sda1", "/data"],
      "heartbeat:/ha/resource.d/Filesystem",
    ],
    ["both", "heartbeat", ["both"], "heartbeat:/ha/resource.d/both"],
    ["lsb:both", "lsb", ["both"], "lsb:/init.d/both"],
    ["postfix", "lsb", ["postfix"], "lsb:/init.d/postfix"],
  ])("finds the agent of %s", (text, agent, args, resolvesTo) => {
    const files = ["IPaddr", "Filesystem", "both", "nginx"].map((name) => `/ha/resource.d/${name}`);
    const found = resolveResource(text, lookup(...files, "/init.d/nginx", "/init.d/both", "/init.d/postfix"));
    expect(found).toMatchObject({ ok: true, agent, args, resolvesTo });
  });

  it.each([
    [
      "postfix",
      "resource.not-found",
      "(IPaddr, IPaddr2, IPv6addr, nginx, haproxy), /ha/resource.d, /init.d);",
    ],
    ["ngnix", "resource.not-found", 'did you mean "nginx"?'],
    ["lsb:postfix", "resource.not-found", "searched for postfix in /init.d);"],
    ["native:postfix", "resource.not-found", "searched for postfix in the native agents"],
    ["ofc:heartbeat:nginx", "resource.class-unknown", 'did you mean "ocf"?'],
    ["../evil", "resource.name-invalid", "without slashes"],
    ["..", "resource.name-invalid", "is not the name of a script"],
    ["lsb:../../bin/sh", "resource.name-invalid", "is not the name of a script"],
    ["::x", "resource.name-invalid", "is not the name of a script"],
    ["lsb:", "resource.name-invalid", "is not the name of a script"],
    ["10.0.0.1/99", "resource.address-invalid", "prefix length"],
    ["IPaddr", "resource.address-invalid", "not an IP address"],
    ["IPaddr::eth0", "resource.address-invalid", "not an IP address"],
  ])("refuses %s", (text, code, reason) => {
    const found = resolveResource(text, lookup());
    expect(found).toMatchObject({ ok: false, code, message: expect.stringContaining(reason) });
  });

  const OCF = ["/ocf/heartbeat/Dummy", "/ocf/heartbeat/IPaddr2", "/ocf/heartbeat/.ocf-shellfuncs"];
  const UNITS = ["/lib/units/nginx.service", "/etc/units/openvpn@.service", "/lib/units/tmp.mount"];

  it("splits the parameters of an OCF agent at the first `=`", () => {
    const found = resolveResource(
      "ocf:heartbeat:Dummy::state=/tmp/a=b::empty=::ip=fe80::1::fake=::1",
      lookup(...OCF),
    );
    expect(found).toEqual({
      ok: true,
      agent: "ocf",
      args: ["heartbeat", "Dummy"],
      parameters: { state: "/tmp/a=b", empty: "", ip: "fe80::1", fake: "::1" },
      resolvesTo: "ocf:/ocf/heartbeat/Dummy",
    });
  });

  it.each([
    ["systemd:nginx.service", ["nginx.service"]],
    ["systemd:nginx", ["nginx.service"]],
    ["systemd:openvpn@office", ["openvpn@office.service"]],
    ["systemd:openvpn@a.b.service", ["openvpn@a.b.service"]],
    ["systemd:tmp.mount", ["tmp.mount"]],
  ])("finds the unit of %s", (text, args) => {
    const found = resolveResource(text, lookup(...UNITS));
    expect(found).toMatchObject({ ok: true, agent: "systemd", args, resolvesTo: `systemd:${args[0]}` });
  });

  it.each([
    ["ocf:Dummy", "resource.name-invalid", "e.g. ocf:heartbeat:Dummy"],
    ["ocf:a:b:c", "resource.name-invalid", "ocf:PROVIDER:TYPE"],
    ["ocf:../x:Dummy", "resource.name-invalid", "is not an OCF agent"],
    ["ocf:heartbeat:..", "resource.name-invalid", "is not an OCF agent"],
    ["ocf:heartbeat:Dummy::/tmp/state", "resource.name-invalid", '"/tmp/state" in'],
    ["ocf:heartbeat:Dummy::a=1::a=2", "resource.name-invalid", "parameter a twice"],
    ["ocf:heartbeet:Dummy", "resource.not-found", 'did you mean "heartbeat"?'],
    ["ocf:linbit:drbd", "resource.not-found", 'no provider "linbit" in /ocf'],
    ["ocf:heartbeat:IPadr2", "resource.not-found", 'did you mean "ocf:heartbeat:IPaddr2"?'],
    ["ocf:heartbeat:Zzzzzz", "resource.not-found", "install its package"],
    ["systemd:ngnix", "resource.not-found", 'did you mean "nginx.service"?'],
    ["systemd:nano", "resource.not-found", "install it and its program"],
    ["openvpn@office", "resource.not-found", 'did you mean "systemd:openvpn@office"?'],
    [
      "systemd:zzzzzz",
      "resource.not-found",
      "zzzzzz.service is not installed on this machine; install it and its program",
    ],
    ["systemd:nginx::/etc/n.conf", "resource.name-invalid", "which a unit of systemd cannot have"],
    ["systemd:openvpn@", "resource.name-invalid", "NAME@INSTANCE"],
    ["systemd:", "resource.name-invalid", "is not a unit of systemd"],
    ["systemd:../x", "resource.name-invalid", "is not a unit of systemd"],
  ])("refuses %s, and suggests a similar name", (text, code, reason) => {
    const found = resolveResource(text, lookup(...OCF, ...UNITS));
    expect(found).toMatchObject({ ok: false, code, message: expect.stringContaining(reason) });
  });
});

it.each([
  ["haproxy", [], false, "native:haproxy"],
  ["haproxy", ["/init.d/haproxy"], true, "native:haproxy"],
  ["haproxy", ["/init.d/haproxy"], false, "lsb:/init.d/haproxy"],
  ["haproxy", ["/init.d/haproxy", "/ha/resource.d/haproxy"], true, "heartbeat:/ha/resource.d/haproxy"],
  ["systemd:relay", ["/init.d/relay", "/run/systemd/system"], true, "systemd:relay.service"],
  ["native:haproxy", ["/ha/resource.d/haproxy"], false, "native:haproxy"],
])("%s with the scripts %j, as packaged: %s, is %s", (text, files, isAsPackaged, resolvesTo) => {
  const resolution = resolveResource(text, { ...lookup(...files), isAsPackaged: () => isAsPackaged });
  expect(resolution).toMatchObject({ resolvesTo });
});

it("haproxy stays the unit's init script where systemd runs, and is handed over", () => {
  const facts = { ...lookup("/init.d/haproxy", "/run/systemd/system"), isAsPackaged: () => true };
  expect(resolveResource("haproxy", facts)).toMatchObject({ agent: "lsb", canHandOver: true });
  expect(resolveResource("native:haproxy", facts)).toMatchObject({ agent: "haproxy" });
});

describe("a list of arguments", () => {
  const LIST = ["2001:db8::1", "", "host::module", "two\nlines", ":"];
  const files = {
    ...lookup("/ha/resource.d/note", "/init.d/note", "/ocf/own/note"),
    pluginAgents: ["queue"],
  };

  it.each([
    ["note", ["note"]],
    ["note::first", ["note", "first"]],
    ["lsb:note", ["note"]],
    ["native:haproxy", []],
    ["plugin:queue", []],
  ])("reaches %s as it is", (text, first) => {
    expect(resolveResource(text, files, LIST)).toMatchObject({ args: [...first, ...LIST] });
  });

  it("gives an OCF agent one parameter for each", () => {
    expect(resolveResource("ocf:own:note", files, ["a=b::c=d"])).toHaveProperty("parameters", {
      a: "b::c=d",
    });
  });

  it("gives an address no second part", () => {
    expect(resolveResource("ipaddr", files, ["2001:db8::1/64"])).toMatchObject({ args: ["2001:db8::1/64"] });
    expect(resolveResource("ipaddr", files, ["2001:db8", "1/64"]).ok).toBe(false);
  });

  it.each<readonly [string, string[], string | undefined]>([
    ["note", ["a", "b:c"], "note::a::b:c"],
    ["ipaddr", ["2001:db8::1"], "ipaddr::2001:db8::1"],
    ["ocf:own:note", ["ip=2001:db8::1"], "ocf:own:note::ip=2001:db8::1"],
    ...[["2001:db8::1"], ["", "b"], ["a:", "b"], ["a b"]].map((list) => ["note", list, undefined] as const),
  ])("of %s, %j, is %s in haresources", (text, list, word) => {
    expect(haResourcesWord(text, list)).toBe(word);
  });
});
