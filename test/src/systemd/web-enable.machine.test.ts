// `systole web enable` as docs/guides/monitoring.md describes it, in a cluster that `init` and `join` have made. The tests build on each other.
// @module-tag soak
import { afterAll, beforeAll, expect, it } from "vitest";
import { documented } from "../lab-kit/page-steps.js";
import { bootThree, explainFailures, type Three } from "./guide.js";
import { PATIENCE } from "./pair.js";
import { type Machine, Site } from "./site.js";
import { Visitors, writePages } from "./visitors.js";
import { ADDRESS, healthy } from "./web-cluster.js";

const TRUSTED = "/run/web.crt";

let site: Site;
let all: Three;
let alpha: Machine;
let bravo: Machine;
let charlie: Machine;
let visitors: Visitors;
let admin: string;

/** The body and the status, as another host gets them; 000 without an answer. */
async function curl(url: string, ...args: readonly string[]): Promise<string> {
  const options = ["-s", "--noproxy", "*", "-m", "30", "--cacert", TRUSTED, "-w", "%{http_code}"];
  return (await site.host.run(["curl", ...options, ...args, url])).stdout;
}

/** Of each machine, by the name that every certificate has. */
const statuses = (login: string, name = "systole-web"): Promise<string[]> =>
  Promise.all(
    all.map(({ address }) =>
      curl(
        `https://${name}:9664/api/status`,
        "--resolve",
        `${name}:9664:${address}`,
        "-o",
        "/dev/null",
        "-u",
        login,
      ),
    ),
  );

const move = (login: string, node: string): Promise<string> =>
  curl(
    `https://${alpha.address}:9664/api/actions`,
    "-u",
    login,
    "--json",
    JSON.stringify({ command: "move", group: "web", to: node }),
  );

const onAll = (command: string): Promise<string[]> =>
  Promise.all(all.map((machine) => machine.must(command)));
