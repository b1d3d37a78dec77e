// A lab with a replicated database under a cluster manager: machines with a power switch, and a client that notes every acknowledged row.
import { existsSync, mkdirSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { fileURLToPath } from "node:url";
import { holdsAddress } from "../lab/address-holders.js";
import { HostView } from "../lab/host-view.js";
import type { Host } from "../lab/host.js";
import { createLabHosts, type LabHosts } from "../lab/lab-hosts.js";
import { LabNode } from "../lab/lab-node.js";
import { LabNetwork } from "../lab/network.js";
import { OWN_DIRECTORIES, OWN_FILES } from "../lab/programs.js";
import { monotonicMs, pause } from "../lab/wait.js";
import { ADDRESS, type Database, type Machine, sh } from "./database.js";
import { type Manager, NODES } from "./systole-and-pacemaker.js";

const WRITER = fileURLToPath(new URL("../../dist/databases/writer.js", import.meta.url));
const OWN = ["corosync", "mysql", "postgresql", "redis"].flatMap((name) => [
  `/etc/${name}`,
  `/var/lib/${name}`,
]);
/** What a machine has after its boot. */
const BOOT =
  "rm -rf /run/* /dev/shm/*; mkdir /run/lock /run/resource-agents; install -d -o postgres /run/postgresql";

/** A fence agent that asks the lab to cut the power. Both managers run it as `fence_dummy`. */
const fenceAgent = (outlets: string): string => `#!/bin/sh
action=\${2:-}
[ $# -gt 0 ] || while IFS== read -r name value; do case $name in action) action=$value ;; plug | port) plug=$value ;; esac; done
case $action in
metadata) echo '<?xml version="1.0"?><resource-agent name="fence_dummy" shortdesc="lab"><parameters>
<parameter name="action"><content type="string"/></parameter><parameter name="plug"><content type="string"/></parameter></parameters>
<actions><action name="on"/><action name="off"/><action name="status"/><action name="monitor"/><action name="metadata"/></actions></resource-agent>' ;;
status) [ ! -e ${outlets}/$plug.off ] || exit 2 ;;
off) touch ${outlets}/$plug.asked; for _ in $(seq 500); do [ ! -e ${outlets}/$plug.off ] || exit 0; sleep 0.02; done; exit 1 ;;
esac
`;

export interface Acknowledged {
  readonly n: number;
  readonly atMs: number;
}

export class DatabaseLab {
  readonly acknowledged: Acknowledged[] = [];
  /** Pairs of machines that were seen to accept writes at the same time. */
  readonly twoPrimaries: string[] = [];
  /** Machines that were fenced while they had power. */
  readonly fenced: string[] = [];
  /** Why the client's last write that failed did. */
  lastRefusal = "";
  private isOpen = true;
  private watchers: Promise<unknown> = Promise.resolve();

  private constructor(
    readonly database: Database,
    readonly manager: Manager,
    readonly machines: readonly Machine[],
    private readonly lab: LabHosts,
    private readonly client: Host,
    private readonly network: LabNetwork,
  ) {}

  /** The database is created, and nothing runs yet. */
  static async open(database: Database, manager: Manager, count: number): Promise<DatabaseLab> {
    const lab = createLabHosts();
    try {
      const names = Object.keys(NODES).slice(0, count);
      mkdirSync(join(lab.directory, "outlets"));
      writeFileSync(join(lab.directory, "fence"), fenceAgent(join(lab.directory, "outlets")), {
        mode: 0o755,
      });
      const [middle, client] = [await lab.start("switch"), await lab.start("client")];
      const machines = await Promise.all(names.map((name) => machineOf(name, manager, lab)));
      const cables = machines.map(({ host, name }) => ({ host, address: `${NODES[name]}/24` }));
      const network = await LabNetwork.build(middle, [
        ...cables,
        { host: client, address: "10.10.180.9/24" },
      ]);
      await database.create(machines);
      for (const machine of machines) await manager.configure(machine, database, names);
      return new DatabaseLab(database, manager, machines, lab, client, network);
    } catch (error) {
      await remove(lab);
      throw error;
    }
  }

  async start(): Promise<void> {
    const writer = this.client.spawn(
      [process.execPath, WRITER, this.database.protocol, "write"],
      ["ignore", "pipe", "pipe"],
    );
    if (writer.stdout !== null)
      createInterface(writer.stdout).on("line", (line) => {
        const [n = 0, atMs = 0] = line.split(" ").map(Number);
        this.acknowledged.push({ n, atMs });
      });
    writer.stderr?.on("data", (text) => (this.lastRefusal = String(text)));
    await Promise.all(this.machines.map((machine) => machine.start()));
    this.watchers = Promise.all([this.servePower(), this.watchPrimaries()]);
  }

  /** The machine with the cluster address. */
  serving(): Machine | undefined {
    return this.machines.find(({ host }) => holdsAddress(host.pid, ADDRESS));
  }

  powered(): readonly Machine[] {
    return this.machines.filter(({ name }) => !existsSync(this.outlet(name, "off")));
  }

  isWriting(): boolean {
    return (this.acknowledged.at(-10)?.atMs ?? 0) > monotonicMs() - 1000;
  }

  /** The acknowledged rows that the database does not have. */
  async lost(): Promise<readonly Acknowledged[]> {
    const wanted = [...this.acknowledged];
    const read = await this.client.must([process.execPath, WRITER, this.database.protocol, "read"]);
    const stored = new Set(read.split("\n").map(Number));
    return wanted.filter(({ n }) => !stored.has(n));
  }

  async cutPower(machine: Machine): Promise<void> {
    await this.network.pullCable(machine.host);
    // Twice, because a process can start another one before it is killed.
    for (let round = 0; round < 2; round += 1) await machine.losePower(ADDRESS);
    writeFileSync(this.outlet(machine.name, "off"), "");
  }

  /** The machine is up, and its cluster manager is not started yet. */
  async boot(machine: Machine): Promise<void> {
    for (const state of ["asked", "off"] as const) rmSync(this.outlet(machine.name, state), { force: true });
    await sh(machine, BOOT);
    await this.network.plugCable(machine.host);
  }

  async close(): Promise<void> {
    this.isOpen = false;
    await this.watchers;
    await remove(this.lab);
  }

  private outlet(name: string, state: "asked" | "off"): string {
    return join(this.lab.directory, "outlets", `${name}.${state}`);
  }

  private async servePower(): Promise<void> {
    for (; this.isOpen; await pause(20))
      for (const machine of this.powered()) {
        if (!existsSync(this.outlet(machine.name, "asked"))) continue;
        this.fenced.push(machine.name);
        await this.cutPower(machine);
      }
  }

  /** The first of two is asked again, because the role can move between two questions. */
  private async watchPrimaries(): Promise<void> {
    const { database } = this;
    for (; this.isOpen && database.promotesAll !== true; await pause(500)) {
      const primaries: Machine[] = [];
      for (const machine of this.powered()) if (await database.isPrimary(machine)) primaries.push(machine);
      const [first, second] = primaries;
      if (first && second && (await database.isPrimary(first)))
        this.twoPrimaries.push(`${first.name} and ${second.name}`);
    }
  }
}

async function machineOf(name: string, manager: Manager, { directory, start }: LabHosts): Promise<Machine> {
  const own = [...OWN_DIRECTORIES, ...OWN, "/var/lib/pacemaker"];
  const view = new HostView({
    labDir: directory,
    hostName: name,
    own,
    ownFiles: [...OWN_FILES, "/etc/resolv.conf"],
  });
  const hosts = Object.entries(NODES).map(([node, address]) => `${address} ${node}\n`);
  view.write([
    { path: "/etc/hosts", text: `127.0.0.1 localhost\n${hosts.join("")}` },
    // An unknown name must fail at once: Redis stands still while it looks up its agent's `no-such-master`.
    { path: "/etc/resolv.conf", text: "nameserver 127.0.0.1\n" },
    { path: "/etc/hostname", text: `${name}\n` },
  ]);
  const mounts = `${view.mounts()}\nmount -t tmpfs none /dev/shm\nmount --bind ${directory}/fence /usr/sbin/fence_dummy\n${BOOT}`;
  return new LabNode(name, await start(name, mounts), view, manager.program);
}

async function remove({ hosts, directory }: LabHosts): Promise<void> {
  await Promise.all(hosts.map((host) => host.close()));
  rmSync(directory, { recursive: true, force: true });
}
