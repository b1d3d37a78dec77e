// How a build gets its Node.js. A server on loopback stands for nodejs.org, with a key and an archive that this test makes.
import { execFile, execFileSync } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, readdirSync, readFile, rmSync } from "node:fs";
import { createServer, type Server } from "node:http";
import type { AddressInfo } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, describe, expect, it } from "vitest";
import { hasProgram } from "../lab-kit/requirements.js";
import { licensedNode } from "./licensed-node.js";

const ROOT = join(import.meta.dirname, "../../..");
const ARCHIVE = `node-v26.99.0-linux-${process.arch}.tar.gz`;
const LIST = "latest-v26.x/SHASUMS256.txt";
/** Its `node` is a script that only names its version, so no package is made of it. Nothing is installed from conda-forge. */
const PUBLISH = `mkdir -p latest-v26.x v26.99.0 node/bin bin; mkdir -m 700 gpg
printf '#!/bin/sh\\n[ "$1" = -p ] && echo "v26.99.0$0"' > node/bin/node; chmod +x node/bin/node; touch node/LICENSE
ln -s /bin/true bin/ldd; ln -s /bin/false bin/micromamba
tar -czf v26.99.0/${ARCHIVE} node; (cd v26.99.0; sha256sum *) > ${LIST}
export GNUPGHOME=$PWD/gpg; trap 'gpgconf --kill gpg-agent' EXIT
for name in releaser stranger; do gpg --batch --passphrase '' --quick-generate-key $name ed25519 sign never; done
gpg --export releaser > keyring; gpg -u releaser --detach-sign ${LIST}; gpg -u stranger -o other.sig --detach-sign ${LIST}`;

let directory: string;
let server: Server;
let running: string;

const shell = (script: string): unknown =>
  execFileSync("sh", ["-ec", script], { cwd: directory, stdio: "pipe" });

function node(...args: readonly string[]): Promise<{ ok: boolean; out: string; err: string }> {
  const env = {
    PATH: `${directory}/bin:${process.env.PATH}`,
    NODEJS_ORG_MIRROR: `http://127.0.0.1:${(server.address() as AddressInfo).port}`,
    SYSTOLE_NODE_KEYRING: join(directory, "keyring"),
    SYSTOLE_NODE_CACHE: join(directory, "cache"),
  };
  return new Promise((resolve) => {
    execFile(running, args, { cwd: ROOT, env }, (error, out, err) =>
      resolve({ ok: !error, out: out.trim(), err }),
    );
  });
}

const choose = (named = "") =>
  node(
    "-e",
    `import("./scripts/package-runtime.mjs").then((it) => console.log(it.chooseRuntime("${named}").version))`,
  );

describe.runIf(["gpg", "gpgv", "curl"].every((name) => hasProgram(name)))("the runtime of a package", () => {
  beforeEach(async () => {
    directory = mkdtempSync(join(tmpdir(), "systole-runtime-"));
    shell(PUBLISH);
    running = licensedNode(join(directory, "running"));
    server = createServer(({ url = "" }, response) =>
      readFile(join(directory, url), (error, bytes) => response.writeHead(error ? 404 : 200).end(bytes)),
    );
    await once(server.listen(0, "127.0.0.1"), "listening");
  });

  afterEach(() => {
    server.close();
    rmSync(directory, { recursive: true });
  });

  it("is the official build, which is fetched once", async () => {
    expect(await choose()).toEqual({ ok: true, out: "26.99.0", err: "" });
    shell("rm -r v26.99.0");
    expect(await choose("official")).toMatchObject({ out: "26.99.0" });
  });

  it.each([
    ["a changed archive", `echo >> v26.99.0/${ARCHIVE}`, "signed checksum"],
    ["a changed list", `echo >> ${LIST}`, "no good signature"],
    ["the signature of an unknown key", `mv other.sig ${LIST}.sig`, "no good signature"],
  ])("is refused with %s, and no other is taken", async (_name, change, reason) => {
    shell(change);
    expect(await choose()).toMatchObject({ ok: false, err: expect.stringContaining(reason) });
    expect(readdirSync(join(directory, "cache"))).toEqual([]);
  });

  it("is the running Node.js when no source is available, unless one is named", async () => {
    shell(`rm ${LIST}.sig`);
    expect(await choose()).toMatchObject({
      out: process.versions.node,
      err: expect.stringMatching(/official.*\n.*conda-forge/),
    });
    for (const named of ["official", "conda-forge", "/bin/true", "/no/node"])
      expect((await choose(named)).ok).toBe(false);
  });

  it.each([
    ["2029-04-30", false],
    ["2029-05-01", true],
  ])("is named by a build on %s, which warns of its end: %s", async (day, warns) => {
    const clock = `--import=data:text/javascript,Date.now=()=>${Date.parse(day)}`;
    const { err } = await node(clock, "scripts/package-linux.mjs", "archive", "--runtime", "official");
    expect(err).toContain("the runtime is Node.js 26.99.0");
    expect(err.includes("no security fixes")).toBe(warns);
  });
});
