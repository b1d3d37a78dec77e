// The Debian package on a machine with systemd: installed, set up, upgraded while it serves, removed and purged, and the two units that it ships.
// @module-tag soak
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { afterAll, beforeAll, expect, it } from "vitest";
import { describeInLab } from "../lab-kit/in-lab.js";
import { builtPackage, run } from "./linux-package.js";
import { mayBootSystemd, SystemdHost } from "../lab-kit/systemd-host.js";
import { waitFor } from "../lab-kit/wait.js";

/** Modules that the former version has and the new one lacks. The daemon may load them late. */
const FORMER_MODULES = ["former-module.js", "former-module.cjs"].map(
  (name) => `usr/lib/systole/node_modules/@systole/daemon/dist/bundle/${name}`,
);
const ADDRESS = "10.99.0.100";
const PATIENCE_MS = 60_000;
const UNITS = [
  "systole.service",
  "systole-web.service",
  "systole-web-files.service",
  "systole-witness.service",
];

/**
 * The machine's own /etc, /usr and /var, of which a copy in memory takes all changes. Only the shipped units run: without the default dependencies
 * systemd does not boot the rest of the machine.
 */
const PREPARE = `for directory in etc usr var; do
  own=/run/own/$directory
  mkdir -p $own/upper $own/work
  mount -t overlay overlay -o lowerdir=/$directory,upperdir=$own/upper,workdir=$own/work /$directory
done
# As on a booted machine: the secrets of a unit are a mount that its processes must see.
mount --make-rshared /
rm -rf /etc/systemd/system/*.wants /etc/ha.d /var/lib/systole
for unit in systole systole-web systole-witness; do
  mkdir $unit.service.d
  printf "[Unit]\\nDefaultDependencies=no\\n[Service]\\nStandardError=append:/run/$unit.log\\n" > $unit.service.d/lab.conf
done
# Containers often forbid packages to start and stop services.
rm -f /usr/sbin/policy-rc.d
# Otherwise each installation reads all man pages of the machine, which takes most of the time.
rm -f /var/lib/man-db/auto-update
echo alone > /etc/hostname
ip link set lo up
ip link add eth0 type veth peer name eth1
ip link set eth0 up
ip link set eth1 up
ip address add 10.99.0.1/24 dev eth0`;

/** Lets the server answer other hosts, by a drop-in. */
const FOR_OTHER_HOSTS = `set -e
umask 077
mkdir -p /etc/systole /etc/systemd/system/systole-web.service.d
echo 'basic_auth_users: { alice: "$2b$04$u87AKBzuoZkfNrF99Dws6.yAFNTpuL8Oggycsq5KRS2CJYUE7uVEW" }' > /etc/systole/web.yml
cat > /etc/systemd/system/systole-web.service.d/other-hosts.conf <<'END'
[Service]
LoadCredential=web.yml:/etc/systole/web.yml
Environment=LISTEN=:9664 "OPTIONS=--web-config %d/web.yml"
END
systemctl daemon-reload
systemctl restart systole-web`;

let directory: string;
let host: SystemdHost | undefined;

/** Runs a command on the host; returns its output, or throws with it. */
const must = (...command: readonly string[]): string => {
  const { status, stdout, stderr, error } = (host as SystemdHost).run(...command);
  if (status !== 0)
    throw new Error(`${command.join(" ")}: ${status} ${error?.message ?? ""}\n${stdout}${stderr}`);
  return stdout;
};
const apt = (...words: readonly string[]): string =>
  must("env", "DEBIAN_FRONTEND=noninteractive", "apt-get", "-y", "--no-install-recommends", ...words);
const show = (property: string): string =>
  must("systemctl", "show", "systole", `--property=${property}`, "--value").trim();
const holdsAddress = (): boolean => must("ip", "address", "show", "dev", "eth0").includes(`${ADDRESS}/`);

/** The same program as a former version, to upgrade from. Returns its file. */
function formerPackage(file: string): string {
  const tree = join(directory, "former");
  run("dpkg-deb", "--raw-extract", file, tree);
  const control = join(tree, "DEBIAN/control");
  writeFileSync(control, readFileSync(control, "utf8").replace(/^(Version: .*)$/m, "$1~former"));
  for (const module of FORMER_MODULES) writeFileSync(join(tree, module), "");
  run("dpkg-deb", "--root-owner-group", "-Znone", "--build", tree, `${tree}.deb`);
  return `${tree}.deb`;
}

beforeAll(async () => {
  if (!mayBootSystemd) return;
  const file = builtPackage("deb");
  // The host has a /tmp of its own, in which it sees only the checkout.
  directory = mkdtempSync(join(dirname(file), "former-"));
  const former = formerPackage(file);
  host = await SystemdHost.boot(`mkdir /run/packages
cp '${file}' /run/packages/new.deb
cp '${former}' /run/packages/former.deb
${PREPARE}`);
}, 600_000);

afterAll(async () => {
  await host?.close();
  if (directory !== undefined) rmSync(directory, { recursive: true, force: true });
});

