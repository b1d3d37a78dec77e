// Tests the settings that protect the cluster's messages: crc, encrypted packets, and the group that may read the status.
import { chmodSync, mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { SecretKey } from "@systole/sdk/internal/node-keys";
import { KeyDirectory } from "@systole/sdk/internal/key-directory";
import { describe, expect, it } from "vitest";
import { machine } from "../../testkit/real-machine.js";
import { makeHaDirectory, SEED_HA_CF, seedMachine, type HaDirectory } from "../../testkit/seed-files.js";
import { temporaryDirectory } from "../../testkit/temporary-directory.js";
import { loadConfig } from "../../testkit/load-config.js";
import type { LoadOptions } from "./read-config.js";

const CRC = "auth 1\n1 crc\n";
let made: HaDirectory;

function load(files: Record<string, string | undefined>, options: Partial<LoadOptions> = {}) {
  made = makeHaDirectory(files);
  const loaded = loadConfig(machine, { haDirectory: made.path, facts: seedMachine(), ...options });
  return { ...loaded, codes: loaded.problems.map(({ severity, code }) => `${severity} ${code}`) };
}

/** A directory with the keys of these nodes. The first is this node. */
async function keysOf(...names: readonly string[]): Promise<string> {
  const path = temporaryDirectory();
  const directory = new KeyDirectory(join(path, "keys"));
  for (const [index, name] of names.entries()) {
    const key = SecretKey.generate();
    await directory.writePublic(name, [key.public]);
    if (index === 0) await directory.writeSecret(name, [key]);
  }
  return directory.path;
}

describe("method crc", () => {
  const hadHeartbeat = seedMachine({
    namesIn: (path) => (path === "/var/lib/heartbeat" ? ["hb_generation", "hb_uuid"] : []),
  });

  it("is refused, and the message names the setting that allows it", () => {
    const { model, problems } = load({ authkeys: CRC });
    expect(model).toBeUndefined();
    expect(problems.find(({ code }) => code === "authkeys.crc-refused")?.message).toContain("insecure: true");
  });

  it.each([
    ["by --insecure", {}, { insecure: true }],
    ["by `insecure` in systole.yaml", { "systole.yaml": "security: { insecure: true }\n" }, {}],
    ["after heartbeat has run on the machine with the same three files", {}, { facts: hadHeartbeat }],
    ["if all media are serial lines", { "ha.cf": serialOnly() }, {}],
  ] as const)("is allowed %s", (_, files, options) => {
    const { model, codes, security } = load({ authkeys: CRC, ...files }, options);
    expect(codes).toContain("warning authkeys.crc");
    expect(model?.providers.authenticator).toBe("classic");
    expect(security.allowsCrc).toBe(true);
  });

  it("is refused after heartbeat if there is a systole.yaml that does not allow it", () => {
    const files = { authkeys: CRC, "systole.yaml": "defaults: { on-fail: move }\n" };
    expect(load(files, { facts: hadHeartbeat }).codes).toContain("error authkeys.crc-refused");
  });

  it("is allowed if only encrypted packets are accepted", async () => {
    const keys = await keysOf("master", "cluster1");
    const yaml = `security: { mode: enforce, keys: ${keys} }\n`;
    expect(load({ authkeys: CRC, "systole.yaml": yaml }).codes).toEqual(["warning authkeys.crc"]);
  });

  it("is allowed for a key that does not sign", () => {
    expect(load({ authkeys: "auth 2\n2 sha1 secret\n1 crc\n" }).codes).toEqual(["warning authkeys.crc"]);
  });
});

describe("encrypted packets", () => {
  const yaml = (mode: string, keys: string) => `security: { mode: ${mode}, keys: ${keys} }\n`;

  it.each(["receive-only", "permissive", "enforce"])(
    "configure the plugin auth-sealed (mode %s)",
    async (mode) => {
      const keys = await keysOf("master", "cluster1");
      const { model, codes } = load({ "systole.yaml": yaml(mode, keys) });
      expect(codes).toEqual([]);
      expect(model?.providers).toMatchObject({ authenticator: "classic", sealer: "sealed" });
      expect(model?.plugins.at(-1)).toEqual({
        use: "auth-sealed",
        with: { self: "master", mode, directory: keys },
      });
    },
  );

  it("need no authkeys in mode enforce, but in the other modes", async () => {
    const keys = await keysOf("master", "cluster1");
    const { model, codes } = load({ authkeys: undefined, "systole.yaml": yaml("enforce", keys) });
    expect(codes).toEqual([]);
    expect(model?.providers.authenticator).toBeUndefined();
    expect(model?.plugins.map(({ use }) => use)).not.toContain("auth-classic");
    expect(load({ authkeys: undefined, "systole.yaml": yaml("permissive", keys) }).codes).toContain(
      "error file.missing",
    );
  });

  it("use the keys beside systole.yaml by default", () => {
    const { codes, problems } = load({ "systole.yaml": "security: { mode: enforce }\n" });
    expect(codes).toEqual(["error keys.directory-invalid"]);
    expect(problems[0]?.message).toContain(`${made.path}/keys`);
    expect(problems[0]).toMatchObject({ line: 1, column: 13 });
  });

  it("require the key of every node, except in mode receive-only", async () => {
    const keys = await keysOf("master");
    expect(load({ "systole.yaml": yaml("permissive", keys) }).codes).toEqual(["error keys.missing"]);
    expect(load({ "systole.yaml": yaml("receive-only", keys) }).codes).toEqual(["warning keys.missing"]);
  });

  it("refuse a secret key that other users can read", async () => {
    const keys = await keysOf("master", "cluster1");
    chmodSync(join(keys, "node.key"), 0o640);
    const { codes, problems } = load({ "systole.yaml": yaml("permissive", keys) });
    expect(codes).toEqual(["error keys.own-invalid"]);
    expect(problems[0]?.message).toContain("chmod 600");
  });

  it("use the secret key from the credentials of systemd, if there is one", async () => {
    const keys = await keysOf("master", "cluster1");
    const credentials = temporaryDirectory();
    mkdirSync(credentials, { recursive: true });
    writeFileSync(
      join(credentials, "systole.key"),
      `x25519 ${Buffer.from(SecretKey.generate().expose()).toString("base64")}\n`,
      { mode: 0o400 },
    );
    const facts = seedMachine({ credentialsDirectory: credentials });
    const { model } = load({ "systole.yaml": yaml("enforce", keys) }, { facts });
    expect(model?.plugins.at(-1)?.with).toMatchObject({ credential: join(credentials, "systole.key") });
  });
});

describe("the group that may read the status", () => {
  it("must exist on this machine", () => {
    const facts = seedMachine({ groupId: (name) => (name === "operators" ? 4711 : undefined) });
    const yaml = (group: string) => ({ "systole.yaml": `security: { readers: ${group} }\n` });
    expect(load(yaml("operators"), { facts }).security.readers).toBe(4711);
    expect(load(yaml("operator"), { facts }).codes).toEqual(["error yaml.group-unknown"]);
    expect(load({}, { facts }).security.readers).toBeUndefined();
  });
});

function serialOnly(): string {
  return SEED_HA_CF.replace(/^ucast .*$/m, "serial /dev/ttyS0");
}
