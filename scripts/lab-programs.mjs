// Finds the programs that the labs of network namespaces need, and installs missing ones on Debian without starting their services.
import { existsSync, readFileSync } from "node:fs";

/** Debian packages by program. */
const PACKAGES = {
  nginx: "nginx",
  "/usr/lib/nginx/modules/ngx_stream_module.so": "libnginx-mod-stream",
  haproxy: "haproxy",
  ip: "iproute2",
  arping: "iputils-arping",
  ping: "iputils-ping",
  iptables: "iptables",
  nft: "nftables",
  tcpdump: "tcpdump",
  unshare: "util-linux",
};
/** Additional programs for tests with the real heartbeat and PostgreSQL, and with agents from other projects. */
const INTEROP_PACKAGES = {
  "/usr/libexec/heartbeat/heartbeat": "heartbeat",
  "/sbin/ifconfig": "net-tools",
  "/usr/lib/ocf/resource.d/heartbeat/Dummy": "resource-agents",
  "/usr/lib/ocf/resource.d/pacemaker/Stateful": "pacemaker-resource-agents",
  "/usr/sbin/apache2": "apache2-bin",
  "/usr/sbin/stonith": "cluster-glue",
  "/usr/sbin/fence_dummy": "fence-agents",
  "/usr/sbin/crm_simulate": "pacemaker-cli-utils",
  pg_createcluster: "postgresql-15",
  curl: "curl",
  modprobe: "kmod",
  faketime: "faketime",
  man: "man-db",
};
/** An MQTT broker, and openssl for its certificates. */
const BROKER_PACKAGES = { mosquitto: "mosquitto", openssl: "openssl" };
/** Storage for the leases of a witness. */
const WITNESS_PACKAGES = { etcd: "etcd-server" };
/** Compared with Systole in docs/explanation/safety.md, besides heartbeat; replaced by it in migrations; and users of its metrics, its page and its report. */
const COMPARISON_PACKAGES = {
  bird: "bird2",
  keepalived: "keepalived",
  corosync: "corosync",
  pacemakerd: "pacemaker",
  prometheus: "prometheus",
  chromium: "chromium",
  sos: "sosreport",
};
/** Programs that build and examine packages, and the shells for which those have completions. */
const PACKAGING_PACKAGES = {
  lintian: "lintian",
  rpm: "rpm",
  gpg: "gpg",
  "gpg-agent": "gpg-agent",
  gpgv: "gpgv",
  zsh: "zsh",
  fish: "fish",
};
/** Receivers of alerts. A mail server that the machine has already is not replaced. */
const RECEIVER_PACKAGES = {
  "prometheus-alertmanager": "prometheus-alertmanager",
  sendmail: "exim4-daemon-light",
};
/** Replicated databases with their agents, and the cluster managers that they are compared under. */
const DATABASE_PACKAGES = {
  corosync: "corosync",
  pacemakerd: "pacemaker",
  "/usr/lib/ocf/resource.d/heartbeat/pgsqlms": "resource-agents-paf",
  patroni: "patroni",
  pgbouncer: "pgbouncer",
  pgbackrest: "pgbackrest",
  "/usr/lib/python3/dist-packages/etcd": "python3-etcd",
  "redis-server": "redis-server",
  mariadbd: "mariadb-server",
  bc: "bc",
  xmllint: "libxml2-utils",
};
const SYSTEM_DIRECTORIES = ["/usr/local/sbin", "/usr/sbin", "/sbin", "/usr/local/bin", "/usr/bin", "/bin"];
/** Services that Debian starts when their package is installed. `packageName` is set if it differs from the name of the program. */
const SERVICES = [
  { name: "bird", packageName: "bird2", pidFile: "/run/bird/bird.pid" },
  { name: "nginx", pidFile: "/run/nginx.pid" },
  { name: "haproxy", pidFile: "/run/haproxy.pid" },
  { name: "mosquitto", pidFile: "/run/mosquitto/mosquitto.pid" },
  { name: "prometheus", pidFile: "/run/prometheus/prometheus.pid" },
  { name: "corosync", pidFile: "/run/corosync.pid" },
  { name: "pacemaker", pidFile: "/run/pacemakerd.pid" },
  { name: "postgresql", packageName: "postgresql-15", pidFile: "/run/postgresql/15-main.pid" },
  { name: "redis-server", pidFile: "/run/redis/redis-server.pid" },
  { name: "mariadb", packageName: "mariadb-server", pidFile: "/run/mysqld/mysqld.pid" },
  { name: "etcd", packageName: "etcd-server", pidFile: "/run/etcd.pid" },
  { name: "prometheus-alertmanager", pidFile: "/run/prometheus/prometheus-alertmanager.pid" },
  { name: "exim4", packageName: "exim4-daemon-light", pidFile: "/run/exim4/exim.pid" },
];