describeInLab("the Debian package", () => {
  it.runIf(mayBootSystemd)("installs the program, its manual and units, and starts nothing", () => {
    apt("install", "/run/packages/former.deb");
    const version = must("systole", "--version").trim().replace("-", "~");
    const runtime = must("/usr/lib/systole/runtime/node", "-p", "process.versions.node").trim();
    expect(must("dpkg-query", "-Wf", "${Version} ${Static-Built-Using}", "systole")).toBe(
      `${version}+node${runtime}~former nodejs (= ${runtime})`,
    );
    expect(must("systemd-analyze", "verify", ...UNITS)).toBe("");
    expect(must("sh", "-c", "man 8 systole; man 1 systole; man systole.yaml; man 5systole ha.cf")).toContain(
      "restart-daemon",
    );
    expect(must("systemctl", "show", "systole", "--property=ActiveState,UnitFileState")).toBe(
      "ActiveState=inactive\nUnitFileState=disabled\n",
    );
    expect(must("getent", "group", "systole-readers")).toContain("systole-readers");
  });

  it.runIf(mayBootSystemd)("serves after `systole init` and `systemctl enable --now systole`", async () => {
    const nodes = ["--node", "alone=10.99.0.1", "--node", "other=10.99.0.2", "--ping", "10.99.0.1"];
    must("systole", "init", "--yes", ...nodes, "--interface", "eth0", "--address", `${ADDRESS}/24`);
    // A new daemon must adopt the groups within deadtime, and a busy machine needs seconds to start one.
    must("sh", "-c", "echo 'timings: { deadtime: 10s }' >> /etc/ha.d/systole.yaml");
    must("systemctl", "enable", "--now", "systole");
    const serves = await waitFor("the address", () => holdsAddress() || undefined, {
      timeoutMs: PATIENCE_MS,
      everyMs: 200,
      describe: () => must("systole", "status"),
    });
    expect(serves).toBe(true);
  });

  it.runIf(mayBootSystemd)("leaves the daemon alone when it is upgraded", () => {
    const pid = show("MainPID");
    const configuration = must("cat", "/etc/ha.d/systole.yaml", "/etc/ha.d/cluster.key");
    expect(must("sh", "-c", "dpkg --install /run/packages/new.deb 2>&1")).toContain("systole restart-daemon");
    for (const module of FORMER_MODULES) must("test", "-e", `/${module}`);
    expect(show("MainPID")).toBe(pid);
    expect(holdsAddress()).toBe(true);
    expect(must("cat", "/etc/ha.d/systole.yaml", "/etc/ha.d/cluster.key")).toBe(configuration);
    // The daemon loads modules for this only now.
    must("systole", "reload");
    expect(show("MainPID")).toBe(pid);
  });

  it.runIf(mayBootSystemd)("answers health checks in a process without privileges", async () => {
    must("sh", "-c", "echo 'security: { readers: systole-readers }' >> /etc/ha.d/systole.yaml");
    must("systole", "restart-daemon");
    must("systemctl", "start", "systole-web");
    const ask = `fetch("http://127.0.0.1:9664/health").then(({ status }) => console.log(status))`;
    await waitFor(
      "the health check to succeed",
      () => (host as SystemdHost).run("node", "-e", ask).stdout.trim() === "200" || undefined,
      { timeoutMs: PATIENCE_MS, everyMs: 200, describe: () => must("systemctl", "status", "systole-web") },
    );
    expect(must("ps", "-eo", "user,args")).not.toMatch(/^root .*systole web/m);
    must("sh", "-c", FOR_OTHER_HOSTS);
    const askAsOther = `fetch("http://10.99.0.1:9664/health").then(({ status }) => console.log(status))`;
    await waitFor(
      "the server to ask for a password",
      () => (host as SystemdHost).run("node", "-e", askAsOther).stdout.trim() === "401" || undefined,
      { timeoutMs: PATIENCE_MS, everyMs: 200, describe: () => must("systemctl", "status", "systole-web") },
    );
  });
});

describeInLab("the Debian package with a witness", () => {
  it.runIf(mayBootSystemd)("runs the witness without any right that it does not need", async () => {
    must("sh", "-c", "umask 077; mkdir -p /etc/systole; openssl rand -hex 32 > /etc/systole/witness.secret");
    must("systemctl", "start", "systole-witness");
    const ask = `fetch("http://127.0.0.1:8470/").then(({ status }) => console.log(status))`;
    await waitFor(
      "the witness to answer",
      () => /^4\d\d/.test((host as SystemdHost).run("node", "-e", ask).stdout) || undefined,
      { timeoutMs: PATIENCE_MS, everyMs: 200, describe: () => must("systemctl", "show", "systole-witness") },
    );
    expect(must("ps", "-eo", "user,args")).not.toMatch(/^root .*systole witness/m);
  });

  it.runIf(mayBootSystemd)(
    "keeps configuration and state when it is removed, and deletes them when purged",
    () => {
      must("touch", "/etc/ha.d/haresources");
      apt("remove", "systole");
      expect(holdsAddress()).toBe(false);
      must("test", "-s", "/etc/ha.d/systole.yaml", "-a", "-d", "/var/lib/systole/journal");
      must("sh", "-c", "! test -e /usr/lib/systole");
      must("sh", "-c", "echo systole systole/purge boolean true | debconf-set-selections");
      apt("purge", "systole");
      expect(must("ls", "/etc/ha.d").trim()).toBe("haresources");
      must("sh", "-c", "! test -e /var/lib/systole && ! test -e /etc/systole");
    },
  );
});
