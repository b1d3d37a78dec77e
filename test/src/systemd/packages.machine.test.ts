// Each package on a new machine: it is installed, serves an address, and is removed.
// @module-tag soak
import { afterEach, beforeAll, beforeEach, describe, expect, it } from "vitest";
import { documented } from "../lab-kit/page-steps.js";
import { builtPackage } from "../lab/linux-package.js";
import { Site, type Machine } from "./site.js";
import { ADDRESS, RUNTIME, runtimesOf } from "./web-cluster.js";

const KEYS = "/etc/ha.d/keys";
const INIT = `systole init --yes --address ${ADDRESS} --preset vm`;

let site: Site;
let machine: Machine;

beforeEach(async () => {
  site = await Site.open(12);
  machine = await site.boot("alpha");
});

afterEach(() => site.close());

const addresses = (): Promise<string> => machine.must("ip -brief address show dev eth0");
/** The files outside the databases of package managers that have to do with Systole. */
const traces = (): Promise<string> =>
  machine.must(
    `find /etc /usr /opt /var /run -path /run/systemd -prune -o \\( -name '*systole*' -o -name ha.d \\) -prune -print | sort`,
  );

async function serve(): Promise<void> {
  await machine.must(`${INIT} && systemctl enable --now systole`);
  await expect.poll(addresses).toContain(ADDRESS);
}

describe("the Debian package", () => {
  let deb: string;
  beforeAll(() => void (deb = builtPackage("deb")));

  /** `script` gives dpkg a terminal. */
  const purgeAnswering = (answer: string): Promise<string> =>
    machine.must("DEBIAN_FRONTEND=teletype script -qec 'dpkg --purge systole' /dev/null", `${answer}\n`);

  it("stops the units that order services after the daemon, and leaves nothing when purge is told yes", async () => {
    await machine.install("nftables");
    await machine.must(`dpkg --install ${await machine.receive(deb)}`);
    await serve();
    const note = "systemctl is-active systole > /root/daemon-then";
    await machine.must(`systemd-run --unit systole-order-x -p 'ExecStop=-/bin/sh -c "${note}"' sleep 600`);
    await machine.must("touch /etc/ha.d/allow-updates && mkdir -p /etc/ha.d/former-20260101T000000/keys");
    await machine.must("echo nginx.service > /var/lib/systole/taken-units");
    const said = await purgeAnswering("yes");
    expect(said).toContain("systemctl enable --now nginx.service");
    expect(said).toContain("Delete the cluster's configuration");
    expect(await machine.must("cat daemon-then")).toBe("inactive");
    expect(await addresses()).not.toContain(ADDRESS);
    expect(await traces()).toBe("");
    expect(await machine.must("cat /etc/group")).not.toContain("systole");
  });

  it("keeps the key when purge is told no, or cannot ask", async () => {
    const purges = [
      () => purgeAnswering("no"),
      () => machine.must("apt-get -y purge systole 2>&1"),
      () => machine.must("env -u DEBIAN_FRONTEND dpkg --purge systole 2>&1"),
    ];
    for (const purge of purges) {
      await machine.install(deb);
      await machine.must(`${INIT} --force`);
      expect(await purge()).toMatch(new RegExp(`were kept. To delete them: rm -r .*${KEYS}`));
      await machine.must(`find ${KEYS} -type f -size +0 | grep .`);
    }
  });
});

it("the RPM is installed, upgraded under its daemon, and removed", async () => {
  await machine.install("rpm", "nftables");
  const file = await machine.receive(builtPackage("rpm"));
  const needs = (await machine.must(`rpm -qp --requires ${file}`)).split("\n");
  const ofTheSystem = /^(rpmlib|rtld|config)\(|^(ld-linux\S*|lib(c|m|dl|rt|pthread|gcc_s|stdc\+\+))\.so/;
  expect(new Set(needs.filter((name) => !ofTheSystem.test(name)))).toEqual(
    new Set(["/bin/sh", "coreutils", "findutils", "iproute", "nftables", "shadow-utils"]),
  );
  expect(await machine.must(`rpm -qp --provides ${file}`)).toContain("bundled(nodejs) = 26.");
  // rpm does not know what dpkg has installed.
  const rpm = "rpm --force-debian --nodeps";
  await machine.must(`${rpm} --install ${file} && getent group systole-readers`);
  await serve();
  expect(await machine.must(`${rpm} --upgrade --force ${file}`)).toContain("systole restart-daemon");
  await machine.must("systole restart-daemon");
  expect(await runtimesOf(machine)).toEqual([RUNTIME, RUNTIME]);
  await machine.must(`${rpm} --erase systole`);
  expect(await addresses()).not.toContain(ADDRESS);
  expect(await traces()).toBe("/etc/ha.d\n/run/systole\n/var/lib/systole");
});

it("the archive runs where it is unpacked, and is upgraded there", async () => {
  await machine.install("nftables");
  await machine.receive(builtPackage("archive"));
  const commands = documented("docs/guides/install.md", "archive");
  await machine.must(commands);
  await serve();
  await machine.must(`${commands.split("\n")[0]}\nsystole restart-daemon`);
  expect(await runtimesOf(machine)).toEqual(["/opt/systole/runtime/node", "/opt/systole/runtime/node"]);
  expect(await machine.must("head -n 3 /opt/systole/runtime/LICENSE")).toContain("Node.js is licensed");
  // OpenSSL must not look for its configuration in a directory of the builder.
  expect((await machine.run("grep -rl .cache/systole-node /opt/systole")).stdout).toBe("");
});

it("the npm package names the Node.js that it needs, where Debian's is too old", async () => {
  await machine.install("nodejs");
  const file = await machine.receive(builtPackage("npm"));
  expect(await machine.run(`tar -xf ${file} && package/build/systole/bin/systole init`)).toEqual({
    code: 78,
    stdout: "",
    stderr: expect.stringMatching(
      /^systole: needs Node.js 26 or later, but \/usr\/bin\/node is v18\.[\d.]+\.\n$/,
    ),
  });
});
