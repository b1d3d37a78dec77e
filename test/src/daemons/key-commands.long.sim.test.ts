// How a running daemon takes new keys, and gives up old ones.
import { expect, it } from "vitest";
import { daemons } from "./in-test.js";
import type { SimulatedMachine } from "./machine/machine.js";
import { HEARTBEAT_FILES, refusal, startedWith } from "./operating.js";
import { exchangeKeys } from "./operator.js";
import { saying } from "./results.js";
import { YAML } from "./simulated-daemons.js";

const AUTHKEYS = "/etc/ha.d/authkeys";

/** Writes the file, and lets the daemon read it on SIGHUP. Returns whether the node hears its peer afterwards. */
async function hearsWith(machine: SimulatedMachine, text: string, path = AUTHKEYS): Promise<boolean> {
  machine.write(path, text);
  machine.daemon?.signal("SIGHUP");
  await machine.world.pass(8000);
  return (await machine.status()).nodes.every(({ state }) => state === "active");
}

it("takes new signing keys, keeps the old ones if the new ones are invalid, and shows no secret", async () => {
  const cluster = await startedWith(HEARTBEAT_FILES);
  const { alpha, bravo } = cluster;
  expect(await alpha.systole("keys status")).toMatchObject(refusal("systole keys seal"));
  expect(await hearsWith(alpha, "auth 2\n1 sha1 oldsecret\n2 sha1 newsecret\n")).toBe(true);
  expect(cluster.events("daemon.keys.renewed")).toMatchObject([{ level: "info", fields: { sign: 2 } }]);
  bravo.write(AUTHKEYS, "auth 2\n2 sha1 newsecret\n");
  expect(await bravo.must("keys reload")).toContain("this node signs packets with key 2");
  for (const text of ["auth 1\n1 crc\n", "auth 3\n1 sha1 brokensecret\n"])
    expect(await hearsWith(bravo, text)).toBe(true);
  expect(cluster.events("daemon.keys.kept")).toMatchObject([
    { fields: { reason: saying("insecure") } },
    { level: "error" },
  ]);
  for (const line of ["keys reload", "reload"])
    expect(await bravo.systole(line)).toMatchObject(refusal(`${line}: the keys that sign packets were not`));
  bravo.files.change(AUTHKEYS, { mode: 0o644 });
  expect(await hearsWith(bravo, "auth 3\n3 sha1 opensecret\n")).toBe(true);
  expect(cluster.story().join()).not.toMatch(/\wsecret/);
});

it("accepts crc during the change from crc to a key, until crc is removed from authkeys", async () => {
  const cluster = await startedWith({
    ...HEARTBEAT_FILES,
    authkeys: "auth 1\n1 crc\n",
    "systole.yaml": "security: { insecure: true }\n",
  });
  const heard = [];
  for (const start of ["1\n1 crc", "2\n1 crc", "2\n1 crc", "2", "2\n1 crc"])
    heard.push(await hearsWith(cluster.alpha, `auth ${start}\n2 sha1 secret\n`));
  expect(heard).toEqual([true, true, true, false, false]);
  expect(cluster.events("daemon.keys.crc-believed")).toMatchObject([{ level: "warn" }, {}]);
});

it("changes the security mode on SIGHUP and on `keys reload`, unless systole.yaml has errors", async () => {
  const { alpha, bravo } = await startedWith(HEARTBEAT_FILES);
  await exchangeKeys([alpha, bravo]);
  for (const machine of [alpha, bravo]) {
    machine.write(YAML, "security: { mode: permissive }\n");
    for (const verb of ["stop", "start"]) await machine.run(`systemctl ${verb} systole`);
  }
  await hearsWith(alpha, "security: { mode: receive-only }\n", YAML);
  expect((await alpha.status()).sealing).toBe("receive-only");
  alpha.write(YAML, "security: { mode: permissive }\n");
  await alpha.must("keys reload");
  alpha.write(YAML, "security: { mode: permisive }\n");
  expect(await alpha.systole("keys reload")).toMatchObject(
    refusal(/^systole keys reload: .*systole.yaml has errors/),
  );
  expect((await alpha.status()).sealing).toBe("permissive");
});

it("rotates a key in steps, and revokes that of a node which still sends only by force", async () => {
  const cluster = await daemons(3);
  const { alpha, charlie } = cluster;
  const trusted = () =>
    alpha.files
      .list("/etc/ha.d/keys")
      .filter((name) => name.endsWith(".pub"))
      .join();
  expect(await alpha.must("status")).toContain("sends encrypted packets");
  expect(await alpha.must("keys rotate")).toMatch(
    /^add: the other nodes receive (\w+); waiting for bravo, charlie\nactivate: \1 is in use; (?!\1)\w+ still decrypts older packets\ndone: \1 is the only key\n$/,
  );
  expect(await alpha.systole("keys rotate --timeout 1")).toMatchObject(refusal("the daemon continues", 124));
  for (const [node, words] of Object.entries({
    alpha: "alpha is this node",
    third: "there is no key of third",
    bravo: "stop its daemon first",
  }))
    expect(await alpha.systole(`keys revoke ${node}`)).toMatchObject(refusal(words));
  expect(trusted()).toBe("alpha.pub,bravo.pub,charlie.pub");
  const [, key] = /with the key (\w+)/.exec(await charlie.must("keys status")) ?? [];
  charlie.daemon?.signal("SIGSTOP");
  charlie.systemd.units.get("systole.service")?.cancelTimer?.();
  expect((await charlie.systole("keys revoke bravo")).err).toContain("did not answer");
  expect(charlie.files.list("/etc/ha.d/keys")).toContain("bravo.pub");
  charlie.cutPower();
  await cluster.pass(30_000);
  expect(await alpha.must("keys revoke charlie")).toBe(
    `Revoked: ${key} of charlie.\nbravo has revoked it too.\n`,
  );
  await alpha.must("keys revoke bravo --force");
  expect(trusted()).toBe("alpha.pub");
});
