// docs/tutorials/postgresql.md.
// @module-tag soak
import { afterAll, beforeAll, expect, it } from "vitest";
import { bootThree, explainFailures, Guide, type Three } from "./guide.js";
import { Site } from "./site.js";
import { healthy } from "./web-cluster.js";

let site: Site;
let all: Three;

beforeAll(async () => {
  site = await Site.open();
  all = await bootThree(site);
});
afterAll(() => site.close());
explainFailures(() => all);

it("makes a cluster that switches over, and fails over when the primary loses its power", async () => {
  const [alpha, bravo, charlie] = all;
  const guide = new Guide("tutorials/postgresql.md", all);
  const sql = (statement: string) => `cd /; runuser -u postgres -- psql -XAtqc '${statement}'`;
  for (const step of ["install", "init", "join"]) await guide.type(step);
  await guide.type("try");
  await Promise.all(all.map(healthy));
  await guide.type("write");
  await bravo.cutPower();
  const written = async () =>
    Promise.all(
      [alpha, charlie].map(async (one) => (await one.run(sql("delete from numbers returning *"))).stdout),
    );
  await expect.poll(written, { timeout: 90_000, interval: 500 }).toContain("42\n");

  // The last replica no longer streams, and its control file is from before the failover.
  const isPrimary = (await alpha.must(sql("select pg_is_in_recovery()"))).startsWith("f");
  const [primary, last] = isPrimary ? [alpha, charlie] : [charlie, alpha];
  const streamed = await last.must(sql("select received_tli from pg_stat_wal_receiver"));
  await primary.cutPower();
  const status = async () => (await last.run("systole status --check")).stdout;
  await expect.poll(status, { timeout: 60_000 }).toContain(`${primary.name} is offline`);
  await last.must(`systole node delete bravo ${primary.name} --force --accept-loss`);
  const offer = async () => Object.values(await last.run(`systole promote db ${last.name}`)).join(" ");
  await expect.poll(offer, { timeout: 60_000 }).toContain(`${last.name} is at timeline ${streamed.trim()},`);
});
