// A running cluster gets further units, by `systole add` and by `systole apply`. Debian has enabled and started them on every machine.
// @module-tag soak
import { afterAll, beforeAll, expect, it } from "vitest";
import { bootThree, explainFailures, Guide, type Three } from "./guide.js";
import { PATIENCE } from "./pair.js";
import { Site } from "./site.js";
import { Visitors, writePages } from "./visitors.js";
import { ADDRESS, healthy } from "./web-cluster.js";

const PROGRAMS = { shop: "/bin/sleep infinity", mail: "/bin/sleep infinity", broken: "/bin/false" };

let site: Site;
let all: Three;
let visitors: Visitors;

/** Of each machine, sorted: `disabled active`. */
async function states(unit: string): Promise<readonly string[]> {
  const command = `echo $(systemctl is-enabled ${unit}) $(systemctl is-active ${unit})`;
  return (await Promise.all(all.map((machine) => machine.must(command)))).toSorted();
}
async function expectTaken(unit: string) {
  await expect
    .poll(() => states(unit), PATIENCE)
    .toEqual(["disabled active", "disabled inactive", "disabled inactive"]);
}

beforeAll(async () => {
  site = await Site.open();
  all = await bootThree(site);
  await Promise.all(
    all.map(async (machine) => {
      await machine.install("nginx", "curl");
      await writePages(machine);
      for (const [name, program] of Object.entries(PROGRAMS)) {
        const text = `[Service]\nExecStart=${program}\n[Install]\nWantedBy=multi-user.target\n`;
        await machine.write(`/etc/systemd/system/${name}.service`, text);
        await machine.must(`systemctl enable --now ${name}`);
      }
    }),
  );
  let said = await all[0].must(`systole init --address ${ADDRESS} --service nginx`);
  for (const machine of all.slice(1)) said = await machine.must(/systole join .*/.exec(said)?.[0] ?? "false");
  visitors = new Visitors(site, ADDRESS);
});
afterAll(() => site.close());
explainFailures(() => all);

it("takes the unit over on every node, and loses no request", async () => {
  const visit = await visitors.during(async () => {
    await new Guide("guides/add-a-service.md", all).type("add");
    await expectTaken("shop");
  });
  expect(visit.lost).toEqual([]);
  await Promise.all(all.map(healthy));
  expect(await all[2].must("cat /var/lib/systole/taken-units")).toContain("shop.service");
});

it("only reports a unit that is enabled afterwards, also after a restart", async () => {
  await all[2].must("systemctl enable shop; systole restart-daemon");
  await expect
    .poll(async () => (await all[2].run("systole status")).stdout, PATIENCE)
    .toContain("systemd starts shop.service");
  await all[2].must("systemctl is-enabled shop; systemctl disable shop");
});

it("takes it over on a node that was away during `apply`", async () => {
  await all[2].must("systemctl stop systole");
  await all[0].must(
    "sed -i 's/systemd:shop ]/systemd:shop, systemd:mail ]/' /etc/ha.d/systole.yaml; systole apply",
  );
  await all[2].must("systemctl start systole");
  await expectTaken("mail");
  await Promise.all(all.map(healthy));
});

it("leaves the unit of a change that is undone enabled", async () => {
  expect((await all[1].run("systole add --group shop --service systemd:broken")).code).toBe(1);
  for (const machine of all)
    await machine.must("systemctl is-enabled broken; ! grep broken /etc/ha.d/systole.yaml");
});

it("does not start them a second time on a machine that leaves", async () => {
  expect(await all[2].must("systole leave 2>&1")).toContain("shop.service stays disabled");
  expect((await states("shop"))[2]).toBe("disabled inactive");
});

it("leaves the units of a removed group stopped and disabled", async () => {
  await all[1].must("systole remove shop");
  for (const unit of ["shop", "mail"])
    expect(new Set(await states(unit))).toEqual(new Set(["disabled inactive"]));
});