function missingPrograms(packages) {
  const path = process.env.PATH === undefined ? [] : process.env.PATH.split(":");
  const directories = [...path, ...SYSTEM_DIRECTORIES].filter((directory) => directory !== "");
  return Object.keys(packages).filter(
    (program) => !["", ...directories].some((directory) => existsSync(`${directory}/${program}`)),
  );
}

/** Installs missing programs if it runs as root on Debian. Returns a sentence about programs that are still missing, or undefined. */
export async function prepareLab({
  run,
  say,
  interop = false,
  broker = interop,
  comparison = false,
  databases = false,
}) {
  const needed = {
    ...PACKAGES,
    ...(interop ? { ...INTEROP_PACKAGES, ...WITNESS_PACKAGES } : {}),
    ...(broker ? BROKER_PACKAGES : {}),
    ...(comparison ? { ...COMPARISON_PACKAGES, ...RECEIVER_PACKAGES, ...PACKAGING_PACKAGES } : {}),
    ...(databases ? DATABASE_PACKAGES : {}),
  };
  const missing = missingPrograms(needed);
  if (missing.length === 0) return undefined;
  const packages = missing.map((program) => needed[program]);
  const isDebian = existsSync("/usr/bin/apt-get");
  if (!isDebian)
    return `the lab needs ${missing.join(", ")}. Install them with the package manager of this system; the Debian packages are ${packages.join(" ")}.`;
  const command = `apt-get install --no-install-recommends ${packages.join(" ")}`;
  if (process.getuid() !== 0) return `the lab needs ${missing.join(", ")}. Run as root: ${command}`;
  say(`installing Debian packages: ${packages.join(" ")} …`);
  const errors = await install(packages, run, say);
  const left = missingPrograms(needed);
  if (left.length === 0) return undefined;
  return `the lab needs ${left.join(", ")}, and installing them failed. Run yourself: ${command}${errors}`;
}

/** Returns error messages instead of throwing, because the caller checks whether the programs exist afterwards. */
async function install(packages, run, say) {
  const keepStopped = [];
  for (const service of SERVICES)
    if (packages.includes(service.packageName ?? service.name))
      keepStopped.push(await keepServiceStopped(service, run, say));
  const env = { DEBIAN_FRONTEND: "noninteractive", RUNLEVEL: "1" };
  const apt = (args) => run("apt-get", "apt-get", ["-q", "-o", "DPkg::Lock::Timeout=120", ...args], env);
  let errors = "";
  const attempt = async (work) => {
    try {
      await work();
    } catch (error) {
      errors += `\n${error.message}`;
    }
  };
  await attempt(() => apt(["update"]));
  await attempt(() => apt(["install", "-y", "--no-install-recommends", ...packages]));
  for (const keep of keepStopped) await attempt(keep);
  if (errors === "") say("Debian packages installed");
  return errors;
}

/**
 * Prevents Debian from starting a service when its package is installed, and at boot, because the labs start these programs themselves. Returns a
 * function to call after the installation.
 */
async function keepServiceStopped(service, run, say) {
  const before = servicePid(service);
  if (existsSync("/run/systemd/system")) {
    await run("systemctl", "systemctl", ["mask", "--runtime", `${service.name}.service`]);
    return async () => {
      await run("systemctl", "systemctl", ["unmask", "--runtime", `${service.name}.service`]);
      await run("systemctl", "systemctl", ["disable", `${service.name}.service`]);
    };
  }
  return () => {
    const after = servicePid(service);
    if (after === undefined || after === before) return;
    process.kill(after, "SIGTERM");
    say(`${service.name} was stopped, because its Debian package had started it`);
  };
}

/** Returns the pid of the service from its pid file, if it is running. Programs in labs have other pid files. */
function servicePid({ name, pidFile }) {
  if (!existsSync(pidFile)) return undefined;
  const pid = Number(readFileSync(pidFile, "utf8").trim());
  if (!Number.isInteger(pid) || pid < 2 || !existsSync(`/proc/${pid}/comm`)) return undefined;
  // The kernel keeps 15 characters of the name.
  return readFileSync(`/proc/${pid}/comm`, "utf8").trim() === name.slice(0, 15) ? pid : undefined;
}
