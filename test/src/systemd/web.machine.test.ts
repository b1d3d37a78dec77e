// systole-web.service as plugins/web/README.md describes it: certificates and passwords that only root can read, and probes from another host.
// @module-tag soak
import { afterAll, beforeAll, expect, it } from "vitest";
import { pageText } from "../lab-kit/page-steps.js";
import { PATIENCE, runsOn, startPair } from "./pair.js";
import { Site, type Machine } from "./site.js";

const MANUAL = pageText("plugins/web/README.md");
const DROP_IN = /```ini\n(.*?)```/s.exec(MANUAL)?.[1] ?? "";
const DROP_IN_OF_1_0 = `[Service]
LoadCredential=web.yml:/etc/systole/web.yml
LoadCredential=web.crt:/etc/systole/web.crt
LoadCredential=web.key:/etc/systole/web.key
Environment=LISTEN=:9664 "OPTIONS=--web-config %d/web.yml"
`;
const PROBES = "--probe http://:9665 tcp://:9667/web";
/** Of the password "secret". */
const HASH = "$2b$04$u87AKBzuoZkfNrF99Dws6.yAFNTpuL8Oggycsq5KRS2CJYUE7uVEW";
const WEB_YML = `tls_server_config: { cert_file: web.crt, key_file: web.key }
basic_auth_users:
  alice: ${HASH}
  bob: ${HASH}
`;

let site: Site;
let alpha: Machine;
let bravo: Machine;

/** Installs a certificate as certbot does: new files in `archive`, and links to them in `live`. Clients trust only this one from now on. */
async function issueCertificate(number: number): Promise<void> {
  const request = `openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes -subj /CN=alpha -addext subjectAltName=IP:${alpha.address}`;
  await site.host.must(["sh", "-c", `${request} -keyout /run/privkey.pem -out /run/fullchain.pem`]);
  for (const name of ["privkey", "fullchain"])
    await alpha.must(
      `umask 077; mkdir -p /etc/letsencrypt/{archive,live}/alpha; cd /etc/letsencrypt/live/alpha
cat > ../../archive/alpha/${name}${number}.pem; ln -sf ../../archive/alpha/${name}${number}.pem ${name}.pem`,
      await site.host.must(["cat", `/run/${name}.pem`]),
    );
}

async function configure(machine: Machine, dropIn: string): Promise<void> {
  await machine.write("/etc/systemd/system/systole-web.service.d/override.conf", dropIn);
  await machine.must(
    "systemctl daemon-reload && systemctl enable systole-web && systemctl restart systole-web",
  );
}

/** The body and the status, as another host gets them; 000 without an answer. */
async function curl(...args: readonly string[]): Promise<string> {
  const options = [
    "-s",
    "--noproxy",
    "*",
    "-m",
    "20",
    "--cacert",
    "/run/fullchain.pem",
    "-w",
    "%{http_code}",
  ];
  return (await site.host.run(["curl", ...options, ...args])).stdout;
}

const statusFor = (user: string): Promise<string> =>
  curl("-o", "/dev/null", "-u", `${user}:secret`, `https://${alpha.address}:9664/metrics`);

/** The answers to an HTTP probe and to a TCP probe. */
async function probed({ address }: Machine): Promise<string> {
  const { code } = await site.host.run(["bash", "--norc", "-c", `: < /dev/tcp/${address}/9667`]);
  return `${await curl("-H", "Host: balancer.example", `http://${address}:9665/group/web`)} ${code === 0 ? "open" : "closed"}`;
}

const pidOfWeb = (): Promise<string> => alpha.must("systemctl show --value -p MainPID systole-web");

beforeAll(async () => {
  site = await Site.open();
  [alpha, bravo] = await startPair(site, "--cluster web", async () => undefined);
  for (const machine of [alpha, bravo])
    await machine.must(
      "echo 'security: { readers: systole-readers }' >> /etc/ha.d/systole.yaml && systole restart-daemon",
    );
  await issueCertificate(1);
  await alpha.must(
    `umask 077; mkdir /etc/systole; cd /etc/systole; cat > web.yml
ln -s /etc/letsencrypt/live/alpha/fullchain.pem web.crt; ln -s /etc/letsencrypt/live/alpha/privkey.pem web.key`,
    WEB_YML,
  );
});

afterAll(() => site.close());

it("still takes files from LoadCredential=, and says that changes need a restart", async () => {
  await configure(alpha, DROP_IN_OF_1_0);
  await expect.poll(() => statusFor("alice"), PATIENCE).toBe("200");
  expect(await alpha.must("journalctl -u systole-web")).toContain("needs a restart");
});

