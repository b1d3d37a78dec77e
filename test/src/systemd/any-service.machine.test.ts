// Services of which Systole knows nothing, each with a changed configuration and its own client, through `init`, `join`, a move and a loss of power.
// @module-tag soak
import { afterAll, afterEach, beforeAll, expect, it } from "vitest";
import { PATIENCE, statusOf } from "./pair.js";
import { type Machine, Site } from "./site.js";
import { ADDRESS } from "./web-cluster.js";

const PACKAGES =
  "apache2 caddy squid bind9 bind9-dnsutils postfix mosquitto mosquitto-clients redis-server openssh-server curl";
const SHOP = `use IO::Socket::INET;
my $server = IO::Socket::INET->new(LocalPort => 7000, Listen => 5, ReuseAddr => 1) or die;
open my $orders, ">>", "/opt/orders/list" or die;
open my $motto, "<", $ARGV[0] or die;
my $text = <$motto>;
while (my $client = $server->accept) { <$client>; print $client "HTTP/1.0 200 OK\\r\\n\\r\\n$ENV{WHO} $ENV{HOW} $text"; shutdown $client, 1; 1 while <$client> }
`;
const SHOP_UNIT = `[Service]
EnvironmentFile=-/opt/shop/settings
ExecStart=/usr/bin/perl /opt/shop/serve /etc/motto
[Install]
WantedBy=multi-user.target
`;
const certificate = (path: string): string =>
  `openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes -subj /CN=changed -days 90 -out ${path}.crt -keyout ${path}.key 2>&1`;

/** By unit: a change that is made on alpha alone, and a client that prints `changed` only if it is in effect. */
const SERVICES = {
  apache2: {
    change: `${certificate("/etc/ssl/private/site")}; a2enmod ssl
echo '<VirtualHost *:443>\nSSLEngine on\nSSLCertificateFile /etc/ssl/private/site.crt\nSSLCertificateKeyFile /etc/ssl/private/site.key\n</VirtualHost>' > /etc/apache2/sites-available/site.conf; a2ensite site`,
    client: `curl -ksvo /dev/null -m 5 https://${ADDRESS}/ 2>&1 | grep subject:`,
  },
  caddy: {
    change: `printf '{\\nauto_https off\\n}\\n:8080 {\\nrespond changed\\n}\\n' > /etc/caddy/Caddyfile`,
    client: `curl -s -m 5 http://${ADDRESS}:8080/`,
  },
  squid: {
    change: `printf 'http_access allow all\\nvisible_hostname changed\\nshutdown_lifetime 0 seconds\\n' > /etc/squid/conf.d/lan.conf`,
    client: `curl -fsI -m 5 -x ${ADDRESS}:3128 http://${ADDRESS}:8080/ | grep Via:`,
  },
  named: {
    change: `echo 'zone "shop.example" { type master; file "/etc/bind/db.shop"; };' >> /etc/bind/named.conf.local
printf '$TTL 60\\n@ SOA ns root 1 60 60 60 60\\n@ NS ns\\nns A ${ADDRESS}\\n@ TXT changed\\n' > /etc/bind/db.shop`,
    client: `dig +short +time=2 @${ADDRESS} shop.example TXT`,
  },
  postfix: {
    change:
      "echo 'changed: root' >> /etc/aliases; newaliases; postconf -e mydestination=shop.example smtpd_peername_lookup=no",
    client: `curl -s -m 5 smtp://${ADDRESS} --mail-rcpt changed@shop.example | grep ^252`,
  },
  mosquitto: {
    change: `mkdir /etc/secrets; mosquitto_passwd -c -b /etc/secrets/mqtt shop word; chown mosquitto /etc/secrets/mqtt; chmod 600 /etc/secrets/mqtt
printf 'listener 1883\\npassword_file /etc/secrets/mqtt\\n' > /etc/mosquitto/conf.d/lan.conf`,
    client: `mosquitto_pub -h ${ADDRESS} -u shop -P word -t a -m changed -r && mosquitto_sub -h ${ADDRESS} -u shop -P word -t a -C 1 -W 5`,
  },
  "redis-server": {
    change: "printf 'bind 0.0.0.0\\nrequirepass word\\n' >> /etc/redis/redis.conf",
    client: `redis-cli -h ${ADDRESS} -a word echo changed`,
  },
  shop: {
    change: `echo WHO=all > /opt/shop/settings; echo changed > /etc/motto; mkdir /etc/systemd/system/shop.service.d
printf '[Service]\\nEnvironment=HOW=is\\n' > /etc/systemd/system/shop.service.d/how.conf; systemctl daemon-reload`,
    client: `curl -s -m 5 http://${ADDRESS}:7000/ | grep 'all is'`,
  },
};

