// The built-in agents run nginx and HAProxy as the units of their packages, so that the habits and tools of operators work.
// @module-tag soak
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { LastingConnections } from "../lab-kit/lasting-connections.js";
import { monotonicMs, pause } from "../lab-kit/wait.js";
import { eventsDuring, PATIENCE, runsOn, startPair } from "./pair.js";
import { Site, type Machine } from "./site.js";
import { Visitors, writePages } from "./visitors.js";
import { ADDRESS } from "./web-cluster.js";

/** nginx serves the pages behind HAProxy, outside the cluster, and outlasts the daemon at shutdown. */
const BEHIND_HAPROXY = `sed -i 's/\\b80 default/8080 default/' /etc/nginx/sites-available/default
mkdir /etc/systemd/system/nginx.service.d
printf '[Unit]\\nBefore=systole.service\\n' > /etc/systemd/system/nginx.service.d/early.conf
systemctl daemon-reload
systemctl restart nginx
printf 'listen web\\n bind :80\\n server local 127.0.0.1:8080\\n' >> /etc/haproxy/haproxy.cfg`;

const SERVERS = [
  { server: "nginx", file: "/etc/nginx/nginx.conf", prepare: ":" },
  { server: "haproxy", file: "/etc/haproxy/haproxy.cfg", prepare: BEHIND_HAPROXY },
];

let site: Site;
let alpha: Machine;
let bravo: Machine;
let visitors: Visitors;

async function open(server: string, prepare: string): Promise<void> {
  site = await Site.open();
  [alpha, bravo] = await startPair(site, `--service ${server}`, async (machine) => {
    await machine.install("nginx", server);
    await writePages(machine);
    await machine.must(`systemctl enable --now nginx; ${prepare}; systemctl disable --now ${server}`);
  });
  visitors = new Visitors(site, ADDRESS);
  await visitors.servedBy("alpha");
}

const mainPid = (server: string): Promise<string> => alpha.must(`systemctl show -P MainPID ${server}`);

describe.each(SERVERS)("$server under systemd", ({ server, file, prepare }) => {
  beforeAll(() => open(server, prepare));
  afterAll(() => site.close());

  it("is the unit of its package, and only where it serves", async () => {
    expect(await alpha.must(`systemctl is-active ${server}`)).toBe("active");
    expect((await bravo.run(`systemctl is-active ${server}`)).stdout).toBe("inactive\n");
    expect(await alpha.must("systole check")).not.toContain("at boot");
  });

  it("is named by `check` when systemd would start it at boot", async () => {
    const said = await bravo.must(
      `systemctl enable ${server}; systole check 2>&1; systemctl disable ${server}`,
    );
    expect(said.replaceAll(/\s+/g, " ")).toContain(`run \`systemctl disable ${server}.service\``);
  });

  it("takes `systemctl reload` and `restart` for no failure", async () => {
    const pid = await mainPid(server);
    const events = await eventsDuring(alpha, async () => {
      await alpha.must(`echo '# edited' >> ${file}; systemctl reload ${server}; sleep 12`);
      await alpha.must(`systemctl restart ${server}; sleep 12`);
    });
    expect(events).not.toMatch(/resource\.|configuration-changed/);
    expect(await mainPid(server)).not.toBe(pid);
    await visitors.servedBy("alpha");
  });

  it("runs the new binary after an upgrade", async () => {
    await alpha.install(server);
    const binary = () => alpha.must(`readlink /proc/$(systemctl show -P MainPID ${server})/exe || :`);
    await expect.poll(binary, PATIENCE).toBe(`/usr/sbin/${server}`);
    await visitors.servedBy("alpha");
  });
});

describe.each(SERVERS)("$server in trouble under systemd", ({ server, prepare }) => {
  beforeAll(() => open(server, prepare));
  afterAll(() => site.close());

  it("is not touched by a restart or the death of the daemon", async () => {
    const pid = await mainPid(server);
    const { lost } = await visitors.during(async () => {
      await alpha.must(
        "systemctl restart systole; sleep 2; kill -9 $(systemctl show -P MainPID systole); sleep 3",
      );
      await runsOn(alpha);
    });
    expect([lost, await mainPid(server)]).toEqual([[], pid]);
  });

  it("loses no request, download or kept connection when its machine reboots", async () => {
    const kept = LastingConnections.from(site.host, ADDRESS, { downloads: 0, kept: 4, silentMs: 3000 });
    await pause(1000);
    const fromMs = monotonicMs();
    const visit = await visitors.during(async () => {
      await alpha.reboot();
      await runsOn(bravo);
      await alpha.must("systole takeover");
      await visitors.servedBy("alpha");
    });
    kept.close();
    expect(visit).toEqual({ lost: [], servers: ["alpha", "bravo"] });
    expect(kept.cutBetween(fromMs, monotonicMs())).toEqual([]);
  });

  it("serves again after its main process was killed", async () => {
    await alpha.must(`systemctl kill --kill-who=main --signal=KILL ${server}; sleep 1`);
    await visitors.servedBy("alpha");
    await runsOn(alpha);
    expect(await alpha.must(`systemctl is-active ${server}`)).toBe("active");
  });

  it("starts more often than systemd alone would allow", async () => {
    visitors.close();
    const limit = `/etc/systemd/system/${server}.service.d/limit.conf`;
    await alpha.write(limit, "[Unit]\nStartLimitIntervalSec=1h\nStartLimitBurst=1\n");
    await alpha.must("systemctl daemon-reload; for _ in 1 2 3; do systole standby; systole takeover; done");
    await runsOn(alpha);
    expect(await alpha.must(`systemctl is-active ${server}`)).toBe("active");
  });
});
