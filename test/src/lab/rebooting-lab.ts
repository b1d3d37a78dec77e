// A cluster with nginx whose hosts can reboot, for updates and drills. `reboot` on a host only asks the test, which restarts that host.
import { randomUUID } from "node:crypto";
import { nginxConf } from "./cluster-files.js";
import type { ViewFile } from "./host-view.js";
import { sendSignal } from "./host.js";
import { MAKE_DOWNLOAD } from "./lasting-connections.js";
import { PlacementLab } from "./placement-lab.js";
import { LAUNCHER } from "./programs.js";
import { LabError, pause } from "./wait.js";

export const WEB = "10.10.180.20";
const ADDRESSES = { alpha: "10.10.180.11", bravo: "10.10.180.12", charlie: "10.10.180.13" } as const;
export type Name = keyof typeof ADDRESSES;
export const THREE: readonly Name[] = ["alpha", "bravo", "charlie"];
export const TWO: readonly Name[] = ["alpha", "bravo"];

/** Programs that the hosts find first. */
const PROGRAMS = "/var/www/programs";
const BOOT_ID = "/var/www/boot-id";
const ASKED = "/run/reboot-asked";

/** Covers, in the host's own mounts, every program that could reboot or upgrade the real machine. */
const DISARM = `set -e
for name in reboot shutdown systemctl apt apt-get dpkg unattended-upgrade needs-restarting; do
  path=$(command -v $name) || continue
  mount --bind ${PROGRAMS}/forbidden "$(readlink -f "$path")"
done
mount --bind ${PROGRAMS} /usr/local/sbin
mount --bind ${BOOT_ID} /proc/sys/kernel/random/boot_id
${MAKE_DOWNLOAD.join(" ")}`;

export function program(name: string, script: string): ViewFile {
  return { path: `${PROGRAMS}/${name}`, text: `#!/bin/sh\n${script}\n`, mode: 0o755 };
}

/** Three nodes with `policy: placement`; `web` runs on alpha. */
export function placementFiles(failback: "auto" | "manual", more = ""): readonly ViewFile[] {
  const text = `cluster: shop
policy: placement
timings: { keepalive: 300ms, deadtime: 4s, initdead: 15s }
nodes:
${THREE.map((name) => `  ${name}: { address: ${ADDRESSES[name]} }`).join("\n")}
media: [{ unicast: { interface: eth0 } }]
authentication: { method: sha1, key: { file: cluster.key } }
quorum: [majority]
groups:
  web: { resources: [${WEB}/24/eth0, nginx], prefer: [alpha, bravo], failback: ${failback} }
defaults: { monitor: { every: 2s } }
plugins:
  - { use: quorum-majority }
${more}`;
  return [
    { path: "/etc/ha.d/systole.yaml", text },
    { path: "/etc/ha.d/cluster.key", text: "a-key-of-this-test\n", mode: 0o600 },
  ];
}

/** Two nodes with heartbeat's files; the group runs on alpha. */
export const HEARTBEAT_FILES: readonly ViewFile[] = [
  {
    path: "/etc/ha.d/ha.cf",
    text: "keepalive 300ms\ndeadtime 4\ninitdead 15\nbcast eth0\nauto_failback on\nnode alpha bravo\n",
  },
  { path: "/etc/ha.d/authkeys", text: "auth 1\n1 sha1 a-key-of-this-test\n", mode: 0o600 },
  { path: "/etc/ha.d/haresources", text: `alpha ${WEB}/24/eth0 nginx\n` },
];

export class RebootingLab {
  /** The hosts that were rebooted, in order. */
  readonly reboots: Name[] = [];
  /** False: a host stays off after its shutdown. */
  boots = true;
  private readonly underWay: Promise<void>[] = [];
  private readonly timer: NodeJS.Timeout;

  private constructor(
    readonly lab: PlacementLab<Name>,
    private readonly names: readonly Name[],
  ) {
    this.timer = setInterval(() => {
      for (const name of names) if (lab.node(name).has(ASKED)) this.underWay.push(this.reboot(name));
    }, 50);
  }

  /** Starts no daemon unless every host is disarmed. */
  static async open(names: readonly Name[], configuration: readonly ViewFile[]): Promise<RebootingLab> {
    const files = [
      ...configuration,
      { path: "/etc/nginx/nginx.conf", text: nginxConf() },
      { path: BOOT_ID, text: `${randomUUID()}\n` },
      program("forbidden", 'echo "$0 must not run in the lab" >&2; exit 126'),
      program("reboot", `touch ${ASKED}`),
      program("systole", `exec ${process.execPath} ${LAUNCHER} "$@"`),
    ];
    const nodes = Object.fromEntries(names.map((name) => [name, ADDRESSES[name]])) as Record<Name, string>;
    const opened = new RebootingLab(await PlacementLab.open({ nodes, files, held: [WEB] }), names);
    try {
      for (const node of names.map((name) => opened.lab.node(name))) {
        node.write([{ path: "/var/www/html/index.html", text: `this is ${node.name}!\n` }]);
        await node.host.must(["sh", "-c", DISARM]);
        const found = await node.host.must(["sh", "-c", 'head -c 100 "$(command -v reboot)"']);
        if (!found.includes(ASKED)) throw new LabError(`${node.name} finds another reboot than the lab's`);
      }
      for (const name of names) await opened.lab.node(name).start();
      await opened.servedBy("alpha");
      return opened;
    } catch (error) {
      await opened.close();
      throw error;
    }
  }

  /** Resolves when all nodes are active and see the group on that node. */
  servedBy(name: Name): Promise<void> {
    return this.lab.settled(
      `${name} ${this.names.length}`,
      this.names,
      ({ groups, nodes }) => `${groups[0]?.owner} ${nodes.filter(({ state }) => state === "active").length}`,
    );
  }

  /** Runs a `systole` command. Returns its exit code and all its output, as one line. */
  async run(name: Name, ...args: readonly string[]): Promise<string> {
    const { code, stdout, stderr } = await this.lab.node(name).host.run(["systole", ...args], "", 400_000);
    process.stdout.write(`${name}# systole ${args.join(" ")}\n${stdout}${stderr}`);
    return `${code}: ${stdout}${stderr}`.replaceAll(/\s+/g, " ");
  }

  /** Kills the processes of one host whose command line has this text. */
  kill(name: Name, text: string): void {
    for (const { pid, commandLine } of this.lab.node(name).host.processes())
      if (commandLine.includes(text)) sendSignal(pid, "SIGKILL");
  }

  async close(): Promise<void> {
    clearInterval(this.timer);
    await Promise.all(this.underWay).finally(() => this.lab.close());
  }

  private async reboot(name: Name): Promise<void> {
    const node = this.lab.node(name);
    node.remove(ASKED);
    // Like systemd, which does not wait for the daemon before it ends services.
    this.kill(name, "nginx:");
    await node.stop();
    await this.reset(name);
  }

  /** Restarts a host without a shutdown. */
  async reset(name: Name, bootMs = 0): Promise<void> {
    const node = this.lab.node(name);
    await this.lab.cutPower(name);
    await node.host.must(["nft", "flush", "ruleset"]);
    for (const path of ["/run/systole", "/run/reboot-required", "/run/nginx.pid"]) node.remove(path);
    node.write([{ path: BOOT_ID, text: `${randomUUID()}\n` }]);
    await pause(bootMs);
    if (this.boots) await this.lab.restorePower(name);
    this.reboots.push(name);
  }
}
