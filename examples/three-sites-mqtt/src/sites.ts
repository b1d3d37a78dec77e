// Creates the three sites of the demo as network namespaces, with their files, certificates, broker and DNS server. The sites east and west are each
// connected to the third site, `cloud`, which forwards nothing between them.
import { type ChildProcess, execFileSync } from "node:child_process";
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import {
  closeSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  openSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import {
  DIRECTORY_PREFIX,
  Host,
  HostView,
  LabBroker,
  labParent,
  LAUNCHER,
  nginxConf,
  OWN_DIRECTORIES,
  OWN_FILES,
  PROGRAMS,
  removeAbandoned,
  requireAbility,
  type ViewFile,
  waitFor,
} from "@systole/test/lab";

export type SiteName = "east" | "west";
export const SITE_NAMES: readonly SiteName[] = ["east", "west"];

/** The address of each site, and the address of the cloud on the link to it. All addresses are from the ranges reserved for documentation. */
const SITES: Readonly<Record<SiteName, { readonly address: string; readonly gateway: string }>> = {
  east: { address: "198.51.100.10", gateway: "198.51.100.1" },
  west: { address: "203.0.113.10", gateway: "203.0.113.1" },
};

/** Address of the broker and the DNS server. */
export const CLOUD = "192.0.2.10";
export const SHOP = "www.shop.example";

const RECORD_SERVER = fileURLToPath(new URL("../dist/record-server.js", import.meta.url));
const LOG = "/var/log/daemon.log";

export class ThreeSites {
  private readonly daemons = new Map<SiteName, ChildProcess>();

  private constructor(
    readonly directory: string,
    readonly cloud: Host,
    readonly hosts: Readonly<Record<SiteName, Host>>,
    private readonly views: Readonly<Record<SiteName, HostView>>,
    readonly broker: LabBroker,
  ) {}

  /** Creates the sites and starts the broker and the DNS server, but no daemon. Throws LabError if a program or permission is missing. */
  static async open(): Promise<ThreeSites> {
    const asUser = requireAbility(PROGRAMS.systole) === "user-namespace";
    removeAbandoned();
    const directory = mkdtempSync(join(labParent(), `${DIRECTORY_PREFIX}${String(process.pid)}-`));
    const hosts: Host[] = [];
    try {
      return await ThreeSites.build(directory, asUser, hosts);
    } catch (error) {
      await Promise.all(hosts.map((host) => host.close()));
      rmSync(directory, { recursive: true, force: true });
      throw error;
    }
  }

  private static async build(directory: string, asUser: boolean, hosts: Host[]): Promise<ThreeSites> {
    const start = async (name: string, mounts = ""): Promise<Host> => {
      const host = await Host.start({ name, asUser, joinUserOf: hosts[0]?.pid, mounts });
      hosts.push(host);
      return host;
    };
    const keys = join(directory, "keys");
    mkdirSync(keys);
    makeCertificates(keys, CLOUD, SITE_NAMES);
    const recordKey = randomBytes(16).toString("hex");
    const cloud = await start("cloud");
    const views = { east: viewOf("east", directory), west: viewOf("west", directory) };
    for (const name of SITE_NAMES) views[name].write(filesOf(name, keys, recordKey));
    const sites = {
      east: await start("east", views.east.mounts()),
      west: await start("west", views.west.mounts()),
    };
    await exchangeKeys(sites, views);
    await connect(cloud, sites);
    const broker = new LabBroker(cloud, directory, brokerLines(keys));
    await broker.start();
    await startRecordServer(cloud, keys, recordKey);
    return new ThreeSites(directory, cloud, sites, views, broker);
  }

  async startDaemon(name: SiteName): Promise<void> {
    const log = openSync(this.views[name].outside(LOG), "a");
    const daemon = this.hosts[name].spawn(
      [process.execPath, LAUNCHER, "run", "--node", name],
      ["ignore", log, log],
    );
    closeSync(log);
    await once(daemon, "spawn");
    this.daemons.set(name, daemon);
  }

  /** Stops the daemon as `systemctl stop` does. */
  async stopDaemon(name: SiteName): Promise<void> {
    const daemon = this.daemons.get(name);
    const main = this.hosts[name]
      .processes()
      .find(({ commandLine }) => commandLine.includes(`${LAUNCHER} run`));
    if (daemon === undefined || main === undefined) return;
    const ended = once(daemon, "exit");
    process.kill(main.pid, "SIGTERM");
    await ended;
    this.daemons.delete(name);
  }

  /** Cuts the link between a site and the cloud. The interfaces stay up, so that no host is told about it. */
  async isolate(name: SiteName): Promise<void> {
    await this.cloud.must(["ip", "address", "del", `${SITES[name].gateway}/24`, "dev", linkTo(name)]);
  }

  async reconnect(name: SiteName): Promise<void> {
    await this.cloud.must(["ip", "address", "add", `${SITES[name].gateway}/24`, "dev", linkTo(name)]);
  }

  /** The sites that run the whole group; nginx alone may be a warm standby. Read from outside, so that isolated sites are included. */
  serving(): readonly SiteName[] {
    return SITE_NAMES.filter((name) => {
      const sockets = readFileSync(`/proc/${String(this.hosts[name].pid)}/net/tcp`, "latin1");
      return (
        /:0050 [0-9A-F]{8}:0000 0A/.test(sockets) &&
        existsSync(this.views[name].outside(`/run/record.${SHOP}`))
      );
    });
  }

  log(name: SiteName): string {
    const path = this.views[name].outside(LOG);
    return existsSync(path) ? readFileSync(path, "utf8") : "";
  }

  /** Ends all processes and removes all files. Returns the processes that could not be ended. */
  async close(): Promise<readonly string[]> {
    const hosts = [this.hosts.east, this.hosts.west, this.cloud];
    const survivors = (await Promise.all(hosts.map((host) => host.close()))).flat();
    rmSync(this.directory, { recursive: true, force: true });
    return survivors.map(({ pid, commandLine }) => `process ${String(pid)} ${commandLine}`);
  }
}

function viewOf(name: SiteName, directory: string): HostView {
  return new HostView({ labDir: directory, hostName: name, own: OWN_DIRECTORIES, ownFiles: OWN_FILES });
}

/** The cloud's interface on the link to a site. */
function linkTo(name: SiteName): string {
  return `to-${name}`;
}

/** Creates a key on each site and copies its public part to the other site, as an operator does. */
async function exchangeKeys(
  sites: Readonly<Record<SiteName, Host>>,
  views: Readonly<Record<SiteName, HostView>>,
): Promise<void> {
  for (const name of SITE_NAMES) {
    await sites[name].must([process.execPath, LAUNCHER, "keys", "new", "--node", name]);
    const path = `/etc/ha.d/keys/${name}.pub`;
    const text = readFileSync(views[name].outside(path), "utf8");
    for (const other of SITE_NAMES) if (other !== name) views[other].write([{ path, text }]);
  }
}

async function connect(cloud: Host, sites: Readonly<Record<SiteName, Host>>): Promise<void> {
  const commands = [`address add ${CLOUD}/32 dev lo`];
  for (const name of SITE_NAMES) {
    commands.push(`link add name ${linkTo(name)} type veth peer name eth0 netns ${String(sites[name].pid)}`);
    commands.push(`address add ${SITES[name].gateway}/24 dev ${linkTo(name)}`, `link set ${linkTo(name)} up`);
  }
  await cloud.mustOutsidePids(["ip", "-batch", "-"], `${commands.join("\n")}\n`);
  for (const name of SITE_NAMES) {
    const { address, gateway } = SITES[name];
    const lines = [
      `address add ${address}/24 dev eth0`,
      "link set eth0 up",
      `route add default via ${gateway}`,
    ];
    await sites[name].must(["ip", "-batch", "-"], `${lines.join("\n")}\n`);
  }
}

/** The lines of the example's `mosquitto.conf`, with the paths of this run. */
function brokerLines(keys: string): readonly string[] {
  writeFileSync(join(keys, "acl"), exampleFile("acl"));
  return exampleFile("mosquitto.conf")
    .split("\n")
    .map((line) =>
      line.replace(
        /^(cafile|certfile|keyfile|acl_file) (.+)$/,
        (_, word: string, name: string) => `${word} ${join(keys, name)}`,
      ),
    );
}

async function startRecordServer(cloud: Host, keys: string, recordKey: string): Promise<void> {
  const file = join(keys, "record.key");
  writeFileSync(file, recordKey, { mode: 0o600 });
  const server = cloud.spawn([process.execPath, RECORD_SERVER, file], ["ignore", "pipe", "inherit"]);
  let output = "";
  server.stdout?.on("data", (chunk: Buffer) => (output += chunk.toString("utf8")));
  await waitFor("the record server", () => output.includes("ready"), { timeoutMs: 10_000 });
}

/** The files of this example for one site, with their paths on a real machine. `keys`: the directory with the certificates. */
function filesOf(site: SiteName, keys: string, recordKey: string): ViewFile[] {
  const key = (name: string): string => readFileSync(join(keys, name), "utf8");
  const secret = { mode: 0o600 };
  return [
    { path: "/etc/hosts", text: "127.0.0.1 localhost\n" },
    { path: "/etc/hostname", text: `${site}\n` },
    ...["ha.cf", "systole.yaml", "haresources"].map((name) => ({
      path: `/etc/ha.d/${name}`,
      text: exampleFile(name),
    })),
    { path: "/etc/ha.d/resource.d/record", text: exampleFile("record"), mode: 0o755 },
    { path: "/etc/ha.d/site-address", text: `${SITES[site].address}\n` },
    { path: "/etc/ha.d/record.key", text: `${recordKey}\n`, ...secret },
    { path: "/etc/ha.d/mqtt/ca.pem", text: key("ca.pem") },
    { path: "/etc/ha.d/mqtt/node.pem", text: key(`${site}.pem`) },
    { path: "/etc/ha.d/mqtt/node.key", text: key(`${site}.key`), ...secret },
    { path: "/etc/nginx/nginx.conf", text: nginxConf() },
    { path: "/var/www/html/index.html", text: `${site}\n` },
    { path: "/var/log/nginx/error.log", text: "" },
  ];
}

function exampleFile(name: string): string {
  return readFileSync(new URL(`../${name}`, import.meta.url), "utf8");
}

const NEW_KEY = "-newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes";

/** Creates `ca.pem` in `directory`, and `NAME.pem` and `NAME.key` for the broker and each node, whose name is the common name of its certificate. */
function makeCertificates(directory: string, broker: string, nodes: readonly string[]): void {
  const openssl = (words: string): void => {
    execFileSync("openssl", words.split(" "), { cwd: directory, stdio: "pipe" });
  };
  openssl(`req -x509 ${NEW_KEY} -days 3 -subj /CN=shop-authority -keyout ca.key -out ca.pem`);
  writeFileSync(join(directory, "broker.cnf"), `subjectAltName=IP:${broker}\n`);
  writeFileSync(join(directory, "node.cnf"), "extendedKeyUsage=clientAuth\n");
  for (const name of ["broker", ...nodes]) {
    const extensions = name === "broker" ? "broker.cnf" : "node.cnf";
    openssl(`req ${NEW_KEY} -subj /CN=${name} -keyout ${name}.key -out ${name}.csr`);
    openssl(
      `x509 -req -in ${name}.csr -CA ca.pem -CAkey ca.key -CAcreateserial -days 3 -extfile ${extensions} -out ${name}.pem`,
    );
  }
}