const pids = (): Promise<string[]> => onAll("systemctl show --value -p MainPID systole-web systole");
const passwordIn = (said: string): string => /^password +(\w+) \(shown/m.exec(said)?.[1] ?? "none";

async function trust(machine: Machine, said: string): Promise<void> {
  const certificate = await machine.must(`cat ${/^certificate +([^\s,]+)/m.exec(said)?.[1]}`);
  await site.host.must(["tee", TRUSTED], `${certificate}\n`);
}

async function join(machine: Machine): Promise<void> {
  await machine.must(/systole join .*/.exec(await alpha.must("systole invite"))?.[0] ?? "false");
}

async function expectNoPage(machine: Machine): Promise<void> {
  const paths = "/etc/ha.d/web /run/systole/web /run/systemd/system/systole-web.service.d";
  const left = `ls -d ${paths} 2>/dev/null || true; systemctl is-active systole-web || true`;
  await expect.poll(() => machine.must(left), PATIENCE).toBe("inactive");
}

beforeAll(async () => {
  site = await Site.open();
  [alpha, bravo, charlie] = all = await bootThree(site);
  await Promise.all(
    all.map(async (machine) => {
      await machine.install("nginx", "openssl");
      await writePages(machine);
    }),
  );
  let said = await alpha.must(`systole init --address ${ADDRESS} --service nginx`);
  for (const machine of all.slice(1)) said = await machine.must(/systole join .*/.exec(said)?.[0] ?? "false");
  visitors = new Visitors(site, ADDRESS);
});
afterAll(() => site.close());
explainFailures(() => all);

it("leaves a page alone that was set up by hand, and says how to replace it", async () => {
  await bravo.must("systemctl enable --now systole-web");
  const { code, stderr } = await alpha.run("systole web enable");
  expect([code, stderr]).toEqual([
    1,
    expect.stringContaining("bravo: systole-web.service was set up by hand"),
  ]);
  await expectNoPage(alpha);
  await bravo.must(`systemctl is-active systole-web; ${/`(.*)`/.exec(stderr)?.[1]}`);
});

it("serves the web UI on every node after one command, moves a group from it, and loses no request", async () => {
  const visit = await visitors.during(async () => {
    const said = await bravo.must(documented("docs/guides/monitoring.md", "enable"));
    admin = `admin:${passwordIn(said)}`;
    await trust(bravo, said);
    expect(said).toContain(`web UI       https://${ADDRESS}:9664\n`);
    for (const address of [ADDRESS, ...all.map((machine) => machine.address)]) {
      expect(await curl(`https://${address}:9664/health`, "-u", admin)).toMatch(/200$/);
      expect(await curl(`https://${address}:9664/health`)).toMatch(/401$/);
    }
    expect(await statuses("admin:wrong", "charlie")).toEqual(["401", "401", "401"]);
    expect(await move(admin, "charlie")).toMatch(/200$/);
    await visitors.servedBy("charlie");
  });
  expect(visit.lost).toEqual([]);
  await Promise.all(all.map(healthy));
});

it("changes nothing in a second run", async () => {
  const before = [await pids(), await onAll("cat /etc/ha.d/systole.yaml; ls /etc/ha.d/web")];
  const again: unknown = JSON.parse(await alpha.must("systole web enable --actions --json"));
  expect(again).toMatchObject({ ok: true, changed: false, urls: { 0: `https://${ADDRESS}:9664` } });
  expect(again).not.toHaveProperty("password");
  expect([await pids(), await onAll("cat /etc/ha.d/systole.yaml; ls /etc/ha.d/web")]).toEqual(before);
});

it("keeps the key and the password from other users, the record, the log and a report", async () => {
  const asReader = "setpriv --reuid nobody --regid systole-readers --clear-groups";
  for (const file of ["/run/systole/web/files/web.yml", await alpha.must("ls /etc/ha.d/web/*.key")])
    expect((await alpha.run(`${asReader} cat ${file}`)).stderr).toContain("Permission denied");
  await bravo.must("mkdir report; cd report; systole report; tar -xf *; journalctl > journal");
  const found = `grep -rlF -e "$(sed -n 2p /etc/ha.d/web/*.key)" -e "$(cat /etc/ha.d/web/*.hash)" -e ${admin.slice(6)}`;
  // The daemon keeps the applied content of each secret file, for root alone.
  const applied = "/var/lib/systole/secrets";
  expect(await bravo.must(`find ${applied} -perm /077 -o ! -user root`)).toBe("");
  const places = `${found} report /var/lib/systole /etc/ha.d | grep -v ^${applied}/`;
  expect(await bravo.must(`${places} | sed 's/.*[.]//' | sort`)).toBe("hash\nkey");
});

it("takes users, passwords and certificates without a restart, and deletes the former files", async () => {
  const before = await pids();
  const reader = `prometheus:${passwordIn(await charlie.must(documented("docs/guides/monitoring.md", "prometheus")))}`;
  expect(await statuses(reader)).toEqual(["200", "200", "200"]);
  expect(await move(reader, "alpha")).toMatch(/403$/);
  await alpha.must("systole web disable --user prometheus");
  expect(await statuses(reader)).toEqual(["401", "401", "401"]);
  await alpha.must(
    "openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=own -addext subjectAltName=DNS:ha.example -keyout own.key -out own.crt",
  );
  const own = "systole web enable --cert own.crt --key own.key --password-file -";
  const said = await alpha.must(own, "chosen by me\n");
  expect(said).toContain("web UI       https://ha.example:9664");
  await trust(alpha, said);
  expect(await statuses(admin, "ha.example")).toEqual(["401", "401", "401"]);
  admin = "admin:chosen by me";
  expect(await statuses(admin, "ha.example")).toEqual(["200", "200", "200"]);
  expect(JSON.parse(await alpha.must(`${own} --json`, "chosen by me\n"))).toMatchObject({ changed: false });
  expect(await onAll("ls /etc/ha.d/web | wc -l")).toEqual(["3", "3", "3"]);
  expect(await pids()).toEqual(before);
});

it("leaves nothing on a machine that leaves, and comes to one that joins", async () => {
  await charlie.must("systole leave --yes");
  await expectNoPage(charlie);
  await expect.poll(() => alpha.must("cat /etc/ha.d/systole.yaml"), PATIENCE).not.toContain("charlie");
  await trust(alpha, await alpha.must("systole web enable --new-certificate"));
  await join(charlie);
  await expect.poll(() => statuses(admin), PATIENCE).toEqual(["200", "200", "200"]);
  expect(await alpha.must("systole web enable")).toContain(`not for charlie, ${charlie.address};`);
});

it("answers probes, and names a node whose page has stopped", async () => {
  await alpha.must(documented("docs/guides/monitoring.md", "probe"));
  const probed = await Promise.all(all.map(({ address }) => curl(`http://${address}:9665/group/web`)));
  expect(probed.toSorted()).toEqual(["200", "503", "503"]);
  await bravo.must("systemctl stop systole-web");
  await expect
    .poll(async () => (await alpha.run("systole status")).stdout, PATIENCE)
    .toContain("bravo does not serve the web UI");
  await alpha.must("systole web enable");
  expect(await statuses(admin)).toEqual(["200", "200", "200"]);
});

it("is back after a reboot", async () => {
  await bravo.reboot();
  await expect.poll(() => statuses(admin), PATIENCE).toEqual(["200", "200", "200"]);
  await Promise.all(all.map(healthy));
});

it("is undone on every node, also on one that was away", async () => {
  await charlie.must("systemctl stop systole");
  const visit = await visitors.during(() => bravo.must("systole web disable"));
  expect(visit.lost).toEqual([]);
  expect(await statuses(admin)).toEqual(["000", "000", "503"]);
  await charlie.must("systemctl start systole");
  await Promise.all(all.map(expectNoPage));
  await Promise.all(all.map(healthy));
});

it("says what to run on a node without the unit", async () => {
  await bravo.must("mv /usr/lib/systemd/system/systole-web.service .; systemctl daemon-reload");
  const said = await alpha.must("systole web enable --password-file -", admin.slice(6));
  await trust(alpha, said);
  await bravo.must(`systemd-run ${/bravo: .* keep this running: (.*)/.exec(said)?.[1]}`);
  await expect.poll(() => statuses(admin), PATIENCE).toEqual(["200", "200", "200"]);
});

it("comes to a node that was away", async () => {
  await charlie.must("systemctl stop systole systole-web");
  const said = await alpha.must("systole web enable --new-password");
  expect(said).toContain("charlie: it is away");
  await charlie.must("systemctl start systole");
  await expect.poll(() => statuses(`admin:${passwordIn(said)}`), PATIENCE).toEqual(["200", "200", "200"]);
});