let site: Site;
let alpha: Machine;
let bravo: Machine;
let said: string;
const refusals: string[] = [];

/** The units whose client does not get the changed service. */
async function unchanged(machine: Machine): Promise<readonly string[]> {
  const units: string[] = [];
  for (const [unit, { client }] of Object.entries(SERVICES))
    if (!(await machine.run(client)).stdout.includes("changed")) units.push(unit);
  return units;
}
const onBravo = async (command: string): Promise<string> => (await bravo.run(command)).stdout;
const unwrapped = (text: string): string => text.replaceAll(/\s+/g, " ");

beforeAll(async () => {
  site = await Site.open();
  [alpha, bravo] = await Promise.all([site.boot("alpha"), site.boot("bravo")]);
  // The users of the services get other numbers on bravo.
  await bravo.must("useradd --uid 101 --system early; groupadd --gid 104 earlier || true");
  await Promise.all(
    [alpha, bravo].map(async (machine) => {
      await machine.install(...PACKAGES.split(" "));
      await machine.write("/opt/shop/serve", SHOP);
      await machine.write("/etc/systemd/system/shop.service", SHOP_UNIT);
      await machine.must(
        "mkdir /opt/orders; systemctl enable shop; systemctl kill -s KILL squid; systemctl stop squid",
      );
    }),
  );
  // It has taken port 80 from Apache.
  await alpha.must("systemctl stop caddy");
  for (const [unit, { change }] of Object.entries(SERVICES))
    await alpha.must(`${change}\nsystemctl restart ${unit} || { journalctl -n 20; exit 1; }`);
  for (const unit of ["redis-server", "shop"])
    refusals.push(
      (await alpha.run(`systole init --yes --address ${ADDRESS} --service systemd:${unit}`)).stderr,
    );
  // Squid has an init script too, and Caddy has none.
  const services = Object.keys(SERVICES).map(
    (unit) => `--service ${["squid", "caddy"].includes(unit) ? "" : "systemd:"}${unit}`,
  );
  said = await alpha.must(
    `systole init --cluster all --address ${ADDRESS} ${services.join(" ")} --leave-data`,
  );
  await bravo.must(/systole join .*/.exec(said)?.[0] ?? "false");
}, 600_000);
afterAll(() => site.close());
afterEach(async ({ task }) => {
  if (task.result?.state === "fail")
    process.stderr.write(`${said}\n${await onBravo("systole status; journalctl -n 60 -o cat")}`);
});

it("copies what belongs to the services, and nothing of the machine", async () => {
  const [, list = ""] = /paths: \[(.*?)]/s.exec(await bravo.must("cat /etc/ha.d/systole.yaml")) ?? [];
  expect(list.match(/[^\s,]+/g)).toEqual(
    [
      ..."aliases aliases.db apache2 bind caddy default/apache-htcacheclean default/named default/redis-server".split(
        " ",
      ),
      ..."mosquitto motto postfix redis secrets/mqtt squid ssl/private/site.crt ssl/private/site.key".split(
        " ",
      ),
      ..."systemd/system/shop.service systemd/system/shop.service.d".split(" "),
    ]
      .map((name) => `/etc/${name}`)
      .concat("/opt/shop/settings"),
  );
  expect(await bravo.must("id -u mosquitto")).not.toBe(await alpha.must("id -u mosquitto"));
});

it("refuses a service with data without --leave-data", () => {
  expect(refusals.map((text) => /keeps data in (\S+),/.exec(unwrapped(text))?.[1])).toEqual([
    "/var/lib/redis",
    "/opt/orders",
  ]);
});

it("says which data stays behind, in `init` and in `doctor`", async () => {
  const doctor = unwrapped((await alpha.run("systole doctor")).stdout);
  for (const text of [unwrapped(said), doctor])
    for (const path of [
      "/var/lib/redis",
      "/var/lib/mosquitto",
      "/var/spool/postfix",
      "/var/www",
      "/opt/orders",
    ])
      expect(text).toMatch(new RegExp(`keeps data in (\\S+, )*${path}, (\\S+, )*which stays behind`));
  expect(doctor).not.toMatch(/fence device|do not agree|not compare/);
});

it("warns of a change that neither a start nor a test has tried", async () => {
  const warnings = async () => JSON.parse((await bravo.run("systole doctor --json")).stdout).warnings;
  const untried = expect.objectContaining({
    name: "files-untried",
    about: [expect.stringContaining("redis")],
  });
  expect(await warnings()).not.toContainEqual(untried);
  await alpha.must("touch /etc/redis/redis.conf");
  expect(await warnings()).toContainEqual(untried);
});

