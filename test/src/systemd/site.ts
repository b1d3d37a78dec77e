// Machines that boot Debian with systemd and without Node.js, from a disk that scripts/prepare-systemd.sh has made. Their network, 192.0.2.0/24,
// has no way out. It lies in one lab host, with their disks and processes, so all of that ends with the test.
import { execFileSync } from "node:child_process";
import { once } from "node:events";
import { existsSync, readFileSync } from "node:fs";
import { basename, join } from "node:path";
import { fileURLToPath } from "node:url";
import { Host, type CommandResult } from "../lab-kit/host.js";
import { LabError, waitFor } from "../lab-kit/wait.js";

export const CACHE = fileURLToPath(new URL("../../../node_modules/.cache/systole-systemd", import.meta.url));
const MACHINE = fileURLToPath(new URL("machine", import.meta.url));
/** The site has only the unified hierarchy of control groups, as today's distributions have. */
const SET_UP = `mount -t tmpfs -o mode=755 none /run
umount --recursive /sys/fs/cgroup
mount -t cgroup2 none /sys/fs/cgroup
ip link add br0 up address 02:00:00:00:00:64 type bridge
ip address add 192.0.2.100/24 dev br0`;
const COMMAND_MS = 240_000;
const BOOT = { timeoutMs: 240_000, everyMs: 250 } as const;

export class Site {
  private readonly names: string[] = [];

  private constructor(
    /** The switch, and the place of clients: 192.0.2.100. It has the programs of the machine that runs the tests. */
    readonly host: Host,
    /** Relative to the root of the hierarchy. */
    private readonly cgroup: string,
    private readonly image: string,
  ) {}

  /** By default the disks have Debian 12 with the package installed, and its file in /root. With a number they have only that Debian. */
  static async open(debian?: 12 | 13): Promise<Site> {
    if (!existsSync(join(CACHE, "made-by"))) throw new LabError("run scripts/prepare-systemd.sh first");
    const host = await Host.start({ name: "site", asUser: false, mounts: SET_UP });
    const [, own = ""] = /^0::(.*)$/m.exec(readFileSync("/proc/self/cgroup", "utf8")) ?? [];
    const layers = debian === undefined ? ["installed", "debian-12"] : [`debian-${debian}`];
    return new Site(
      host,
      join(own, `systole-site-${host.pid}`),
      layers.map((name) => join(CACHE, name)).join(":"),
    );
  }

  /** Boots a new machine. The first has 192.0.2.1 on eth0, the second 192.0.2.2, and so on. */
  async boot(name: string): Promise<Machine> {
    const number = this.names.push(name);
    const cgroup = join("/sys/fs/cgroup", this.cgroup, name);
    const machine = new Machine(name, number, this.host, cgroup, this.image);
    await machine.bootNewDisk();
    return machine;
  }

  /** Cuts the power of all machines. */
  async close(): Promise<void> {
    await this.host.close();
    const [, mount = ""] = / (\S+) cgroup2 /.exec(readFileSync("/proc/self/mounts", "utf8")) ?? [];
    const cgroup = join(mount, this.cgroup);
    if (existsSync(cgroup)) execFileSync("find", [cgroup, "-depth", "-type", "d", "-delete"]);
  }
}

export class Machine {
  readonly address: string;
  private poweredOff: Promise<unknown> = Promise.resolve();

  constructor(
    readonly name: string,
    private readonly number: number,
    private readonly host: Host,
    /** As the site sees it. It exists while the machine has power. */
    readonly cgroup: string,
    private readonly image: string,
  ) {
    this.address = `192.0.2.${number}`;
  }

  /** Gives a machine without power the disk of a new one, and boots it. */
  async bootNewDisk(): Promise<void> {
    const disk = `mkdir -p /run/disks/${this.name} && cd /run/disks/${this.name}
[ ! -e root ] || { umount root; rm -r root upper work; }
mkdir root upper work
mount -t overlay -o 'lowerdir=${this.image},upperdir=upper,workdir=work,redirect_dir=on' overlay root
echo ${this.name} > root/etc/hostname
echo 127.0.0.1 localhost > root/etc/hosts
echo 'APT::Install-Recommends "false";' > root/etc/apt/apt.conf.d/offered-only
printf '[Match]\\nName=eth0\\n[Network]\\nAddress=${this.address}/24\\nLinkLocalAddressing=no\\n' > root/etc/systemd/network/eth0.network`;
    await this.host.must(["sh", "-ec", disk]);
    await this.powerOn();
  }

  async powerOn(): Promise<void> {
    const power = [MACHINE, "power", this.name, this.cgroup, String(this.number)];
    const script = `exec "$@" > /run/disks/${this.name}/console 2>&1`;
    this.poweredOff = once(this.host.spawn(["sh", "-c", script, "sh", ...power], "ignore"), "exit");
    await this.booted();
  }

  /** Ends all its processes at once. Its disk keeps what they have written. */
  async cutPower(): Promise<void> {
    await this.host.must(["sh", "-c", `[ ! -e ${this.cgroup} ] || echo 1 > ${this.cgroup}/cgroup.kill`]);
    await this.poweredOff;
  }

  /** Runs a script of `bash -e -o pipefail` in /root, without a terminal. */
  run(script: string, input = ""): Promise<CommandResult> {
    return this.host.run([MACHINE, "enter", this.name, this.cgroup, script], input, COMMAND_MS);
  }

  /** Like `run`, but throws LabError when the script fails. Returns its output without the last newline. */
  async must(script: string, input = ""): Promise<string> {
    const { code, stdout, stderr } = await this.run(script, input);
    if (code !== 0) throw new LabError(`${this.name}: ${script}: exit ${code}\n${stdout}${stderr}`);
    return stdout.trimEnd();
  }

  async write(path: string, text: string): Promise<void> {
    await this.must(`install -D -m 644 /dev/null '${path}' && cat > '${path}'`, text);
  }

  /** Copies a file of the machine that runs the tests to /root. Returns its path there. */
  async receive(file: string): Promise<string> {
    await this.host.must(["cp", file, `/run/disks/${this.name}/root/root/`]);
    return `/root/${basename(file)}`;
  }

  /** Installs files of the machine that runs the tests, and packages that scripts/prepare-systemd.sh offers. Returns what apt has printed. */
  async install(...packages: readonly string[]): Promise<string> {
    const words = await Promise.all(packages.map((name) => (name.includes("/") ? this.receive(name) : name)));
    return this.must(`apt-get -qy --reinstall install ${words.join(" ")} 2>&1`);
  }

  /** Resolves when the machine has booted again. */
  async reboot(): Promise<void> {
    const bootId = await this.must("cat /proc/sys/kernel/random/boot_id");
    // The shutdown may end the command before it returns.
    await this.run("systemctl reboot");
    await this.booted(bootId);
  }

  /** Waits for the end of a boot, other than that with `formerBootId`. */
  async booted(formerBootId = "none"): Promise<void> {
    const question = `! grep -q ${formerBootId} /proc/sys/kernel/random/boot_id && systemctl is-system-running`;
    const isUp = async (): Promise<boolean> => /^(running|degraded)/.test((await this.run(question)).stdout);
    const describe = (): string =>
      readFileSync(`/proc/${this.host.pid}/root/run/disks/${this.name}/console`, "utf8").slice(-3000);
    await waitFor(`${this.name} to boot`, isUp, { ...BOOT, describe });
  }
}
