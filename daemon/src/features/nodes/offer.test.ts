import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import * as v from "valibot";
import { afterAll, expect, it } from "vitest";
import { parse } from "yaml";
import { machine } from "../../testkit/real-machine.js";
import { FromNode } from "./join-messages.js";
import { offerFor } from "./offer.js";

const haDirectory = mkdtempSync(join(tmpdir(), "systole-offer-"));
afterAll(() => rmSync(haDirectory, { recursive: true }));

const TWO_NETWORKS = `nodes:
  alpha: { addresses: [192.0.2.1, "fd00::1"] }
media: [{ unicast: { interface: eth0 } }, { ping: 192.0.2.254 }, { unicast: { interface: eth1 } }]
`;
const LAN = { interface: "ens18", address: "192.0.2.2", prefix: 24 };
const CABLE = { interface: "ens19", address: "fd00::2", prefix: 64 };
const FAR = { interface: "wg0", address: "198.51.100.2", prefix: 24 };

function offer(systoleYaml: string, addresses: (typeof LAN)[], source: string, chosen: string[] = []) {
  const hello = {
    say: "hello",
    name: "bravo",
    key: "",
    addresses,
    chosen,
    keepsFiles: false,
    invitesNext: false,
  } as const;
  return offerFor(machine, { systoleYaml, haDirectory, hasPlacement: true, hello, source });
}

it("finds the machine's address and interface on each network", async () => {
  const made = await offer(TWO_NETWORKS, [FAR, CABLE, LAN], FAR.address);
  expect(parse(made.offer.systoleYaml)).toMatchObject({
    nodes: { bravo: { addresses: [LAN.address, CABLE.address] } },
    overrides: { bravo: { interfaces: { eth0: "ens18", eth1: "ens19" } } },
  });
});

it("takes the address that connects from another subnet, or those that the operator names", async () => {
  expect((await offer(TWO_NETWORKS, [FAR, CABLE], FAR.address)).addresses).toEqual([
    FAR.address,
    CABLE.address,
  ]);
  const chosen = [FAR.address, CABLE.address];
  expect((await offer(TWO_NETWORKS, [LAN, FAR, CABLE], LAN.address, chosen)).addresses).toEqual(chosen);
});

it("refuses a machine without one of the networks, or with the address of a node", async () => {
  await expect(offer(TWO_NETWORKS, [LAN], LAN.address)).rejects.toThrow(
    "no address in the network of fd00::1",
  );
  const twin = { ...LAN, address: "192.0.2.1" };
  await expect(offer(TWO_NETWORKS, [twin, CABLE], twin.address)).rejects.toThrow("is the address of alpha");
});

it("passes on the secrets beside the file, and no other file", async () => {
  for (const name of ["witness.key", "db.password", "unnamed"]) writeFileSync(join(haDirectory, name), name);
  const secrets = `secrets: [{ file: db.password }, { key: { file: ${haDirectory}/witness.key } }, { file: /etc/passwd }, { ca: ../../etc/passwd }]\n`;
  const { files } = (await offer(TWO_NETWORKS + secrets, [LAN, CABLE], LAN.address)).offer;
  expect(Object.keys(files)).toEqual(["db.password", "witness.key"]);
});

it.each(["/etc/passwd", "../passwd", "a/../../passwd", "a\n/../../passwd"])(
  "is refused by the machine if it has the path %j",
  (path) => {
    expect(v.is(FromNode, { say: "offer", systoleYaml: "", files: { [path]: "" } })).toBe(false);
  },
);
