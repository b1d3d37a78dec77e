// The first commands of the README on three fresh machines, and the commands that must work at once afterwards.
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { documented } from "../lab-kit/page-steps.js";
import { builtPackage } from "../lab/linux-package.js";
import { soakUnless } from "../soak.js";
import { bootThree, type Three } from "./guide.js";
import { type Machine, Site } from "./site.js";
import { Visitors, writePages } from "./visitors.js";
import { ADDRESS, healthy } from "./web-cluster.js";

const HAPROXY = `frontend web
  bind :80
  http-request return status 200 content-type text/plain lf-string "this is %[hostname]!"
`;

for (const [debian, service] of [
  [12, "nginx"],
  [12, "haproxy"],
  [13, "nginx"],
] as const)
  describe(`three machines with Debian ${debian} and ${service}`, soakUnless(debian === 13), () => {
    let site: Site;
    let all: Three;
    let alpha: Machine;
    let bravo: Machine;

    beforeAll(async () => {
      site = await Site.open(debian);
      all = await bootThree(site);
      for (const machine of all) await machine.receive(builtPackage("deb"));
      [alpha, bravo] = all;
    });
    afterAll(() => site.close());

    it("are a cluster after install, init and two joins", async () => {
      const commands = documented("README.md", "start");
      const [install = "", init = "", join = ""] = commands.replaceAll("nginx", service).split("\n");
      for (const machine of all) {
        await writePages(machine);
        await machine.must(install, "y\n");
      }
      if (service === "haproxy")
        await alpha.must("cat >> /etc/haproxy/haproxy.cfg && systemctl reload haproxy", HAPROXY);
      let said = await alpha.must(init);
      for (const machine of all.slice(1))
        said = await machine.must(join.replace("TOKEN", /systole join \S+ (\w+)/.exec(said)?.[1] ?? ""));
      expect(said).toContain("With 3 nodes any one can fail");
      for (const machine of all)
        expect((await machine.run(`systemctl is-enabled systole ${service}`)).stdout).toBe(
          "enabled\ndisabled\n",
        );
      const findings: { name: string }[] = JSON.parse(
        (await bravo.run("systole doctor --json")).stdout,
      ).findings;
      // The machines have the clock of their host.
      expect(findings.filter(({ name }) => name !== "clock-unsynchronised")).toEqual([]);
    });

    it("the page, sync, maintenance, update and drill work at once", async () => {
      await bravo.must("apt-get -qy install curl && systemctl enable --now systole-web");
      await bravo.must("curl -fsS --retry 5 --retry-connrefused http://127.0.0.1:9664/health");
      await alpha.must(`echo '# changed' >> /etc/${service}/${service}.c*f* && systemctl reload ${service}`);
      await bravo.must(
        "systole sync web && systole diff && systole maintenance on && systole maintenance off",
      );
      await bravo.must("systole update -- true && systole drill");
      await Promise.all(all.map(healthy));
      expect(await site.host.must(["curl", "-s", ADDRESS])).toMatch(/^this is (alpha|bravo|charlie)!/);
    });

    // Visitors need the files that nginx serves.
    if (service !== "nginx") return;

    it("loses no request when each reboots, and when one is deleted and joins again", async () => {
      const visit = await new Visitors(site, ADDRESS).during(async () => {
        for (const machine of all) {
          await machine.reboot();
          await Promise.all(all.map(healthy));
        }
        await bravo.must("systole move web alpha && systole node delete alpha");
        const { address, token } = JSON.parse(await bravo.must("systole invite --json"));
        await alpha.must(`systole join ${address}`, token);
        await Promise.all(all.map(healthy));
      });
      const logs = await Promise.all(
        all.map((machine) => machine.run("journalctl -o cat | grep not-handed-over")),
      );
      expect(visit.lost, `the nodes say: ${logs.map(({ stdout }) => stdout).join("")}`).toEqual([]);
    });

    it("gives a machine that leaves its unit back", async () => {
      await bravo.must("systole move web bravo && systole leave");
      const units = "systole systole-web nginx";
      expect((await bravo.run(`systemctl is-enabled ${units}; systemctl is-active ${units}`)).stdout).toBe(
        "disabled\ndisabled\nenabled\ninactive\ninactive\nactive\n",
      );
      await healthy(alpha);
    });
  });