it("adds a service with the files of the node that asks, and without its host keys", async () => {
  const keys = "cat /etc/ssh/ssh_host_*.pub";
  const before = await bravo.must(keys);
  await alpha.must("echo Port 2222 > /etc/ssh/sshd_config.d/port.conf");
  const added = await alpha.must("systole add --address 192.0.2.11 --service systemd:ssh");
  expect(added).toMatch(/Not copied.*ssh_host_/);
  expect(await bravo.must("systole status")).toMatch(/^ {2}ssh +started +on bravo/m);
  await expect.poll(() => onBravo("head -n 1 < /dev/tcp/192.0.2.11/2222"), PATIENCE).toContain("OpenSSH");
  expect(await bravo.must(keys)).toBe(before);
  expect(await bravo.must("grep -c 'copy: auto' /etc/ha.d/systole.yaml")).toBe("2");
  await alpha.must("systole remove ssh; ! grep ssh /etc/ha.d/systole.yaml");
});

it("knows the port and the service of a socket unit", async () => {
  for (const machine of [alpha, bravo]) {
    await machine.write("/etc/systemd/system/day.socket", "[Socket]\nListenStream=7001\nAccept=yes\n");
    await machine.write(
      "/etc/systemd/system/day@.service",
      "[Service]\nExecStart=/bin/date\nStandardOutput=socket\n",
    );
  }
  expect(await alpha.must("systole add --address 192.0.2.12 --service systemd:day.socket")).toContain(
    "/etc/systemd/system/day@.service",
  );
  await alpha.must(
    "nft 'add table inet own; add chain inet own in { type filter hook input priority 0; }; add rule inet own in tcp dport 7001 drop'",
  );
  expect(await bravo.must("systole status")).toMatch(/^ {2}day.socket +started +on bravo/m);
  await bravo.run("systole move day.socket alpha");
  await expect.poll(() => bravo.must("systole events"), PATIENCE).toContain("on port 7001");
  await expect.poll(() => onBravo("ip -o address"), PATIENCE).toContain("192.0.2.12");
  await alpha.must("nft delete table inet own; systole remove day.socket");
});

it("serves the same after a move", async () => {
  await expect.poll(() => unchanged(bravo), PATIENCE).toEqual([]);
  await alpha.must("systole move all bravo; systole clear all");
  await expect.poll(() => unchanged(alpha), PATIENCE).toEqual([]);
  await bravo.must("systemctl is-active shop");
});

it("copies a change with the certificate that it names", async () => {
  await bravo.must(`${certificate("/etc/ssl/private/new")}
sed -i s/site[.]/new./ /etc/apache2/sites-available/site.conf; systemctl reload apache2`);
  const copied = "ls /etc/ssl/private/new.key && grep -c new /etc/apache2/sites-available/site.conf";
  await expect.poll(async () => (await alpha.run(copied)).stdout, PATIENCE).toContain("\n2");
  await bravo.must(`echo 'Environment=WHEN=now' >> /etc/systemd/system/shop.service.d/how.conf
systemctl daemon-reload; systemctl restart shop`);
  await expect.poll(() => alpha.must("systemctl show -p Environment shop"), PATIENCE).toContain("WHEN=now");
});

it("does not restart a unit when it receives files, but asks for that", async () => {
  const pid = "systemctl show -p MainPID redis-server";
  const before = await bravo.must(pid);
  await alpha.must("echo 'maxclients 77' >> /etc/redis/redis.conf");
  const { stdout, stderr } = await alpha.run("systole sync all --from alpha");
  expect(unwrapped(stdout + stderr)).toContain("run `systole restart systemd:redis-server`");
  expect(await bravo.must(pid)).toBe(before);
  await bravo.must("systole restart systemd:redis-server; systole sync all");
  expect(await bravo.must("redis-cli -a word config get maxclients")).toContain("77");
});

it("serves the same after a broken edit and a loss of power, and names the edit", async () => {
  await bravo.must(
    "sed -i 's|follow: true|&, test: [/usr/sbin/squid, -k, parse]|' /etc/ha.d/systole.yaml; systole apply",
  );
  await bravo.must("echo 'half a li' >> /etc/squid/conf.d/lan.conf");
  await expect
    .poll(async () => unwrapped(await statusOf(alpha)), PATIENCE)
    .toContain("a failover would serve the earlier files, without the changes of /etc/squid/conf.d/lan.conf");
  await bravo.cutPower();
  await expect.poll(() => unchanged(alpha), PATIENCE).toEqual([]);
});
