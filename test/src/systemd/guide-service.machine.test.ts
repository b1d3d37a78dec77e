// docs/guides/add-a-service.md, with a unit of which Systole knows nothing.
// @module-tag soak
import { afterAll, beforeAll, expect, it } from "vitest";
import { bootThree, explainFailures, Guide, type Three } from "./guide.js";
import { Site } from "./site.js";
import { Visitors, writePages } from "./visitors.js";
import { ADDRESS, healthy } from "./web-cluster.js";

const UNIT = `[Service]
ExecStart=/usr/sbin/nginx -c /etc/shop.conf
[Install]
WantedBy=multi-user.target
`;
const SHOP = `daemon off;
events {}
http { server { listen 80; root /var/www/html; location = /health { return 204; } } }
`;

let site: Site;
let all: Three;
let guide: Guide;
let visitors: Visitors;

beforeAll(async () => {
  site = await Site.open();
  all = await bootThree(site);
  guide = new Guide("guides/add-a-service.md", all);
  await Promise.all(
    all.map(async (machine) => {
      await machine.install("nginx", "curl");
      await writePages(machine);
      await machine.write("/etc/shop.conf", SHOP);
      await machine.write("/etc/systemd/system/shop.service", UNIT);
      await machine.must("systemctl disable --now nginx && systemctl enable --now shop");
    }),
  );
  await guide.type("cluster");
  await guide.edit("resource", all[0]);
  visitors = new Visitors(site, ADDRESS);
});
afterAll(() => site.close());
explainFailures(() => all);

it("moves the service without losing a request", async () => {
  const visit = await visitors.during(async () => expect(await guide.type("try")).toBe("this is bravo!"));
  expect(visit).toEqual({ lost: [], servers: ["alpha", "bravo"] });
  for (const machine of all)
    expect((await machine.run("systemctl is-enabled shop")).stdout).toBe("disabled\n");
});

it("restarts a service that is active and does not answer", async () => {
  await all[1].must("systemctl kill --signal STOP shop");
  await visitors.servedBy("bravo");
  expect(await all[1].must("systole events")).toContain("127.0.0.1/health");
});

it("survives the loss of the machine", async () => {
  await all[1].must("systole cleanup");
  await Promise.all(all.map(healthy));
  await all[1].cutPower();
  await expect(visitors.servedBy("alpha")).resolves.toBeUndefined();
});