it("takes a renewed certificate and forgets a removed user, without a restart", async () => {
  await configure(alpha, DROP_IN);
  await expect.poll(() => statusFor("bob"), PATIENCE).toBe("200");
  const pid = await pidOfWeb();
  await issueCertificate(2);
  await expect.poll(() => statusFor("bob"), PATIENCE).toBe("200");
  await alpha.must("sed -i /bob/d /etc/systole/web.yml");
  await expect.poll(() => statusFor("bob"), PATIENCE).toBe("401");
  expect(await statusFor("alice")).toBe("200");
  expect(await pidOfWeb()).toBe(pid);
});

it("tells the history and its timelines as the user of the unit", async () => {
  const answerTo = (path: string) => curl("-u", "alice:secret", `https://${alpha.address}:9664/api/${path}`);
  expect(await answerTo("served?since=1d")).toMatch(/"servedPercent":100.*200$/s);
  expect(await answerTo("timeline?name=web&since=1d")).toMatch(/alpha has started 192.*200$/s);
});

it("keeps the former certificate while the new one does not fit its key", async () => {
  const link = (number: number): Promise<string> =>
    alpha.must(`ln -sf ../../archive/alpha/privkey${number}.pem /etc/letsencrypt/live/alpha/privkey.pem`);
  await link(1);
  await expect
    .poll(() => alpha.must("journalctl -u systole-web"), PATIENCE)
    .toContain("former certificate stays");
  expect(await statusFor("alice")).toBe("200");
  await link(2);
});

it("gives the key to no other user, and the server no capability and no way to change the copies", async () => {
  const asReader = "setpriv --reuid nobody --regid systole-readers --clear-groups";
  expect((await alpha.run(`${asReader} cat /run/systole-web/web.key`)).stderr).toContain("Permission denied");
  expect(await alpha.must(`cat /proc/${await pidOfWeb()}/status`)).toMatch(/^CapEff:\s+0+$/m);
  const asServer = `cd /; setpriv $(stat -c '--reuid %u --regid %g' /proc/${await pidOfWeb()}) --clear-groups`;
  expect(await alpha.must(`${asServer} find /run/systole-web -name web.key -readable -printf %f`)).toBe(
    "web.key",
  );
  expect(await alpha.must(`${asServer} find /run/systole-web -writable`)).toBe("");
});

it("tells probes which node serves, beside a page with a password and without any web.yml", async () => {
  await configure(alpha, DROP_IN.replace('web.yml"', `web.yml ${PROBES} https://:9666"`));
  await configure(bravo, `[Service]\nEnvironment="OPTIONS=${PROBES}"\n`);
  const both = (): Promise<string[]> => Promise.all([alpha, bravo].map(probed));
  await expect.poll(both, PATIENCE).toEqual(["200 open", "503 closed"]);
  await issueCertificate(3);
  await expect.poll(() => curl(`https://${alpha.address}:9666/group/web`), PATIENCE).toBe("200");
  expect(await curl(`https://${alpha.address}:9666/metrics`)).toBe("404");
  expect(await statusFor("nobody")).toBe("401");
  expect(await curl(`http://${bravo.address}:9664/metrics`)).toBe("000");
  await alpha.must("systole standby");
  await runsOn(bravo);
  await expect.poll(both, PATIENCE).toEqual(["503 closed", "200 open"]);
});

it("has its files after a reboot", async () => {
  await alpha.reboot();
  await expect.poll(() => statusFor("alice"), PATIENCE).toBe("200");
  expect(await alpha.must("systemctl show --value -p NRestarts systole-web")).toBe("0");
});

it("tells probes no while the daemon hangs, and when it is gone", async () => {
  await expect.poll(() => Promise.all([alpha, bravo].map(probed)), PATIENCE).toContain("200 open");
  const serving = (await probed(alpha)) === "200 open" ? alpha : bravo;
  await serving.must("systemctl kill --kill-whom=main --signal=STOP systole");
  await expect.poll(() => probed(serving), PATIENCE).toBe("503 closed");
  await serving.must("systemctl kill --kill-whom=main --signal=KILL systole; systemctl stop systole");
  expect(await probed(serving)).toBe("503 closed");
});

it("leaves no copy of the key when the package is removed", async () => {
  expect(await alpha.must("ls /run/systole-web")).toContain("web.key");
  await alpha.must("apt-get -y remove systole");
  expect(await alpha.must("ls /run")).not.toContain("systole-web");
});
