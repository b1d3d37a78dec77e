// Installs Systole from its package into a directory outside the checkout, and runs it on the lab's nodes.
import { execFile } from "node:child_process";
import { cpSync, mkdirSync, mkdtempSync, openSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { NODE_NAMES, type NodeName } from "../lab-kit/cluster-files.js";
import type { ViewFile } from "../lab-kit/host-view.js";
import { sendSignal } from "../lab-kit/host.js";
import { PATIENCE_MS } from "../lab-kit/in-lab.js";
import type { Lab } from "../lab-kit/lab.js";
import { labParent } from "../lab-kit/requirements.js";
import { waitFor } from "../lab-kit/wait.js";
import { builtPackage } from "./linux-package.js";

const ROOT = fileURLToPath(new URL("../../../", import.meta.url));
/** Where an installed package has the program. */
const TREE = "node_modules/systole/build/systole";
const TIMEOUT_MS = 480_000;

const execute = promisify(execFile);

/** The directory in which the packages are installed. */
export class PackedSite {
  private constructor(readonly directory: string) {}

  static empty(): PackedSite {
    return new PackedSite(mkdtempSync(join(labParent(), "systole-site-")));
  }

  /** Installs Systole, and npm packages in the versions of the checkout. Rejects with npm's message. */
  static async open(fromRegistry: readonly string[] = []): Promise<PackedSite> {
    const site = PackedSite.empty();
    try {
      await site.#install(fromRegistry);
      return site;
    } catch (error) {
      site.close();
      throw error;
    }
  }

  /** The installed program. */
  get systole(): string {
    return this.path(TREE, "bin/systole");
  }

  /** A file of one of our packages in the installed program. */
  ownFile(path: string): string {
    return this.path(TREE, "node_modules/@systole", path);
  }

  path(...names: readonly string[]): string {
    return join(this.directory, ...names);
  }

  read(path: string): string {
    return readFileSync(this.path(path), "utf8");
  }

  write(path: string, text: string): void {
    mkdirSync(dirname(this.path(path)), { recursive: true });
    writeFileSync(this.path(path), text);
  }

  /** Copies a directory of the checkout without its build output. */
  copy(from: string, to: string): void {
    cpSync(join(ROOT, from), this.path(to), {
      recursive: true,
      filter: (path) => !/\/(dist|node_modules)$/.test(path),
    });
  }

  /** Runs a program in a directory of the site. Resolves with its standard output; rejects with all of its output. */
  async run(cwd: string, command: string, ...args: readonly string[]): Promise<string> {
    try {
      const { stdout } = await execute(command, args, { cwd: this.path(cwd), timeout: TIMEOUT_MS });
      return stdout;
    } catch (error) {
      const { stdout, stderr } = error as { readonly stdout?: string; readonly stderr?: string };
      throw new Error(`${command} ${args.join(" ")}:\n${stdout ?? ""}${stderr ?? ""}`, { cause: error });
    }
  }

  close(): void {
    rmSync(this.directory, { recursive: true, force: true });
  }

  async #install(fromRegistry: readonly string[]): Promise<void> {
    const tarball = builtPackage("npm");
    const resolved = `file:${tarball}`;
    const site = { name: "site", private: true, type: "module", dependencies: { systole: resolved } };
    this.write("package.json", JSON.stringify(site));
    // Without a lock file npm unpacks everything twice more, only to read the manifest.
    const manifest = await this.run(".", "tar", "-xOf", tarball, "--occurrence", "package/package.json");
    const packages = { "": site, "node_modules/systole": { ...JSON.parse(manifest), resolved } };
    this.write("package-lock.json", JSON.stringify({ lockfileVersion: 3, packages }));
    const others = fromRegistry.map((name) => `${name}@${installedVersion(name)}`);
    const quiet = ["--prefer-offline", "--ignore-scripts", "--no-audit", "--no-fund"];
    await this.run(".", "npm", "install", ...quiet, ...others);
  }
}

export function installedVersion(name: string): string {
  const manifest = readFileSync(join(ROOT, "node_modules", name, "package.json"), "utf8");
  return (JSON.parse(manifest) as { readonly version: string }).version;
}

