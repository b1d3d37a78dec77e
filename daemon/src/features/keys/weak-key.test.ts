// Tests that keys which arrive under a short key of authkeys do not count as a permission to run updates.
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { SecretKey } from "@systole/sdk/internal/node-keys";
import { describe, expect, it } from "vitest";
import { boxesFor } from "../../node/peers/secret-box.js";
import type { ServiceContext } from "../../node/peers/service.js";
import { distrustOfPeers } from "../../node/peers/weak-key.js";
import { machine, contextWith } from "../../testkit/real-machine.js";
import { temporaryDirectory } from "../../testkit/temporary-directory.js";
import { STEPS } from "./shared-key-files.js";
import { sharedKeyService } from "./shared-key.js";
import { keyText } from "../../node/reconfigure/member-keys.js";
import { trustedKeysService } from "./trusted-keys.js";

const LONG = "0123456789abcdef".repeat(2);
const SHORT = LONG.slice(1);

/** The node alpha with heartbeat's files, as the calls of bravo see it. */
function nodeWith(authkeys: string, isSealed = false): ServiceContext {
  const ha = temporaryDirectory();
  mkdirSync(join(ha, "keys"), { mode: 0o700 });
  writeFileSync(join(ha, "ha.cf"), "");
  writeFileSync(join(ha, "authkeys"), authkeys, { mode: 0o600 });
  const plugins = [{ use: "auth-sealed", with: { directory: join(ha, "keys") } }];
  const done = async () => ({ ok: true });
  return contextWith({
    from: "bravo",
    directories: { ha },
    isSealed: () => isSealed,
    model: () => ({ self: "alpha", plugins, providers: { authenticator: "classic" } }),
    handle: { status: () => ({}), changeKeys: done },
    requests: {
      reloadKeys: done,
      plan: async () => ({ problems: [], needsRestart: [], steps: [], quiet: [] }),
    },
    log: { info: () => undefined },
  });
}

async function isStrongAfterSealing(node: ServiceContext): Promise<boolean> {
  const keys = [keyText(SecretKey.generate().public)];
  expect(await trustedKeysService.answer({ ask: "trust", node: "bravo", keys }, node)).toBe(true);
  return distrustOfPeers(machine.files, { ...node, isSealed: () => true }) === undefined;
}

describe("a key that a peer has sent", () => {
  it.each([
    ["a long key", `auth 1\n1 sha1 ${LONG}\n`, true],
    ["a short key", `auth 1\n1 sha1 ${SHORT}\n`, false],
    ["a short key that does not sign", `auth 1\n1 sha1 ${LONG}\n2 md5 ${SHORT}\n`, false],
  ])("counts as much as %s in authkeys", async (_name, authkeys, isStrong) => {
    expect(await isStrongAfterSealing(nodeWith(authkeys))).toBe(isStrong);
  });

  it("counts if it came in a sealed frame", async () => {
    expect(await isStrongAfterSealing(nodeWith(`auth 1\n1 sha1 ${SHORT}\n`, true))).toBe(true);
  });

  it("does not count if the peer has first replaced the short key by a long one", async () => {
    const node = nodeWith(`auth 1\n1 sha1 ${SHORT}\n`);
    const rotation = "one";
    const begun = (await sharedKeyService.answer({ ask: "begin", rotation }, node)) as { address: string };
    const boxes = boxesFor(new Map([["alpha", begun]]), LONG);
    for (const ask of STEPS) await sharedKeyService.answer({ ask, rotation, id: 2, boxes }, node);
    expect(await isStrongAfterSealing(node)).toBe(false);
  });

  it("is no permission while frames are only signed", () => {
    expect(distrustOfPeers(machine.files, nodeWith(`auth 1\n1 sha1 ${LONG}\n`))).toContain("allow-updates");
  });
});
