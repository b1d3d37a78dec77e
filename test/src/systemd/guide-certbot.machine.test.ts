// docs/guides/sync-files.md, with Let's Encrypt's test server pebble, which runs on bravo.
// @module-tag soak
import { afterAll, beforeAll, expect, it } from "vitest";
import { Guide } from "./guide.js";
import { PATIENCE, runsOn } from "./pair.js";
import { type Machine, Site } from "./site.js";
import { ADDRESS, healthy } from "./web-cluster.js";

const PEBBLE = {
  listenAddress: "0.0.0.0:14000",
  certificate: "/root/pebble.crt",
  privateKey: "/root/pebble.key",
  httpPort: 80,
  tlsPort: 443,
};
/** In place of the answers of an operator, and of two months of waiting. */
const CERTBOT = `server = https://192.0.2.2:14000/dir
no-verify-ssl = true
agree-tos = true
register-unsafely-without-email = true
force-renewal = true
no-random-sleep-on-renew = true
`;
const SERIAL = "openssl x509 -noout -serial";
const ON_DISK = `${SERIAL} -in /etc/letsencrypt/live/shop.example/cert.pem`;
const SERVED = `timeout 5 openssl s_client -connect shop.example:443 </dev/null | ${SERIAL}`;

let site: Site;
let alpha: Machine;
let bravo: Machine;

const onBravo = (command: string) => async (): Promise<string> => (await bravo.run(command)).stdout.trimEnd();

/** Does what the timer does. Returns the serial number of the new certificate. */
async function renew(machine: Machine): Promise<string> {
  const before = await machine.must(ON_DISK);
  await machine.must("systemctl is-active certbot.timer; systemctl start certbot.service");
  const after = await machine.must(ON_DISK);
  expect(after).not.toBe(before);
  return after;
}

beforeAll(async () => {
  site = await Site.open();
  [alpha, bravo] = await Promise.all([site.boot("alpha"), site.boot("bravo")]);
  await Promise.all(
    [alpha, bravo].map(async (machine) => {
      await machine.install("nginx", "certbot", "pebble", "openssl");
      await machine.must(`echo ${ADDRESS} shop.example >> /etc/hosts`);
    }),
  );
  await bravo.write("/root/pebble.json", JSON.stringify({ pebble: PEBBLE }));
  await bravo.must(`openssl req -x509 -nodes -subj /CN=pebble -out pebble.crt -keyout pebble.key
systemd-run -E PEBBLE_VA_NOSLEEP=1 -E PEBBLE_WFE_NONCEREJECT=0 -E PEBBLE_AUTHZREUSE=0 pebble -config /root/pebble.json`);
  await alpha.must("(echo; cat) >> /etc/letsencrypt/cli.ini", CERTBOT);
  const said = await alpha.must(`systole init --address ${ADDRESS} --service nginx`);
  await bravo.must(/systole join .*/.exec(said)?.[0] ?? "false");
});
afterAll(() => site.close());

it("gives the standby the first certificate, and no timer", async () => {
  const guide = new Guide("guides/sync-files.md", [alpha, bravo]);
  await guide.type("timer");
  await guide.edit("handover", alpha);
  await guide.type("issue");
  await alpha.write("/etc/nginx/conf.d/shop.conf", guide.block("nginx"));
  await guide.type("reload");
  await expect.poll(onBravo(SERVED), PATIENCE).toBe(await alpha.must(ON_DISK));
  await expect.poll(async () => (await bravo.run("systole diff")).code, PATIENCE).toBe(0);
  expect(await onBravo("systemctl is-active certbot.timer")()).toBe("inactive");
  await healthy(alpha);
});

it("serves a renewed certificate after a loss of power, and renews it there", async () => {
  const renewed = await renew(alpha);
  await expect.poll(onBravo(ON_DISK), PATIENCE).toBe(renewed);
  await runsOn(alpha);
  await alpha.cutPower();
  await expect.poll(onBravo(`systemctl -q is-active certbot.timer; ${SERVED}`), PATIENCE).toBe(renewed);
  const next = await renew(bravo);
  await expect.poll(onBravo(SERVED), PATIENCE).toBe(next);
});