export const POWER_LOG = "/var/log/power.log";
export const DAEMON_LOG = "/var/log/daemon.log";
const ADDRESSES = { master: "10.10.180.221", cluster1: "10.10.180.222" } as const;

/** The part of `systole status --json` that these tests read. */
interface Status {
  readonly groups: readonly { readonly owner?: string; readonly state: string }[];
  readonly nodes: readonly {
    readonly name: string;
    readonly links: readonly { readonly name: string; readonly state: string }[];
  }[];
  readonly counters: {
    readonly framesReceived: number;
    readonly framesRefused: Readonly<Record<string, number>>;
  };
}

/** The example's systole.yaml with this node's addresses, and the files that it names. */
export function filesOfExample(site: PackedSite, node: NodeName): readonly ViewFile[] {
  const [own, peer] =
    node === "master" ? [ADDRESSES.master, ADDRESSES.cluster1] : [ADDRESSES.cluster1, ADDRESSES.master];
  const text = site
    .read("custom-plugin/systole.yaml")
    .replace("use: ./custom-plugin", `use: ${site.path("custom-plugin")}`)
    .replace(/address: \S+, peer: \S+,/, `address: ${own}, peer: ${peer},`)
    .replace("/usr/local/sbin/power-switch", "/etc/ha.d/power-switch")
    .replace("transports:", `  - use: ${site.path("unruly")}\ntransports:`)
    .replace("notifiers: [file]", "notifiers: [file, unruly]");
  const powerSwitch = `#!/bin/sh
while IFS== read -r key value; do case $key in action) action=$value ;; node) node=$value ;; esac; done
echo "$action $node" >> ${POWER_LOG}
`;
  return [
    { path: "/etc/ha.d/systole.yaml", text },
    { path: "/etc/ha.d/hmac.key", text: "a long random key\n", mode: 0o600 },
    { path: "/etc/ha.d/power-switch", text: powerSwitch, mode: 0o755 },
  ];
}

/** A membership and a resource policy, as `systole plugin new` generates them. */
export function filesOfProtocols(site: PackedSite): readonly ViewFile[] {
  const uses = ["membership", "resource-policy"].map((kind) => `  - use: ${site.path(`new-${kind}`)}\n`);
  return [
    {
      path: "/etc/ha.d/systole.yaml",
      text: `plugins:\n${uses.join("")}membership: sample\npolicy: sample\n`,
    },
  ];
}

/** The lab's nodes, with the installed program as their daemon. */
export class InstalledNodes {
  constructor(
    private readonly lab: Lab,
    private readonly site: PackedSite,
  ) {}

  startAll(): void {
    for (const node of NODE_NAMES) this.start(node);
  }

  start(node: NodeName): void {
    const log = openSync(join(this.lab.directory, node, `.${DAEMON_LOG}`), "a");
    const command = [process.execPath, this.site.systole, "run", "--node", node];
    this.lab.node(node).host.spawn(command, ["ignore", log, log]);
  }

  daemons(node: NodeName): readonly { readonly pid: number }[] {
    const processes = this.lab.node(node).host.processes();
    return processes.filter(({ commandLine }) => commandLine.includes(`${this.site.systole} run`));
  }

  signal(node: NodeName, signal: "SIGKILL" | "SIGTERM"): void {
    for (const { pid } of this.daemons(node)) sendSignal(pid, signal);
  }

  async status(node: NodeName): Promise<Status | undefined> {
    const asked = [process.execPath, this.site.systole, "status", "--json"];
    const answer = await this.lab.node(node).host.run(asked);
    return answer.code === 0 ? (JSON.parse(answer.stdout) as Status) : undefined;
  }

  /** Waits until `node` says that it serves; returns the nodes that have the address then. */
  async holdersWhenServedBy(node: NodeName): Promise<readonly string[]> {
    await waitFor(
      `${node} to serve`,
      async () => {
        const groups = (await this.status(node))?.groups ?? [];
        return groups.some(({ owner, state }) => owner === node && state === "started");
      },
      { timeoutMs: PATIENCE_MS, describe: () => this.lab.node(node).logTail() },
    );
    return this.lab.holders.now();
  }
}
